package progress

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// steadyReadings is how often in a row a backlog must have shrunk to count as an advance. Ordinary writes and deletions
// also raise and lower a queue, but leave its workers idle most of the time.
const steadyReadings = 3

// A Sampler reads the workers of one cluster while an operation waits for long work. The zero value is ready to use.
type Sampler struct {
	readAt time.Time
	last   Reading
}

// A Reading has the background work of all nodes that responded. The zero value measures nothing.
type Reading struct {
	// Rows is the number of metadata rows that a drain has yet to move.
	Rows uint64

	advisor layout.Advisor
	nodes   []nodeWork
	// attempt changes with everything that makes Garage start its work again.
	attempt string
	// isStale is true if the reading is from an earlier reconcile, and so only good for its remedies.
	isStale bool
}

// nodeWork is what the workers of one node have left.
type nodeWork struct {
	name string
	// canRestart is true if the node has a Pod whose data outlives it.
	canRestart bool
	// shrinking counts the consecutive readings in which the resync workers were busy and their queue was shorter.
	shrinking int
	// hangs is true if a table sync or a repair is where it was in the previous reading.
	hangs bool

	partitions, repairs, repaired, scrubbed, queued, unindexed int64
	isScrubbing, isResyncing, hasErrors                        bool
}

// Read queries every node, at most once a minute. syncRound identifies the operator's last request for a table sync.
func (s *Sampler) Read(ctx context.Context, env step.Env, snap observe.Snapshot, syncRound time.Time) Reading {
	now := env.Clock.Now()
	if now.Sub(s.readAt) < wait.MeasureInterval {
		s.last.isStale = true
		return s.last
	}

	nodes := slices.Concat(snap.Nodes, snap.RemoteNodes())
	workers := observe.Concurrently(nodes, func(node observe.Node) []adminapi.Worker {
		return ListWorkers(ctx, env, snap, node)
	})

	history := snap.Newest().History
	reading := Reading{advisor: layout.NewAdvisor(snap)}
	reading.attempt = fmt.Sprint(history.CurrentVersion, history.MinAck, history.Settled(), syncRound.Unix(),
		snap.Processes.Incarnations())
	for i, node := range nodes {
		reading.add(node.Name(), keepsData(node), workers[i])
	}
	reading.compare(s.last)

	s.readAt = now
	s.last = reading
	return reading
}

// ListWorkers returns the node's background workers, or nil if it does not respond.
func ListWorkers(ctx context.Context, env step.Env, snap observe.Snapshot, node observe.Node) []adminapi.Worker {
	if _, responds := snap.Processes.Verified(node).Get(); !responds && !node.External() {
		return nil
	}

	id := observe.RecordedID(node.GarageNode)
	api, err := env.Admin.Reach(ctx, snap, id)
	if err != nil {
		return nil
	}

	list, err := api.ListWorkers(ctx)
	workers, _ := observe.WorkersOf(id, list, err).Get()
	return workers
}

func keepsData(node observe.Node) bool {
	return node.Pod != nil && !render.EphemeralMetadata(node.Pod.Spec)
}

// add records the workers of a node, if it has any. A new repair, and a node that is added or missing, start the
// amounts over.
func (r *Reading) add(name string, canRestart bool, workers []adminapi.Worker) {
	if len(workers) == 0 {
		return
	}

	n := nodeWork{name: name, canRestart: canRestart}
	n.queued = int64(adminapi.ResyncQueue(workers))
	n.unindexed = int64(adminapi.UnindexedRows(workers))
	n.isResyncing = slices.ContainsFunc(adminapi.ResyncWorkers(workers), func(w adminapi.Worker) bool {
		return w.State != adminapi.WorkerIdle
	})
	n.hasErrors = adminapi.MayHaveBlockErrors(workers)
	for _, w := range adminapi.SyncWorkers(workers) {
		partitions, _ := w.QueueLength.Get()
		n.partitions += int64(partitions)
	}

	var newestRepair uint64
	for _, w := range workers {
		position, reports := w.Position()
		switch {
		case !reports:
		case w.Name == adminapi.ScrubWorker:
			n.isScrubbing = true
			n.scrubbed = position
		case w.State == adminapi.WorkerDone:
			newestRepair = max(newestRepair, w.ID)
		default:
			newestRepair = max(newestRepair, w.ID)
			n.repairs++
			n.repaired += position
		}
	}

	r.nodes = append(r.nodes, n)
	r.attempt += fmt.Sprint(" ", name, " ", newestRepair)
}

// compare records how the work of each node has changed since the previous reading.
func (r *Reading) compare(previous Reading) {
	for i, n := range r.nodes {
		before := lists.FirstOrZero(previous.nodes, func(other nodeWork) bool { return other.name == n.name })
		if n.isResyncing && n.queued < before.queued {
			r.nodes[i].shrinking = before.shrinking + 1
		}

		syncHangs := n.partitions > 0 && n.partitions == before.partitions
		repairHangs := n.repairs > 0 && n.repaired == before.repaired
		r.nodes[i].hangs = syncHangs || repairHangs
	}
}

// isClearingBacklog reports whether the named node keeps shortening its resync queue, and none of its other work hangs.
func (r Reading) isClearingBacklog(name string) bool {
	n := lists.FirstOrZero(r.nodes, func(n nodeWork) bool { return n.name == name })
	return n.shrinking >= steadyReadings && !n.hangs
}

// Measure adds the reading and its remedies to a wait for work that Garage's workers do. A scrub does not count,
// because one can run for days beside that work.
func (r Reading) Measure(w wait.Wait) wait.Wait { return r.measure(w, false) }

// MeasureResync is Measure for a wait for the resync queues of its Members. After a mass deletion or upload, a queue
// can need hours to get back below its lowest earlier length, so the work also advances while they all keep shrinking.
// One of them is not enough, because clients can refill it for ever while another node hangs.
func (r Reading) MeasureResync(w wait.Wait) wait.Wait {
	return r.measure(w, len(w.Members) > 0 && lists.All(w.Members, r.isClearingBacklog))
}

func (r Reading) measure(w wait.Wait, isActive bool) wait.Wait {
	if len(r.nodes) == 0 {
		return w
	}

	// A failing sync keeps its partition, and a full queue holds up the end longest.
	slowest := slices.MaxFunc(r.nodes, func(a, b nodeWork) int {
		return cmp.Or(cmp.Compare(a.partitions, b.partitions), cmp.Compare(a.repairs, b.repairs),
			cmp.Compare(a.queued, b.queued), cmp.Compare(a.unindexed, b.unindexed))
	})
	longestQueue := slices.Max(lists.Map(r.nodes, func(n nodeWork) int64 { return n.queued }))

	// Table syncs and repairs fill the resync queues, so they come first.
	left := []int64{
		int64(r.Rows),
		r.sum(func(n nodeWork) int64 { return n.partitions }),
		r.sum(func(n nodeWork) int64 { return n.repairs }),
		-r.sum(func(n nodeWork) int64 { return n.repaired }),
		longestQueue,
		r.sum(func(n nodeWork) int64 { return n.queued }),
		r.sum(func(n nodeWork) int64 { return n.unindexed }),
	}
	return r.attach(w, slowest, wait.Measure{Position: slowest.position(), Left: left, Active: isActive})
}

// MeasureScrub is Measure for a wait for scrubs.
func (r Reading) MeasureScrub(w wait.Wait) wait.Wait {
	scrubbing := lists.Filter(r.nodes, func(n nodeWork) bool { return n.isScrubbing })
	if len(scrubbing) == 0 {
		return w
	}

	slowest := slices.MinFunc(scrubbing, func(a, b nodeWork) int { return cmp.Compare(a.scrubbed, b.scrubbed) })
	position := fmt.Sprintf("%.2f%% of its scrub", float64(slowest.scrubbed)/adminapi.PositionsPerPercent)
	left := []int64{int64(len(scrubbing)), -r.sum(func(n nodeWork) int64 { return n.scrubbed })}
	w = r.attach(w, slowest, wait.Measure{Position: position, Left: left})
	resume := r.advisor.Garage("If the scrub is paused, resume it", slowest.name, "repair", "--yes", "scrub", "resume")
	w.Remedies = slices.Insert(w.Remedies, 0, resume)
	return w
}

func (r Reading) attach(w wait.Wait, slowest nodeWork, m wait.Measure) wait.Wait {
	w.Remedies = slices.Concat(r.remedies(slowest), w.Remedies)
	if r.isStale {
		return w
	}

	m.Item = slowest.name
	m.Attempt = r.attempt
	return w.Measuring(m)
}

func (r Reading) sum(amount func(nodeWork) int64) (total int64) {
	for _, n := range r.nodes {
		total += amount(n)
	}
	return total
}

func (n nodeWork) position() string {
	switch {
	case n.partitions > 0:
		return fmt.Sprintf("the metadata sync, with %d of its partitions left", n.partitions)
	case n.repairs > 0:
		return fmt.Sprintf("%d queued blocks, with a repair running", n.queued)
	case n.queued == 0 && n.unindexed > 0:
		return fmt.Sprintf("the metadata indexing, with %d of its rows left", n.unindexed)
	}
	return fmt.Sprintf("%d queued blocks", n.queued)
}

func (r Reading) remedies(n nodeWork) []wait.Remedy {
	remedies := []wait.Remedy{r.advisor.Garage("Look for a worker that fails or hangs", n.name, "worker", "list")}
	if n.hasErrors {
		remedies = append(remedies,
			r.advisor.Garage("Expand any volume that is full, and retry the failed blocks", n.name,
				"block", "retry-now", "--all"),
			r.advisor.Garage("Then wake the resync workers", n.name, "repair", "--yes", "blocks"))
	}

	remedies = append(remedies,
		wait.Do("If clients write faster than Garage resyncs, slow them down, or speed up the resync with spec.workers"))
	if pod := r.advisor.Pods[n.name]; n.canRestart && pod != "" {
		remedies = append(remedies, wait.Do("If a worker hangs, check the node's disks. Then restart it while all other "+
			"nodes are up, and the operator repeats its part", "kubectl", "delete", "pod", pod, "-n", r.advisor.Namespace))
	}
	return remedies
}
