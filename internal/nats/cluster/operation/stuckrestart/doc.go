// Package stuckrestart restarts a server once if it has a failure that outlasts its cause. The gates of a rollout
// cannot open for such a server, because they wait for its Raft groups.
//
//   - A server that starts while an account JWT is missing or expired does not start that account's groups, even after
//     it receives the JWT.
//   - A server whose disk is full while it starts disables JetStream, and the liveness probe does not run before the
//     startup probe has passed.
//   - A running server whose disk fills up stops writing to the affected streams for good.
//   - A server whose container restarts on another disk than the one that its Pod has checked does not start.
//     If the Pod is not bound to its disk, the server runs, but that disk has no ID.
//   - After a power cut, the replicas of a stream can all wait for messages that have been removed. The server's
//     ConfigMap then asks the init container to advance its replica past them, if we have tested its version.
//
// The sidecar reports when the disk has room again.
//
// # Safety
//
// Crash: the Pod's UID is recorded on its StatefulSet before the Pod is deleted. The same Pod can be deleted again, but
// no other until the server has run for ten minutes and is ready. A Pod whose disk has changed is always replaced.
//
// Stale cache or two leaders: the record has a resourceVersion precondition and the deletion a UID precondition. Both
// leaders choose the lowest ordinal.
package stuckrestart
