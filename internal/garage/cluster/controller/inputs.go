package controller

import (
	"context"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/arbiter"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/identity"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/commands"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/blocksync"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/tablesync"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/verify"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/expansion"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// observations span several reconciles. Losing them is safe, because the operator repeats them.
type observations struct {
	Rebuild  verify.Progress
	Health   health.Memory
	CatchUp  tablesync.Memory
	Resync   blocksync.Memory
	Counters observe.Counters
}

// inputBuilder builds decision inputs, in which lost nodes do not appear. It changes nothing in Kubernetes or Garage.
// It passes each operation the arbiter's verdict, so that the operations need not know about each other.
type inputBuilder struct {
	Env    step.Env
	Memory *observations
	// Volumes is the result of the PVC expansion step.
	Volumes expansion.Result
	// NameConflict blocks if the workload step has found an object with another owner.
	NameConflict wait.Wait
}

// Layout returns the input of the layout decision.
func (b inputBuilder) Layout(ctx context.Context, snap observe.Snapshot) layout.Input {
	snap = snap.WithoutLost()
	volumes := b.Volumes.Replan(snap)
	constraints := layout.Constraints{
		Blockers:   arbiter.Decide(arbiter.InProgress(snap)).Layout,
		Unverified: identity.Check(ctx, b.Env, snap).Conflicts,
		Expanding:  len(volumes.Growing) > 0,
		Undersized: volumes.Undersized,
		Shares:     b.Volumes.Plan.Share,
		Request:    commands.LayoutRequest(snap.Cluster.Annotations, snap.Cluster.Status.LastOperation),
		MayReturn:  map[string]string{},
	}
	for _, node := range snap.WithoutGateways().Nodes {
		constraints.MayReturn[node.Name()] = commands.WhyMayReturn(node, snap.Processes.Of(node.Name()))
	}

	in := layout.BuildInput(snap, constraints)
	// Track block movement even when no change is pending, so that a later change does not wait needlessly.
	in.PendingResync = blocksync.Check(ctx, b.Env, snap.WithoutGateways(), &b.Memory.Resync, layout.Decide(in))
	return in
}

// Rollout returns the input of the rollout decision. layoutPlan must be derived from the same snapshot.
func (b inputBuilder) Rollout(
	ctx context.Context, snap observe.Snapshot, layoutPlan layout.Plan,
) (rollout.Input, error) {
	snap = snap.WithoutLost()
	in, err := b.restartState(ctx, snap)
	if err != nil {
		return rollout.Input{}, err
	}

	healthy := health.WhyUnhealthy(in.Members) == ""
	incarnations := snap.Processes.Incarnations()
	in.HealthySince = b.Memory.Health.Observe(incarnations, healthy, b.Env.Clock.Now())
	round := b.Memory.CatchUp.Observe(incarnations, healthy)
	in.Missed = tablesync.WhyIncomplete(round)
	in.SyncTimer = tablesync.Timer(round)
	if node, exists := snap.Nodes.Get(arbiter.InProgress(snap).Restarting); exists && node.Gateway() {
		in.Missed = "" // it stores no objects, and Garage syncs buckets and keys every ten seconds
	}

	state := b.demand(snap, layoutPlan)
	state.Rollout.Disconnecting = in.Disconnecting()
	in.Blocked = arbiter.Decide(state).Rollout
	in.Syncing = layoutPlan.Syncing
	return in, nil
}

// restartState returns the part of the rollout's input that depends neither on the arbiter nor on earlier reconciles.
func (b inputBuilder) restartState(ctx context.Context, snap observe.Snapshot) (rollout.Input, error) {
	in, err := rollout.BuildInput(ctx, b.Env, snap, identity.Check(ctx, b.Env, snap))
	return in.WithNameConflict(b.NameConflict), err
}

// Drain returns the input of the drain decision. layoutPlan must be derived from the same snapshot.
func (b inputBuilder) Drain(ctx context.Context, snap observe.Snapshot, layoutPlan layout.Plan) (drain.Input, error) {
	snap = snap.WithoutLost()
	in := drain.Requests(snap, layoutPlan.Lost, b.Volumes.Plan.Share)
	if in.Request == nil && in.Lost == nil && in.Journal == nil {
		return in, nil // avoid the additional Admin API calls
	}

	in.Members = drain.QueryMembers(ctx, b.Env.Admin, snap, in, &b.Memory.Resync.Dangling, &b.Memory.Counters)
	in.Unhealthy = fact.Known(health.ObserveStability(snap, &b.Memory.Health, b.Env.Clock.Now()))
	in.Busy = b.drainVerdict(ctx, snap, layoutPlan)
	if in.Journal == nil && layoutPlan.PendingResync.Gate == layout.GateErrors {
		in.Obstacle = layoutPlan.PendingResync
	}
	return drain.WithSources(ctx, b.Env, snap, in), nil
}

// replanned turns inputBuilder.Rollout or inputBuilder.Drain into a step.Builder that first plans the layout again.
func replanned[Input any](
	b inputBuilder, build func(context.Context, observe.Snapshot, layout.Plan) (Input, error),
) step.Builder[Input] {
	return func(ctx context.Context, snap observe.Snapshot) (Input, error) {
		return build(ctx, snap, layout.Decide(b.Layout(ctx, snap)))
	}
}

// drainVerdict returns which other operation a drain must wait for, or "".
func (b inputBuilder) drainVerdict(
	ctx context.Context, snap observe.Snapshot, layoutPlan layout.Plan,
) fact.Fact[string] {
	restarts, err := b.restartState(ctx, snap)
	if err != nil {
		return fact.Unknown[string](err.Error())
	}

	state := b.demand(snap, layoutPlan)
	state.Rollout = arbiter.RolloutDemand{
		Pending:       restarts.HasRestartsDue(),
		OutOfTurn:     restarts.RestartOutOfTurn(),
		Disconnecting: restarts.Disconnecting(),
	}
	return fact.Known(arbiter.Decide(state).Drain)
}

// demand returns the operations in progress, together with the layout changes that are pending.
func (b inputBuilder) demand(snap observe.Snapshot, plan layout.Plan) arbiter.State {
	state := arbiter.InProgress(snap)
	state.Expanding = len(b.Volumes.Plan.Growing) > 0
	if len(snap.Pools.Activated) > 0 {
		state.Joining = snap.Pools.Activated[0]
	}
	state.Layout = arbiter.LayoutDemand{
		Pending:       plan.Wanted,
		Foreign:       len(plan.Foreign) > 0,
		Rejected:      plan.Refused != "" || plan.WaitsForSites(),
		AwaitsBlocks:  plan.WaitsForBlocks(),
		MixedVersions: snap.VersionMismatch() != "",
		BlocksMoving:  plan.PendingResync.Cause,
	}
	return state
}
