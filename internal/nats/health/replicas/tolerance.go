package replicas

import (
	"iter"
	"slices"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/excuse"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/seqset"
)

// This file tells explained, suspected and proven differences apart. See ADR 50.

// A Tolerance is how much the replicas of a stream may differ. The zero value allows no difference.
type Tolerance struct {
	// Messages is the most messages that one replica may count less. A comparison of sequences ignores it.
	Messages uint64
	// Gaps is true if they can be anywhere, and false if only at its beginning.
	Gaps bool
	// Subjects is true if they can include the last message of a subject.
	Subjects bool
	// Former is what a comparison of sequences excuses. Accepted spans the messages that the user has given up.
	Former   excuse.Former
	Accepted seqset.Range
}

// Tolerances returns the entries of status.toleratedDifferences by stream.
func Tolerances(listed []v1beta1.ToleratedDifference) map[v1beta1.GroupReference]Tolerance {
	all := make(map[v1beta1.GroupReference]Tolerance, len(listed))
	for _, d := range listed {
		id := v1beta1.GroupReference{Account: d.Account, Stream: d.Stream}
		all[id] = Tolerance{
			Messages: uint64(d.Messages),
			Gaps:     ptr.Deref(d.Gaps, false),
			Subjects: ptr.Deref(d.Subjects, false),
			Accepted: RangeOf(d.Accepted),
			Former: excuse.Former{
				First:      uint64(d.FirstSequence),
				Until:      uint64(d.UntilSequence),
				PerSubject: uint64(d.PerSubject),
				Interest:   ptr.Deref(d.Interest, false),
			},
		}
	}
	return all
}

// RangeOf converts a range of the status.
func RangeOf(r v1beta1.SequenceRange) seqset.Range {
	return seqset.Range{First: uint64(r.First), Last: uint64(r.Last)}
}

// Join returns a tolerance that allows what either does.
func (t Tolerance) Join(other Tolerance) Tolerance {
	return Tolerance{
		Messages: max(t.Messages, other.Messages),
		Gaps:     t.Gaps || other.Gaps,
		Subjects: t.Subjects || other.Subjects,
		Accepted: t.Accepted.Span(other.Accepted),
		Former:   t.Former.Join(other.Former),
	}
}

// lacks reports whether other has messages that r does not, beyond the tolerance.
func (g Group) lacks(r, other Replica) bool {
	if !r.lacks(other.Contents) {
		return !g.Tolerance.Gaps && r.mayHaveHole(other.Contents)
	}

	lacksSubjects := r.Subjects.below(other.Subjects) && !g.Tolerance.Subjects
	hasGaps := !r.beginsLater(other.Contents) && !g.Tolerance.Gaps
	return max(r.fewer(other.Contents), r.holes(other.Contents)) > g.Tolerance.Messages || lacksSubjects || hasGaps
}

// beginsLater reports whether that accounts for all that c counts less than other.
func (c Contents) beginsLater(other Contents) bool {
	return c.holes(other) == 0 && c.fewer(other) <= excess(c.First.Max, other.First.Min)
}

// leavesGaps reports whether the replica's present or former rules can delete a message before an older one.
func (g Group) leavesGaps(r Replica) bool { return r.Rules.LeaveGaps || g.Tolerance.Former.Until > 0 }

// hasOtherSize reports whether two replicas store different bytes under the same sequences, without a cause. Each
// server applies a changed subject transform at its own moment.
func (g Group) hasOtherSize(r, other Replica) bool {
	isExplained := g.Tolerance.Messages > 0 || r.Rules.Transform
	return !isExplained && r.hasSameSequences(other.Contents) && r.Bytes != other.Bytes
}

// Current returns the replicas with that state.
func (g Group) Current() []Replica {
	return lists.Filter(g.Replicas, func(r Replica) bool { return r.State == Current })
}

// Without returns the group as if the servers had no replica. It keeps the finding.
func (g Group) Without(servers []string) Group {
	g.Replicas = lists.Filter(g.Replicas, func(r Replica) bool { return !slices.Contains(servers, r.Server) })
	return g
}

// pairs yields each ordered pair of current replicas that have passed through a common sequence.
func (g Group) pairs() iter.Seq2[Replica, Replica] {
	return func(yield func(Replica, Replica) bool) {
		for _, r := range g.Replicas {
			for _, other := range g.Replicas {
				isPair := r.Server != other.Server && r.State == Current && other.State == Current
				if isPair && r.Last.meets(other.Last) && !yield(r, other) {
					return
				}
			}
		}
	}
}

// IsAligned reports whether all current replicas have passed through a common sequence, so that Spread covers them.
func (g Group) IsAligned() bool {
	current := g.Current()
	return lists.All(current, func(r Replica) bool {
		return lists.All(current, func(other Replica) bool { return r.Last.meets(other.Last) })
	})
}

// Spread returns the most messages by which two current replicas can differ. Under load it exceeds the real number.
func (g Group) Spread() (spread uint64) {
	for r, other := range g.pairs() {
		counted := min(r.Messages.distance(other.Messages), r.Removed.distance(other.Removed))
		spread = max(spread, counted, r.fewer(other.Contents), r.holes(other.Contents))
	}
	return spread
}

// HasEqualReplies reports whether the latest replies of all current replicas are the same.
func (g Group) HasEqualReplies() bool {
	current := g.Current()
	return lists.All(current, func(r Replica) bool { return r.Latest == current[0].Latest && r.Bytes == current[0].Bytes })
}

// IsIdentical reports whether all replicas certainly have the same sequences and size. With gaps, equal counts can hide
// that each lacks other messages.
func (g Group) IsIdentical() bool {
	hasGaps := func(r Replica) bool { return r.Gaps.Max > 0 }
	return g.IsComparable() && g.HasEqualReplies() && !slices.ContainsFunc(g.Replicas, hasGaps)
}

// HasHole reports whether a replica lacks messages within a run that another has completely, although no rule deletes
// messages there.
func (g Group) HasHole() bool {
	for r, other := range g.WithoutMissedPurge().pairs() {
		isHole := other.isContiguous() && r.holes(other.Contents) > 0
		if isHole && !g.leavesGaps(r) && g.lacks(r, other) {
			return true
		}
	}
	return false
}

// IsSampledOnce reports whether the finding compares single replies, which differ whenever a message is in flight.
func (g Group) IsSampledOnce() bool {
	return len(g.Damaged) > 0 && lists.All(lists.Map(g.Damaged, g.On), func(r Replica) bool {
		return r.Samples == 1 && r.State != Unloaded
	})
}

// IsSuspicion reports whether the finding would not prove damage even if it lasted.
func (g Group) IsSuspicion() bool {
	hasLostRaftState := slices.ContainsFunc(g.Replicas, func(r Replica) bool { return r.State == Unloaded })
	mayLackMessages := LacksMessages(g.Reason) && !g.HasHole() && !hasLostRaftState
	return mayLackMessages || g.Reason == v1beta1.ReasonPurgeMissed
}

// IsProven reports whether this observation shows damage.
func (g Group) IsProven() bool { return g.Reason != "" && !g.IsSuspicion() && !g.IsSampledOnce() }

// IsSuspected reports whether the entry belongs in status.suspectedStreams.
func IsSuspected(d v1beta1.DamagedStream) bool { return ptr.Deref(d.Suspected, false) }

// Proven returns the entries that belong in status.damagedStreams.
func Proven(entries []v1beta1.DamagedStream) []v1beta1.DamagedStream {
	return lists.Filter(entries, func(d v1beta1.DamagedStream) bool { return !IsSuspected(d) })
}

// Entries returns the damaged and then the suspected streams, for the steps that scan, copy and repair both. Anything
// that blocks other work reads only status.damagedStreams.
func Entries(status v1beta1.NatsClusterStatus) []v1beta1.DamagedStream {
	return slices.Concat(status.DamagedStreams, status.SuspectedStreams)
}
