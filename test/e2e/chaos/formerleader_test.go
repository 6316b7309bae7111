package chaos

import (
	"io"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/test/ledger"
)

func TestOnlyTheEndOfAFreezeOrPartitionLeavesAFormerLeader(t *testing.T) {
	const begin, end = time.Minute, 3 * time.Minute
	for name, c := range map[string]struct {
		fault Kind
		at    time.Duration
		want  bool
	}{
		"as a freeze ends":       {fault: Freeze, at: end - time.Second, want: true},
		"soon after a partition": {fault: Partition, at: end + 15*time.Second, want: true},
		"before a partition":     {fault: Partition, at: begin - time.Second},
		"during a freeze":        {fault: Freeze, at: begin + time.Minute},
		"long after a freeze":    {fault: Freeze, at: end + time.Minute},
		"after a power cut":      {fault: PowerCut, at: end + time.Second},
	} {
		now := begin
		history := &History{Log: io.Discard, Elapsed: func() time.Duration { return now }}
		record := history.Begin(Fault, string(c.fault), "")
		now = end
		record()

		if got := history.HasFormerLeader(c.at); got != c.want {
			t.Errorf("%s: HasFormerLeader = %v, want %v", name, got, c.want)
		}
	}
}

func TestFormerLeaderExplainsOneRepeatOfEachConsumer(t *testing.T) {
	const thaw = time.Minute
	start := time.Unix(0, 0)
	history := &History{Log: io.Discard, Elapsed: func() time.Duration { return thaw }}
	history.Begin(Fault, string(Freeze), "")()
	history.Begin(Waiting, "Repair", "consumer orders/A/parked: demo-1 can deliver messages a second time")
	repeat := func(stream string, after time.Duration) ledger.Finding {
		return ledger.Finding{
			Kind: ledger.Repeated, Stream: stream, Consumer: "C", FirstDeliveredAt: start.Add(thaw),
			At: start.Add(thaw + after),
		}
	}
	old := repeat("A", 0)
	old.FirstDeliveredAt = start
	parked := ledger.Finding{Kind: ledger.Repeated, Stream: "A", Consumer: "parked"}

	for name, c := range map[string]struct {
		findings []ledger.Finding
		want     int
	}{
		"one of each consumer":  {findings: []ledger.Finding{repeat("A", 0), repeat("B", 0)}, want: 0},
		"a consumer goes back":  {findings: []ledger.Finding{repeat("A", 0), repeat("A", time.Second)}, want: 1},
		"long after the freeze": {findings: []ledger.Finding{repeat("A", time.Minute)}, want: 1},
		"an old message":        {findings: []ledger.Finding{old}, want: 1},
		"the parked consumer":   {findings: []ledger.Finding{parked}, want: 1},
	} {
		if got := history.UnexplainedRepeats(c.findings, start); len(got) != c.want {
			t.Errorf("%s: got %v, want %d findings", name, got, c.want)
		}
	}
}
