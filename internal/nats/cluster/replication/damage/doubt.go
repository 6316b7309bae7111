package damage

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// The counts cannot tell a loss from the effect of a change that no observation has shown. The sidecars therefore
// compare the sequences before such a difference is reported.

// maxDoubt is how long that may delay the report. A comparison that passes later ends it.
const maxDoubt = 10 * time.Minute

// A doubt is a lasting difference between the counts that no known change explains.
type doubt struct {
	since time.Time
	// group is the observation from before the comparisons, which thus cover all its differences.
	group replicas.Group
	// open has the servers that have yet to be compared, and lacking those that lack messages or could not be compared.
	open, lacking []string
	// missing is the most messages that one of them lacks.
	missing uint64
}

// postpones reports whether a confirmed finding without an entry is explained, or may still be. The history may be nil.
func (h *history) postpones(snap observe.Snapshot, g replicas.Group, now time.Time) bool {
	status := snap.Cluster.Status
	hasRoom := len(status.ToleratedDifferences) < v1beta1.MaxToleratedDifferences || g.Tolerance.Messages > 0
	onlyCountsDiffer := replicas.LacksMessages(g.Reason) && len(unloaded(g)) == 0 && g.CountsDiffer()
	if h == nil || !hasRoom || !onlyCountsDiffer {
		return false
	}

	saved := g
	saved.Tolerance = g.Tolerance.Join(h.unsaved)
	isExplained := !saved.CountsDiffer() || (len(h.causes.Copies) > 0 && len(g.Unexplained(h.causes)) == 0)
	hasRun := func(server string) bool {
		return h.processes[server] != "" && h.processes[server] == snap.Settled.Servers[server].ID
	}
	hasSidecar := func(server string) bool { return snap.Known().Get(server).HasScrub() }
	canCompare := lists.All(holders(g), hasSidecar) && len(status.SuspectedStreams) < v1beta1.MaxDamagedStreams

	// Most replicas seem to have a hole if another has missed a brief limit, or has undone its deletions in a crash.
	needsComparison := g.IsSuspicion() || 2*len(g.Damaged) > g.Size

	switch {
	case isExplained:
		return true
	case slices.ContainsFunc(g.Damaged, func(server string) bool { return slices.Contains(h.late, server) }):
		return false // a comparison would pass; see IsLate
	case slices.ContainsFunc(g.Damaged, g.LacksOverdue):
		return false // a comparison would take those messages for expired
	case g.On(g.Damaged[0]).InMemory:
		if lists.All(g.Damaged, hasRun) && !h.isShortCopy(g) { // a running server loses nothing from its memory
			h.unsaved = h.unsaved.Join(toleranceFor(g))
			return true
		}
		return false
	case !needsComparison || !canCompare:
		return false
	}
	return h.awaitsComparison(g, now)
}

// isShortCopy reports whether a new replica of an Interest stream counts fewer messages than another. It drops those
// that arrive before its consumers.
func (h *history) isShortCopy(g replicas.Group) bool {
	return replicas.LacksMessages(g.Reason) && slices.ContainsFunc(g.Damaged, func(server string) bool {
		return slices.Contains(h.copied, server) && g.On(server).Rules.FollowConsumers
	})
}

// awaitsComparison opens a doubt unless there is one, and reports whether its result is still expected.
func (h *history) awaitsComparison(g replicas.Group, now time.Time) bool {
	if h.doubt == nil {
		h.doubt = &doubt{since: now, group: g, open: g.Damaged}
	}

	return len(h.doubt.open) > 0 && now.Sub(h.doubt.since) < maxDoubt
}

// Doubted returns the streams whose replica on the server needs a comparison of sequences, in order.
func (t *Tracker) Doubted(server string) (streams []settled.Group) {
	for id, h := range t.histories {
		if h.doubt != nil && slices.Contains(h.doubt.open, server) {
			streams = append(streams, id)
		}
	}
	slices.SortFunc(streams, replicas.CompareGroups)
	return streams
}

// Resolve records the result of such a comparison. The difference of the replicas that pass is tolerated from then on.
func (t *Tracker) Resolve(id settled.Group, server string, result scrub.Surplus) {
	h := t.histories[id]
	if h == nil || h.doubt == nil {
		return
	}

	d := h.doubt
	d.open = except(d.open, []string{server})
	d.missing = max(d.missing, result.Messages)
	if result.Messages > 0 || result.Unknown != "" {
		d.lacking = append(d.lacking, server)
	}

	passed := d.group.Without(d.lacking)
	switch {
	case len(d.open) > 0:
	case len(d.lacking) == 0 && h.mayHaveMissedPurge(d.group): // the files have a record of each removal
		h.unpurged = d.group.Intact
		h.doubt = nil
	case len(d.lacking) == 0:
		h.unsaved = h.unsaved.Join(toleranceFor(passed))
		for _, r := range lists.Map(passed.Damaged, passed.On) { // a compaction removes the records that excuse it
			h.causes.First = max(h.causes.First, r.First.Min)
		}
		if passed.HasHole() { // a former rule has left gaps, so they prove no damage after a compaction either
			h.unsaved.Former.Until = max(h.unsaved.Former.Until, positionOf(passed).last)
		}
		h.doubt = nil
	case d.missing > 0:
		if passed.CountsDiffer() && passed.Spread() < d.missing { // otherwise one may have copied the loss as deletions
			h.unsaved = h.unsaved.Join(toleranceFor(passed))
		}
		h.doubt = nil
	}
}

// AddMissing returns the entries with a suspicion of the server, which lacks the surplus of another replica.
func AddMissing(
	snap observe.Snapshot, entries []v1beta1.DamagedStream, server string, lost scrub.Surplus, now time.Time,
) []v1beta1.DamagedStream {
	id := settled.Group{Account: lost.Account, Stream: lost.Name}
	g := snap.Settled.Replicas[id]
	d := replicas.EntryOf(entries, id)
	if d.ID == "" || d.Reason == v1beta1.ReasonMessagesLost {
		d = v1beta1.DamagedStream{GroupReference: id, ID: digest.Of([]any{id, now})[:idLength], Suspected: new(true)}
		d.Comparison = g.Digest()
		d = withCreationTimes(d, g, server)
	}

	d.Missing = signedRange(lost.Span.Span(replicas.RangeOf(d.Missing)))
	if !slices.Contains(d.Damaged, server) {
		found := scrub.Stream{Damage: "lost sequence " + lost.Sequences, FirstLost: lost.Span.First}
		d.Scans = lists.Filter(faultyScans(d), func(scan v1beta1.ReplicaScan) bool { return scan.Server != server })
		d.Scans = append(d.Scans,
			v1beta1.ReplicaScan{Server: server, Damage: describeScan(found, g), LastSequence: signed(lost.Span.Last)})
		d = unexamined(d, g)
	}

	others := lists.Filter(entries, func(old v1beta1.DamagedStream) bool { return old.GroupReference != id })
	return listed(snap, append(others, d))
}
