package replicas

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/excuse"
)

// Rules stands for the settings by which one server decides what to store and to delete. They reach it through the
// meta group, and so in no fixed order with the stream's messages.
type Rules struct {
	// MaxAge, MaxMessages and MaxBytes are the limits that delete the oldest messages. Zero means no limit.
	MaxAge                time.Duration
	MaxMessages, MaxBytes uint64
	// PerSubject limits the messages of each subject. RollUp is true if a message can replace the earlier ones.
	PerSubject uint64
	RollUp     bool
	// Transform is true if the server changes the subjects that it stores.
	Transform bool
	// Digest changes with the other settings. It is comparable only within one process.
	Digest uint64
	// LeaveGaps is true if they can delete a message before an older one.
	LeaveGaps bool
	// FollowConsumers is true for Interest retention, under which the consumers are among those settings.
	FollowConsumers bool
}

// MayKeepLess reports whether r has a lower limit than other, or follows other consumers.
func (r Rules) MayKeepLess(other Rules) bool {
	return isLower(r.MaxAge, other.MaxAge) || isLower(r.MaxMessages, other.MaxMessages) ||
		isLower(r.MaxBytes, other.MaxBytes) || isLower(r.PerSubject, other.PerSubject) ||
		(r.FollowConsumers && r.Digest != other.Digest)
}

func isLower[T uint64 | time.Duration](limit, other T) bool {
	return excuse.Stricter(limit, other) != other
}

// A Change has the stricter value of each rule that some replicas had while others did not.
type Change struct {
	MaxAge                            time.Duration
	MaxMessages, MaxBytes, PerSubject uint64
	RollUp                            bool
	// Interest is true if the servers disagreed about which messages a consumer needs.
	Interest bool
	// Other is true if they may have stored a message under different subjects.
	Other bool
}

// With adds the change from one set of rules to another.
func (c Change) With(before, after Rules) Change {
	c.MaxAge = withLimit(c.MaxAge, before.MaxAge, after.MaxAge)
	c.MaxMessages = withLimit(c.MaxMessages, before.MaxMessages, after.MaxMessages)
	c.MaxBytes = withLimit(c.MaxBytes, before.MaxBytes, after.MaxBytes)
	c.PerSubject = withLimit(c.PerSubject, before.PerSubject, after.PerSubject)
	c.RollUp = c.RollUp || before.RollUp != after.RollUp
	if before.Digest != after.Digest {
		c.Other = true
		c.Interest = c.Interest || before.FollowConsumers || after.FollowConsumers
	}
	return c
}

func withLimit[T uint64 | time.Duration](known, before, after T) T {
	if before == after {
		return known
	}
	return excuse.Stricter(known, excuse.Stricter(before, after))
}

// CanHaveTrimmed reports whether a changed limit leaves no room for the messages before the replica's first.
func (c Change) CanHaveTrimmed(r Replica) bool {
	reaches := func(amount, limit uint64) bool { return limit > 0 && amount >= limit }
	twoMessages := 2 * r.Bytes / max(r.Messages.Max, 1)
	return reaches(uint64(max(r.Age, 0)), uint64(c.MaxAge)) || reaches(r.Messages.Max, c.MaxMessages) ||
		reaches(r.Bytes+twoMessages, c.MaxBytes)
}

// IsFull reports whether the replica has reached its limit on the count or size.
func (r Replica) IsFull() bool {
	return Change{MaxMessages: r.Rules.MaxMessages, MaxBytes: r.Rules.MaxBytes}.CanHaveTrimmed(r)
}

// Causes has what can have separated the replicas of a stream.
type Causes struct {
	Change
	// First is the sequence before which a limit has removed all messages from some replica.
	First uint64
	// Copies has the servers of new replicas, which replay the Raft log under the present rules.
	Copies []string
}

// Unexplained returns the servers that count less than another, in a way that none of the causes can lead to.
func (g Group) Unexplained(c Causes) (servers []string) {
	hasWitness := len(g.Without(c.Copies).Current()) > 1 || !g.HasHole() // one hole alone is likelier to be damage
	for r, other := range g.pairs() {
		beginsEarlier := other.First.Min < c.First && r.First.Min <= c.First
		isTrimmed := beginsEarlier && r.lacks(other.Contents) && r.beginsLater(other.Contents)
		isDisplaced := (c.PerSubject > 0 || c.RollUp) && (beginsEarlier || !r.Subjects.below(other.Subjects))
		isReplayed := hasWitness && slices.Contains(c.Copies, other.Server) && !slices.Contains(c.Copies, r.Server)
		hadOtherConsumers := c.Interest && !slices.Contains(c.Copies, r.Server) // a copy drops what precedes its consumers

		isExplained := isTrimmed || isDisplaced || isReplayed || hadOtherConsumers
		if g.lacks(r, other) && !isExplained {
			servers = append(servers, r.Server)
		}
	}
	return slices.Compact(servers)
}

// CountsDiffer reports whether a replica counts fewer messages than another, beyond the tolerance.
func (g Group) CountsDiffer() bool { return len(g.Unexplained(Causes{})) > 0 }

// LacksOverdue reports whether the server's replica begins after a message that another keeps despite the age limit.
// A restart deletes those, and leaves files that look as if the messages had expired.
func (g Group) LacksOverdue(server string) bool {
	return slices.ContainsFunc(g.Current(), func(other Replica) bool {
		return other.Overdue && other.First.below(g.On(server).First)
	})
}

// HasEverySequence reports whether the counts alone show that the server's replica lacks no message of another.
func (g Group) HasEverySequence(server string) bool {
	r := g.On(server)
	return !slices.ContainsFunc(g.Replicas, func(other Replica) bool {
		return other.Server != server && !r.covers(other.Contents)
	})
}
