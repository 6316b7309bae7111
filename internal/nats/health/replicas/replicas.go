// Package replicas compares what the replicas of a stream store. All its functions are pure.
//
// The servers are not read at the same instant, so their counters differ under load. Each counter is therefore a range
// over several replies. Replicas that have passed through a common sequence differ if the ranges of another counter do
// not meet. One result is enough to postpone a removal, but must persist before it is reported.
//
// NATS does not keep replicas identical, because each server applies the Rules of a stream at its own moment. A
// difference is therefore no finding while it is within a Tolerance, and only some findings prove damage.
package replicas

import (
	"math"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// A Range has the lowest and the highest observed value of a counter.
type Range struct{ Min, Max uint64 }

func (r Range) below(other Range) bool { return r.Max < other.Min }
func (r Range) meets(other Range) bool { return !r.below(other) && !other.below(r) }
func (r Range) isConstant() bool       { return r.Min == r.Max }

// above returns how much higher r certainly is than other.
func (r Range) above(other Range) uint64 { return excess(r.Min, other.Max) }

// distance returns how far apart two values of the ranges can be.
func (r Range) distance(other Range) uint64 {
	return max(excess(r.Max, other.Min), excess(other.Max, r.Min))
}

// excess returns a minus b, or 0 if that is negative.
func excess(a, b uint64) uint64 { return a - min(a, b) }

func (r Range) join(other Range) Range {
	return Range{Min: min(r.Min, other.Min), Max: max(r.Max, other.Max)}
}

// Contents describes the messages of a replica.
type Contents struct {
	First, Last, Messages, Subjects Range
	// Gaps counts the absent sequences between First and Last, and Removed all absent ones up to Last.
	Gaps, Removed Range
	// Bytes and LastTime, the time of the last message, are those of the latest reply.
	Bytes             uint64
	Created, LastTime time.Time
	// Latest has the first sequence, last sequence and message count of that reply.
	Latest [3]uint64
	// Age is that of the first message in that reply, or of the last one that an empty replica had.
	Age time.Duration
	// Expiring is true if the Age is near its limit, which each server enforces by its own clock.
	Expiring bool
	// Overdue is true if a message has stayed well past that limit in every reply, as one with Nats-TTL: never does.
	Overdue bool
	// AllowsTTL is true if clients can publish such messages, and DeletesAcknowledged unless the retention is Limits.
	AllowsTTL, DeletesAcknowledged bool
	// InMemory is true for a memory stream.
	InMemory bool
	// Rules are those of the latest reply.
	Rules Rules
	// Samples counts the replies.
	Samples int
}

// Sample returns the contents according to one reply.
func Sample(first, last, messages uint64) Contents {
	at := func(value uint64) Range { return Range{Min: value, Max: value} }
	c := Contents{First: at(first), Last: at(last), Messages: at(messages), Removed: at(last - messages), Samples: 1}
	c.Latest = [3]uint64{first, last, messages}
	if messages > 0 {
		c.Gaps = at(max(last-first+1, messages) - messages)
	}
	return c
}

// Join adds earlier replies of the same process.
func (c Contents) Join(earlier Contents) Contents {
	c.Overdue = c.Overdue && earlier.Overdue && !c.mayBeExpiringSince(earlier)
	c.First = c.First.join(earlier.First)
	c.Last = c.Last.join(earlier.Last)
	c.Messages = c.Messages.join(earlier.Messages)
	c.Subjects = c.Subjects.join(earlier.Subjects)
	c.Gaps = c.Gaps.join(earlier.Gaps)
	c.Removed = c.Removed.join(earlier.Removed)
	c.Expiring = c.Expiring || earlier.Expiring
	c.Samples = c.Samples + earlier.Samples
	return c
}

// mayBeExpiringSince reports whether the server may just be slow to remove its expired messages. It is not if a first
// message has stayed for two replies, or if clients can publish lasting messages, and displace or consume them.
func (c Contents) mayBeExpiringSince(earlier Contents) bool {
	hasStayed := earlier.Samples > 1 || c.First == earlier.First
	hasTurnover := c.DeletesAcknowledged || c.Rules.PerSubject > 0 || Replica{Contents: c}.IsFull()
	isExplained := c.AllowsTTL && hasTurnover
	return !hasStayed && !isExplained
}

// mayExpireLike reports whether the age limit can explain that c lacks the first messages of other.
func (c Contents) mayExpireLike(other Contents) bool {
	return c.Expiring && other.Expiring && !other.Overdue
}

// CanHideMissingFile reports whether a scan could take the messages of a missing file for deleted ones. It tells
// them apart by the stream's index, which is not written with too many gaps, and not read with too many subjects.
func (c Contents) CanHideMissingFile() bool {
	const (
		maxIndexedGaps = 1_000_000
		// maxIndexedMessages fit in an index of 16 MiB, even if each has its own subject of 300 bytes.
		maxIndexedMessages = 50_000
	)
	hasUsableIndex := c.Gaps.Max <= maxIndexedGaps && c.Messages.Max <= maxIndexedMessages
	return c.Gaps.Max > 0 && !hasUsableIndex
}

func (c Contents) isContiguous() bool { return c.Gaps.Max == 0 && c.Messages.Min > 0 }

// fewer returns how many messages c certainly has less than other, at a sequence that both have passed.
func (c Contents) fewer(other Contents) uint64 {
	return max(other.Messages.above(c.Messages), c.Removed.above(other.Removed))
}

// holes returns how many more sequences c lacks than other, after the first that both could have.
func (c Contents) holes(other Contents) uint64 {
	gapsBeforeOtherBegins := excess(other.First.above(c.First), 1)
	return excess(c.Gaps.above(other.Gaps), gapsBeforeOtherBegins)
}

// lacks reports whether other has messages that c does not. Under a count or size limit, a replica with a hole keeps
// older messages instead, so that only its gaps show the damage.
func (c Contents) lacks(other Contents) bool {
	hasHole := c.holes(other) > 0
	switch {
	case !c.Last.meets(other.Last):
		return false
	case hasHole && other.isContiguous():
		return true
	case c.mayExpireLike(other) && !c.First.meets(other.First):
		return false
	}
	return c.fewer(other) > 0 || (hasHole && other.fewer(c) == 0)
}

// mayHaveHole reports whether c has gaps that no rule explains, although they may all be before other begins.
func (c Contents) mayHaveHole(other Contents) bool {
	return c.Last.meets(other.Last) && other.isContiguous() && c.Gaps.Min > 0 && !c.Rules.LeaveGaps
}

// covers reports whether c has every sequence that other has. Counters cannot show that if c has gaps.
func (c Contents) covers(other Contents) bool {
	return other.Messages.Max == 0 || (c.isContiguous() && !other.First.below(c.First))
}

// hasSameSequences reports whether two idle replicas certainly have a message under the same sequences.
func (c Contents) hasSameSequences(other Contents) bool {
	same := c.First == other.First && c.Last == other.Last && c.isContiguous() && other.isContiguous()
	return same && c.First.isConstant() && c.Last.isConstant()
}

// State is a replica's part in its Raft group.
type State int

const (
	// Unknown means that the replica is starting, copying or out of contact with the leader.
	Unknown State = iota
	// Current means that the replica leads, or that the leader reports it as current.
	Current
	// Lagging means that the replica knows the leader, which does not report it as current.
	Lagging
	// Unloaded means that the server has failed to load the Raft state.
	Unloaded
)

// A Replica is one server's part of a Group. That of a consumer has no contents.
type Replica struct {
	Server string
	State  State
	// InvalidPosition is true for a consumer whose position cannot be right. Its state file has no checksum.
	InvalidPosition bool
	Contents
}

// hasLeft reports whether the replica has another history than the leader: it stands still ahead of it or behind it,
// or ends with another message. Standing behind an empty leader does not count, because the leader of an empty mirror
// advances its sequence without its followers.
func (r Replica) hasLeft(leader Replica) bool {
	if leader.State != Current || !r.Last.isConstant() {
		return false
	}
	follows := r.State == Current || r.State == Lagging
	stuck := follows && r.Last.below(leader.Last) && leader.Messages.Min > 0
	ahead := r.Messages.Min > 0 && leader.Last.below(r.Last)
	endsDifferently := r.hasSameSequences(leader.Contents) && !r.LastTime.Equal(leader.LastTime)
	return stuck || ahead || endsDifferently
}

// A Group is a stream or consumer.
type Group struct {
	// Title names it for people, and RaftGroup on disk. Leader is empty unless exactly one server leads.
	Title, RaftGroup, Leader string
	// SilentLeader is the server that did not answer, but that every other replica follows. It is only for reports.
	SilentLeader string
	// Size is the configured number of replicas, and Replicas has those of the responding servers.
	Size     int
	Replicas []Replica
	// Consumers maps the consumers of a stream to their leaders, which read their own replica.
	Consumers map[string]string
	// Positions maps the consumers of a stream to their Passed.
	Positions map[string]uint64
	// Position is the stream sequence of a consumer's last delivery. Passed also covers the messages that it skipped.
	Position, Passed uint64
	// Moving is true while the members change.
	Moving bool
	// Tolerance is how much the replicas may differ before the comparison reports a finding.
	Tolerance Tolerance
	Finding
}

// A Finding is the result of a comparison. The zero value means that no damage was seen.
type Finding struct {
	// Reason is one of the ReplicasAgree condition.
	Reason          string
	Damaged, Intact []string
}

// On returns the server's replica, or one with the state Unknown.
func (g Group) On(server string) Replica {
	return lists.FirstOrZero(g.Replicas, func(r Replica) bool { return r.Server == server })
}

// AbsentUpTo returns the sequence up to which no replica has a message after the end of the server's. It is no higher
// than that end if the counters cannot tell.
func (g Group) AbsentUpTo(server string) uint64 {
	limit := uint64(math.MaxUint64)
	for _, r := range g.Replicas {
		if r.Samples == 0 || (r.Messages.Max > 0 && r.Last.Max > g.On(server).Last.Min) {
			limit = min(limit, excess(r.First.Min, 1))
		}
	}
	return limit
}

// Agrees reports whether every replica was compared, and none differs.
func (g Group) Agrees() bool { return g.Reason == "" && g.IsComparable() }

// IsComparable reports whether every replica is current, and has passed through a sequence of the leader's.
func (g Group) IsComparable() bool {
	leader := g.On(g.Leader)
	if leader.State != Current || len(g.Replicas) < g.Size {
		return false
	}
	return !slices.ContainsFunc(g.Replicas, func(r Replica) bool {
		endsElsewhere := !r.Last.meets(leader.Last) && leader.Messages.Min > 0
		return r.State != Current || endsElsewhere
	})
}

// HasCopied reports whether the server's replica is current, and counts at least the messages of the source's.
func (g Group) HasCopied(server, source string) bool {
	r, from := g.On(server), g.On(source)
	return r.State == Current && from.State == Current && r.Last.meets(from.Last) && !g.lacks(r, from)
}

// Matches is a stricter Agrees, which a burst of traffic cannot satisfy by widening the ranges.
func (g Group) Matches() bool {
	leader := g.On(g.Leader)
	isClose := g.Spread() <= g.Tolerance.Messages && g.Tolerance.Messages > 0
	return g.Agrees() && !slices.ContainsFunc(g.Replicas, func(r Replica) bool {
		return r.Latest != leader.Latest && r.Gaps.Max+leader.Gaps.Max > 0 && !isClose
	})
}

// severity orders the reasons of a finding, worst last.
var severity = []string{
	"", v1beta1.ReasonRaftStateCorrupt, v1beta1.ReasonMessagesMissing, v1beta1.ReasonReplicasDiffer,
	v1beta1.ReasonReplicasDiverged,
}

// Compare returns the damage that the replicas show. A minority with more messages than the other replicas is not
// trusted, because it may have missed deletions.
func (g Group) Compare() (f Finding) {
	for _, r := range g.Replicas {
		reason := g.judge(r)
		if reason != "" {
			f.Damaged = append(f.Damaged, r.Server)
		} else if r.State == Current || g.Leader == "" {
			f.Intact = append(f.Intact, r.Server)
		}
		if slices.Index(severity, reason) > slices.Index(severity, f.Reason) {
			f.Reason = reason
		}
	}

	halfDamaged := 2*len(f.Damaged) >= g.Size
	majorityIntact := 2*len(f.Intact) > g.Size
	switch {
	case f.Reason == "":
		return Finding{}
	case f.Reason == v1beta1.ReasonRaftStateCorrupt && halfDamaged: // the rest may lack the last writes
		f.Reason = v1beta1.ReasonReplicasDiverged
	case f.Reason == v1beta1.ReasonMessagesMissing && !majorityIntact:
		f.Reason = v1beta1.ReasonReplicasDiffer
	}
	return f
}

// judge returns the reason for one replica, or "".
func (g Group) judge(r Replica) (reason string) {
	leader := g.On(g.Leader)
	switch {
	case r.hasLeft(leader):
		return v1beta1.ReasonReplicasDiverged
	case r.State == Unloaded || r.InvalidPosition:
		return v1beta1.ReasonRaftStateCorrupt
	case r.State != Current:
		return ""
	}

	for _, other := range g.Replicas {
		if other.State != Current || !g.lacks(r, other) {
			continue
		}
		if other.covers(r.Contents) {
			return v1beta1.ReasonMessagesMissing
		}
		reason = v1beta1.ReasonReplicasDiffer
	}

	if reason == "" && g.hasOtherSize(r, leader) {
		return v1beta1.ReasonReplicasDiffer
	}
	return reason
}

// NeedsChoice reports whether a finding with the reason leaves it to the user which replica to keep.
func NeedsChoice(reason string) bool {
	return reason == v1beta1.ReasonReplicasDiffer || reason == v1beta1.ReasonReplicasDiverged ||
		reason == v1beta1.ReasonFilesDamaged
}

// IsSole reports whether the server may have messages that no other server has.
func IsSole(d v1beta1.DamagedStream, server string) bool {
	if d.Consumer != "" {
		return false
	}
	if slices.Contains(d.Damaged, server) {
		isUnreplicated := d.Reason == v1beta1.ReasonFilesDamaged && len(d.Damaged) == 1 // it cannot copy another's gaps
		noneIntact := NeedsChoice(d.Reason) && len(d.Intact) == 0
		return d.Reason == v1beta1.ReasonReplicasDiverged || (noneIntact && !isUnreplicated)
	}
	return slices.Equal(d.Intact, []string{server})
}

// BlocksRemoval reports whether replacing the server's replica with a copy of the leader's could lose messages.
func (f Finding) BlocksRemoval(server, leader string) bool {
	if slices.Contains(f.Intact, server) {
		return true
	}
	leaderIsTrusted := !NeedsChoice(f.Reason) && slices.Contains(f.Intact, leader)
	return slices.Contains(f.Damaged, server) && !leaderIsTrusted
}
