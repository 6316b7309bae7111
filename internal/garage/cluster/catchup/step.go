package catchup

import (
	"context"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
)

// Run starts or tracks the table sync that sends the restarted node the writes it missed. The cluster must be healthy.
func Run(ctx context.Context, env step.Env, snap observe.Snapshot, memory *Memory, restarted string) step.Result {
	uid, incarnations := snap.Cluster.UID, snap.Processes.Incarnations()
	node, _ := snap.Nodes.Get(restarted)
	in := Input{
		Restarted: Member{Name: restarted, ID: observe.Recorded(node.GarageNode)},
		Round:     memory.Observe(uid, incarnations, true),
	}
	in.Members = querySenders(ctx, env.Admin, snap, in)
	if plan := Decide(in, env.Clock.Now()); !plan.Start {
		memory.Store(uid, incarnations, plan.Round)
		if plan.Round.Why == "" {
			return step.Requeue(step.WhenActed, "the restarted node has caught up")
		}
		return step.Result{}
	}
	connect := func(name string, target adminapi.NodeID) (API, error) {
		api, err := env.Admin.ByName(ctx, snap.Nodes, name)
		if err != nil {
			return nil, err
		}
		return adminapi.Through(api, target), nil
	}
	if err := Act(ctx, connect, in); err != nil {
		// The first call to a restarted peer often fails. The next reconcile reports the error and retries.
		memory.Store(uid, incarnations, Round{Why: err.Error()})
		return step.Requeue(step.WhenBusy, "the table sync did not start on every member")
	}
	memory.Store(uid, incarnations, Round{
		StartedAt: env.Clock.Now(), Why: "the other members have just started a table sync",
	})
	env.Events.Action(snap.Cluster, node.GarageNode, "CatchUpStarted", "SyncTables",
		"Started a table sync to send "+restarted+" the writes it missed")
	return step.Requeue(step.WhenBusy, "a table sync started")
}

// querySenders returns the members that stayed up, including their workers once the sync has started.
func querySenders(ctx context.Context, admin observe.Admin, snap observe.Snapshot, in Input) []Member {
	all := health.Members(snap)
	senders := slices.DeleteFunc(slices.Clone(all), func(m health.Member) bool {
		return m.External || m.Name == in.Restarted.Name || !health.Counts(all, m)
	})
	return observe.Concurrently(senders, func(m health.Member) Member {
		if !in.Started() {
			return Member{Name: m.Name, ID: m.ID}
		}
		var workers observe.WorkerList
		api, err := admin.ByName(ctx, snap.Nodes, m.Name)
		if err == nil {
			workers, err = api.ListWorkers(ctx)
		}
		return Member{Name: m.Name, ID: m.ID, Workers: observe.WorkersOf(m.ID, workers, err)}
	})
}
