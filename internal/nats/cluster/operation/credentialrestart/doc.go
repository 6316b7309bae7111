// Package credentialrestart restarts the servers that cannot reload a changed login or certificate, while the rollout
// does not run because the cluster is suspended or its spec is blocked.
//
// It deletes one running Pod at a time, which returns with the template that its StatefulSet has. A server that the
// user has stopped therefore stays down. Like a withdrawn leaf remote, a changed login does not wait for a healthy
// cluster. A certificate does until its last day. A restart that would lose data is reported instead.
//
// # Safety
//
// Crash: there is no record, because each process reports what it has loaded.
//
// Stale cache or two leaders: the decision is repeated on a live snapshot, and the deletion has a UID precondition.
package credentialrestart
