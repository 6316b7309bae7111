package nodecheck

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
)

func TestOnlyAnObjectionThatMayClearSoonIsObservedAgain(t *testing.T) {
	type groups = []redundancy.Group
	busy := func(group redundancy.Group) redundancy.Group {
		group.MayClearSoon = true
		return group
	}
	healthy := raft("n", "x", "y")
	down := raft("n", "down", "y")
	lagging := busy(down)
	moving := busy(unknown(healthy))

	for name, tc := range map[string]struct {
		// The observations alternate between the groups even and odd, starting with even.
		even, odd groups
		want      Verdict
		takes     time.Duration
	}{
		"healthy":               {even: groups{healthy}, want: Safe},
		"member down":           {even: groups{down}, want: Unsafe},
		"only replica":          {even: groups{raft("n")}, want: Unsafe},
		"lag on another Node":   {even: groups{busy(raft("x", "down", "y"))}, want: Safe},
		"lag of a spare member": {even: groups{busy(raft("n", "down", "x", "y", "z"))}, want: Safe},
		"brief lag":             {even: groups{lagging}, odd: groups{healthy}, want: Safe, takes: repeatInterval},
		"brief move":            {even: groups{moving}, odd: groups{healthy}, want: Safe, takes: repeatInterval},
		"member stops":          {even: groups{lagging}, odd: groups{down}, want: Unsafe, takes: repeatInterval},
		"lasting move": {
			even: groups{moving}, odd: groups{moving}, want: Unknown, takes: patience + repeatInterval,
		},
		"never all healthy at once": {
			even: groups{lagging, healthy}, odd: groups{healthy, lagging}, want: Unsafe, takes: patience + repeatInterval,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			observations := 0

			got, _ := repeat(t.Context(), func() (Result, error) {
				seen := []groups{tc.even, tc.odd}[observations%2]
				observations++
				return decide("n", []Cluster{{groups: seen}}), nil
			})

			if got.Verdict != tc.want {
				t.Errorf("%s: verdict = %s, want %s", name, got.Verdict, tc.want)
			}
			if took := time.Since(start); took != tc.takes {
				t.Errorf("%s: took %s, want %s", name, took, tc.takes)
			}
		})
	}
}
