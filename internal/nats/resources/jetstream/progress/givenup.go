package progress

import (
	"cmp"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
)

// Memory is how long a message that was given up is reported.
const Memory = time.Hour

// A Tally counts the advisories about messages that have used up their attempts.
type Tally struct {
	Messages int64
	// Oldest is the lowest stream sequence among them.
	Oldest int64
}

// With returns the tally after one more advisory.
func (t Tally) With(sequence int64) Tally {
	return Tally{Messages: t.Messages + 1, Oldest: older(t.Oldest, sequence)}
}

// older returns the lower of two sequences, either of which can be 0 for unknown.
func older(a, b int64) int64 { return cmp.Or(min(a, b), a, b) }

// CountGivenUp returns the status after the advisories that have arrived since the last reading.
//
// Advisories are missed while the controller is down. The server keeps counting an exhausted message as redelivered, so
// the redelivered messages that no longer await an acknowledgement are a lower bound that reveals those.
func CountGivenUp(status v1beta1.ConsumerStatus, r Reading, heard Tally, now time.Time) v1beta1.ConsumerStatus {
	status = Expire(status, now)
	if r.MaxDeliver == 0 {
		return status
	}

	known := status.KnownExhausted + heard.Messages
	if heard.Messages == 0 { // the stream may have removed some. An advisory can be newer than the reading.
		known = min(known, r.Redelivered)
	}
	missed := max(r.Redelivered-r.Unacknowledged-known, 0)
	status.KnownExhausted = known + missed

	isOld := !r.LastDelivery.IsZero() && now.Sub(r.LastDelivery) > Memory+r.Timers
	if isOld {
		missed = 0
	}
	if heard.Messages+missed > 0 {
		status.GivenUp = v1beta1.GivenUp{
			Messages:       status.GivenUp.Messages + heard.Messages + missed,
			OldestSequence: older(status.GivenUp.OldestSequence, heard.Oldest),
			LastTime:       new(metav1.NewTime(now.Truncate(time.Second))),
		}
	}
	return status
}

// listDelay bounds the time between a list's storing an advisory and the controller's counting it.
const listDelay = time.Minute

// Listed describes a consumer's dead letters.
type Listed struct {
	Messages, Oldest int64
	// LastTime is when the list last stored a failure, even if that is gone. It is zero if none is known, because
	// the entries are for messages that the stream has removed.
	LastTime time.Time
}

// GivenUp returns the failures of a consumer that has the list. counted is the result of CountGivenUp for the status
// before. The list is the better record, unless it has failed to store advisories, as it does in a full account.
func (l Listed) GivenUp(before v1beta1.ConsumerStatus, counted v1beta1.GivenUp, heard Tally) v1beta1.GivenUp {
	isUnlisted := func(g v1beta1.GivenUp) bool { return g.LastTime != nil && g.LastTime.Sub(l.LastTime) > listDelay }
	switch {
	case l.Messages > 0 && l.LastTime.IsZero(), heard.Messages > 0 && isUnlisted(counted):
		return counted
	case l.Messages <= 0 && before.DeadLetters.Messages > 0:
		return v1beta1.GivenUp{}
	case l.Messages <= 0 || isUnlisted(before.GivenUp):
		return before.GivenUp
	}
	return v1beta1.GivenUp{
		Messages: l.Messages, OldestSequence: l.Oldest, LastTime: new(metav1.NewTime(l.LastTime.Truncate(time.Second))),
	}
}

// Expire returns the status without failures that are older than Memory.
func Expire(status v1beta1.ConsumerStatus, now time.Time) v1beta1.ConsumerStatus {
	if last := status.GivenUp.LastTime; last != nil && now.Sub(last.Time) >= Memory {
		status.GivenUp = v1beta1.GivenUp{}
	}
	return status
}
