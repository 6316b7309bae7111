// Package layout is the only writer of a cluster's Garage layout. It assigns and updates the roles of the nodes. It
// removes a storage role only for a drain or a lost node, and changes nothing else during a drain.
//
// # Guarantees
//
// A change is applied only after this package has staged it and read it back unchanged on the same node. Every member
// must report the previous version, have finished syncing it, and be connected to all others. Changes staged by another
// writer are neither applied nor reverted; they are reported and block further changes. The first version assigns all
// roles at once, because Garage requires as many nodes as the replication factor. Later, role updates are batched, new
// reachable nodes are batched, and each version settles before the next.
//
// A role that was removed outside a drain is not restored here, because the node has already begun to offload its data.
// Package drain restores it, and other layout changes wait until then.
//
// A lost node that package lostnode has fenced is the exception to these gates. If the user has requested it, its role
// is removed, or swapped for that of a new node, without waiting for it. It is then skipped automatically.
//
// Gateways join once the storage nodes have their roles, and leave without a drain. A deleted gateway is stopped when
// every gate is open. Once a deleted or replaced gateway is down, its role is removed without waiting for the
// operations that it blocks, and it is then skipped.
//
// The user can make three requests: revert all staged changes, apply the first layout without the missing nodes, or
// skip dead nodes. Accepting a request records a hash of the affected state in status, and the request fails if that
// state changes. A node that could still return is skipped only if the request allows missing data for the current
// version.
//
// In a federation, each site writes only its own roles, and every other site must show a staged change before it is
// applied. The first layout is the one case in which a site applies what others have staged.
//
// # Crash safety
//
// The sequence is update, read back, preview and apply, all on one node. Apply names the checked version plus one, so
// Garage accepts it only once, even from two leaders. Before the first call, the hash of the change is written to
// status with a resourceVersion precondition, so only one leader proceeds.
//
// After a crash, the layout shows how far the sequence got: the operator stages the change again, applies it, or waits
// for the new version. If the spec changed meanwhile, the journalled hash identifies the staged change as the
// operator's own, and it is reverted. A stalled leader that stages after another has applied a version notices when it
// reads back, and reverts its own change. If it dies before that, the change appears foreign and the user must revert
// it.
//
// A stale cache at worst produces a plan that is discarded, because the decision is repeated on fresh state before
// acting. After a lost reply, the operator only observes again. An unparsable reply counts as unknown, and unknown
// blocks.
//
// # Limitation
//
// Garage has no conditional apply. A change that another writer stages in the milliseconds between the last read and
// the apply is applied too. The next reconcile detects the unexpected roles.
package layout
