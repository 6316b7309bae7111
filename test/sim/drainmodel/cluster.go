package drainmodel

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
)

const (
	// partitions is reduced from Garage's 256.
	partitions = 4
	// maxObjects also bounds the blocks, since each object has at most one.
	maxObjects = 48
	// tick is the simulation step in seconds.
	tick = 5
	// gcDelay is the time in seconds before an unreferenced block may be deleted.
	gcDelay = 600
	// rpcTimeout is the rpc_timeout of every process, in seconds.
	rpcTimeout = 300
	// merkleInterval is the time in seconds between Merkle tree updates.
	merkleInterval = 20
	// antiEntropyInterval is the time in seconds between full table syncs.
	antiEntropyInterval = 600
)

// Cluster is the true state of a simulated Garage cluster.
type Cluster struct {
	// Factor is the replication factor.
	Factor int
	// Source is the index of the node to drain.
	Source int
	// Clock is the time in seconds.
	Clock int
	// Pace is the time in seconds to offload one row. Zero offloads several rows per tick.
	Pace int
	// Inexact simulates a database engine without exact row counts.
	Inexact bool
	// Restored reports whether another writer gave the source its role back. The source may then delete blocks before
	// its rows return, which the operator cannot prevent.
	Restored bool
	// Record is the state in the Kubernetes API server.
	Record *Store
	// Watch, if set, is called after every tick.
	Watch func()

	nodes    []*node
	versions []version // version n is at index n-1
	objects  []object
	later    []event
	stamp    int          // logical clock for staged changes
	cut      map[link]int // when each network partition ends
	list     diskScan
}

// node is one Garage server.
type node struct {
	number      int
	id          adminapi.NodeID
	up          bool
	gone        bool
	noDisk      bool // the data directory is lost
	incarnation int
	shown       int  // the incarnation in the Pod status, which lags
	wakes       int  // when the process restarts
	skips       bool // skip dead nodes during the next layout change
	silentUntil int  // when the Admin API responds again
	missWakeup  bool // the resync worker will miss one wake-up

	layoutView
	disk
	process
	saved []disk // snapshots that a power failure reverts to, newest last
}

// layoutView is a node's knowledge of the layout.
type layoutView struct {
	known    int
	trackers []adminapi.Tracker // by node
	staged   staging
	writing  []int // layout versions of the writes that it is coordinating
}

// object is the client's record of a write.
type object struct {
	rowPartition, blockPartition int
	inline                       bool
	acked, deleted               bool
	damaged                      bool // a power or disk failure destroyed a replica
}

// event is a scheduled callback.
type event struct {
	at int
	do func()
}

type link struct{ a, b int }

// NewCluster returns a cluster with the given number of storage nodes and, optionally, a gateway.
func NewCluster(factor, storage int, gateway bool, source int) *Cluster {
	w := &Cluster{Factor: factor, Source: source, Record: newStore(), cut: map[link]int{}}
	roles := map[int]adminapi.Role{}
	count := storage
	if gateway {
		count++
	}

	for i := range count {
		roles[i] = adminapi.Role{Zone: "a", Capacity: adminapi.Bytes(1 << 30)}
		if i >= storage {
			roles[i] = adminapi.Role{Zone: "a", Capacity: adminapi.Gateway()}
		}
		w.nodes = append(w.nodes, &node{
			number: i, id: adminapi.NodeID(strings.Repeat(fmt.Sprintf("%02x", i+1), 32)), up: true,
			layoutView: layoutView{known: 1}, process: process{workers: []worker{{id: 1, name: resyncName}}, next: 2},
		})
	}

	w.versions = []version{w.compute(roles)}
	for _, n := range w.nodes {
		for range w.nodes {
			n.trackers = append(n.trackers, adminapi.Tracker{Ack: 1, Sync: 1, SyncAck: 1})
		}
		n.saved = []disk{n.clone()}
	}
	return w
}

func (w *Cluster) source() *node { return w.nodes[w.Source] }

func (n *node) name() string { return fmt.Sprintf("g-%d", n.number) }

func (w *Cluster) byID(id adminapi.NodeID) *node {
	i := slices.IndexFunc(w.nodes, func(n *node) bool { return n.id == id })
	return w.nodes[i]
}

// reach reports whether an RPC from a to b succeeds.
func (w *Cluster) reach(a, b *node) bool {
	return a.up && b.up && (a == b || w.Clock >= w.cut[link{min(a.number, b.number), max(a.number, b.number)}])
}

// Advance runs the simulation for the given number of seconds.
func (w *Cluster) Advance(seconds int) {
	for end := w.Clock + seconds; w.Clock < end; {
		w.Clock += tick
		w.runDueEvents()
		for _, n := range w.nodes {
			if !n.up && !n.gone && w.Clock >= n.wakes {
				w.start(n)
			}
		}
		for _, n := range w.nodes {
			if n.up {
				w.work(n)
			}
		}
		for _, n := range w.nodes {
			if w.Clock%10 == 0 {
				n.shown = n.incarnation
			}
		}
		if w.Clock%30 == 0 {
			w.save()
		}
		if w.Watch != nil {
			w.Watch()
		}
	}
}

func (w *Cluster) runDueEvents() {
	due := w.later
	w.later = nil
	for _, e := range due {
		if e.at > w.Clock {
			w.later = append(w.later, e)
			continue
		}
		e.do()
	}
}

func (w *Cluster) after(seconds int, do func()) {
	w.later = append(w.later, event{w.Clock + seconds, do})
}

// work runs a node's background tasks for one tick.
func (w *Cluster) work(n *node) {
	w.gossip(n)
	w.skipDead(n)
	w.advanceTrackers(n)
	if w.Clock%merkleInterval == 0 && !n.stalls(w, stallMerkle) {
		n.merkle = [tables][maxObjects]bool{}
	}
	if !n.stalls(w, stallOffload) {
		w.offload(n)
	}
	if !n.stalls(w, stallInserts) {
		w.insertQueued(n)
	}
	if w.Clock%antiEntropyInterval == 60*(n.number%10) {
		w.antiEntropy(n)
	}
	n.repairStep(w)
	w.resync(n)
}

// start restarts a node with its disk intact and its memory cleared.
func (w *Cluster) start(n *node) {
	n.up = true
	n.incarnation++
	n.process = process{workers: []worker{{id: 1, name: resyncName}}, next: 2}
	n.writing = nil
}

// kill stops a node for the given number of seconds.
func (w *Cluster) kill(n *node, seconds int) {
	n.up = false
	n.wakes = w.Clock + seconds
}

// save snapshots the disks and keeps the last minute of snapshots.
func (w *Cluster) save() {
	for _, n := range w.nodes {
		if n.up {
			n.saved = append(n.saved[max(0, len(n.saved)-2):], n.clone())
		}
	}
}

// losePower stops a node and reverts the last minute of disk writes. Below replication factor 3 it assumes metadata
// fsync, so only blocks are lost.
func (w *Cluster) losePower(n *node, seconds int) {
	before := n.saved[0]
	for o := range w.objects {
		rows := w.Factor >= 3 && (n.rows[objectTable][o] != before.rows[objectTable][o] ||
			n.rows[blockRefTable][o] != before.rows[blockRefTable][o])
		w.objects[o].damaged = w.objects[o].damaged || rows || n.files[o] != before.files[o]
	}

	if w.Factor >= 3 {
		n.disk = before.clone()
	} else {
		for b := range n.files {
			if before.files[b] == nowhere {
				n.files[b] = nowhere
			}
		}
	}

	w.kill(n, seconds)
}
