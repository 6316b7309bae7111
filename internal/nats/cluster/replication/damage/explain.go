package damage

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/excuse"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/seqset"
)

// Each server applies a change of a stream's rules at its own moment, after which the replicas can differ for good.
// This file records two things in status.toleratedDifferences: bounds on the sequences that the former rules can have
// removed, and the difference between the counts that needs no further comparison of sequences.

const (
	// applyTime is how long a server may need to apply a change that it already reports.
	applyTime = 5 * time.Second
	// inFlight is added to each measured difference, for the deletions that only some replicas had applied.
	inFlight = 8
)

// tolerances has the entries of status.toleratedDifferences.
type tolerances map[settled.Group]replicas.Tolerance

// listed returns the entries that fit in the status. The largest do, because a small one may not be needed at all.
func (t tolerances) listed() []v1beta1.ToleratedDifference {
	maps.DeleteFunc(t, func(_ settled.Group, of replicas.Tolerance) bool { return of == replicas.Tolerance{} })
	ids := slices.SortedFunc(maps.Keys(t), func(a, b settled.Group) int {
		return cmp.Or(cmp.Compare(t[b].Messages, t[a].Messages), replicas.CompareGroups(a, b))
	})

	var entries []v1beta1.ToleratedDifference
	for _, id := range ids[:min(len(ids), v1beta1.MaxToleratedDifferences)] {
		of := t[id]
		entries = append(entries, v1beta1.ToleratedDifference{
			Account:       id.Account,
			Stream:        id.Stream,
			Messages:      signed(of.Messages),
			Gaps:          trueOrNil(of.Gaps),
			Subjects:      trueOrNil(of.Subjects),
			Accepted:      signedRange(of.Accepted),
			FirstSequence: signed(of.Former.First),
			UntilSequence: signed(of.Former.Until),
			PerSubject:    signed(of.Former.PerSubject),
			Interest:      trueOrNil(of.Former.Interest),
		})
	}
	return entries
}

func signedRange(r seqset.Range) v1beta1.SequenceRange {
	if r.First == 0 || r.Last == 0 {
		return v1beta1.SequenceRange{}
	}
	return v1beta1.SequenceRange{First: signed(r.First), Last: signed(r.Last)}
}

func trueOrNil(value bool) *bool {
	if !value {
		return nil
	}
	return &value
}

// toleranceFor returns the tolerance for the present difference between the counts.
func toleranceFor(g replicas.Group) replicas.Tolerance {
	current := g.Current()
	t := replicas.Tolerance{Messages: g.Spread() + inFlight}
	for _, r := range current {
		t.Gaps = t.Gaps || r.Rules.LeaveGaps || r.Gaps.Max > 0
		t.Subjects = t.Subjects || r.Subjects != current[0].Subjects || r.Rules.PerSubject == 0
	}
	return t
}

// A history is what the earlier observations have shown of one stream. A stream with one replica has one too, because
// it can gain replicas and change its rules between two observations.
type history struct {
	raftGroup string
	created   time.Time
	// sightings has each replica as it was when it was last current. latest stands in for one that never was.
	sightings map[string]sighting
	latest    sighting
	// processes has the IDs of the servers when the replicas last agreed, or before the stream existed.
	processes map[string]string
	// wasComplete is true once all replicas have been current.
	wasComplete bool
	// position is that of the previous observation.
	position position

	// causes has those whose effect has yet to be measured. Its First stays, because a replay can undo that removal.
	causes replicas.Causes
	// changed has the servers that have applied that change, and changedAt is when the last cause was observed.
	changed   []string
	changedAt time.Time
	// outdated has the servers that are away, and have missed a change that keeps more messages.
	outdated []string
	// late has the servers that have returned from that, until the replicas match.
	late []string
	// copied has the servers with a new replica, until the replicas match.
	copied []string
	// restarts has the servers whose process has recently changed, and unpurged those that have missed a purge since.
	restarts map[string]restart
	unpurged []string
	// removedAt is when a changed rule can last have removed messages.
	removedAt time.Time
	// baseline is the tolerance from before them, so that one replica's explained difference hides no loss of another.
	baseline replicas.Tolerance
	// unsaved is added to the status until that has it, so that a failed write loses nothing.
	unsaved replicas.Tolerance
	// doubt is nil unless a difference between the counts needs a comparison of sequences.
	doubt *doubt
}

// describes reports whether g is this stream, and not a later one with its name. Its Raft group changes when a single
// replica gets peers, and its creation time at the first restart after a restore.
func (h *history) describes(g replicas.Group) bool {
	return (g.RaftGroup != "" && g.RaftGroup == h.raftGroup) ||
		slices.ContainsFunc(g.Replicas, func(r replicas.Replica) bool { return r.Created.Equal(h.created) })
}

type sighting struct {
	rules replicas.Rules
	// store identifies the replica's disk, or its process if it is in memory.
	store string
	// process is the ID of its server.
	process string
	// wasStopped is true once that process has been asked to stop, and wasLost if it fell silent before that.
	wasStopped, wasLost bool
	// removed counts the sequences that the replica lacked at the time at.
	removed uint64
	at      time.Time
}

// A position has the lowest first sequence, the highest last sequence and the lowest count of the current replicas.
type position struct{ first, last, messages uint64 }

func positionOf(g replicas.Group) position {
	current := g.Current()
	p := position{first: current[0].First.Min, messages: current[0].Messages.Min}
	for _, r := range current {
		p.first = min(p.first, r.First.Min)
		p.last = max(p.last, r.Last.Max)
		p.messages = min(p.messages, r.Messages.Min)
	}
	return p
}

// explain returns the next tolerances, and reports whether the effect of a change has yet to be measured.
func (t *Tracker) explain(snap observe.Snapshot, now time.Time) (all tolerances, unmeasured bool) {
	all = replicas.Tolerances(snap.Cluster.Status.ToleratedDifferences)
	if allReport(snap, snap.Known().Names()) {
		copies := func(id settled.Group) int { return len(snap.Settled.Replicas[id].Replicas) }
		maps.DeleteFunc(all, func(id settled.Group, _ replicas.Tolerance) bool { return copies(id) < 2 })
		maps.DeleteFunc(t.histories, func(id settled.Group, _ *history) bool { return copies(id) == 0 })
	}
	if t.histories == nil {
		t.histories = map[settled.Group]*history{}
	}

	processes := map[string]string{}
	for name, server := range snap.Settled.Servers {
		processes[name] = server.ID
	}

	entries := replicas.Entries(snap.Cluster.Status)
	for id, g := range snap.Settled.Replicas {
		if id.Consumer != "" || len(g.Current()) == 0 {
			continue
		}

		h := t.histories[id]
		if h != nil && !h.describes(g) {
			h = nil
			g.Tolerance = replicas.Tolerance{}
		}
		if h == nil {
			h = t.newHistory(g, now)
			t.histories[id] = h
		}
		if g.Agrees() {
			h.noteAgreement(processes)
		}
		if g.Matches() {
			h.late = nil
			h.copied = nil
		}

		entry := replicas.EntryOf(entries, id)
		if isRebuilt(snap, entry) {
			g.Tolerance.Accepted = seqset.Range{}
		}
		h.noteLate(g, snap)
		h.noteStops(snap)
		h.noteRestarts(g, entry, snap, now)
		h.noteChanges(g, snap, now)
		h.noteRemovals(g, now)
		h.noteMissedPurge(g)
		all[id] = h.advance(g, slices.Concat(entry.Damaged, h.unpurged), now)
		unmeasured = unmeasured || (!h.changedAt.IsZero() && len(g.Current()) > 1)
	}

	t.processes = processes
	t.observedAt = now
	return all, unmeasured
}

// newHistory returns the history of a stream that is observed for the first time. A new one has just got its consumers.
func (t *Tracker) newHistory(g replicas.Group, now time.Time) *history {
	h := &history{sightings: map[string]sighting{}, restarts: map[string]restart{}}
	r := g.Current()[0]
	if t.observedAt.IsZero() || r.Created.Before(t.observedAt.Add(-excuse.MaxSkew)) {
		return h
	}

	h.processes = t.processes
	if r.Rules.FollowConsumers {
		h.causes.Interest = true
		h.changedAt = now
	}
	return h
}

// noteAgreement records that the counts show no difference, which ends a doubt that no comparison could resolve.
func (h *history) noteAgreement(processes map[string]string) {
	h.processes = processes
	if h.doubt != nil && len(h.doubt.open) == 0 {
		h.doubt = nil
	}
}

// noteChanges adds a cause for each replica that has other rules or another store than before.
func (h *history) noteChanges(g replicas.Group, snap observe.Snapshot, now time.Time) {
	current := g.Current()
	h.raftGroup = g.RaftGroup
	h.created = current[0].Created

	if h.changedAt.IsZero() {
		h.baseline = g.Tolerance
	}

	previous := h.latest
	for _, r := range current {
		seen := sighting{
			rules: r.Rules, store: storeOf(r, snap), process: snap.Settled.Servers[r.Server].ID,
			wasStopped: isStopping(snap, r.Server), removed: r.Removed.Min, at: now,
		}
		if before := cmp.Or(h.sightings[r.Server], previous, seen); before.rules != seen.rules {
			h.causes.Change = h.causes.With(before.rules, seen.rules)
			h.changed = lists.Unique(append(h.changed, r.Server))
			h.changedAt = now
		}
		if h.wasComplete && h.sightings[r.Server].store != seen.store {
			h.causes.Copies = lists.Unique(append(h.causes.Copies, r.Server))
			h.copied = lists.Unique(append(h.copied, r.Server))
			h.changedAt = now
		}
		isExcused := slices.Contains(h.changed, r.Server) && !slices.Contains(h.late, r.Server)
		if isExcused && h.causes.CanHaveTrimmed(r) {
			h.causes.First = max(h.causes.First, r.First.Max)
		}
		h.sightings[r.Server] = seen
		h.latest = seen
	}

	if len(current) >= g.Size {
		h.wasComplete = true
		h.causes.First = max(h.causes.First, positionOf(g).first)
		maps.DeleteFunc(h.sightings, func(server string, _ sighting) bool { return g.On(server).Server == "" })
	}
	if !h.wasComplete {
		h.assumeRules(snap)
	}
	h.noteOutdated(g)
}

// assumeRules gives the present rules to the servers that have been away since before the first observation.
func (h *history) assumeRules(snap observe.Snapshot) {
	for _, server := range snap.Known().Names() {
		if _, isSeen := h.sightings[server]; !isSeen && !snap.Reports(server) {
			h.sightings[server] = sighting{rules: h.latest.rules, store: storeOf(replicas.Replica{Server: server}, snap)}
		}
	}
}

func storeOf(r replicas.Replica, snap observe.Snapshot) string {
	if r.InMemory {
		return snap.Settled.Servers[r.Server].ID
	}
	disk := snap.Disks[r.Server]
	return fmt.Sprint(disk.VolumeUID, disk.ChangedAt)
}

// advance returns the stream's next tolerance. No change explains the difference of the reported or the late servers.
func (h *history) advance(g replicas.Group, reported []string, now time.Time) replicas.Tolerance {
	isIdle := h.position == positionOf(g)
	h.position = positionOf(g)

	causes := h.causes
	others := g.Without(reported).Without(h.late)
	if !g.IsComparable() { // a replica that is away may be the one that has been copied
		if causes.Interest { // which would otherwise explain what the copies lack
			others = others.Without(causes.Copies)
		}
		causes.Copies = nil
	}
	earlier := others
	earlier.Tolerance = h.baseline
	h.unsaved = h.unsaved.Join(h.measure(others.Without(earlier.Unexplained(causes))))

	hasMeasured := others.IsAligned() && len(g.Current()) >= min(g.Size, 2) && len(causes.Copies) == len(h.causes.Copies)
	if hasMeasured && now.Sub(h.changedAt) >= applyTime {
		h.causes = replicas.Causes{First: h.causes.First}
		h.changed = nil
		h.changedAt = time.Time{}
	}

	next := narrow(g.Tolerance.Join(h.unsaved), g, isIdle)
	if next == g.Tolerance {
		h.unsaved = replicas.Tolerance{}
	}
	return next
}

// measure returns the tolerance for replicas whose counts differ only as the causes allow.
func (h *history) measure(g replicas.Group) (needed replicas.Tolerance) {
	c := h.causes
	isTrimmed := c.First > max(h.position.first, 1)
	leavesGaps := c.PerSubject > 0 || c.RollUp || c.Interest

	mayDiffer := leavesGaps || c.Other || (isTrimmed && len(h.changed) > 0) // load can hide that
	isRecorded := g.Tolerance.Messages > g.Spread() && (g.Tolerance.Gaps || !leavesGaps)
	if g.CountsDiffer() || (mayDiffer && !isRecorded && !g.HasEqualReplies()) {
		needed = toleranceFor(g)
		needed.Gaps = needed.Gaps || leavesGaps
		needed.Subjects = needed.Subjects || isTrimmed || c.Interest
	}

	if isTrimmed {
		needed.Former.First = c.First
	}
	if c.PerSubject != h.latest.rules.PerSubject {
		needed.Former.PerSubject = c.PerSubject
	}
	needed.Former.Interest = c.Interest && !h.latest.rules.FollowConsumers
	if needed.Former.PerSubject > 0 || needed.Former.Interest {
		needed.Former.Until = h.position.last
	}
	return needed
}

// narrow returns the part of a tolerance that the replicas still need.
func narrow(t replicas.Tolerance, g replicas.Group, isIdle bool) replicas.Tolerance {
	if !g.IsComparable() {
		return t
	}

	at := positionOf(g)
	isRecreated := max(t.Former.First, t.Former.Until) > at.last+1
	if g.IsIdentical() || g.Size == 1 || isRecreated {
		return replicas.Tolerance{}
	}

	if at.first >= t.Former.First {
		t.Former.First = 0
	}
	if at.first > t.Former.Until {
		t.Former = excuse.Former{First: t.Former.First}
	}
	if isIdle && g.IsAligned() {
		t.Messages = min(t.Messages, g.Spread()+inFlight)
	}
	return t
}
