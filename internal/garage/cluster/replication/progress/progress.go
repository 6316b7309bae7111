// Package progress measures the remaining work of a drain, rebuild or migration, and estimates its end. No decision
// depends on the result. A Meter fills status.progress, and a Sampler provides the measure of the waits for long work.
//
// Garage reports only the length of a node's resync queue. A block repair adds every block that the node already has,
// and checking one is far quicker than copying one. Those entries therefore count only once the others are done.
package progress

import (
	"cmp"
	"math"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
)

const (
	// interval is the least time between two results.
	interval = time.Minute
	// staleAfter is the age at which a result becomes unknown if a node does not respond.
	staleAfter = 2 * interval
	// shortestEstimate keeps the estimated end from passing before the next result.
	shortestEstimate = 2 * interval
	// window is the number of intervals over which a rate is measured.
	window = 5
	// maxExtrapolation is how many times longer than its measurement an estimate may be, unless the queue has shrunk in
	// every interval of a window. Client writes make a level queue rise and fall, and a small fall would promise hours.
	maxExtrapolation = 10
	// minorShare excludes from the estimate a node with this many times fewer blocks than another. Client writes alone
	// keep such a queue level.
	minorShare = 10
	// bufferBatch is how many blocks Garage collects before it queues them. Client writes alone leave no more.
	bufferBatch = 1024
	// horizon is the longest estimate. A slower rate counts as no progress.
	horizon = 365 * 24 * time.Hour
)

// Work is one observation of an operation.
type Work struct {
	// Nodes are the nodes that the operation waits for. Without any, no operation runs.
	Nodes []Node
	// Source is the one of them that hands over and deletes its blocks, if any.
	Source adminapi.NodeID
	// Rows is the number of metadata rows that have yet to move.
	Rows uint64
}

// A Node is the response of one node. The zero value did not respond.
type Node struct {
	ID      adminapi.NodeID
	Workers []adminapi.Worker
	// Failing is true if it has block errors that the operation does not ignore.
	Failing bool
}

func (n Node) isSilent() bool { return len(adminapi.ResyncWorkers(n.Workers)) == 0 }

// A Meter follows the work of one cluster. The zero value is ready to use.
type Meter struct {
	queues   map[adminapi.NodeID]*queue
	resultAt time.Time
}

// A queue is the history of one node's resync queue.
type queue struct {
	// checks is the part of length that block repairs added.
	length, checks int64
	// repairs counts the block repairs, and repairing is true if one was new or running at the last observation.
	repairs   int
	repairing bool
	// hadWork is true if the node was busy before the repair. Otherwise the repair's entries come first.
	busy, hadWork bool
	// idle is true if no block was due at some time since the last result.
	idle        bool
	tranquility uint64
	samples     []sample
}

type sample struct {
	at        time.Time
	remaining int64
}

// Update records an observation and returns status.progress. While work remains, that changes at most once a minute.
func (m *Meter) Update(work Work, previous v1beta2.Progress, now time.Time) v1beta2.Progress {
	if len(work.Nodes) == 0 {
		*m = Meter{}
		return v1beta2.Progress{}
	}

	age := now.Sub(m.resultAt)
	if slices.ContainsFunc(work.Nodes, Node.isSilent) {
		if age >= staleAfter && previous.State != "" {
			m.resultAt = now
			previous.State = v1beta2.ProgressUnknown
			previous.BlocksPerMinute = 0
			previous.EstimatedEnd = nil
		}
		return previous
	}

	m.observe(work, previous)
	if age < interval {
		return previous
	}

	m.resultAt = now
	next := m.result(work, previous, now)
	for _, q := range m.queues {
		q.idle = false
	}
	return next
}

// deciding returns the nodes that determine the end. A source does only once the others have fetched their blocks,
// because it then has nothing to send and is far quicker.
func (m *Meter) deciding(work Work) []Node {
	fetching := work.Source == "" ||
		slices.ContainsFunc(work.Nodes, func(n Node) bool { return n.ID != work.Source && !m.queues[n.ID].idle })
	if fetching {
		return slices.DeleteFunc(slices.Clone(work.Nodes), func(n Node) bool { return n.ID == work.Source })
	}
	return slices.DeleteFunc(slices.Clone(work.Nodes), func(n Node) bool { return n.ID != work.Source })
}

// result adds up the remaining work of the deciding nodes. The slowest of them determines the state and the end.
func (m *Meter) result(work Work, previous v1beta2.Progress, now time.Time) v1beta2.Progress {
	next := v1beta2.Progress{RemainingRows: int64(work.Rows)}
	var most int64 // the most blocks that a busy node has left
	nodes := m.deciding(work)
	for _, node := range nodes {
		q := m.queues[node.ID]
		next.RemainingBlocks += q.remaining()
		if !q.idle {
			most = max(most, q.remaining())
		}
	}

	longest := shortestEstimate
	var perMinute float64
	states := map[v1beta2.ProgressState]bool{}
	for _, node := range nodes {
		q := m.queues[node.ID]
		state, left := q.estimate(node, now)
		if left > 0 {
			perMinute += float64(q.remaining()) / left.Minutes()
		}
		if q.remaining()*minorShare >= most {
			states[state] = true
			longest = max(longest, left)
		}
	}

	next.DoneBlocks = previous.DoneBlocks + max(previous.RemainingBlocks-next.RemainingBlocks, 0)
	switch {
	case next.RemainingBlocks+next.RemainingRows == 0:
		return v1beta2.Progress{}
	case states[v1beta2.ProgressUnknown] || work.Rows > 0: // the rows bring further blocks
		next.State = v1beta2.ProgressUnknown
	case states[v1beta2.ProgressNone]:
		next.State = v1beta2.ProgressNone
	case states[v1beta2.ProgressProgressing]:
		next.State = v1beta2.ProgressProgressing
		next.BlocksPerMinute = int64(math.Round(perMinute))
		next.EstimatedEnd = new(metav1.Unix(now.Add(longest).Unix(), 0))
	case slices.ContainsFunc(work.Nodes, func(n Node) bool { return n.Failing }):
		next.State = v1beta2.ProgressNone
	default:
		next.State = v1beta2.ProgressDelayed
	}

	return next
}

// observe updates the queues. After a restart of the operator, the status tells which share of their entries a
// block repair has added.
func (m *Meter) observe(work Work, previous v1beta2.Progress) {
	known := m.queues
	total := int64(0)
	m.queues = map[adminapi.NodeID]*queue{}
	for _, node := range work.Nodes {
		q := cmp.Or(known[node.ID], &queue{})
		q.observe(node.Workers)
		m.queues[node.ID] = q
		total += q.length
	}

	copying := previous.DoneBlocks > 0 && previous.RemainingRows == 0 && work.Source == ""
	if known == nil && copying && total > previous.RemainingBlocks {
		for _, q := range m.queues {
			q.checks = int64(float64(q.length) * float64(total-previous.RemainingBlocks) / float64(total))
		}
	}
}

func (q *queue) remaining() int64 { return q.length - q.checks }

// count records the length of the queue, and how much of it a block repair has added.
func (q *queue) count(workers []adminapi.Worker) {
	name, _ := adminapi.RepairBlocks.Worker()
	repairs := slices.DeleteFunc(slices.Clone(workers), func(w adminapi.Worker) bool { return w.Name != name })
	repairing := len(repairs) > q.repairs ||
		slices.ContainsFunc(repairs, func(w adminapi.Worker) bool { return w.State != adminapi.WorkerDone })
	length := int64(adminapi.ResyncQueue(workers))

	if len(repairs) > q.repairs {
		q.hadWork = q.busy && !q.idle
	}

	// The length says nothing about the copies while a repair's entries arrive: the buffer has duplicates, and a busy
	// worker reports the new length late.
	if repairing || q.repairing {
		repairing = repairing || adminapi.BufferedBlocks(workers) > bufferBatch
		q.samples = nil
		if q.hadWork {
			q.checks = max(length-q.remaining(), 0)
		}
	}

	moreThanDoubled := length > 2*q.length
	if moreThanDoubled {
		q.idle = false
	}

	q.length = length
	q.repairs = len(repairs)
	q.repairing = repairing
}

func (q *queue) observe(workers []adminapi.Worker) {
	q.count(workers)
	resync := adminapi.ResyncWorkers(workers)
	q.busy = slices.ContainsFunc(resync, func(w adminapi.Worker) bool { return w.State != adminapi.WorkerIdle })
	q.idle = q.idle || !q.busy

	if !q.busy || q.checks >= q.length {
		q.checks = 0
		q.samples = nil
	}
	if tranquility, _ := resync[0].Tranquility.Get(); tranquility != q.tranquility {
		q.tranquility = tranquility
		q.samples = nil
	}
}

// estimate takes a sample, and returns the node's state and the time that it still needs.
func (q *queue) estimate(node Node, now time.Time) (v1beta2.ProgressState, time.Duration) {
	resync := adminapi.ResyncWorkers(node.Workers)
	remaining := q.remaining()
	recent := q.samples[max(len(q.samples)-window, 0):]
	q.samples = slices.Concat(recent, []sample{{at: now, remaining: remaining}})
	first := q.samples[0]
	left := float64(now.Sub(first.at)) * float64(remaining) / float64(first.remaining-remaining)

	failed, _ := resync[0].PersistentErrors.Get()
	growsWithTableSync := remaining > first.remaining && adminapi.TableSyncPending(node.Workers)
	mostlyFailed := 2*int64(failed) > q.length
	shrinks := remaining < first.remaining && left < float64(horizon)
	switch {
	case node.Failing && mostlyFailed:
		return v1beta2.ProgressNone, 0
	case q.idle || remaining == 0:
		return v1beta2.ProgressDelayed, 0
	case shrinks && left > maxExtrapolation*float64(now.Sub(first.at)) && !q.shrinksSteadily():
		return v1beta2.ProgressUnknown, 0
	case shrinks:
		return v1beta2.ProgressProgressing, time.Duration(left)
	case len(q.samples) == 1 || growsWithTableSync:
		q.samples = q.samples[len(q.samples)-1:]
		return v1beta2.ProgressUnknown, 0
	}

	return v1beta2.ProgressNone, 0
}

// shrinksSteadily reports whether the queue has become shorter in every interval of a whole window.
func (q *queue) shrinksSteadily() bool {
	for i := 1; i < len(q.samples); i++ {
		if q.samples[i].remaining >= q.samples[i-1].remaining {
			return false
		}
	}
	return len(q.samples) > window
}
