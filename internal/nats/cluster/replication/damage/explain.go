package damage

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/settled"
)

// Each server applies a change of a stream's rules at its own moment, after which the replicas can differ for good.
// This file measures that difference directly after the change, and records it in status.toleratedDifferences.

const (
	// applyTime is how long a server may need to apply a change that it already reports.
	applyTime = 5 * time.Second
	// replayTime is how long after a change a new process can replay older messages under the new rules. A stream
	// compacts its Raft log about every two minutes.
	replayTime = 5 * time.Minute
	// youth is the age up to which a stream counts as new when it is first observed.
	youth = 5 * time.Minute
	// raceTime bounds the traffic between the moments at which two running servers apply a change. The age limit alone
	// accounts for a quarter of a second.
	raceTime = 2 * time.Second
	// inFlight is added to each measured difference, for the deletions that only some replicas had applied.
	inFlight = 8
)

// tolerances has the entries of status.toleratedDifferences.
type tolerances map[settled.Group]replicas.Tolerance

func (t tolerances) widen(id settled.Group, to replicas.Tolerance) { t[id] = t[id].Join(to) }

// listed returns the entries that fit in the status. The largest do, because a small one may not be needed at all.
func (t tolerances) listed() []v1beta1.ToleratedDifference {
	ids := slices.SortedFunc(maps.Keys(t), func(a, b settled.Group) int {
		return cmp.Or(cmp.Compare(t[b].Messages, t[a].Messages), replicas.CompareGroups(a, b))
	})

	var entries []v1beta1.ToleratedDifference
	for _, id := range ids[:min(len(ids), v1beta1.MaxToleratedDifferences)] {
		entry := v1beta1.ToleratedDifference{Account: id.Account, Stream: id.Stream, Messages: signed(t[id].Messages)}
		if t[id].Gaps {
			entry.Gaps = new(true)
		}
		entries = append(entries, entry)
	}
	return entries
}

// toleranceFor returns the tolerance for the present difference between the replicas.
func toleranceFor(g replicas.Group) replicas.Tolerance {
	return replicas.Tolerance{Messages: g.Spread() + inFlight, Gaps: slices.ContainsFunc(g.Current(), canHaveGaps)}
}

// canHaveGaps reports whether the replica's present rules can leave gaps, or earlier ones seem to have.
func canHaveGaps(r replicas.Replica) bool { return r.Rules.LeaveGaps || r.Gaps.Max > 0 }

// A history is what the earlier observations have shown of one stream. A stream with one replica has one too, because
// it can gain replicas and change its rules between two observations.
type history struct {
	raftGroup string
	created   time.Time
	// sightings has each replica as it was when it was last current. latest stands in for one that never was.
	sightings map[string]sighting
	latest    sighting
	// changedAt is when the rules last changed. leftGaps is true if those before or after that could leave gaps.
	changedAt time.Time
	leftGaps  bool
	// measuredSince is when the replicas last had a reason to drift apart. It is zero once the effect is recorded.
	measuredSince time.Time

	// position is that of the previous observation, and differed is true if that had a finding.
	position position
	differed bool
	// wasCompared is true once two replicas have been current, and wasComplete once all have been.
	wasCompared, wasComplete bool
	// unseen has the difference that an unseen change can have left by the observation that began a finding, and by the
	// one before, in which load can have hidden it.
	unseen [2]replicas.Tolerance

	// copies are the servers of the newest replicas, and surplus is the most by which those differed from the others when
	// they had caught up. It is zero until then.
	copies  []string
	surplus replicas.Tolerance
}

// describes reports whether g is this stream, and not a later one with its name. Its Raft group changes when a single
// replica gets peers, and its creation time at the first restart after a restore.
func (h *history) describes(g replicas.Group) bool {
	return (g.RaftGroup != "" && g.RaftGroup == h.raftGroup) ||
		slices.ContainsFunc(g.Replicas, func(r replicas.Replica) bool { return r.Created.Equal(h.created) })
}

type sighting struct {
	rules   replicas.Rules
	process string
	// store identifies the replica's disk, or its process if it is in memory.
	store string
}

// A position has the lowest first sequence, the highest last sequence and the lowest count of the current replicas.
type position struct {
	at                    time.Time
	first, last, messages uint64
}

func positionOf(g replicas.Group, now time.Time) position {
	current := g.Current()
	p := position{at: now, first: current[0].First.Min, messages: current[0].Messages.Min}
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

	entries := replicas.Entries(snap.Cluster.Status)
	for id, g := range snap.Settled.Replicas {
		if id.Consumer != "" || len(g.Current()) == 0 {
			continue
		}

		h := t.histories[id]
		if h == nil || !h.describes(g) {
			h = newHistory(g, now)
			t.histories[id] = h
		}
		h.raftGroup = g.RaftGroup
		h.created = g.Current()[0].Created
		h.noteCopies(g, snap)
		h.noteChanges(g, snap, now)
		if g.Size == 1 && !h.isRecent(now) {
			h.measuredSince = time.Time{}
		}
		if len(g.Current()) == 1 {
			continue
		}

		isIdle := h.advance(g, now)
		switch {
		case g.IsIdentical():
			delete(all, id)
		case isIdle && g.IsComparable() && g.HasEqualReplies() && g.Tolerance.Messages > inFlight:
			all[id] = replicas.Tolerance{Messages: inFlight, Gaps: g.Tolerance.Gaps}
		}

		reported := replicas.EntryOf(entries, id).Damaged // their difference did not begin with the change
		if needed, isNeeded := h.measure(g.Without(reported), now); isNeeded {
			all.widen(id, needed)
		}
		unmeasured = unmeasured || !h.measuredSince.IsZero()
	}
	return all, unmeasured
}

// newHistory returns the history of a stream that is observed for the first time. That of a new stream begins at its
// creation, since when its consumers have been added.
func newHistory(g replicas.Group, now time.Time) *history {
	replica := g.Current()[0]
	h := &history{sightings: map[string]sighting{}}
	if now.Sub(replica.Created) > youth {
		return h
	}

	h.position.at = replica.Created
	if replica.Rules.FollowConsumers {
		h.changedAt = now
		h.measuredSince = now
	}
	return h
}

// advance records the stream's position, and reports whether that is unchanged.
//
// A change is unseen if it came before the first observation of a new stream. So is a limit that was lowered and raised
// again between two observations, which shows only in that every replica has lost its oldest messages. Either explains
// a moment of traffic. That is unknown for a new stream, whose limits may have changed during one burst.
func (h *history) advance(g replicas.Group, now time.Time) (isIdle bool) {
	before := h.position
	h.position = positionOf(g, now)
	age := now.Sub(h.created)
	isNew := !h.wasCompared && age <= youth
	h.wasCompared = true
	wasTrimmed := h.position.first > max(before.first, 1)

	var unseen replicas.Tolerance
	if !before.at.IsZero() && (isNew || wasTrimmed) && !g.HasEqualReplies() {
		published := float64(h.position.last - min(before.last, h.position.last))
		share := raceTime.Seconds() / max(now.Sub(before.at), raceTime).Seconds()
		unseen.Gaps = isNew && lists.All(g.Current(), func(r replicas.Replica) bool {
			// An earlier rule would have deleted messages on every replica.
			return r.Rules.LeaveGaps || (r.Gaps.Max > 0 && r.Removed.Max+inFlight >= g.Spread())
		})
		isFreshRun := func(r replicas.Replica) bool { return r.Gaps.Max == 0 && r.Age <= age } // a restored one is older
		if isNew && wasTrimmed && lists.All(g.Current(), isFreshRun) {
			share = 1
			unseen.Gaps = false
		}
		unseen.Messages = min(uint64(published*share), g.Spread()) + inFlight
	}
	if !h.differed {
		h.unseen = [2]replicas.Tolerance{h.unseen[1], unseen}
	}
	h.differed = g.Reason != ""

	before.at = now
	return before == h.position
}

// explainUnseen returns the tolerance for a confirmed finding that is small enough to stem from an unseen change. The
// history may be nil.
func (h *history) explainUnseen(g replicas.Group) (tolerance replicas.Tolerance, isExplained bool) {
	if h == nil || !g.IsSuspicion() {
		return replicas.Tolerance{}, false
	}

	g.Tolerance = h.unseen[0].Join(h.unseen[1]) // the gaps of a recorded tolerance must not apply to this many messages
	return g.Tolerance, g.Compare().Reason == ""
}

// noteChanges starts a measurement if a replica has other rules than before, and that can have had an effect. So it
// does if a replica may have replayed its log under them.
func (h *history) noteChanges(g replicas.Group, snap observe.Snapshot, now time.Time) {
	hasChanged := false
	previous := h.latest
	for _, r := range g.Current() {
		before := cmp.Or(h.sightings[r.Server], previous)
		seen := sighting{rules: r.Rules, process: snap.Settled.Servers[r.Server].ID, store: storeOf(r, snap)}
		h.sightings[r.Server] = seen
		h.latest = seen

		if before != (sighting{}) && g.CanSeparate(before.rules, seen.rules) {
			hasChanged = true
			h.leftGaps = (h.leftGaps && h.isRecent(now)) || before.rules.LeaveGaps
			h.changedAt = now
			h.measuredSince = now
		}
		if before.process != seen.process && h.isRecent(now) {
			h.measuredSince = now
		}
	}

	// A replica that is away has missed the change, even if that is reverted before it returns.
	for server, before := range h.sightings {
		if hasChanged && g.On(server).State != replicas.Current {
			before.rules.Digest = 0
			h.sightings[server] = before
		}
	}
}

func storeOf(r replicas.Replica, snap observe.Snapshot) string {
	if r.InMemory {
		return snap.Settled.Servers[r.Server].ID
	}
	disk := observe.LastSeen(snap.Cluster, r.Server).Disk
	return fmt.Sprint(disk.VolumeUID, disk.ChangedAt)
}

// noteCopies records the replicas that have appeared on another server or store, and measures their difference once.
func (h *history) noteCopies(g replicas.Group, snap observe.Snapshot) {
	current := g.Current()
	for _, r := range current {
		if !h.wasComplete || h.sightings[r.Server].store == storeOf(r, snap) {
			continue
		}
		if h.surplus.Messages > 0 && !h.differed { // the earlier copies are like any other replica by now
			h.copies = nil
		}
		h.copies = lists.Unique(append(h.copies, r.Server))
		h.surplus = replicas.Tolerance{}
	}

	if len(current) >= g.Size {
		h.wasComplete = true
		maps.DeleteFunc(h.sightings, func(server string, _ sighting) bool { return g.On(server).Server == "" })
		h.copies = lists.Filter(h.copies, func(server string) bool { return g.On(server).Server != "" })
	}

	haveCaughtUp := lists.All(h.copies, func(server string) bool { return g.On(server).State == replicas.Current })
	switch {
	case len(h.copies) == 0:
	case g.IsComparable() && g.HasEqualReplies():
		h.copies = nil
	case h.surplus.Messages == 0 && haveCaughtUp && len(current) > 1 && g.IsAligned():
		h.surplus = toleranceFor(g)
	}
}

// isReplayed reports whether the finding is only that the copies have had more messages from the start. They can have
// those only from the Raft log, which they have replayed under later rules than the others. This needs no observed
// change. The history may be nil.
func (h *history) isReplayed(g replicas.Group) bool {
	if h == nil || len(h.copies) == 0 || !replicas.LacksMessages(g.Reason) {
		return false
	}

	older := len(g.Without(h.copies).Current())
	hasWitness := older > 1 || (older == 1 && g.IsSuspicion()) // one hole alone is likelier to be damage
	if !hasWitness || !g.HasSurplusOnlyOn(h.copies) {
		return false
	}

	g.Tolerance = h.surplus
	return g.Compare().Reason == ""
}

func (h *history) isRecent(now time.Time) bool { return now.Sub(h.changedAt) < replayTime }

// measure returns the tolerance that the latest change needs, unless the status already has it. The measurement ends
// only then, so that a failed status write loses nothing.
func (h *history) measure(g replicas.Group, now time.Time) (needed replicas.Tolerance, isNeeded bool) {
	if h.measuredSince.IsZero() {
		return replicas.Tolerance{}, false
	}

	leavesGaps := slices.ContainsFunc(g.Current(), func(r replicas.Replica) bool { return r.Rules.LeaveGaps })
	needed = replicas.Tolerance{Messages: g.Spread() + inFlight, Gaps: h.leftGaps || leavesGaps}
	if needed.Gaps { // the counts show less if each replica lacks other messages, as after several changes
		needed.Messages += g.Spread()
	}

	isRecorded := g.Tolerance.Messages > g.Spread() && (g.Tolerance.Gaps || !needed.Gaps)
	isNeeded = !isRecorded && !g.HasEqualReplies()
	if !isNeeded && g.IsAligned() && now.Sub(h.measuredSince) >= applyTime {
		h.measuredSince = time.Time{}
	}
	return needed, isNeeded
}
