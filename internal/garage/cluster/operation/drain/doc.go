// Package drain removes a storage node from the Garage layout and verifies that every acknowledged write is readable
// without it. That node is the source, and the remaining storage nodes are the destinations.
// README.md explains each phase and the data loss that it prevents.
//
// # Guarantees
//
// A drain is proved only after every phase has passed in order, and only while they all still pass. Each phase has its
// own file. A failed read blocks the drain and leaves its timers running. Elapsed time alone never completes a drain:
// the delays only determine when a later check becomes meaningful.
//
// The journal records evidence, which is discarded when an observation contradicts it:
//
//   - A new layout version, changed roles, or an older version back in use discards everything.
//   - A row on the source discards everything from MovingMetadata on.
//   - A source restart, or a block in its resync queue, repeats FlushingSource and both disk scans.
//   - A destination restart repeats both of its repairs, ten minutes apart. With only one, a resync worker that missed
//     a wake-up would produce a false proof (see test/sim/drainmodel).
//   - Any earlier phase that stops passing before completion discards the final disk scan.
//
// An unsupported consistency mode or an unverified peer blocks the drain at any point.
//
// Package housekeeping sets the speed of the resync workers. The proof holds at any speed, and if their number changes:
// the first worker is always enabled, and Garage lists another as enabled until it has finished its last block.
//
// # Cancellation
//
// A drain can be cancelled until the API server accepts the source's deletion. A staged removal is reverted. An applied
// removal is undone in a new layout version, after the destinations have copied their blocks. If the GarageNode
// disappears without a proof, the drain ends and any remaining role is treated as that of a lost node.
//
// # Crash safety
//
// The journal holds what cannot be observed: which staged change is the operator's, when the source became empty, and
// which worker runs which repair. It is written before each action, with the resourceVersion that the decision used, so
// one of two competing leaders fails. Interrupted actions are safe to repeat: a removal names its layout version, a
// duplicate repair is harmless, only workers started after the journal entry count, and each scan has a token. The
// phase stored in the status is never read back.
//
// Act re-reads and decides again before every action. Completion is itself an action, so it rests on a reading taken
// after the journal was written.
//
// If the source's role is already gone and there is no journal, the proof starts from that layout, and cancelling
// assigns the role from the spec. If a node loses its role although no drain is requested, the role is restored in the
// same way. The GarageNode's status records a role before it is assigned, so this survives the loss of the journal.
//
// A repair that a user starts after the operator's covers the same blocks and is harmless.
//
// # Limits
//
// An external source is queried through another member. Its view of the layout is unavailable, so the user must set
// AssumeConsistent, and both disk scans are skipped.
//
// A drain verifies block contents only if a block could be left with one unchecked replica, and only before it removes
// the role. Without fsync, a host that loses power can lose blocks that it received in the last minute.
package drain
