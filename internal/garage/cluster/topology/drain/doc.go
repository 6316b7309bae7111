// Package drain proves that a storage node may go: that every acknowledged write can be read without it (holdfast design, The
// drain proof: what must be seen, in which order, before a source may go; "Additive node-local pools", Reversible live-node
// drain transaction).
//
// # What it promises
//
// A drain takes the role of one node away, the source, and says "proved" only when the steps Preflight to FinalCheck have been seen in
// that order, and as long as what can be seen still says so. Each step has a file of its name. What holds one is a gate with
// its reason; a read that failed is Unknown, which holds too, keeps every clock, and passes nothing. No time alone passes
// anything: the delays of WaitingForBlockGC and VerifyingDestinations only say before when a look is worth nothing.
//
// What was seen is dropped when the facts deny it:
//
//   - another version of the layout, other roles, or an older version that is in use again: everything from RemovingRole on;
//   - a row on the source: everything from MovingMetadata on;
//   - another life of the source's process, or a block in its queue: FlushingSource, VerifyingSourceEmpty and FinalCheck;
//   - another life of a destination's process: CopyingBlocks and VerifyingDestinations of it, with the ten minutes between them. The design has CopyingBlocks or VerifyingDestinations;
//     with VerifyingDestinations alone, one resync worker that sleeps over its work would make up a proof (test/sim/garagemodel);
//   - a step that does not hold any more before the end: the last listing, which is of the pass in which all the others hold.
//
// A change of the consistency mode, and a node of somebody else in the layout, hold a drain for as long as they are there.
//
// A node whose workers are still at what its repair gave them a minute after that goes without rests until the drain ends, either way; what
// it had is in the journal before. It keeps going without them where the journal ends in another way, with its GarageCluster or by somebody's
// hand, or where a request for that comes late: nothing is lost by it but quiet.
//
// Until the source's deletion is taken there is a way back: before the removal is applied our own staging is withdrawn, and
// afterwards the role is given back in a version of its own, once the destinations have copied what they are to have. Where nothing was
// changed yet the drain ends without asking anybody. One whose GarageNode is gone without a proof ends too: nothing is left to prove, and
// its role, if it has one, is a lost node's.
//
// A source that runs elsewhere is asked through another member. How it sees the layout, and what lies on its disks, nobody can look at: it
// takes a person's word for the first, and VerifyingSourceEmpty and the listing of FinalCheck are left out, which the condition says.
//
// # Why that holds
//
// After a crash the journal says what the facts cannot: which staging is ours, since when the source is empty, which worker is
// of our repair. It is written with the resourceVersion that was decided on, before the action that it speaks of: of two
// leaders one fails there. An action that was cut off is in the journal and not in the facts, and so is taken again: a
// removal is applied once since its version has a number; a repair launched twice is one more repair, and only a worker
// that came after the journal counts; a listing has a token.
//
// A decision rests on one reading of everything; whoever acts reads again and decides again, and takes the action only if
// it is the same. That all was seen is an action, not a line of the journal: it is written on what was read after the
// journal was.
//
// A source whose role is gone without a journal, by somebody else's hand or since the status was lost, is proved from there on; the way
// back gives it the role of its spec. A node that nobody wants to go, and whose role is gone all the same, goes the way back at once:
// somebody took its role by hand, or a request of a drain that was called off came late. That such a node had a role is on record
// with the node before it has it, so that this survives the loss of the journal too.
//
// What others do is seen or is harmless. A repair launched by somebody else after ours looks at the same blocks. A version of
// the layout that somebody else makes begins the proof anew.
//
// What it does not show: that the bytes of a block are right, and that a host without fsync which loses its power keeps what it
// was given in the last minute.
package drain
