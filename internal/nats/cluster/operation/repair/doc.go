// Package repair rebuilds damaged replicas on request, and moves leaders off them.
//
// Each step restarts one server with a request in its ConfigMap, which the init container carries out. The first
// restart sets the damaged files aside, and the server copies the leader. A second one deletes those files, after the
// replicas have been compared. A corrupt replica that is kept restarts before the others, to be trimmed. If the status
// cannot list all damage, the repair runs in rounds. Until its first restart, it ends if the damage does.
//
// # Safety
//
// Crash: the Pod's UID is journalled before the request is written and the Pod is deleted, so a step restarts a server
// once. It ends when the new Pod confirms the request. The volume records what was set aside, so a repeated request
// changes nothing. A request without a journal is withdrawn.
//
// Stale cache or two leaders: the journal and the ConfigMap have resourceVersion preconditions, and the deletion a UID
// precondition. The step is decided again from uncached reads. No other operation stops a server meanwhile.
package repair
