package progress

import (
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
)

var start = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func at(minute int64) time.Time { return start.Add(time.Duration(minute) * time.Minute) }

func TestStall(t *testing.T) {
	const never = -1
	for name, c := range map[string]struct {
		reading    func(minute int64) Reading
		wantMinute int64
		wantReason v1beta1.StallReason
	}{
		"idle":   {reading: func(int64) Reading { return Reading{} }, wantMinute: never},
		"paused": {reading: func(int64) Reading { return Reading{Pending: 9, IsPaused: true} }, wantMinute: never},
		"slow": {
			reading:    func(m int64) Reading { return Reading{Pending: 9, Unacknowledged: 1, AckFloor: m / 14} },
			wantMinute: never,
		},
		"bursty": {reading: func(m int64) Reading { return Reading{Pending: m % 5, AckFloor: m / 5} }, wantMinute: never},
		"a long job or a delayed retry": {
			reading:    func(int64) Reading { return Reading{Pending: 9, Unacknowledged: 1, Redelivered: 1, HasClient: true} },
			wantMinute: never,
		},
		"two long jobs after a message was given up": {
			reading: func(m int64) Reading {
				jobs := min(1+m/2, 2)
				return Reading{Unacknowledged: jobs, Redelivered: 1, Deliveries: 5 + jobs, HasClient: true}
			},
			wantMinute: never,
		},
		"one message fails while the others pass": {
			reading: func(m int64) Reading {
				return Reading{Pending: 9, Unacknowledged: 1, Redelivered: 1, Deliveries: 9 * m, LastAck: at(m)}
			},
			wantMinute: never,
		},
		"a poison message": {
			reading:    func(m int64) Reading { return Reading{Pending: 9, Unacknowledged: 1, Redelivered: 1, Deliveries: m} },
			wantMinute: 1, wantReason: v1beta1.StallRedelivering,
		},
		"a poison message with a backoff": {
			reading: func(m int64) Reading {
				return Reading{Pending: 9, Unacknowledged: 1, Redelivered: 1, Deliveries: m, Timers: 30 * time.Minute}
			},
			wantMinute: 30, wantReason: v1beta1.StallRedelivering,
		},
		"no worker": {
			reading:    func(m int64) Reading { return Reading{Pending: 1 + m, FloorSequence: m} },
			wantMinute: 5, wantReason: v1beta1.StallNoClient,
		},
		"a worker died with messages": {
			reading:    func(int64) Reading { return Reading{Unacknowledged: 5} },
			wantMinute: 15, wantReason: v1beta1.StallNoClient,
		},
	} {
		var window Window
		var stall v1beta1.Stall
		first := int64(never)
		for minute := range int64(60) {
			window = window.After(c.reading(minute), at(minute))
			stall = window.Stall(stall, c.reading(minute), at(minute))
			if stall.Reason != "" && first == never {
				first = minute
			}
		}

		if first != c.wantMinute {
			t.Errorf("%s: first minute = %d, want %d", name, first, c.wantMinute)
		}
		if stall.Reason != c.wantReason {
			t.Errorf("%s: reason = %q, want %q", name, stall.Reason, c.wantReason)
		}
	}
}

func TestAbsenceIsAStallUnlessItIsAHabit(t *testing.T) {
	hourly := func(minute int64) bool { return minute%60 == 0 }
	for name, c := range map[string]struct {
		isRunning func(minute int64) bool
		// restart is when the controller starts again.
		restart int64
		// interval is the time between two readings, by default one minute.
		interval int64
		// want has the minutes at which a stall begins.
		want []int64
	}{
		"hourly":                 {isRunning: hourly, want: []int64{5, 65}},
		"hourly, for a while":    {isRunning: func(m int64) bool { return m%60 < 15 }, want: []int64{19, 79}},
		"hourly, with a restart": {isRunning: hourly, restart: 150, want: []int64{5, 65}},
		"hourly, and then dead":  {isRunning: func(m int64) bool { return hourly(m) && m <= 120 }, want: []int64{5, 65, 240}},
		"a fix that crashes":     {isRunning: func(m int64) bool { return m == 100 }, want: []int64{5, 105}},
		"steady after two outages": {
			isRunning: func(m int64) bool { return m == 60 || (m >= 120 && m <= 180) }, want: []int64{5, 65, 185},
		},
		"rare readings": {isRunning: func(m int64) bool { return m%15 == 0 }, interval: 10, want: []int64{10, 40}},
	} {
		var habit Habit
		var window Window
		var stall v1beta1.Stall
		var got []int64
		reading := Reading{Pending: 1}
		for minute := range int64(300) {
			if c.isRunning(minute) {
				reading.Deliveries++
				reading.AckFloor++
				reading.LastDelivery = at(minute)
			}
			if minute%max(c.interval, 1) != 0 {
				continue
			}
			if minute == c.restart {
				habit = Habit{}
			}

			habit = habit.After(reading, reading.Pause, at(minute))
			reading.Pause = habit.Pause
			window = window.After(reading, at(minute))
			next := window.Stall(stall, reading, at(minute))
			if next.Reason != "" && stall.Reason == "" {
				got = append(got, minute)
			}
			stall = next
		}

		if !slices.Equal(got, c.want) {
			t.Errorf("%s: stalls begin at %v, want %v", name, got, c.want)
		}
	}
}

func TestStallSurvivesARestartAndEndsWithAnAcknowledgement(t *testing.T) {
	stuck := Reading{Pending: 9, AckFloor: 4, LastAck: at(-1)}
	stall := Window{}.After(stuck, start).Stall(v1beta1.Stall{}, stuck, at(5))
	acknowledged := stuck
	acknowledged.LastAck = at(6)

	for name, c := range map[string]struct {
		reading Reading
		want    v1beta1.StallReason
	}{
		"unchanged":    {reading: stuck, want: v1beta1.StallNoClient},
		"a new leader": {reading: Reading{Pending: 9, AckFloor: 4, HasClient: true}, want: v1beta1.StallNoClient},
		"acknowledged": {reading: acknowledged},
		"advanced":     {reading: Reading{Pending: 8, AckFloor: 5}},
	} {
		got := Resume(stall, c.reading).After(c.reading, at(7)).Stall(stall, c.reading, at(7))
		if got.Reason != c.want {
			t.Errorf("%s: reason = %q, want %q", name, got.Reason, c.want)
		}
	}
}

func TestMessageThatMayBeGivenUpIsNotNamedAsUnprocessed(t *testing.T) {
	for name, c := range map[string]struct {
		reading Reading
		want    bool
	}{
		"not delivered yet":  {reading: Reading{MaxDeliver: 1}, want: true},
		"unlimited attempts": {reading: Reading{DeliveredSequence: 9, Deliveries: 99, Unacknowledged: 2}, want: true},
		"attempts are left": {
			reading: Reading{MaxDeliver: 50, DeliveredSequence: 9, Deliveries: 49, Unacknowledged: 2}, want: true,
		},
		"the only one delivered": {
			reading: Reading{MaxDeliver: 5, DeliveredSequence: 1, Deliveries: 5, Unacknowledged: 1}, want: true,
		},
		"the only one was given up": {reading: Reading{MaxDeliver: 5, DeliveredSequence: 1, Deliveries: 5}},
		"the next one is delivered": {
			reading: Reading{MaxDeliver: 5, DeliveredSequence: 2, Deliveries: 6, Unacknowledged: 1},
		},
		"maxDeliver was removed": {reading: Reading{DeliveredSequence: 2, Unacknowledged: 1, Redelivered: 2}},
	} {
		if got := c.reading.IsUnprocessed(1); got != c.want {
			t.Errorf("%s: IsUnprocessed = %t, want %t", name, got, c.want)
		}
	}
}

func TestEachFailureCountsOnceAndForAnHour(t *testing.T) {
	var status v1beta1.ConsumerStatus
	for _, step := range []struct {
		name    string
		minute  int64
		reading Reading
		heard   Tally
		want    int64
	}{
		{name: "retries", reading: Reading{Redelivered: 5, Unacknowledged: 5}},
		{
			name: "advisories", minute: 1, reading: Reading{Redelivered: 3, Unacknowledged: 50},
			heard: Tally{Messages: 3}, want: 3,
		},
		{name: "the counters show the same", minute: 2, reading: Reading{Redelivered: 3}, want: 3},
		{name: "missed advisories", minute: 3, reading: Reading{Redelivered: 5}, want: 5},
		{name: "before the hour", minute: 62, reading: Reading{Redelivered: 5}, want: 5},
		{name: "after the hour", minute: 63, reading: Reading{Redelivered: 5}},
		{name: "the stream drops them", minute: 64},
		{name: "a further one", minute: 65, reading: Reading{Redelivered: 1}, want: 1},
		{name: "found too late", minute: 999, reading: Reading{Redelivered: 2, LastDelivery: at(66)}},
	} {
		step.reading.MaxDeliver = 5
		status = CountGivenUp(status, step.reading, step.heard, at(step.minute))
		if status.GivenUp.Messages != step.want {
			t.Errorf("%s: messages = %d, want %d", step.name, status.GivenUp.Messages, step.want)
		}
	}
}

func TestListIsTheRecordUnlessItMissesAdvisories(t *testing.T) {
	failed := func(messages, minute int64) v1beta1.GivenUp {
		return v1beta1.GivenUp{Messages: messages, LastTime: &metav1.Time{Time: at(minute)}}
	}
	three := v1beta1.ConsumerStatus{GivenUp: failed(3, 0), DeadLetters: v1beta1.DeadLetterStatus{Messages: 3}}
	for name, c := range map[string]struct {
		list    Listed
		before  v1beta1.ConsumerStatus
		counted v1beta1.GivenUp
		heard   int64
		want    int64
	}{
		"it grows":              {list: Listed{Messages: 5, LastTime: at(9)}, counted: failed(1, 9), heard: 1, want: 5},
		"it is emptied":         {list: Listed{LastTime: at(0)}, before: three},
		"it is emptied at once": {list: Listed{LastTime: at(9)}, counted: failed(1, 9), heard: 1},
		"it stores nothing":     {list: Listed{Messages: 3, LastTime: at(0)}, counted: failed(4, 9), heard: 1, want: 4},
		"it is new":             {before: v1beta1.ConsumerStatus{GivenUp: failed(10, 0)}, want: 10},
	} {
		if got := c.list.GivenUp(c.before, c.counted, Tally{Messages: c.heard}); got.Messages != c.want {
			t.Errorf("%s: messages = %d, want %d", name, got.Messages, c.want)
		}
	}
}
