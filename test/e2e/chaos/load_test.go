package chaos

import (
	"io"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/test/ledger"
)

func TestWarningExcusesOnlyItsOwnConsumerUntilTheRecovery(t *testing.T) {
	var now time.Duration
	history := &History{Log: io.Discard, Elapsed: func() time.Duration { return now }}
	now = time.Minute
	history.Recovered()
	now = 3 * time.Minute
	history.Begin(Waiting, "Repair",
		"consumer orders/ledger-queue/prompt: demo-1 cannot use its Raft state, and can deliver messages a second time")
	now = 5 * time.Minute
	history.Recovered()

	for name, c := range map[string]struct {
		stream, consumer string
		at               time.Duration
		want             bool
	}{
		"just before the warning": {stream: "ledger-queue", consumer: "prompt", at: 2 * time.Minute, want: true},
		"during the repair":       {stream: "ledger-queue", consumer: "prompt", at: 4 * time.Minute, want: true},
		"in an earlier round":     {stream: "ledger-queue", consumer: "prompt", at: time.Second},
		"after the recovery":      {stream: "ledger-queue", consumer: "prompt", at: 6 * time.Minute},
		"another consumer":        {stream: "ledger-queue", consumer: "lagging", at: 4 * time.Minute},
		"another stream":          {stream: "ledger-interest", consumer: "prompt", at: 4 * time.Minute},
	} {
		if got := history.WarnsOfRepeats(c.stream, c.consumer, c.at); got != c.want {
			t.Errorf("%s: WarnsOfRepeats = %v, want %v", name, got, c.want)
		}
	}
}

func TestOneCounterStallsWhileOthersRise(t *testing.T) {
	counts := func(keys, queue uint64) ledger.Change {
		return ledger.Change{
			Counts: []ledger.Count{{Name: ledger.KeyWrites, Number: keys}, {Name: ledger.QueueMessages, Number: queue}},
		}
	}

	if got, want := StalledCounters(counts(7, 7), counts(7, 8)), []string{ledger.KeyWrites}; !slices.Equal(got, want) {
		t.Errorf("StalledCounters() = %q, want %q", got, want)
	}
}
