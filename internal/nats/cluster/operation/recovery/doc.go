// Package recovery reports a server whose Node is gone. With spec.automaticRecovery, it also requests the replacement
// of that server, and the repair of a damaged replica.
//
// Package autorecovery has the policy. This package tells it which servers are lost or damaged, and why acting on one
// needs the user. A request consists of the annotations that the kubectl plugin sets, so packages removal and repair
// do the work with all their own checks.
//
// # Safety
//
// Crash: an action is recorded in the status one reconcile before it is requested, and the request is one write.
//
// Stale cache or two leaders: Nodes and PersistentVolumes are never cached, and the request is decided again from
// uncached reads. Its write has a resourceVersion precondition, and it names the UID of the lost PVC.
//
// Delay: until the server has been removed, the request is withdrawn if its reasons no longer hold or are unknown.
package recovery
