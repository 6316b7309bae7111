package chaos

import (
	"io"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/test/ledger"
)

func TestWarningExcusesOnlyItsOwnConsumer(t *testing.T) {
	history := &History{Log: io.Discard, Elapsed: func() time.Duration { return 0 }}
	history.Begin(Fault, "wait",
		"consumer orders/ledger-queue/prompt: demo-1 cannot use its Raft state, and can deliver messages a second time")

	if !history.WarnsOfRepeats("ledger-queue", "prompt") {
		t.Error("the warning does not cover its consumer")
	}
	if history.WarnsOfRepeats("ledger-queue", "lagging") || history.WarnsOfRepeats("ledger-interest", "prompt") {
		t.Error("the warning covers another consumer")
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
