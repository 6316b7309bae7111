package arbiter

import (
	"slices"
	"testing"
)

func TestDecide(t *testing.T) {
	const (
		foreign   = "the layout has staged changes that the operator did not make"
		replacing = "the Pod of r is being replaced"
		draining  = "d is draining"
	)
	pending := LayoutDemand{Pending: true}
	outdated := RolloutDemand{Pending: true}
	staged := LayoutDemand{Foreign: true}

	for name, c := range map[string]struct {
		state          State
		rollout, drain string
	}{
		"idle":                      {},
		"layout precedes both":      {state: State{Layout: pending}, rollout: layoutFirst, drain: layoutFirst},
		"rollout precedes drain":    {state: State{Rollout: outdated}, drain: "a pending rollout must finish first"},
		"expansion precedes drain":  {state: State{Expanding: true}, drain: "PVC expansion must finish first"},
		"moving blocks delay drain": {state: State{Layout: LayoutDemand{BlocksMoving: "moving"}}, drain: "moving"},
		"rejected layout yields": {
			state: State{Layout: LayoutDemand{Pending: true, Rejected: true}},
			drain: layoutFirst,
		},
		"waiting layout yields": {
			state: State{Layout: LayoutDemand{Pending: true, AwaitsBlocks: true}},
			drain: layoutFirst,
		},
		"upgrade precedes layout": {
			state: State{Layout: LayoutDemand{Pending: true, MixedVersions: true}},
			drain: layoutFirst,
		},
		"foreign staging":          {state: State{Layout: staged}, rollout: foreign},
		"staging pauses a rollout": {state: State{Restarting: "r", Layout: staged}, rollout: foreign, drain: replacing},
		"replacement finishes":     {state: State{Restarting: "r", Layout: pending}, drain: replacing},
		"drain finishes": {
			state:   State{Draining: "d", Layout: pending, Rollout: outdated, Expanding: true},
			rollout: draining,
		},
		"staging during a drain":   {state: State{Draining: "d", Layout: staged}, rollout: draining},
		"drain awaits replacement": {state: State{Draining: "d", Restarting: "r", Layout: staged}, drain: replacing},
		"a member is out of service": {
			state:   State{OutOfService: "m", Rollout: outdated},
			rollout: "m" + mustReturn,
			drain:   "m" + mustReturn,
		},
		"restart precedes a stop": {state: State{OutOfService: "m", Restarting: "r"}, drain: replacing},
		"drain precedes a stop":   {state: State{OutOfService: "m", Draining: "d"}, rollout: draining},
		"drain awaits a down node": {
			state:   State{Draining: "d", Rollout: RolloutDemand{OutOfTurn: "r"}},
			rollout: draining,
			drain:   replacing,
		},
	} {
		want := Verdict{Layout: Blockers{c.state.Draining, c.state.Restarting}, Rollout: c.rollout, Drain: c.drain}
		if got := Decide(c.state); got != want {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
}

// With every operation pending, the arbiter neither allows two nor deadlocks.
func TestExactlyOneOperationMayRun(t *testing.T) {
	for _, s := range []State{{}, {Draining: "d"}, {Restarting: "r"}, {Draining: "d", Restarting: "r"}} {
		s.Layout.Pending = true
		s.Rollout.Pending = true
		verdict := Decide(s)
		allowed := 0
		for _, free := range []bool{verdict.Layout == Blockers{}, verdict.Rollout == "", verdict.Drain == ""} {
			if free {
				allowed++
			}
		}

		if allowed != 1 {
			t.Errorf("%+v: %d operations may run: %+v", s, allowed, verdict)
		}
	}
}

func TestBlocksStart(t *testing.T) {
	for name, c := range map[string]struct {
		state   State
		blocked []Operation
	}{
		"idle":            {},
		"drain":           {state: State{Draining: "d"}, blocked: []Operation{Retirement, Migration}},
		"recovery":        {state: State{Recovering: "r"}, blocked: []Operation{Migration}},
		"rollout":         {state: State{Restarting: "r"}, blocked: []Operation{Migration}},
		"layout change":   {state: State{Layout: LayoutDemand{Pending: true}}, blocked: []Operation{Migration}},
		"foreign staging": {state: State{Layout: LayoutDemand{Foreign: true}}, blocked: []Operation{Migration}},
		"cycle":           {state: State{ReplacingNode: "c"}, blocked: []Operation{Replacement}},
		"retirement":      {state: State{Retiring: true}, blocked: []Operation{Replacement}},
	} {
		for _, operation := range []Operation{Recovery, Retirement, Replacement, Migration} {
			if why := c.state.WhyCannotStart(operation); (why != "") != slices.Contains(c.blocked, operation) {
				t.Errorf("%s: operation %d got %q", name, operation, why)
			}
		}
	}
}
