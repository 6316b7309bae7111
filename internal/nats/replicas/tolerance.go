package replicas

import (
	"iter"
	"slices"
	"time"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// This file tells explained, suspected and proven differences apart. See docs/adr/0065-suspicion-warns.md.

// Rules stands for the settings by which one server decides what to store and to delete. They reach it through the
// meta group, and so in no fixed order with the stream's messages.
type Rules struct {
	// MaxAge, MaxMessages and MaxBytes are the limits that delete the oldest messages. Zero means no limit.
	MaxAge                time.Duration
	MaxMessages, MaxBytes uint64
	// Digest changes with the other settings. It is comparable only within one process.
	Digest uint64
	// LeaveGaps is true if they can delete a message before an older one.
	LeaveGaps bool
	// FollowConsumers is true for Interest retention, under which the consumers are among those settings.
	FollowConsumers bool
}

// CanSeparate reports whether replicas can differ because some had the rules before while others had those after. A
// limit that no replica has come near deletes nothing.
func (g Group) CanSeparate(before, after Rules) bool {
	return before.Digest != after.Digest || slices.ContainsFunc(g.Current(), func(r Replica) bool {
		return isNear(uint64(max(r.Age, 0)), uint64(before.MaxAge), uint64(after.MaxAge)) ||
			isNear(r.Messages.Max, before.MaxMessages, after.MaxMessages) ||
			isNear(r.Bytes, before.MaxBytes, after.MaxBytes)
	})
}

// isNear reports whether a limit has changed, and the amount is at least half of its old or its new value. A replica at
// its limit stays up to one message below that.
func isNear(amount, before, after uint64) bool {
	reaches := func(limit uint64) bool { return limit > 0 && amount >= limit/2 }
	return before != after && (reaches(before) || reaches(after))
}

// A Tolerance is how much the replicas of a stream may differ. The zero value allows no difference.
type Tolerance struct {
	// Messages is the most messages that one replica may lack.
	Messages uint64
	// Gaps is true if they can be anywhere, and false if only at its beginning.
	Gaps bool
}

// Tolerances returns the entries of status.toleratedDifferences by stream.
func Tolerances(listed []v1beta1.ToleratedDifference) map[v1beta1.GroupReference]Tolerance {
	all := make(map[v1beta1.GroupReference]Tolerance, len(listed))
	for _, d := range listed {
		id := v1beta1.GroupReference{Account: d.Account, Stream: d.Stream}
		all[id] = Tolerance{Messages: uint64(d.Messages), Gaps: ptr.Deref(d.Gaps, false)}
	}
	return all
}

// Join returns a tolerance that allows what either does.
func (t Tolerance) Join(other Tolerance) Tolerance {
	return Tolerance{Messages: max(t.Messages, other.Messages), Gaps: t.Gaps || other.Gaps}
}

// lacks reports whether other has messages that r does not, beyond the tolerance.
func (g Group) lacks(r, other Replica) bool {
	if !r.lacks(other.Contents) {
		return !g.Tolerance.Gaps && r.mayHaveHole(other.Contents)
	}

	holes := r.holes(other.Contents)
	fewer := r.fewer(other.Contents)
	isAtBeginning := holes == 0 && fewer <= excess(r.First.Max, other.First.Min)
	return max(fewer, holes) > g.Tolerance.Messages || (!isAtBeginning && !g.Tolerance.Gaps)
}

// hasOtherSize reports whether two replicas store different bytes under the same sequences, without a tolerance. Each
// server applies a changed subject transform at its own moment.
func (g Group) hasOtherSize(r, other Replica) bool {
	return g.Tolerance.Messages == 0 && r.hasSameSequences(other.Contents) && r.Bytes != other.Bytes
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
	for r, other := range g.pairs() {
		isHole := other.isContiguous() && r.holes(other.Contents) > 0
		if isHole && !r.Rules.LeaveGaps && g.lacks(r, other) {
			return true
		}
	}
	return false
}

// HasSurplusOnlyOn reports whether no replica lacks a message, unless only those servers have it.
func (g Group) HasSurplusOnlyOn(servers []string) bool {
	for r, other := range g.pairs() {
		if g.lacks(r, other) && !slices.Contains(servers, other.Server) {
			return false
		}
	}
	return true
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
	return LacksMessages(g.Reason) && !g.HasHole() && !hasLostRaftState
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
