package drainmodel

import (
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
)

// A Disturbance is a fault, client request or user action that a history can apply to the cluster.
type Disturbance struct {
	// Name identifies the disturbance in traces.
	Name string
	do   func(w *Cluster, n *node, number int) bool
}

// Disturb applies d to a node and reports whether it had an effect. number selects a variant, such as a duration.
func (w *Cluster) Disturb(d Disturbance, node, number int) bool {
	n := w.nodes[node%len(w.nodes)]
	return !n.gone && d.do(w, n, number)
}

// durations are the possible lengths of a disturbance, in seconds.
var durations = []int{20, 90, 300, 700, 1500}

func duration(number int) int { return durations[number%len(durations)] }

// Failures are faults of processes, disks and the network.
var Failures = []Disturbance{
	{
		Name: "kill the process",
		do: func(w *Cluster, n *node, number int) bool {
			was := n.up
			w.kill(n, duration(number))
			return was
		},
	},
	{
		Name: "power failure",
		do: func(w *Cluster, n *node, number int) bool {
			was := n.up
			if was {
				w.losePower(n, duration(number))
			}
			return was
		},
	},
	{
		Name: "cut a connection",
		do: func(w *Cluster, n *node, number int) bool {
			other := w.nodes[(n.number+1+number%(len(w.nodes)-1))%len(w.nodes)]
			w.cut[link{min(n.number, other.number), max(n.number, other.number)}] = w.Clock + duration(number/3)
			return true
		},
	},
	{
		Name: "silence the Admin API",
		do: func(w *Cluster, n *node, number int) bool {
			n.silentUntil = w.Clock + duration(number)
			return true
		},
	},
	stall("the Merkle tree", stallMerkle),
	stall("the sync", stallSync),
	stall("the offload", stallOffload),
	{
		Name: "starve the tables",
		do: func(w *Cluster, n *node, number int) bool {
			n.stalled[stallMerkle] = w.Clock + duration(number)
			n.stalled[stallOffload] = n.stalled[stallMerkle]
			return n.up
		},
	},
	stall("the insert queue", stallInserts),
	stall("the gossip", stallGossip),
	stall("the resync", stallResync),
	{
		Name: "miss a resync wake-up",
		do: func(_ *Cluster, n *node, _ int) bool {
			was := n.missWakeup
			n.missWakeup = true
			return !was
		},
	},
	{
		Name: "cannot read a directory",
		do: func(_ *Cluster, n *node, _ int) bool {
			was := n.unreadable
			n.unreadable = true
			return !was
		},
	},
	{
		Name: "lose the data directory",
		do: func(w *Cluster, n *node, _ int) bool {
			if n.noDisk || n.number == w.Source {
				return false
			}
			n.noDisk = true
			for b := range n.files {
				if n.files[b] != nowhere {
					n.files[b] = nowhere
					w.objects[b].damaged = true
				}
			}
			return true
		},
	},
}

func stall(what string, part int) Disturbance {
	return Disturbance{"stall " + what, func(w *Cluster, n *node, number int) bool {
		n.stalled[part] = w.Clock + duration(number)
		return n.up
	}}
}

// Clients are S3 requests.
var Clients = []Disturbance{
	{
		Name: "put",
		do: func(w *Cluster, n *node, number int) bool {
			return w.Put(Put{Through: n.number, RowPartition: number, BlockPartition: number / 4})
		},
	},
	{
		Name: "put a small object",
		do: func(w *Cluster, n *node, number int) bool {
			return w.Put(Put{Through: n.number, RowPartition: number, Inline: true})
		},
	},
	{
		Name: "put, and one node is late",
		do: func(w *Cluster, n *node, number int) bool {
			return w.Put(Put{
				Through: n.number + number, RowPartition: number, BlockPartition: number / 4, Late: n.number,
				After: []int{-1, 40, 250}[number%3],
			})
		},
	},
	{
		Name: "put slowly",
		do: func(w *Cluster, n *node, number int) bool {
			return w.Put(Put{Through: n.number, RowPartition: number, BlockPartition: number / 4, Slow: duration(number)})
		},
	},
	{
		Name: "put a small object slowly",
		do: func(w *Cluster, n *node, number int) bool {
			return w.Put(Put{Through: n.number, RowPartition: number, Inline: true, Slow: duration(number)})
		},
	},
	{Name: "delete", do: func(w *Cluster, n *node, number int) bool { return w.Delete(n.number, number) }},
}

// Leftovers put orphaned block files on the source.
var Leftovers = []Disturbance{
	{
		Name: "a file that nothing refers to",
		do:   func(w *Cluster, _ *node, number int) bool { return w.addOrphan(number, dropped) },
	},
	{
		Name: "a count without rows",
		do: func(w *Cluster, _ *node, number int) bool {
			if !w.addOrphan(number, data) {
				return false
			}
			w.source().rc[len(w.objects)-1].refs++
			return true
		},
	},
}

func (w *Cluster) addOrphan(number int, where place) bool {
	if len(w.objects) == maxObjects {
		return false
	}
	w.objects = append(w.objects, object{rowPartition: number % partitions, blockPartition: number % partitions})
	w.source().files[len(w.objects)-1] = where
	return true
}

// Users are actions of the cluster's administrator.
var Users = []Disturbance{
	{
		Name: "cancel the drain",
		do: func(w *Cluster, _ *node, _ int) bool {
			if now := w.Record.newest(); !now.Requested || now.Deleted {
				return false
			}
			w.Record.edit(func(r *Record) { r.Requested = false })
			return true
		},
	},
	{
		Name: "request the drain again",
		do: func(w *Cluster, _ *node, _ int) bool {
			if w.Record.newest().Requested {
				return false
			}
			w.Record.edit(func(r *Record) { r.Requested = true })
			return true
		},
	},
	{
		Name: "remove leftover files",
		do: func(w *Cluster, _ *node, _ int) bool {
			found := false
			for b := range w.source().files {
				if w.source().files[b] == dropped {
					w.source().files[b] = nowhere
					found = true
				}
			}
			return found
		},
	},
}

// ForeignWrites are layout changes that bypass the operator.
var ForeignWrites = []Disturbance{
	{
		Name: "stage another capacity",
		do:   func(w *Cluster, n *node, number int) bool { return w.stageForeign(n, number) },
	},
	{
		Name: "apply another capacity",
		do: func(w *Cluster, n *node, number int) bool {
			return w.stageForeign(n, number) && w.apply(n, n.known+1) == nil
		},
	},
	{
		Name: "apply whatever is staged",
		do:   func(w *Cluster, n *node, _ int) bool { return n.up && w.apply(n, n.known+1) == nil },
	},
	{
		Name: "revert what is staged",
		do: func(w *Cluster, n *node, _ int) bool {
			if n.up {
				w.revert(n)
			}
			return n.up
		},
	},
	{
		Name: "give the source its role back",
		do: func(w *Cluster, n *node, _ int) bool {
			if _, has := w.version(n.known).roles[w.Source]; has || !n.up || w.Record.newest().Deleted {
				return false
			}
			w.Restored = true
			w.stage(n, []adminapi.RoleChange{adminapi.Assign(w.source().id, sourceRole)})
			return w.apply(n, n.known+1) == nil
		},
	},
	{
		Name: "remove the source's role",
		do: func(w *Cluster, n *node, _ int) bool {
			for i := range w.nodes {
				by := w.nodes[(n.number+i)%len(w.nodes)]
				if by.known < len(w.versions) || w.sourceRemoved() || !by.up || by.number == w.Source {
					continue
				}
				w.stage(by, []adminapi.RoleChange{adminapi.Remove(w.source().id)})
				return w.apply(by, by.known+1) == nil
			}
			return false
		},
	},
	{
		Name: "skip dead nodes, and allow missing data",
		do: func(_ *Cluster, n *node, _ int) bool {
			was := n.skips
			n.skips = true // takes effect during the next layout change
			return !was
		},
	},
}

var sourceRole = adminapi.Role{Zone: "a", Capacity: adminapi.Bytes(1 << 30)}

func (w *Cluster) sourceRemoved() bool {
	_, has := w.versions[len(w.versions)-1].roles[w.Source]
	return !has
}

func (w *Cluster) stageForeign(n *node, number int) bool {
	other := w.nodes[(w.Source+1)%len(w.nodes)]
	role, has := w.version(n.known).roles[other.number]
	if !has || !n.up {
		return false
	}
	if _, storage := role.Capacity.Storage(); storage {
		role.Capacity = adminapi.Bytes(uint64(1<<30 + number))
	}
	role.Tags = []string{"foreign"}
	w.stage(n, []adminapi.RoleChange{adminapi.Assign(other.id, role)})
	return true
}

// Heal ends all transient faults. Lost disks stay lost.
func (w *Cluster) Heal() {
	clear(w.cut)
	for _, n := range w.nodes {
		n.stalled = [stalls]int{}
		n.silentUntil = 0
		n.missWakeup = false
		n.unreadable = false
		n.skips = false
		n.wakes = min(n.wakes, w.Clock)
	}
}
