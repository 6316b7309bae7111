// Package drainmodel simulates the parts of Garage that affect a drain, in virtual time: layout versions and their
// trackers, table rows and queues, block reference counts and files, the resync worker, repairs, and quorum writes. Its
// tests search random histories for one in which a source is destroyed while it holds needed data. Decisions come from
// package drain. A simplified controller executes them, and package fault injects failures into its calls.
//
// The model follows Garage in these respects (see internal/garage/cluster/operation/drain/README.md):
//
//   - Each node learns the layout by gossip and retires versions based on its own view of the trackers.
//   - A node acknowledges a version once it has no writes in flight under an older one.
//   - Table sync compares Merkle trees, which lag behind the rows.
//   - A version is retired once a write quorum has synced, so a node can be left with the only replica of a row. It
//     offloads such rows later, one at a time, to all of their owners.
//   - 610 seconds after losing its last reference, a block is offered to its owners and deleted.
//   - A missing block is fetched 600 seconds after its reference arrives, or immediately on a block repair.
//   - In-memory state is lost on restart.
//
// A power failure loses the last minute of writes: rows and blocks at replication factor 3, and only blocks below that,
// as if metadata fsync were on.
//
// The model omits conflicting layouts with the same version, corrupted blocks, multiple resync workers, all but two
// tables, and tombstone collection. It also omits a user restoring the source's role after its deletion was accepted,
// which the operator does not prevent.
package drainmodel
