package status

import (
	"testing"

	"github.com/holdfast-dev/holdfast/api/common"
)

func TestIdleSinceAcceptsOnlyEarlierProblems(t *testing.T) {
	standing := common.Wait{Operation: "Expansion", Gate: "Expanded", NeedsUser: true}
	rollout := common.Wait{Operation: "Rollout", Gate: "Settled"}
	state := func(health Health, ready bool, waits ...common.Wait) *Cluster {
		return &Cluster{Health: health, Members: []Member{{Ready: ready}}, Waits: waits, Operations: []Operation{{}}}
	}
	before := state(Degraded, true, standing, rollout)
	for name, tc := range map[string]struct {
		before, now *Cluster
		want        bool
	}{
		"standing problem": {before, state(Degraded, true, standing), true},
		"still rolling":    {before, before, false},
		"member is down":   {before, state(Degraded, false, standing), false},
		"unknown":          {before, state(Unknown, true, standing), false},
		"new problem":      {state(Healthy, true), state(Degraded, true, standing), false},
	} {
		if got := tc.now.IdleSince(tc.before); got != tc.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
