package verification

import (
	"cmp"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// A Reason is why a member is verified.
type Reason int

// Values of Reason, with the most urgent first.
const (
	Requested Reason = iota + 1
	Needed
	Scheduled
)

// A Turn is the next verification of a member. The zero value means that there is none.
type Turn struct {
	Member string
	Reason Reason
	Due    time.Time
}

func (t Turn) isDue(now time.Time) bool { return t.Member != "" && !t.Due.After(now) }

// Next returns the verification to start now. It returns false if one is running, or no available member is due.
func Next(s Status, in Input) (Turn, bool) {
	due := lists.Filter(turns(s, in), func(t Turn) bool { return t.isDue(in.Now) })
	if len(due) == 0 {
		return Turn{}, false
	}
	return slices.MinFunc(due, func(a, b Turn) int {
		return cmp.Or(cmp.Compare(a.Reason, b.Reason), a.Due.Compare(b.Due), cmp.Compare(a.Member, b.Member))
	}), true
}

// NextDue returns the time from which Next returns a member, which can be in the past. It returns false if waiting
// alone does not lead to one.
func NextDue(s Status, in Input) (time.Time, bool) {
	times := lists.Map(turns(s, in), func(t Turn) time.Time { return t.Due })
	if len(times) == 0 {
		return time.Time{}, false
	}
	return slices.MinFunc(times, time.Time.Compare), true
}

func turns(s Status, in Input) (all []Turn) {
	if s.Current != nil {
		return nil
	}
	for _, m := range in.Members {
		if turn := turnOf(s, m, in.Interval); turn.Member != "" && m.Unavailable == "" {
			all = append(all, turn)
		}
	}
	return all
}

func turnOf(s Status, m Member, interval time.Duration) Turn {
	record := Of(s, m.Name)
	isNeeded := !m.NeededAfter.IsZero()
	switch {
	case isRequested(s, record):
		return Turn{Member: m.Name, Reason: Requested, Due: nextSecond(s.RequestedAt.Time)}
	case isNeeded && !startedAfter(record, m.NeededAfter):
		return Turn{Member: m.Name, Reason: Needed, Due: nextSecond(m.NeededAfter)}
	case isNeeded && record.RetryAt != nil:
		return Turn{Member: m.Name, Reason: Needed, Due: record.RetryAt.Time}
	case interval == 0:
		return Turn{}
	case record.RetryAt != nil:
		return Turn{Member: m.Name, Reason: Scheduled, Due: record.RetryAt.Time}
	}
	return Turn{Member: m.Name, Reason: Scheduled, Due: UncheckedSince(record).Add(interval)}
}

// nextSecond returns the earliest start that counts as after the event.
func nextSecond(event time.Time) time.Time { return stamp(event).Add(time.Second) }

// UncheckedSince returns the end of a member's last verification if that was conclusive, and otherwise its creation.
func UncheckedSince(m common.MemberVerification) time.Time {
	if isConclusive(m) {
		return m.VerifiedAt.Time
	}
	return m.CreatedAt.Time
}

// MaxAge returns the age at which a result is overdue. Members become due together and then take turns, so they get
// half an interval to finish.
func MaxAge(interval time.Duration) time.Duration { return interval + interval/2 }

// OverdueAt returns when the first member exceeds MaxAge, apart from the exempt members, or zero if none can.
//
// A large disk delays the others, so a running verification excuses its member and those that come after it. It does
// not excuse a member that it has passed over, or one that has failed repeatedly. After a first failure, a member is
// not overdue before its retry is due.
func OverdueAt(s Status, interval time.Duration, exempt ...string) time.Time {
	var deadlines []time.Time
	for _, m := range s.Members {
		isQueued := s.Current != nil && !queuedAt(m, interval).Before(queuedAt(Of(s, s.Current.Member), interval))
		failsRepeatedly := hasFailed(m, interval) && !hasFailedOnce(m, interval)
		if slices.Contains(exempt, m.Name) || (isQueued && !failsRepeatedly) {
			continue
		}

		deadline := lastRead(m, interval).Add(MaxAge(interval))
		if hasFailedOnce(m, interval) && m.RetryAt.After(deadline) {
			deadline = m.RetryAt.Time
		}
		deadlines = append(deadlines, deadline)
	}

	if interval == 0 || len(deadlines) == 0 {
		return time.Time{}
	}
	return slices.MinFunc(deadlines, time.Time.Compare)
}

// queuedAt returns the time by which the schedule orders the member.
func queuedAt(m common.MemberVerification, interval time.Duration) time.Time {
	if hasFailed(m, interval) {
		return m.RetryAt.Time
	}
	return lastRead(m, interval).Add(interval)
}

// lastRead returns the end of the member's last verification, or its creation if that one failed or there is none.
func lastRead(m common.MemberVerification, interval time.Duration) time.Time {
	if m.VerifiedAt == nil || hasFailed(m, interval) {
		return m.CreatedAt.Time
	}
	return m.VerifiedAt.Time
}

// hasFailed reports whether the last verification is repeated early. One that read everything, but could not judge a
// busy stream, waits for a whole interval.
func hasFailed(m common.MemberVerification, interval time.Duration) bool {
	return m.RetryAt != nil && m.VerifiedAt != nil && m.RetryAt.Sub(m.VerifiedAt.Time) < interval
}

func hasFailedOnce(m common.MemberVerification, interval time.Duration) bool {
	return hasFailed(m, interval) && m.RetryAt.Sub(m.VerifiedAt.Time) < minRetryDelay
}

// Pending returns the members for which the request has no result yet.
func Pending(s Status) []common.MemberVerification {
	return lists.Filter(s.Members, func(m common.MemberVerification) bool { return isRequested(s, m) })
}

// isRequested leaves out members that are newer than the request, because the annotation can stay for years.
func isRequested(s Status, m common.MemberVerification) bool {
	return s.RequestedAt != nil && !m.CreatedAt.After(s.RequestedAt.Time) && !startedAfter(m, s.RequestedAt.Time)
}
