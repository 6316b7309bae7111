// Package nodepool runs Garage nodes on the local disks of Kubernetes Nodes, with one DaemonSet per pool. It turns each
// pool's selector into GarageNodes, which the layout, rollout and drain steps treat like any others. Package membership
// makes the decisions.
//
// # Guarantees
//
// At most one Pod mounts a member's directories. Every Pod is created with a scheduling gate, which is removed only if
// the current DaemonSet controls the Pod, the Node is activated and claimed for the Pod's directories, and no other
// pool Pod of the cluster exists for that Node. The claim is released only after the last Pod is gone.
//
// A member that has had a role keeps its Pod until it is drained or declared lost, or the cluster is deleted. Only a
// metadata repair and package outofservice keep that Pod at its gate. Host directories are never modified.
//
// # Crash safety
//
// There is no journal: progress is derived from the Node, its Pods and the GarageNode. The label, claim and node ID
// change in one write with the Node's resourceVersion, so two leaders or two GarageClusters cannot both claim a
// directory. Every action is planned from the cache and taken only if live objects lead to it too.
//
// A stalled leader's request to ungate a Pod carries the Pod's resourceVersion. While that Pod exists, even with its
// gate, no other Pod is ungated and the claim is not released. Once it is gone, the request fails. Nodes are read
// before Pods, so a Pod that is missing from the list after a deactivation was created too late to be ungated.
//
// # Limitation
//
// Force-deleting a Pod, or deleting its Node object, hides a process that may still be running. StatefulSets have the
// same limitation.
package nodepool
