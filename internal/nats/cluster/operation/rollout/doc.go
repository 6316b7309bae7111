// Package rollout updates servers to the rendered revision one at a time. A step writes a server's ConfigMap and Pod
// template, and deletes the Pod, which shuts down through lame duck mode. Without JetStream, a step can also remove
// a surplus server; package removal does that with JetStream. The highest ordinal goes first and the meta leader last.
//
// The StatefulSets use OnDelete. A template change by another client, such as kubectl rollout restart, therefore only
// makes a Pod outdated, and an outdated Pod gets a step like any other.
//
// # Gates
//
// No step starts while a server is down, a Raft group has no leader, a member is offline or behind, or any of this is
// unknown. Gates never time out. A server is also not restarted while it has the only replica of a file stream on
// ephemeral storage, or while its next start would lose data; see disruption.CheckStart. Memory streams with one
// replica do not block a restart; Loss names them.
//
// A running server is not restarted if its new Pod could not be scheduled on its volume's Node. The others go first,
// and a replacement can then move it. No healthy server is restarted while another owner has a name of the cluster.
// A healthy server that waits for either reason gives up its journalled step.
//
// The controller logs in to each restarted server before the next step, so no setting can lock it out of a second one.
//
// A stopped server can skip the gates, or a mistyped image could never be corrected. It does so if it has never run, if
// its own step is in progress, or if it is stuck while no other updated server is failing. The last condition confines
// a broken revision to one server. A running server whose step is in progress waits for all other servers, but not for
// itself.
//
// spec.rollout.paused stops the rollout before its next step. The force-step annotation overrides the gates and the
// pause for one restart. It is removed, with a resourceVersion precondition, before the restart, so a crash can lose
// the request but never repeat it.
//
// # Safety
//
// Crash: progress is derived from the StatefulSets' revisions. The chosen server is journalled in
// status.rollout.current before it is changed, and a restarted controller resumes with it.
//
// Stale cache: a step is decided from the cache, then again from the API server and a new observation. It runs only if
// both decisions agree.
//
// Two leaders: the journal write has a resourceVersion precondition, so one leader fails. A leader that stalls before
// re-reading finds the NatsCluster changed and stops. One that stalls afterwards writes with the StatefulSet's old UID
// and resourceVersion. The rollout moves to another server only after invalidating that resourceVersion, by performing
// the step or by fencing the StatefulSet. A Pod is deleted by UID, and only after that UID is recorded on its
// StatefulSet. The marked Pod counts as down and its restart is never cancelled, so a late deletion is expected.
// If the server becomes surplus first, package removal deletes the Pod instead.
package rollout
