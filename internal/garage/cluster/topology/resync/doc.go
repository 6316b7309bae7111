// Package resync determines whether blocks may still be moving between Garage nodes after a layout change.
//
// Garage moves a block ten minutes after its metadata rows. The old owner offers the block to the current owners, and
// deletes it if none needs it. If the layout changes again in between, the rows may be in transit when the offer
// arrives, so the block is declined and deleted. This loses data when all replicas of a partition moved at once: after
// any change with replication factor 1, or when as many nodes as the replication factor joined recently. Only then must
// the next layout change wait.
//
// A node is done when it has offloaded its rows and its resync queue is empty. Under write load the queue never
// empties, so a node is also done when each resync worker has been seen idle after the delay. The result is remembered
// per layout version. A node whose state is unknown is not done.
package resync
