package controller

import (
	"context"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/arbiter"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/tuning"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/lostnode"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/replace"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/replicationfactor"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/retiresite"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/blocksync"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/tablesync"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/configgc"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

// changeTopology advances the operations in the arbiter's order, until one ends the reconcile. prepareLayout runs the
// steps that precede a layout change.
func (r *reconciliation) changeTopology(
	ctx context.Context, inputs inputBuilder, prepareLayout func(layout.Plan) bool,
) {
	plan := replicationfactor.RestrictLayout(r.snap, layout.Decide(inputs.Layout(ctx, r.snap)))
	r.out.setLayout(plan)
	r.out.report.Setbacks = blocksync.Setbacks(ctx, r.env, r.snap)
	if !repairDuringMigration(ctx, r) {
		return
	}
	for _, operation := range arbiter.InProgress(r.snap).Order() {
		var out outcome.Outcome
		switch operation {
		case arbiter.Recovery:
			r.out.report.Recovery, out = lostnode.Run(
				ctx, r.env, r.snap, plan, inputs.Layout, &r.memory.Rebuild, journal(r.out, r.out.setRecovery))
		case arbiter.Retirement:
			var retiring retiresite.Plan
			retiring, out = retiresite.Run(ctx, r.env, r.snap, journal(r.out, r.out.setRetirement))
			r.out.setRetirement(retiring)
		case arbiter.Replacement:
			r.out.report.Cycles, out = replace.Run(ctx, r.env, r.snap, plan.Idle())
		case arbiter.Drain:
			out = r.drainNode(ctx, inputs, plan)
		case arbiter.Layout:
			if !prepareLayout(plan) {
				return
			}
			plan, out = r.changeLayout(ctx, inputs, plan)
		case arbiter.Rollout:
			out = r.rollOut(ctx, inputs, plan)
		case arbiter.Migration:
			r.out.report.Factor, out = replicationfactor.Run(
				ctx, r.env, r.snap, inputs.Layout, &r.memory.factor, journal(r.out, r.out.setFactor))
		}
		if !r.out.proceed(out) {
			return
		}
	}
}

func (r *reconciliation) drainNode(
	ctx context.Context, inputs inputBuilder, layoutPlan layout.Plan,
) outcome.Outcome {
	in, err := inputs.Drain(ctx, r.snap, layoutPlan)
	if err != nil {
		return step.Fail(r.snap.Cluster, err)
	}
	result, out := drain.Run(
		ctx, r.env, r.snap, in, replanned(inputs, inputs.Drain), journal(r.out, r.out.setDrain))
	r.routing.leaving = result.Leaving()
	r.out.setDrain(result)
	return out
}

// changeLayout writes the layout. If that needs no change, it updates the S3 Service and the workers.
func (r *reconciliation) changeLayout(
	ctx context.Context, inputs inputBuilder, plan layout.Plan,
) (layout.Plan, outcome.Outcome) {
	plan, out := layout.Run(ctx, r.env, r.snap, plan, inputs.Layout, journal(r.out, r.out.setLayout))
	r.out.setLayout(plan)
	if !r.out.proceed(out) || r.snap.Cluster.IsHandle() {
		return plan, out
	}
	if out := r.syncServiceMembership(ctx); out.Stops() {
		return plan, out
	}
	spare, cancel := r.spareTime(ctx)
	defer cancel()
	return plan, tuning.Run(spare, r.env, r.snap)
}

// spareTime limits connecting peers and tuning workers to a minute of the time that a rollout does not need.
func (r *reconciliation) spareTime(ctx context.Context) (context.Context, context.CancelFunc) {
	reserved := rollout.TimeNeeded(r.snap, r.queryTime)
	if deadline, ok := ctx.Deadline(); ok {
		reserved = max(reserved, time.Until(deadline)-time.Minute)
	}
	return step.Reserve(ctx, reserved)
}

// rollOut replaces at most one Pod, lets a restarted node catch up, and prunes unused configuration.
func (r *reconciliation) rollOut(ctx context.Context, inputs inputBuilder, layoutPlan layout.Plan) outcome.Outcome {
	in, err := inputs.Rollout(ctx, r.snap, layoutPlan)
	if err != nil {
		return step.Fail(r.snap.Cluster, err)
	}
	plan, out := rollout.Run(
		ctx, r.env, r.snap, in, replanned(inputs, inputs.Rollout), journal(r.out, r.out.setRollout))
	r.out.setRollout(plan)
	if !out.Stops() && plan.CatchingUp {
		out = tablesync.Run(ctx, r.env, r.snap, &r.memory.CatchUp, plan.Next)
		// Report the result now, because the next reconcile may wait for a probe before it writes the status.
		round := r.memory.CatchUp.Observe(r.snap.Processes.Incarnations(), true)
		if plan.WaitingFor = in.CatchUp(plan.Next, tablesync.Missing(round)); !plan.WaitingFor.Blocks() {
			return r.rollOut(ctx, inputs, layoutPlan) // ends the step, after observing every node again
		}
		r.out.setRollout(plan)
	}
	if out.Stops() {
		return out
	}
	rollingOut := plan.Journal != nil || len(plan.Behind) > 0
	r.out.report.DeletedSnapshots, out = configgc.Run(ctx, r.env, r.snap, r.env.Admin.Secret, rollingOut)
	return out
}

// repairDuringMigration runs the one recovery that a migration allows, once its nodes may start.
func repairDuringMigration(ctx context.Context, r *reconciliation) bool {
	var out outcome.Outcome
	migration := r.snap.Cluster.Status.FactorMigration
	if migration.Running() && !replicationfactor.KeepsNodesStopped(migration.Phase) {
		r.out.report.Recovery, out = lostnode.RunRepairs(ctx, r.env, r.snap)
	}
	return r.out.proceed(out)
}
