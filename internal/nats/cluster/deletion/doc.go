// Package deletion uses a finalizer to block deletion of a JetStream cluster that still has streams. PVCs are always
// retained; the finalizer protects availability and in-memory streams.
//
// The finalizer is added before the first server is created. It is removed only when every server reports no streams,
// no server remains, no server ever ran, or the user sets the force-delete annotation. An unresponsive server may have
// the only replica of a stream, so it blocks deletion. So does a server with only its PVC left, while others run.
//
// # Safety
//
// Crash: each action is one write, derived from observed state. Stale cache: the servers' objects are read from the API
// server, and the write has a resourceVersion precondition. Two leaders: that precondition fails one of them.
//
// Two cases are not covered: a stream created between the last observation and the write, and foreground deletion,
// where Kubernetes deletes dependents regardless of the owner's finalizers.
package deletion
