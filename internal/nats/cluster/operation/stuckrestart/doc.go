// Package stuckrestart restarts a server once if it has not loaded its streams. A server that starts while an account
// JWT is missing or expired does not start that account's Raft groups, even after it receives the JWT. The gates of a
// rollout cannot open for it, because they wait for those groups. The same holds for a server whose disk was full
// while it started: it disables JetStream, and the liveness probe does not run before the startup probe has passed.
//
// # Safety
//
// Crash: the Pod's UID is recorded on its StatefulSet before the Pod is deleted. The same Pod can be deleted again, but
// no other until the server has been ready.
//
// Stale cache or two leaders: the record has a resourceVersion precondition and the deletion a UID precondition. Both
// leaders choose the lowest ordinal.
package stuckrestart
