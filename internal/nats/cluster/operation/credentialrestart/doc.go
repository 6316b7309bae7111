// Package credentialrestart restarts the servers that cannot reload a changed login or certificate, while the rollout
// cannot run: the cluster is suspended, its spec is blocked, a name is taken, the new Pod template fits no Node, or a
// server would lose data when it starts again.
//
// It deletes one running Pod at a time, which returns with the template that its StatefulSet has. Like a rollout, it
// needs every server to be healthy, so a restart that fails ends the series. A restart that would lose data, or from
// which the server could not return, is reported instead. Only a restart that ends access does not wait for what
// disruption.CheckStart finds.
//
// # Safety
//
// Crash: there is no record, because each process reports what it has loaded.
//
// Stale cache or two leaders: the decision is repeated on a live snapshot, and the deletion has a UID precondition.
package credentialrestart
