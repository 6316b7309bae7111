// Package deletion uses a finalizer to block deletion of a JetStream cluster that still has streams. PVCs are always
// retained; the finalizer protects availability and in-memory streams.
//
// The finalizer is added before the first server is created. It is removed only when every server reports no streams,
// no server remains, no server ever ran, or the user sets the force-delete annotation. An unresponsive server may have
// the only replica of a stream, so it blocks deletion. So does a server that has not loaded an account or a stream, and
// one with only its PVC left while others run.
//
// A waiting deletion can be cancelled without stopping a server. Applying the manifest again makes Cancel replace the
// NatsCluster with a new one, which reclaims the objects (ADR 0039). An orphan deletion finishes at once.
//
// Deleted servers remain in the meta group. A member of a supercluster therefore also waits until the online servers of
// the other members are a majority of that group.
//
// # Safety
//
// Crash: each action is one write, derived from observed state. Stale cache: the servers' objects are read from the API
// server, and the write has a resourceVersion precondition. Two leaders: that precondition fails one of them.
//
// A crash in Cancel either repeats it, or leaves running servers that the next apply reclaims.
//
// Three cases are not covered: a stream created between the last observation and the write, another member that was
// deleted but still runs, and foreground deletion, where Kubernetes deletes dependents regardless of finalizers.
package deletion
