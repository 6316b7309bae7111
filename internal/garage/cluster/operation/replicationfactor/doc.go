// Package replicationfactor changes the replication factor of a running cluster.
//
// Garage stores the factor in its layout and rejects peers with another one. All nodes must therefore stop, discard the
// layout and build a new one, which knows nothing about where the data is. Garage then moves the data by itself: a node
// deletes a row only after all its new owners have stored it, and offers them the block ten minutes later.
//
// # Guarantees
//
// The nodes stop only on an explicit request, when the cluster is healthy, no blocks are moving and every storage node
// has written a metadata snapshot. No layout is purged until all nodes have stopped and a Pod has written to each
// metadata volume. The migration can be cancelled until then. No node starts until every layout is purged.
//
// New storage nodes start with the old factor, but get no role until the new layout. They pass the same checks and are
// purged like the others. Until the purge they store nothing, so they can be removed without a drain.
//
// The Pods stay out of the S3 Service until the objects are readable. The storage roles do not change again until
// package verify has verified every replica, because a block is deleted if it is offered while its rows are in
// transit. No phase ends on a timeout.
//
// # Crash safety
//
// Each phase is written to the status before its first action, and its progress is derived from workloads, Pods and
// Garage. Actions and phase changes are decided again on live state. The purge is one rename to a name that includes
// the migration's ID, so a repeated or delayed Pod cannot remove the new layout. Snapshots and repairs are tracked in
// memory, and a new leader repeats them.
package replicationfactor
