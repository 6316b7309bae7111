package mover

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// A small copy ends and another begins beside a large one, which raises what is missing.
func TestMovesStallOnlyWhenTheyStandStill(t *testing.T) {
	start := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	const lastAdvance = 30

	var waits common.Waits
	for minute := range 45 {
		position := uint64(min(minute, lastAdvance))
		copies := settled.Copies{
			{Title: "large", Server: "a", Position: position, Target: 1000, Backlog: true},
			{Title: "second", Server: "a", Position: position, Target: 100, Backlog: true},
		}
		requested := start.Add(time.Minute)
		if minute == 0 {
			copies[1] = settled.Copy{Title: "first", Server: "a", Position: 99, Target: 100, Backlog: true}
			requested = start
		}

		w := measured(gateMoved.Closed("moving"), copies, []*metav1.Time{nil, {Time: requested}})
		waits = wait.Publish(nil, waits, start.Add(time.Duration(minute)*time.Minute), []wait.Wait{w}, nil)
		if got, want := wait.NeedsUser(waits), minute >= lastAdvance+10; got != want {
			t.Fatalf("minute %d: needs the user: %t", minute, got)
		}
	}
}
