// Package rollout updates the nodes of a GarageCluster to the desired revision, one node at a time. A step updates one
// node's workload, removes its Pod from the S3 Service and deletes the Pod. The workload then creates a Pod from the
// new template. Workloads use the OnDelete strategy, so a template change alone restarts nothing.
//
// # Guarantees
//
// A serving Pod is deleted only when:
//   - every member reports every node of the layout as up, in two observations a few seconds apart;
//   - no layout change is in progress, and none was pending when the step began;
//   - every node has confirmed its recorded node ID;
//   - the Pod's PVCs exist and will outlive it;
//   - the new Pod is not known to be unschedulable where those PVCs are. Such a node comes last, and can be drained;
//   - no other owner has taken the name of one of the cluster's Services. This gate applies only to a healthy node.
//
// The members of a pool share a template. While CheckPools blocks it, no member gets it, not even one that is down.
//
// Unknown state blocks, and no gate times out. The next step begins when the new Pod is ready, has confirmed its node
// ID and has its role, the cluster is healthy again, and the node has received the writes that it missed (package
// tablesync). A broken revision therefore stops at one node. A corrected revision resumes with that node and requires
// only the other nodes to be healthy.
//
// A new Pod that reports an earlier Garage minor version than the node ran before does not complete its step, because
// it may be unable to read the newer data. This also stops a downgrade that the image reference does not reveal, such
// as a digest.
//
// A node is down if it has no ready Pod, does not respond, and is not seen by any member that does. Replacing it costs
// no availability, so it does not wait for other nodes; otherwise a mistyped image could never be corrected. Steps
// still run one at a time. A node that never had an ID has no data and gets its new template immediately, and the gates
// ignore it while its Pod is unscheduled. A step ends early if it is waiting for an unready node that needs its own
// step. While a step waits, manual edits to the workloads of up-to-date nodes are reverted.
//
// A node that has closed its S3 port gets a step like an outdated one, unless it runs on an EmptyDir. It need not wait
// for other nodes with a closed S3 port, as long as they serve their peers.
//
// No step begins during a drain, so that the drain can always be cancelled. The exception is a node that is down after
// the role was removed: both finishing and cancelling the drain need that node. The source of a drain also gets one
// step before it loses its role, which makes S3 clients reconnect to other nodes.
//
// # Crash safety
//
// Crash: the chosen node and the UID of its Pod are journalled in status.storageRollout before any other write.
// Everything else is derived from observed state. The template is written before the Pod is deleted, so the next Pod
// always uses the new template. The PVCs carry a finalizer for the whole step, so a PVC that is deleted meanwhile is
// not replaced by an empty one.
//
// Stale cache: the decision is repeated on objects from the API server and fresh replies from every node, before the
// first write and again before the deletion. The step proceeds only if the decisions agree. One slow reply can make the
// others stale, so the objects are read again after the last reply, and replies from processes that have since exited
// are discarded.
//
// Second leader: the status write has a resourceVersion precondition, so only one leader begins a step. The delete
// request of a stalled leader carries the Pod's UID and resourceVersion. No other step begins until that Pod is gone
// or, if the step is cancelled, has been annotated to change its resourceVersion.
//
// Recreated workload: the journal records the UID of each replaced workload, and their Pods do not complete the step.
// It holds at most 32 UIDs and drops none; beyond that the rollout blocks.
package rollout
