package monitor

import (
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
)

func TestOnlyAnIdleNodeWithAMinimumIsCountedLessOften(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*member, *observe.Process)
		isDue  bool
	}{
		"idle":            {change: func(*member, *observe.Process) {}},
		"after the pause": {change: func(n *member, _ *observe.Process) { n.countedAt = time.Time{} }, isDue: true},
		"changing":        {change: func(_ *member, p *observe.Process) { p.IsUnchanged = false }, isDue: true},
		"empty so far":    {change: func(n *member, _ *observe.Process) { n.MinBlockReferences = 0 }, isDue: true},
		"never counted":   {change: func(n *member, _ *observe.Process) { n.counted = false }, isDue: true},
		"in doubt": {
			change: func(n *member, _ *observe.Process) { n.Database = v1beta1.DatabaseUnconfirmed }, isDue: true,
		},
	} {
		now := time.Now()
		n := newFixture(3).members[0]
		n.countedAt = now.Add(-time.Minute)
		process := observe.Process{IsUnchanged: true}
		c.change(n, &process)

		if got := n.isCountDue(process, now); got != c.isDue {
			t.Errorf("%s: isCountDue = %t, want %t", name, got, c.isDue)
		}
	}
}
