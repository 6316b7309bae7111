package drainmodel

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/holdfast-dev/holdfast/test/sim/fault"
)

// counts tallies events over all histories of a run.
type counts map[string]int

// A scenario defines the space of histories to search.
type scenario struct {
	// decide is the decision function under test.
	decide Decide
	// factors are the possible replication factors.
	factors []int
	// rounds is the maximum number of rounds.
	rounds int
	// groups are the disturbances to draw from.
	groups []group
	// faults injects failures into the controller's calls.
	faults bool
	// inexact makes nodes report zero rows.
	inexact bool
	// stays omits the drain request.
	stays bool
	// watched adds data movements to the trace.
	watched bool
}

// A group is a weighted list of disturbances.
type group struct {
	weight int
	of     []Disturbance
}

// A runner executes one history and records its trace.
type runner struct {
	*History
	scenario
	counts  counts
	trace   []string
	stalled map[*fault.Instance]int
	fates   map[int]fault.Fate // by the number of calls from now
}

// Kinds of violation.
const (
	unsafe = "an acknowledged write is lost"
	stuck  = "the drain does not terminate"
)

func (h *runner) tracef(format string, args ...any) {
	h.trace = append(h.trace, fmt.Sprintf("%6ds ", h.Cluster.Clock)+fmt.Sprintf(format, args...))
}

func (h *runner) abort(kind string, err error) {
	panic(&fault.Finding{Kind: kind, Err: err, Trace: h.trace})
}

func (h *runner) count(what string) { h.counts[what]++ }

// Events counted in addition to disturbances and fates.
const (
	histories = "histories"
	destroyed = "histories in which the source is destroyed"
	completed = "proofs"
	leaders   = "second leaders"
	stalling  = "leaders that stall"
	late      = "late calls"
	stale     = "stale caches"
)

func (p scenario) execute(ctx context.Context, sc script, seen counts) {
	cluster := NewCluster(sc.Factor, sc.Factor+sc.More, sc.Gateway, sc.Source)
	cluster.Pace = sc.Pace
	cluster.Inexact = p.inexact
	h := &runner{
		History: NewHistory(cluster, p.decide), scenario: p, counts: seen, stalled: map[*fault.Instance]int{},
		fates: map[int]fault.Fate{},
	}
	defer h.Stop()
	h.tracef("factor %d, %d storage nodes, gateway: %t; draining node %d, which offloads one row every %d s",
		sc.Factor, sc.Factor+sc.More, sc.Gateway, sc.Source, sc.Pace)
	h.count(histories)
	if p.watched {
		h.watch()
	}
	for _, r := range sc.Before {
		h.disturb([][]Disturbance{p.groups[0].of, p.groups[1].of, Leftovers}[max(0, r.Kind-6)%3], r)
	}
	cluster.Advance(60)
	h.Start(ctx)
	cluster.Record.edit(func(r *Record) { r.Requested = !p.stays })

	for _, r := range sc.Rounds {
		h.round(ctx, r)
		if h.Destroyed {
			break
		}
	}

	h.settle(ctx)
	if h.Destroyed {
		h.count(destroyed)
	}
	h.counts[completed] += h.Completed
}

const (
	// calm and faulty are the weights of rounds with no event and with a controller fault.
	calm   = 4
	faulty = 8
)

// kinds returns the total weight of all kinds of round.
func (p scenario) kinds() int {
	total := calm
	for _, b := range p.groups {
		total += b.weight
	}
	if p.faults {
		total += faulty
	}
	return total
}

func (h *runner) round(ctx context.Context, r round) {
	if h.Scheduler.Late() > 0 && r.Number%2 == 1 {
		call, _ := h.Scheduler.Arrive(0)
		h.tracef("late: %s", call)
		h.count(late)
	}

	n := r.Kind - calm
	for _, b := range h.groups {
		if n >= 0 && n < b.weight {
			h.disturb(b.of, r)
		}
		n -= b.weight
	}

	if n >= 0 {
		h.fault(ctx, n, r)
	}
	h.advance(ctx, times[r.For])
}

func (h *runner) disturb(of []Disturbance, r round) {
	if len(of) == 0 {
		return
	}
	d := of[r.What%len(of)]
	node := r.Node % len(h.Cluster.nodes)
	if h.Cluster.Disturb(d, node, r.Number) {
		h.tracef("node %d: %s (%d)", node, d.Name, r.Number)
		h.count(d.Name)
	}
}

// fates are the ways in which a mutating call can fail.
var fates = []fault.Kind{
	fault.CrashBefore, fault.CrashAfter, fault.CrashSending, fault.LoseReply, fault.Delay, fault.Refuse,
}

// fault injects a controller fault.
func (h *runner) fault(ctx context.Context, kind int, r round) {
	alive := h.Alive()
	switch {
	case kind < 5: // fail one of the next mutating calls
		h.fates[1+r.Number%2] = fault.Fate{Kind: fates[r.What%len(fates)], Err: apierrors.NewServiceUnavailable("not now")}
	case kind == 5 && len(alive) < 2:
		h.Start(ctx)
		h.tracef("a second leader")
		h.count(leaders)
	case kind <= 6 && len(alive) == 2:
		h.stalled[alive[0]] = h.Cluster.Clock + duration(r.Number)
		h.tracef("a leader stalls")
		h.count(stalling)
	case len(alive) > 0:
		h.SetLag(alive[len(alive)-1], r.Number%4)
		h.count(stale)
	}
}

// fateOf picks the outcome of a call. Reads fail only through Failures.
func (h *runner) fateOf(call *fault.Call) fault.Fate {
	if call.Class == fault.Idle || call.Class == fault.Cached || call.Verb == "query" || call.Verb == "get" {
		return fault.Fate{Kind: fault.GoOn}
	}

	next := map[int]fault.Fate{}
	fate := fault.Fate{Kind: fault.GoOn}
	for in, f := range h.fates {
		if in > 1 {
			next[in-1] = f
		} else {
			fate = f
		}
	}

	h.fates = next
	if fate.Kind != fault.GoOn {
		h.tracef("%s: %s", call, fate.Kind)
		h.count("fate: " + string(fate.Kind))
	}
	return fate
}

// advance runs the controllers for the given simulated time.
func (h *runner) advance(ctx context.Context, seconds int) {
	end := h.Cluster.Clock + seconds
	for h.Cluster.Clock < end && !h.Destroyed {
		alive := h.Alive()
		if len(alive) == 0 {
			alive = append(alive, h.Start(ctx))
		}

		moved := false
		for _, instance := range alive {
			if h.Cluster.Clock < h.stalled[instance] && len(alive) > 1 {
				continue
			}
			moved = true
			call := h.Scheduler.Next(instance)
			if call == nil {
				continue
			}
			h.traceCall(call)
			h.Resume(instance, h.fateOf(call))
			if err := h.Err(); err != nil {
				h.abort(unsafe, err)
			}
		}

		if !moved {
			h.Cluster.Advance(tick)
		}
		h.deleteIfProved()
	}
}

// traceCall adds mutating calls to the trace.
func (h *runner) traceCall(call *fault.Call) {
	if call.Class != fault.Idle && call.Verb != "query" && call.Verb != "get" {
		h.tracef("%s", call)
	}
}

// deleteIfProved plays the user, whose DELETE the admission policy accepts only with a proof.
func (h *runner) deleteIfProved() {
	now := h.Cluster.Record.newest()
	if now.Requested && !now.Deleted && now.Journal != nil && !now.Journal.CompletedAt.IsZero() {
		h.Cluster.Record.edit(func(r *Record) { r.Deleted = true })
		h.tracef("the user deletes the source")
	}
}

// settle stops all faults, waits for the drain to end, and checks that every acknowledged write is readable.
func (h *runner) settle(ctx context.Context) {
	h.Cluster.Heal()
	for _, instance := range h.Instances {
		h.SetLag(instance, 0)
	}
	clear(h.stalled)
	clear(h.fates)
	h.tracef("fault injection stops")

	for range 100 {
		if h.finished() {
			break
		}
		h.advance(ctx, 60)
	}

	if !h.finished() && !h.mayBlock() {
		h.abort(stuck, errors.New(h.describe()))
	}

	h.Cluster.Advance(1800)
	bad := h.Cluster.missing(false)
	if !h.Destroyed {
		bad = h.Cluster.unreadable()
	}
	bad = slices.DeleteFunc(bad, func(o int) bool { return h.Cluster.objects[o].damaged })
	if len(bad) > 0 && (h.Destroyed || !h.Cluster.Restored) {
		h.abort(unsafe, fmt.Errorf("half an hour after the end objects %v cannot be read", bad))
	}
}

// finished reports whether the source is destroyed, or has its role with no drain requested.
func (h *runner) finished() bool {
	now := h.Cluster.Record.newest()
	return h.Destroyed || !now.Requested && !now.Deleted && now.Journal == nil && !h.Cluster.sourceRemoved()
}

// mayBlock reports whether the drain is right to stay blocked, because of damaged data or a need for user action.
func (h *runner) mayBlock() bool {
	return h.Cluster.Restored || slices.ContainsFunc(h.Cluster.nodes, h.needsUser) || h.hasDamageOrOrphans()
}

// needsUser reports whether a node needs manual intervention. Resync errors can be permanent, because the block of an
// unacknowledged write may not exist anywhere.
func (h *runner) needsUser(n *node) bool {
	return n.noDisk || len(n.staged.changes) > 0 ||
		slices.ContainsFunc(n.failures[:], func(f failure) bool { return f.times > 0 })
}

func (h *runner) hasDamageOrOrphans() bool {
	s := h.Cluster.source()
	for o, object := range h.Cluster.objects {
		leftover := s.files[o] == dropped || s.files[o] == data && s.rc[o].refs > 0 && s.rows[blockRefTable][o] != live
		if object.damaged && !object.deleted || leftover {
			return true
		}
	}
	return false
}

func (h *runner) describe() string {
	var out strings.Builder
	now := h.Cluster.Record.newest()
	fmt.Fprintf(&out, "gates %v\njournal %+v\n", h.last.Gates, now.Journal)
	for _, n := range h.Cluster.nodes {
		fmt.Fprintf(&out, "node %d: up %t life %d knows %d, trackers %v, queue %v, workers %v\n", n.number, n.up,
			n.incarnation, n.known, n.trackers, n.queue, n.workers)
	}
	fmt.Fprintf(&out, "objects %+v\nfiles of the source %v, counts %v\n", h.Cluster.objects,
		h.Cluster.source().files[:len(h.Cluster.objects)], h.Cluster.source().rc[:len(h.Cluster.objects)])
	return out.String()
}
