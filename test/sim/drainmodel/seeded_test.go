package drainmodel

import (
	"slices"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/drain"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// The search must detect each bug that is deliberately added to the decision.
func TestSearchFindsInjectedBugs(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	for name, p := range map[string]scenario{
		"one member's state is used for all": newScenario(oneForAll, blocks, "power failure", "miss a resync wake-up"),
		"unreachable member counts as healthy": newScenario(assumeHealthy, blocks, "power failure",
			"silence the Admin API"),
		"lost role is restored immediately": earlyRestore(),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, found, after := p.find(t, 1000)
			if found == nil {
				t.Fatalf("nothing found in %d histories", after)
			}
			t.Logf("proof: %s, found after %d histories: %v", name, after, found.Err)
		})
	}
}

// earlyRestore lets another writer remove the role, and restores it before the destinations have copied their blocks.
func earlyRestore() scenario {
	p := newScenario(restoreImmediately, blocks, "stall the resync", "stall the offload", "stall the sync",
		"starve the tables")
	p.groups = append(p.groups, group{3, []Disturbance{removeRole}})
	p.stays = true
	return p
}

func restoreImmediately(w drain.Input, now time.Time) drain.Plan {
	plan := drain.Decide(w, now)
	if plan.Phase != drain.PhaseCancelling || plan.Action == nil || plan.Action.Kind != drain.Launch {
		return plan
	}
	back := adminapi.LayoutChange{Roles: []adminapi.RoleChange{adminapi.Assign(plan.Journal.ID, plan.Journal.Role)}}
	plan.Gates = nil
	plan.Action = &drain.Action{
		Kind: drain.RestoreRole, Node: plan.Action.Node, Change: back, Version: plan.Journal.Seen + 1,
		Hash: layout.Hash(back),
	}
	return plan
}

// oneForAll uses the first destination's state for every destination.
func oneForAll(w drain.Input, now time.Time) drain.Plan {
	source := sourceOf(w)
	w.Members = slices.Clone(w.Members)
	first := slices.IndexFunc(w.Members, func(m drain.Member) bool { return m.ID != source })
	for i := range w.Members {
		if w.Members[i].ID != source {
			w.Members[i].State = w.Members[first].State
		}
	}
	return drain.Decide(w, now)
}

// assumeHealthy gives an unreachable member another member's state and pretends that its repairs finished.
func assumeHealthy(w drain.Input, now time.Time) drain.Plan {
	source := sourceOf(w)
	w.Members = slices.Clone(w.Members)

	speaks := slices.IndexFunc(w.Members, func(m drain.Member) bool {
		_, known := m.State.Get()
		return known && m.ID != source
	})
	for i := range w.Members {
		if _, known := w.Members[i].State.Get(); known || speaks < 0 {
			continue
		}
		reported, _ := w.Members[speaks].State.Get()
		reported.Workers = []adminapi.Worker{
			{ID: 1, Name: resyncName, State: adminapi.WorkerIdle, QueueLength: fact.Known(uint64(0))},
		}

		if w.Journal != nil {
			for _, r := range slices.Concat(w.Journal.Copies, w.Journal.Checks) {
				name, _ := adminapi.RepairBlocks.Worker()
				if r.Node == w.Members[i].ID {
					reported.Workers = append(reported.Workers, adminapi.Worker{
						ID: max(r.Worker, r.Baseline+1), Name: name, State: adminapi.WorkerDone,
					})
				}
			}
		}

		w.Members[i].State = fact.Known(reported)
	}

	w.Unhealthy = fact.Known("")
	return drain.Decide(w, now)
}

// sourceOf returns the ID of the node to drain, or "".
func sourceOf(w drain.Input) adminapi.NodeID {
	switch {
	case w.Journal != nil:
		return w.Journal.ID
	case w.Request != nil:
		return w.Request.ID
	}
	return ""
}
