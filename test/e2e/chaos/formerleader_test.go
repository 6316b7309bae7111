package chaos

import (
	"io"
	"testing"
	"time"
)

func TestOnlyTheEndOfAFreezeOrPartitionExplainsARefusal(t *testing.T) {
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

		if got := history.ExplainsRefusal(c.at); got != c.want {
			t.Errorf("%s: ExplainsRefusal = %v, want %v", name, got, c.want)
		}
	}
}
