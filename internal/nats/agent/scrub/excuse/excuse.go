// Package excuse decides which of the messages that one replica stores another may lack. All its functions are pure.
//
// A setting excuses only the messages that it can have removed. See ADR 50.
package excuse

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/seqset"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/wildcard"
)

const (
	// MaxSkew is the tolerated difference between the servers' clocks.
	MaxSkew = time.Minute
	// consumerDelay is how long a running server may need to learn of a new consumer.
	consumerDelay = 2 * time.Second
	// maxCandidates limits a Judge to about 17 MiB.
	maxCandidates = 200_000
)

// Former bounds what the earlier settings of a stream can have removed. The zero value excuses nothing.
type Former struct {
	// First is the sequence before which a limit has removed all messages from some replica.
	First uint64 `json:"first,omitempty"`
	// Until is the last sequence that a replica can have received under the settings below.
	Until uint64 `json:"until,omitempty"`
	// PerSubject is the lowest limit per subject, or 0. Interest is true if the retention was Interest.
	PerSubject uint64 `json:"perSubject,omitempty"`
	Interest   bool   `json:"interest,omitempty"`
}

// Join returns bounds that excuse what either does.
func (f Former) Join(other Former) Former {
	return Former{
		First:      max(f.First, other.First),
		Until:      max(f.Until, other.Until),
		PerSubject: Stricter(f.PerSubject, other.PerSubject),
		Interest:   f.Interest || other.Interest,
	}
}

// Stricter returns the lower of two limits, for which zero means no limit.
func Stricter[T uint64 | time.Duration](a, b T) T { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// Rules has what can remove the messages of a stream on one server, and not on another.
type Rules struct {
	Config monitorapi.StreamConfig
	Former Former
	// Consumers has the durable ones, if NeedConsumers is true.
	Consumers []monitorapi.Consumer
	Now       time.Time
}

// NeedConsumers reports whether the consumers decide, or once decided, which messages a server keeps.
func (r Rules) NeedConsumers() bool { return r.followConsumers(0) }

func (r Rules) followConsumers(sequence uint64) bool {
	return r.Config.Retention == "interest" || (r.Former.Interest && sequence <= r.Former.Until)
}

// perSubject returns how many later records of its subject show that the present limit has removed a message, or 0.
// If messages are acknowledged or expire one by one, later records prove nothing about a limit above 1, because the
// stream may never have stored those messages at the same time.
func (r Rules) perSubject() uint64 {
	if r.Config.MaxMsgsPer > 1 && (r.Config.Retention != "limits" || r.Config.AllowMsgTTL) {
		return 0
	}
	return uint64(max(r.Config.MaxMsgsPer, 0))
}

// mayBeRegrouped reports whether another server can have counted other messages towards the limit of this subject. Each
// applies a changed transform at its own moment, and the files do not show whether there was a change.
func (r Rules) mayBeRegrouped(m Message) bool {
	return r.Config.MaxMsgsPer > 0 && r.isTransformed(m)
}

// mayBeReplacedElsewhere reports whether another server can have stored the message under another subject, and have
// replaced it with a later one there. Its removal then says nothing about older messages.
func (r Rules) mayBeReplacedElsewhere(m Message) bool {
	canReplace := r.Config.MaxMsgsPer > 0 || r.Former.PerSubject > 0 || r.Config.AllowRollup
	return canReplace && r.isTransformed(m)
}

// isTransformed reports whether the stream's transform reads or writes the message's subject.
func (r Rules) isTransformed(m Message) bool {
	transform := r.Config.Transform
	if transform.Destination == "" {
		return false
	}

	subject := string(m.Subject)
	prefix, _, _ := strings.Cut(strings.TrimSuffix(transform.Destination, ">"), "{{")
	return wildcard.Covers(cmp.Or(transform.Source, ">"), subject) || strings.HasPrefix(subject, prefix)
}

// A Message is a record of the replica that stores more. It may have been deleted since.
type Message struct {
	Sequence uint64
	Time     time.Time
	// Subject is valid only during a call. Key is its hash.
	Subject []byte
	Key     uint64
}

// A Judge receives all messages of a replica in order, and remembers only those that another replica lacks.
type Judge struct {
	rules            Rules
	unrecorded, head seqset.Set
	// began is the time of sequence 1, or zero if that is gone.
	began time.Time

	required seqset.Builder
	// candidates are required unless enough later messages have their subject. counts has only their subjects.
	candidates []candidate
	counts     map[uint64]count
	isFull     bool
}

// A count has the number of a subject's messages: all, and those up to Former.Until.
type count struct{ all, former uint64 }

type candidate struct {
	sequence, key  uint64
	mayBeRegrouped bool
	// reached is its subject's count with this message.
	reached count
}

// NewJudge returns a Judge for the sequences of which the other replica has no record, and those before its first.
func NewJudge(rules Rules, unrecorded, head seqset.Set) *Judge {
	return &Judge{rules: rules, unrecorded: unrecorded, head: head, counts: map[uint64]count{}}
}

// Add judges the next message.
func (j *Judge) Add(m Message) {
	if m.Sequence == 1 {
		j.began = m.Time
	}

	reached, isCounted := j.counts[m.Key]
	if isCounted {
		reached.all++
		if m.Sequence <= j.rules.Former.Until {
			reached.former++
		}
		j.counts[m.Key] = reached
	}

	isTrimmed := j.head.Has(m.Sequence) && !j.rules.mayBeReplacedElsewhere(m)
	isLacking := j.unrecorded.Has(m.Sequence) || isTrimmed
	switch {
	case !isLacking || j.isExcused(m):
	case j.rules.perSubject() == 0 && j.rules.Former.PerSubject == 0 && !j.rules.mayBeRegrouped(m):
		j.required.Add(m.Sequence, m.Sequence)
	case len(j.candidates) == maxCandidates:
		j.isFull = true
	default:
		j.counts[m.Key] = reached
		j.candidates = append(j.candidates, candidate{
			sequence: m.Sequence, key: m.Key, mayBeRegrouped: j.rules.mayBeRegrouped(m), reached: reached,
		})
	}
}

// isExcused reports whether a server can have removed the message, whatever follows it.
func (j *Judge) isExcused(m Message) bool {
	maxAge := j.rules.Config.MaxAge
	isExpiring := maxAge > 0 && j.rules.Now.Sub(m.Time) > maxAge-MaxSkew
	if isExpiring || m.Sequence < j.rules.Former.First {
		return true
	}

	awaits := func(c monitorapi.Consumer) bool { return j.awaits(c, m) }
	return j.rules.followConsumers(m.Sequence) && !slices.ContainsFunc(j.rules.Consumers, awaits)
}

// awaits reports whether every server must have kept the message for the consumer.
func (j *Judge) awaits(c monitorapi.Consumer, m Message) bool {
	wasKnown := c.Created.Before(j.began) || m.Time.Sub(c.Created) > consumerDelay
	isDone := j.rules.Config.Retention == "interest" && m.Sequence <= c.AckFloor.Sequence
	if !wasKnown || isDone || c.Config == nil {
		return false
	}

	matches := func(filter string) bool { return wildcard.Covers(filter, string(m.Subject)) }
	if len(c.Config.Filters) > 0 {
		return slices.ContainsFunc(c.Config.Filters, matches)
	}
	return matches(cmp.Or(c.Config.Filter, ">"))
}

// Difference returns the result after the last message, and false if there were too many to judge.
func (j *Judge) Difference() (d Difference, isComplete bool) {
	displaces := func(later, limit uint64) bool { return limit > 0 && later >= limit }
	var undecided seqset.Builder
	for _, c := range j.candidates {
		total := j.counts[c.key]
		isDisplaced := displaces(total.all-c.reached.all, j.rules.perSubject()) ||
			displaces(total.former-c.reached.former, j.rules.Former.PerSubject)
		switch {
		case isDisplaced:
		case c.mayBeRegrouped:
			undecided.Add(c.sequence, c.sequence)
		default:
			j.required.Add(c.sequence, c.sequence)
		}
	}

	required := j.required.Set()
	d = Difference{
		Unrecorded: required.Intersect(j.unrecorded), Trimmed: required.Without(j.unrecorded), Undecided: undecided.Set(),
	}
	return d, !j.isFull && j.required.Dropped+undecided.Dropped == 0
}

// A Difference has the messages that no known setting excuses.
type Difference struct {
	// Unrecorded has those of which the other replica has no record.
	Unrecorded seqset.Set
	// Trimmed has those that it has removed from its beginning, according to its own files. That shows a limit, which has
	// then removed all older messages too.
	Trimmed seqset.Set
	// Undecided has those without a record that it has either lost, or replaced after a change of the subject transform.
	Undecided seqset.Set
}

// Without omits the messages that turn out to be deleted here as well.
func (d Difference) Without(deleted seqset.Set) Difference {
	return Difference{
		Unrecorded: d.Unrecorded.Without(deleted),
		Trimmed:    d.Trimmed.Without(deleted),
		Undecided:  d.Undecided.Without(deleted),
	}
}

// Count returns the number of messages of which the other replica has no record.
func (d Difference) Count() uint64 { return d.Unrecorded.Count() + d.Undecided.Count() }

// Lost returns the messages that the other replica has lost. Up to unnoticed messages may be deleted here as well, and
// isCertain is false if that could change whether there are any.
func (d Difference) Lost(unnoticed uint64) (lost seqset.Set, isCertain bool) {
	if len(d.Trimmed) == 0 {
		return d.Unrecorded, d.Unrecorded.Count() > unnoticed
	}

	lost = d.Unrecorded.Within(d.Trimmed[len(d.Trimmed)-1].Last, math.MaxInt64)
	return lost, cmp.Or(lost.Count(), d.Trimmed.Count()) > unnoticed
}
