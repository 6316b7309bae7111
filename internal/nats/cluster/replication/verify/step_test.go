package verify

import (
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

func TestLongScanAddsFewPolls(t *testing.T) {
	const (
		length   = time.Hour
		regular  = int(length / step.WhenSettled)
		maxExtra = 10
	)

	polls := 0
	for age := time.Duration(0); age < length; polls++ {
		age += untilNextPoll(age, scrub.Progress{Done: int64(age), Total: int64(length)})
	}

	if polls < regular || polls > regular+maxExtra {
		t.Errorf("polls = %d, want %d to %d", polls, regular, regular+maxExtra)
	}
}
