package garagemodel

import (
	"slices"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// TestTheTests puts faults into what a controller decides on, and wants random histories to find each.
func TestTheTests(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	for name, p := range map[string]plot{
		"one member speaks for all":      about(oneForAll, blocks, "lose the power", "sleep over work"),
		"what does not answer is well":   about(silentIsWell, blocks, "lose the power", "silence the Admin API"),
		"a lost role comes back at once": taken(),
		"who was hurried is forgotten":   about(forgetful, blocks, "hold up the checks of blocks"),
		"unknown rests are given back":   about(hasty, blocks, "hold up the checks of blocks"),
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

// taken has somebody take the source's role away, and the controller give it back before anybody has copied anything.
func taken() plot {
	p := about(atOnce, blocks, "hold up the checks of blocks", "hold up the offload", "hold up the sync", "starve the tables")
	p.bags, p.stays = append(p.bags, bag{3, []Disturbance{takeRole}}), true
	return p
}

func atOnce(w drain.World, now time.Time) drain.Plan {
	plan := drain.Decide(w, now)
	if plan.Step != drain.PhaseCancelling || plan.Action == nil || plan.Action.Kind != drain.Launch {
		return plan
	}
	back := adminapi.LayoutChange{Roles: []adminapi.RoleChange{adminapi.Assign(plan.Journal.ID, plan.Journal.Role)}}
	plan.Gates, plan.Action = nil, &drain.Action{
		Kind: drain.GiveBack, Node: plan.Action.Node, Change: back, Version: plan.Journal.Seen + 1, Hash: layout.Hash(back),
	}
	return plan
}

// forgetful does not know any more whom it has told to go without rests.
func forgetful(w drain.World, now time.Time) drain.Plan {
	if w.Journal != nil {
		journal := *w.Journal
		journal.Paced, w.Journal = nil, &journal
	}
	return drain.Decide(w, now)
}

// hasty takes a node that does not say for how long it rests for one that has its rests again.
func hasty(w drain.World, now time.Time) drain.Plan {
	if w.Journal != nil {
		journal := *w.Journal
		journal.Paced = slices.DeleteFunc(slices.Clone(journal.Paced), func(paced drain.Paced) bool {
			i := slices.IndexFunc(w.Members, func(m drain.Member) bool { return m.ID == paced.Node })
			if i < 0 {
				return false
			}
			says, answers := w.Members[i].Says.Get()
			_, known := says.Tranquility.Get()
			return answers && !known
		})
		w.Journal = &journal
	}
	return drain.Decide(w, now)
}

// oneForAll takes what the first member says that is to stay for what each of those says.
func oneForAll(w drain.World, now time.Time) drain.Plan {
	source := sourceOf(w)
	w.Members = slices.Clone(w.Members)
	first := slices.IndexFunc(w.Members, func(m drain.Member) bool { return m.ID != source })
	for i := range w.Members {
		if w.Members[i].ID != source {
			w.Members[i].Says = w.Members[first].Says
		}
	}
	return drain.Decide(w, now)
}

// silentIsWell takes who does not answer for one that sees what another one sees, and has done all that it was told.
func silentIsWell(w drain.World, now time.Time) drain.Plan {
	source := sourceOf(w)
	w.Members = slices.Clone(w.Members)
	speaks := slices.IndexFunc(w.Members, func(m drain.Member) bool { _, known := m.Says.Get(); return known && m.ID != source })
	for i := range w.Members {
		if _, known := w.Members[i].Says.Get(); known || speaks < 0 {
			continue
		}
		says, _ := w.Members[speaks].Says.Get()
		says.Workers = []adminapi.Worker{{ID: 1, Name: resyncName, State: adminapi.WorkerIdle, QueueLength: fact.Known(uint64(0))}}
		if w.Journal != nil {
			for _, r := range slices.Concat(w.Journal.Copies, w.Journal.Checks) {
				name, _ := adminapi.RepairBlocks.Worker()
				if r.Node == w.Members[i].ID {
					says.Workers = append(says.Workers, adminapi.Worker{ID: max(r.Worker, r.Baseline+1), Name: name, State: adminapi.WorkerDone})
				}
			}
		}
		w.Members[i].Says = fact.Known(says)
	}
	w.Lacks = fact.Known("")
	return drain.Decide(w, now)
}

// sourceOf is the node that is to go; empty where none is.
func sourceOf(w drain.World) adminapi.NodeID {
	switch {
	case w.Journal != nil:
		return w.Journal.ID
	case w.Order != nil:
		return w.Order.ID
	}
	return ""
}
