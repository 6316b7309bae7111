package controller

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/progress"
)

// checksPerInterval is how many consumers the controller reads in one watchInterval, in total. With more consumers,
// each is read less often, and finally only by the resync.
const checksPerInterval = 100

var (
	consumerLabels = []string{"kind", "namespace", "name"}
	givenUpMetric  = prometheus.NewDesc("nats_operator_consumer_given_up_messages",
		"Number of messages that a consumer has given up. Absent from an hour after the last one.", consumerLabels, nil)
	stalledMetric = prometheus.NewDesc("nats_operator_consumer_stalled_messages",
		"Backlog of a consumer that has stopped advancing. Absent while it advances.", consumerLabels, nil)
)

// A consumerState is what the controller remembers of a consumer between two reconciles.
type consumerState struct {
	window progress.Window
	habit  progress.Habit
	list   listView
	// reported is the source of the metrics.
	reported v1beta1.ConsumerStatus
}

// consumers has the state of each NatsConsumer, and exports the metrics of those that are failing.
type consumers struct {
	mu     sync.Mutex
	states map[client.ObjectKey]consumerState
}

func (c *consumers) get(key client.ObjectKey) consumerState {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.states[key]
}

func (c *consumers) set(key client.ObjectKey, state consumerState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.states == nil {
		c.states = map[client.ObjectKey]consumerState{}
	}
	c.states[key] = state
}

func (c *consumers) forget(key client.ObjectKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.states, key)
}

// checkInterval returns the time between two readings of a consumer.
func (c *consumers) checkInterval(resync time.Duration) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return checkInterval(len(c.states), resync)
}

func checkInterval(consumers int, resync time.Duration) time.Duration {
	interval := watchInterval * time.Duration(1+(consumers-1)/checksPerInterval)
	if 2*interval > resync { // a resync costs less, because it shares lists
		return resync
	}
	return interval
}

// Describe implements prometheus.Collector.
func (c *consumers) Describe(descriptions chan<- *prometheus.Desc) {
	descriptions <- givenUpMetric
	descriptions <- stalledMetric
}

// Collect implements prometheus.Collector.
func (c *consumers) Collect(found chan<- prometheus.Metric) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key, state := range c.states {
		export := func(metric *prometheus.Desc, value int64) {
			found <- prometheus.MustNewConstMetric(metric, prometheus.GaugeValue, float64(value),
				v1beta1.KindNatsConsumer, key.Namespace, key.Name)
		}

		status := progress.Expire(state.reported, time.Now())
		if status.GivenUp.Messages > 0 {
			export(givenUpMetric, status.GivenUp.Messages)
		}
		if status.Stall.Reason != "" {
			export(stalledMetric, status.Backlog.Pending+status.Backlog.Unacknowledged)
		}
	}
}

// inspectConsumer updates status.consumer from the last observation, and syncs the dead letters. It also runs while an
// edit is blocked, because the application keeps using the consumer.
func (s *session) inspectConsumer(ctx context.Context) error {
	if !s.IsConsumer() || s.seen.marker.UID != s.UID() || !s.seen.contents.Authoritative {
		return nil
	}

	now := s.Clock.Now()
	status := &s.Status.Consumer
	before := *status
	state := s.consumers.get(s.key)
	s.inspectStall(ctx, &state, now)

	heard := s.advisories.takeTally(s.listenerOf(s.key))
	*status = progress.CountGivenUp(*status, s.seen.reading, heard, now)
	list, err := s.syncDeadLetters(ctx)
	if list != nil {
		status.GivenUp = s.readList(ctx, list, &state.list).GivenUp(before, status.GivenUp, heard)
	}
	*status = progress.Expire(*status, now)

	if !equality.Semantic.DeepEqual(*status, before) || s.isBacklogDue(now) {
		status.Backlog = backlogOf(s.seen.reading, now)
	}
	s.consumers.set(s.key, state)
	return err
}

// inspectStall sets status.consumer.stall and pauseMinutes. It sends a request only when a stall begins.
func (s *session) inspectStall(ctx context.Context, state *consumerState, now time.Time) {
	reading := s.seen.reading
	state.habit = state.habit.After(reading, time.Duration(s.Status.Consumer.PauseMinutes)*time.Minute, now)
	reading.Pause = state.habit.Pause
	s.Status.Consumer.PauseMinutes = int32(reading.Pause.Minutes())

	last := s.Status.Consumer.Stall
	if state.window.Since.IsZero() {
		state.window = progress.Resume(last, reading)
	}
	state.window = state.window.After(reading, now)

	stall := state.window.Stall(last, reading, now)
	if stall.Reason != "" && !stall.Since.Equal(last.Since) {
		oldest, _ := s.api.FirstMatch(ctx, reading.FirstCandidate(), s.seen.filters) // it needs a permission
		if oldest != nil {
			stall.OldestSequence = progress.Signed(oldest.Sequence)
		}
	}
	if !reading.IsUnprocessed(stall.OldestSequence) { // the server can also give it up during the stall
		stall.OldestSequence = 0
	}
	s.Status.Consumer.Stall = stall

	if reason, due := state.window.Suspicion(reading); reason == v1beta1.StallRedelivering && due.After(now) {
		s.RequeueAfter(due.Sub(now))
	}
}

// isBacklogDue reports whether the counters alone justify a write. Traffic causes one in each resync period, and one
// whenever the backlog has more than doubled.
func (s *session) isBacklogDue(now time.Time) bool {
	recorded := s.Status.Consumer.Backlog
	current := backlogOf(s.seen.reading, now)
	current.ObservedTime = recorded.ObservedTime
	switch {
	case recorded.ObservedTime == nil:
		return true
	case current == recorded:
		return false
	}
	return current.Pending > 2*recorded.Pending || recorded.ObservedTime.Time.Before(now.Truncate(s.ResyncPeriod))
}

func backlogOf(r progress.Reading, now time.Time) v1beta1.Backlog {
	return v1beta1.Backlog{
		Pending:        r.Pending,
		Unacknowledged: r.Unacknowledged,
		Redelivered:    r.Redelivered,
		ObservedTime:   new(metav1.NewTime(now.Truncate(time.Second))),
	}
}

// reportConsumer sets the Failing condition and the metrics. A consumer that has never failed has no such condition.
func (s *session) reportConsumer(consumer *v1beta1.NatsConsumer, now time.Time) {
	status := progress.Expire(s.Status.Consumer, now)
	s.Status.Consumer = status
	if last := status.GivenUp.LastTime; last != nil {
		s.RequeueAfter(last.Add(progress.Memory).Sub(now))
	}

	failing := progress.Condition(consumer)
	if failing.Status == metav1.ConditionTrue || meta.FindStatusCondition(s.Status.Conditions, failing.Type) != nil {
		s.SetConditions(failing)
	}

	state := s.consumers.get(s.key)
	state.reported = *status.DeepCopy()
	s.consumers.set(s.key, state)
}
