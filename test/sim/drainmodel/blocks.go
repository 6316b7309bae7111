package drainmodel

import (
	"slices"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
)

// refCount is a node's reference count for a block. At zero, the block may be deleted after deletableAt.
type refCount struct {
	refs, deletableAt int
}

// place is the location of a block file on a node.
type place uint8

const (
	nowhere place = iota
	data
	dropped // in a directory that was removed from the config
)

// resyncEntry schedules a block for resync.
type resyncEntry struct{ block, at int }

// failure tracks a block's failed resyncs and its next retry.
type failure struct{ times, next int }

// process is the in-memory state that a node loses on restart.
type process struct {
	workers []worker
	next    uint64
	// The resync worker sleeps until sleepsUntil. missed means that it missed a wake-up, and busy that due work
	// remains. fails counts its consecutive errors.
	sleepsUntil  int
	missed, busy bool
	fails        int
	unreadable   bool // the next repair fails to read a directory
	stalled      [stalls]int
}

const resyncName = adminapi.ResyncWorker + "1"

type worker struct {
	id     uint64
	name   string
	phase  int
	errors uint64
}

// done is the phase of a finished repair.
const done = 2

// Background tasks that can be stalled.
const (
	stallMerkle = iota
	stallSync
	stallOffload
	stallInserts
	stallGossip
	stallResync
	stalls
)

func (n *node) stalls(w *Cluster, what int) bool { return w.Clock < n.stalled[what] }

// needed reports whether the node must keep the block.
func (n *node) needed(w *Cluster, b int) bool {
	return n.rc[b].refs > 0 || w.Clock <= n.rc[b].deletableAt
}

func (n *node) enqueue(b, at int) {
	n.queue = append(n.queue, resyncEntry{b, at})
	switch {
	case at >= n.sleepsUntil:
	case n.missWakeup:
		n.missed = true
	default:
		n.sleepsUntil = at
	}
}

// addRef adds a reference. The first one schedules a resync, after the time in which the block may still arrive.
func (n *node) addRef(w *Cluster, b int) {
	n.rc[b] = refCount{refs: n.rc[b].refs + 1}
	if n.rc[b].refs == 1 {
		n.enqueue(b, w.Clock+2*rpcTimeout)
	}
}

// dropRef removes a reference. The last one schedules a resync for when the block becomes deletable.
func (n *node) dropRef(w *Cluster, b int) {
	n.rc[b].refs--
	if n.rc[b].refs <= 0 {
		n.rc[b] = refCount{deletableAt: w.Clock + gcDelay}
		n.enqueue(b, w.Clock+gcDelay+10)
	}
}

// write stores a block file and schedules its resync.
func (n *node) write(w *Cluster, b int) {
	if n.files[b] != data {
		n.files[b] = data
		n.enqueue(b, w.Clock+2*rpcTimeout)
	}
}

// resync runs the node's resync worker for one tick.
func (w *Cluster) resync(n *node) {
	if w.Clock < n.sleepsUntil {
		return
	}
	if n.stalls(w, stallResync) {
		n.busy = slices.ContainsFunc(n.queue, func(e resyncEntry) bool { return e.at <= w.Clock })
		return
	}
	n.missWakeup = n.missWakeup && !n.missed
	n.missed = false
	const atOnce = 12
	left := atOnce
	rest := slices.Clone(n.queue)
	n.queue = nil
	n.sleepsUntil = w.Clock + 10
	n.busy = false

	for _, e := range rest {
		switch {
		case e.at > w.Clock || n.failures[e.block].next > w.Clock:
			n.queue = append(n.queue, e)
		case left == 0:
			n.busy = true
			n.queue = append(n.queue, e)
		default:
			left--
			w.check(n, e.block)
		}
	}

	switch {
	case n.busy:
		n.sleepsUntil = w.Clock
	case len(n.queue) > 0:
		n.sleepsUntil = w.Clock + gcDelay
		for _, e := range n.queue {
			n.sleepsUntil = min(n.sleepsUntil, max(e.at, n.failures[e.block].next))
		}
	}
}

// check resyncs one block and schedules a retry with backoff on failure.
func (w *Cluster) check(n *node, b int) {
	if w.resyncBlock(n, b) {
		n.failures[b] = failure{}
		n.fails = 0
		return
	}
	n.fails++
	f := n.failures[b]
	n.failures[b] = failure{f.times + 1, w.Clock + 60<<min(f.times, 6)}
	n.queue = append(n.queue, resyncEntry{b, n.failures[b].next})
}

// resyncBlock offloads an unneeded block or fetches a missing one, and reports success.
func (w *Cluster) resyncBlock(n *node, b int) bool {
	here := n.files[b] == data
	switch {
	case here && !n.needed(w, b):
		return w.offloadBlock(n, b)
	case !here && n.rc[b].refs > 0:
		return w.fetch(n, b)
	case !here && !n.needed(w, b):
		n.rc[b] = refCount{}
	}
	return true
}

// offloadBlock sends the block to the partition's nodes that need it, then deletes the file.
func (w *Cluster) offloadBlock(n *node, b int) bool {
	if n.rows[blockRefTable][b] == live { // the count is wrong
		return false
	}

	var needing []*node
	for _, number := range w.version(n.known).sets[w.objects[b].blockPartition] {
		other := w.nodes[number]
		switch {
		case other == n:
		case !w.reach(n, other):
			return false
		case other.rc[b].refs > 0 && other.files[b] != data:
			needing = append(needing, other)
		}
	}

	for _, other := range needing {
		other.write(w, b)
	}
	n.files[b] = nowhere
	n.rc[b] = refCount{}
	return true
}

// fetch copies a block from a node that owns it in the current or a recent layout version.
func (w *Cluster) fetch(n *node, b int) bool {
	for v := n.known; v >= max(1, n.known-5); v-- {
		for _, number := range w.version(v).sets[w.objects[b].blockPartition] {
			if other := w.nodes[number]; other != n && w.reach(n, other) && other.files[b] == data {
				n.write(w, b)
				return true
			}
		}
	}
	return false
}

// launch models LaunchRepairOperation.
func (n *node) launch(repair adminapi.Repair) {
	name, _ := repair.Worker()
	n.workers = append(n.workers, worker{id: n.next, name: name})
	n.next++
}

// repairStep advances each running repair by one phase.
func (n *node) repairStep(w *Cluster) {
	recount, _ := adminapi.RepairBlockRC.Worker()
	for i := range n.workers {
		r := &n.workers[i]
		switch {
		case r.name == resyncName || r.phase == done:
		case r.name == recount:
			n.recount(w)
			r.phase = done
		case r.phase == 0:
			for b := range w.objects {
				if n.rc[b] != (refCount{}) {
					n.enqueue(b, w.Clock)
				}
			}
			r.phase++
		default:
			for b := range w.objects {
				if n.files[b] == data && !n.unreadable {
					n.enqueue(b, w.Clock)
				}
			}
			if n.unreadable {
				r.errors++
			}
			n.unreadable = false
			r.phase = done
		}
	}
}

// recount recalculates the reference counts from the rows.
func (n *node) recount(w *Cluster) {
	for b := range w.objects {
		refs := 0
		if n.rows[blockRefTable][b] == live {
			refs = 1
		}
		if refs == 0 && n.rc[b].refs > 0 {
			n.rc[b].refs = 1
			n.dropRef(w, b)
		}
		n.rc[b].refs = refs
	}
}
