package replicationfactor

import (
	"testing"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func TestRunningMigrationDropsOnlyForbiddenLayoutActions(t *testing.T) {
	harmless := &layout.Action{Kind: layout.Withdraw}
	lossy := &layout.Action{Kind: layout.Skip, AllowMissing: true}

	for name, c := range map[string]struct {
		phase        v1beta2.FactorMigrationPhase
		action, want *layout.Action
		waits        bool
	}{
		"not started":      {phase: v1beta2.FactorValidating, action: lossy, want: lossy},
		"nodes stopped":    {phase: v1beta2.FactorPurging, waits: true},
		"nodes starting":   {phase: v1beta2.FactorVerifying, waits: true},
		"no action":        {phase: v1beta2.FactorConverging},
		"allowed action":   {phase: v1beta2.FactorConverging, action: harmless, want: harmless},
		"forbidden action": {phase: v1beta2.FactorConverging, action: lossy, waits: true},
	} {
		plan := RestrictLayout(inputIn(c.phase).Snapshot, layout.Plan{Action: c.action})

		if plan.Action != c.want {
			t.Errorf("%s: action = %+v, want %+v", name, plan.Action, c.want)
		}
		if got := wait.Has(plan.Gates, layout.GateTurn); got != c.waits {
			t.Errorf("%s: waits for its turn = %t, want %t", name, got, c.waits)
		}
	}
}

func TestFailingBlocksOutrankMovingOnes(t *testing.T) {
	moving := layout.GateBlocks.Closed("moving")
	failing := layout.GateErrors.Closed("failing")

	for name, c := range map[string]struct {
		waits []wait.Wait
		want  string
	}{
		"neither": {waits: []wait.Wait{{}, {}}},
		"moving":  {waits: []wait.Wait{moving, {}}, want: "moving"},
		"both":    {waits: []wait.Wait{moving, failing}, want: "failing"},
	} {
		if got := mostUrgent(c.waits...).Cause; got != c.want {
			t.Errorf("%s: cause = %q, want %q", name, got, c.want)
		}
	}
}
