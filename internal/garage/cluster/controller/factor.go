package controller

import (
	"context"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/tuning"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/factor"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload"
	"github.com/holdfast-dev/holdfast/internal/kit/gates"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

// isMigrationCurrent ends the reconcile if the cache lags during a replication factor migration. An earlier phase
// would restart nodes that must stay stopped.
func (p *pipeline) isMigrationCurrent(ctx context.Context) bool {
	return !factor.Pending(p.snap.Cluster) || p.env.Unchanged(ctx, p.snap.Cluster) ||
		p.out.proceed(step.Skip(outcome.Stale(step.ErrClusterChanged.Error())))
}

// advanceMigration runs the replication factor step, unless an earlier step has ended the reconcile.
func (p *pipeline) advanceMigration(ctx context.Context, inputs topology.Inputs) bool {
	if p.out.total.Stops() {
		return false
	}
	var result step.Result
	p.out.report.Factor, result = factor.Step{
		Inputs: inputs, Evidence: p.migration,
		Journal: journal(p.out, func(plan factor.Plan) { p.out.report.Factor = &plan }),
	}.Run(ctx, p.snap)
	return p.out.proceed(result)
}

// migrate replaces the regular steps while a replication factor migration runs. Drains, recoveries, rollouts, node
// deletions and requested repairs wait, because the layout and the tables do not show where the data is.
func (p *pipeline) migrate(ctx context.Context, inputs topology.Inputs, objects workload.Objects, plan layout.Plan) {
	if plan.Action != nil && !factor.AllowsLayout(p.snap, *plan.Action) {
		plan.Action, plan.Journal = nil, layout.JournalFromStatus(p.snap.Cluster.Status.LayoutChange)
		plan.Gates = []gates.Gate{{Name: "NoFactorMigration", Why: "the replication factor is changing"}}
		p.out.setLayout(plan)
	}
	if !p.advanceMigration(ctx, inputs) || factor.KeepsNodesStopped(p.snap.Cluster.Status.FactorMigration.Phase) {
		return
	}
	start := workload.Step{Env: p.env, Objects: objects, KeepRunning: map[string]bool{}}
	for _, node := range p.snap.Nodes {
		start.KeepRunning[node.Name()] = !node.Gateway()
	}
	var result step.Result
	if p.out.report.Workload, result = start.Run(ctx, p.snap); !p.out.proceed(result) || !p.connectPeers(ctx) {
		return
	}
	if _, ok := p.changeLayout(ctx, inputs, plan); ok && p.syncServiceMembership(ctx) {
		p.out.proceed(tuning.Run(ctx, p.env, p.snap))
	}
}
