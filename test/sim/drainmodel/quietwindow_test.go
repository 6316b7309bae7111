package drainmodel

import (
	"cmp"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/drain"
)

// quiet is Garage's block deletion delay plus one minute.
const quiet = 670 * time.Second

// quietWindowRule is the rejected design from ADR 15. Once the layout settles, it repairs the blocks of the source and
// every storage node, waits for a quiet window, and requires idle resync workers and no block errors. It reuses
// RemovingRole and SettlingLayout, so it queries every member and is stricter than the original.
func quietWindowRule(w drain.Input, now time.Time) drain.Plan {
	plan := drain.DecideWithSteps(drain.Steps()[:2], w, now)
	passed := plan.Proved || plan.Action != nil && plan.Action.Kind == drain.Complete
	if !passed {
		return plan
	}
	next := plan.Action // Complete, or nil once recorded
	plan.Action = nil
	plan.Proved = false

	scope := storageAnd(w, plan.Journal.ID)
	for i := range scope {
		action, why := ensureRepair(plan.Journal, &scope[i], now)
		if why != "" {
			plan.Gates = append(plan.Gates, drain.GateCopied.Closed(why))
		}
		if plan.Action == nil {
			plan.Action = action
		}
	}

	switch j := plan.Journal; {
	case len(plan.Gates) > 0:
		j.EmptyAt = time.Time{}
	case j.EmptyAt.IsZero():
		j.EmptyAt = now // start of the quiet window
	case now.Sub(j.EmptyAt) >= quiet && allIdle(scope):
		plan.Action = next
		plan.Proved = next == nil
	}
	return plan
}

func storageAnd(w drain.Input, source adminapi.NodeID) []drain.Member {
	return slices.DeleteFunc(slices.Clone(w.Members), func(m drain.Member) bool {
		reported, _ := m.State.Get()
		return m.ID != source && !slices.ContainsFunc(reported.Layout.Roles, func(r adminapi.NodeRole) bool {
			_, storage := r.Capacity.Storage()
			return r.ID == m.ID && storage
		})
	})
}

// ensureRepair adopts the newest repair above the baseline, or launches one.
func ensureRepair(j *drain.Journal, m *drain.Member, now time.Time) (*drain.Action, string) {
	reported, known := m.State.Get()
	if !known {
		return nil, m.Name + " is unreachable"
	}
	launch := &drain.Action{Kind: drain.Launch, Node: m.ID, Repair: adminapi.RepairBlocks}
	i := slices.IndexFunc(j.Copies, func(r drain.Repair) bool { return r.Node == m.ID })
	if i >= 0 && j.Copies[i].Incarnation != m.Incarnation {
		j.Copies = slices.Delete(j.Copies, i, i+1)
		i = -1
	}
	if i < 0 {
		highest := slices.MaxFunc(reported.Workers, func(a, b adminapi.Worker) int { return cmp.Compare(a.ID, b.ID) })
		j.Copies = append(j.Copies, drain.Repair{Node: m.ID, Incarnation: m.Incarnation, At: now, Baseline: highest.ID})
		return launch, m.Name + " needs a repair"
	}

	newest := newestRepair(reported.Workers, j.Copies[i].Baseline)
	switch {
	case newest == nil:
		return launch, m.Name + " needs a repair"
	case newest.State != adminapi.WorkerDone:
		return nil, m.Name + " is running a repair"
	case newest.Errors > 0:
		j.Copies = slices.Delete(j.Copies, i, i+1)
		return nil, m.Name + " reported a repair error"
	case len(reported.BlockErrors) > 0:
		return nil, m.Name + " has blocks with errors"
	}
	return nil, ""
}

func newestRepair(workers []adminapi.Worker, baseline uint64) (newest *adminapi.Worker) {
	name, _ := adminapi.RepairBlocks.Worker()
	for i := range workers {
		if w := &workers[i]; w.Name == name && w.ID > baseline && (newest == nil || w.ID > newest.ID) {
			newest = w
		}
	}
	return newest
}

func allIdle(members []drain.Member) bool {
	for _, m := range members {
		reported, _ := m.State.Get()
		for _, w := range reported.Workers {
			if w.Name == resyncName && w.State != adminapi.WorkerIdle {
				return false
			}
		}
	}
	return true
}
