// Package resync is the verdict that no block of a store is on its way from one node to another (Garage server facts, 3.7 A removed node
// that keeps running).
//
// Garage moves a block ten minutes after its rows: whoever had it asks then who lacks it, and deletes its own copy where nobody does. Where all
// copies of a partition may have moved at once, the layout must not change again in between: the rows of the block may be on their way again
// when its old nodes ask, and then nobody lacks what only they have. That is so after any change of a store with one copy, and where as many
// nodes have joined of late as there are copies. Otherwise one of the old nodes has it still, and nothing has to wait.
//
// A node is done when it was seen to have given its rows away, and then to have no block to look at. Where objects are written there is
// always some block that is looked at later; there it is done when it was seen with nothing that is due after the ten minutes. That is
// remembered for the version of the layout, and a node that is done is not asked again. The verdict is pure; Unknown is a value, and holds.
package resync
