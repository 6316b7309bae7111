// Package progress decides whether a consumer's application is failing, from the counters that the server reports.
// Its functions are pure.
package progress

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
)

// How long a backlog may wait without any acknowledgement.
const (
	// blockedPatience applies while the application fails repeatedly and other messages wait. The evidence is direct.
	blockedPatience = time.Minute
	// absentPatience outlasts the rollout of an application, and the pauses of one that works in batches. It also applies
	// to retries that delay no other message.
	absentPatience = 5 * time.Minute
	// silentPatience applies if messages were delivered, and no client requests more. A client that is still working on
	// them looks the same as one that has died.
	silentPatience = 15 * time.Minute
	// maxPause is the longest pause that is expected to recur. It covers a worker that runs once a day.
	maxPause = 24 * time.Hour
)

// maxTimer bounds the configured delays, so that their sum cannot overflow.
const maxTimer = 365 * 24 * time.Hour

// A Reading has the counters of a consumer at one time.
type Reading struct {
	Created                              time.Time
	Pending, Unacknowledged, Redelivered int64
	// Deliveries counts all attempts. AckFloor counts those up to FloorSequence, until which all are acknowledged.
	Deliveries, AckFloor, FloorSequence int64
	// DeliveredSequence is the highest stream sequence that was delivered.
	DeliveredSequence int64
	// LastAck and LastDelivery are zero if there was none since the consumer's leader was elected.
	LastAck, LastDelivery time.Time
	// HasClient is true if a client is waiting for messages.
	HasClient, IsPaused bool
	// SkipsMessages is true if the consumer leaves out some that match its filters. IsSerial is true if it delivers one
	// message at a time.
	SkipsMessages, IsSerial bool
	// MaxDeliver limits the attempts per message, unless it is 0.
	MaxDeliver int64
	// Timers is how long the consumer's own settings can explain a lack of acknowledgements.
	Timers time.Duration
	// Pause is that of the application's Habit. The server does not report it.
	Pause time.Duration
}

// Read returns the reading in a server's reply.
func Read(consumer *jsapi.Info) Reading {
	timers := 2 * min(time.Duration(consumer.Config.Int("ack_wait")), maxTimer)
	for _, delay := range consumer.Config.Ints("backoff") {
		timers = min(timers+min(time.Duration(delay), maxTimer), maxTimer)
	}

	return Reading{
		Created:           consumer.Created,
		Pending:           max(consumer.Pending, 0),
		Unacknowledged:    max(consumer.AckPending, 0),
		Redelivered:       max(consumer.Redelivered, 0),
		Deliveries:        Signed(consumer.Delivered.Count),
		AckFloor:          Signed(consumer.AckFloor.Count),
		FloorSequence:     Signed(consumer.AckFloor.Sequence),
		DeliveredSequence: Signed(consumer.Delivered.Sequence),
		LastAck:           consumer.AckFloor.LastActive,
		LastDelivery:      consumer.Delivered.LastActive,
		HasClient:         consumer.NumWaiting > 0 || consumer.PushBound,
		IsPaused:          consumer.Paused,
		SkipsMessages:     consumer.Config.Text("deliver_policy") == "last_per_subject",
		IsSerial:          consumer.Config.Int("max_ack_pending") == 1,
		MaxDeliver:        max(consumer.Config.Int("max_deliver"), 0),
		Timers:            timers,
	}
}

// Signed converts a server's counter for a status. It returns 0 for one that does not fit.
func Signed(counter uint64) int64 { return max(int64(counter), 0) }

// Backlog returns the number of messages that the consumer has yet to process.
func (r Reading) Backlog() int64 { return r.Pending + r.Unacknowledged }

// FirstCandidate returns the lowest stream sequence that the oldest unprocessed message can have.
func (r Reading) FirstCandidate() uint64 {
	if r.SkipsMessages && r.IsSerial && r.Unacknowledged == 1 {
		return uint64(r.DeliveredSequence)
	}
	return uint64(r.FloorSequence) + 1
}

// IsUnprocessed reports whether the consumer certainly still waits for first, its first message from FirstCandidate on.
// Giving up a message does not move the floor that the server reports, so first can be a dead letter instead.
func (r Reading) IsUnprocessed(first int64) bool {
	isOnlyCandidate := first == r.DeliveredSequence && r.Unacknowledged > 0
	if first > r.DeliveredSequence || isOnlyCandidate {
		return true
	}

	hadAllAttempts := r.MaxDeliver > 0 && r.Deliveries-r.AckFloor >= r.MaxDeliver
	hasGivenUp := r.Redelivered > r.Unacknowledged // maxDeliver may have been raised since
	return !hadAllAttempts && !hasGivenUp && !r.SkipsMessages
}

// A Window is a period in which a consumer has had a backlog and has acknowledged nothing. The zero value is none.
type Window struct {
	// Since is its start, and First the reading at that time.
	Since time.Time
	First Reading
}

// Resume returns the window of a stall that an earlier controller has reported, or none.
func Resume(stall v1beta1.Stall, r Reading) Window {
	if stall.Since == nil || r.Created.After(stall.Since.Time) {
		return Window{}
	}

	r.AckFloor = stall.AckFloor
	r.LastAck = stall.Since.Add(time.Second) // the status rounds it down
	return Window{Since: stall.Since.Time, First: r}
}

// After returns the window that follows from another reading.
func (w Window) After(r Reading, now time.Time) Window {
	// The floor does not move while only later messages are acknowledged. A new leader does not know LastAck.
	hasAdvanced := r.AckFloor != w.First.AckFloor || r.LastAck.After(w.First.LastAck)
	switch {
	case r.Backlog() == 0 || r.IsPaused:
		return Window{}
	case w.Since.IsZero() || hasAdvanced || !r.Created.Equal(w.First.Created):
		return Window{Since: now, First: r}
	}
	return w
}

// Stall returns the stall to report, or the zero value. r must be the last reading of the window. A stall lasts as long
// as its window, so that a client which connects and fails again does not interrupt the alert.
func (w Window) Stall(last v1beta1.Stall, r Reading, now time.Time) v1beta1.Stall {
	if w.Since.IsZero() {
		return v1beta1.Stall{}
	}

	since := metav1.NewTime(w.Since.Truncate(time.Second))
	if !since.Equal(last.Since) {
		last = v1beta1.Stall{}
	}
	reason, due := w.Suspicion(r)
	if reason == "" || now.Before(due) {
		return last
	}
	return v1beta1.Stall{Reason: reason, Since: &since, AckFloor: r.AckFloor, OldestSequence: last.OldestSequence}
}

// Suspicion returns why the consumer will count as stalled, and from when. The reason is empty if nothing is wrong.
func (w Window) Suspicion(r Reading) (v1beta1.StallReason, time.Time) {
	after := func(patience time.Duration) time.Time { return w.Since.Add(max(patience, r.Timers)) }
	firstAttempts := max(r.Unacknowledged-w.First.Unacknowledged, 0)
	isRetrying := r.Redelivered > 0 && r.Unacknowledged > 0 && r.Deliveries-w.First.Deliveries > firstAttempts
	switch {
	case w.Since.IsZero():
		return "", time.Time{}
	case isRetrying && r.Pending > 0:
		return v1beta1.StallRedelivering, after(blockedPatience)
	case isRetrying:
		return v1beta1.StallRedelivering, after(absentPatience)
	case r.HasClient: // the server would redeliver to it, unless it had asked for more time or for a delay
		return "", time.Time{}
	case r.Unacknowledged > 0:
		return v1beta1.StallNoClient, after(max(silentPatience, 2*r.Pause))
	}
	return v1beta1.StallNoClient, after(max(absentPatience, 2*r.Pause))
}
