package controller

import (
	"context"
	"errors"
	"time"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/catchup"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/credentials"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/evictions"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/identity"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/peers"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/serving"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/sites"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/tuning"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operations"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render/podextras"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/rollout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/rollout/configgc"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/cycle"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/factor"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/recovery"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/removal"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/retirement"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/disksettings"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/expansion"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/nodepool"
)

// A pipeline runs the steps of one reconcile. It passes results between steps as arguments and copies them to the
// reporter, from which it never reads them back. A method that returns false has ended the reconcile.
type pipeline struct {
	env                     step.Env
	out                     *reporter
	memory                  *topology.Memory
	migration               *factor.Memory
	defaultImage, scanImage string
	poolStep                nodepool.Step

	snap      observe.Snapshot
	queryTime time.Duration
	pools     *nodepool.State
	// routing outlives a failed step, because keepServing still needs it.
	routing struct {
		identities identity.Plan
		leaving    string
		synced     bool
	}
}

func (p *pipeline) run(ctx context.Context) {
	retained, err := p.readObjects(ctx)
	switch {
	case err != nil:
		p.out.proceed(step.Abort(err))
	case !p.readPools(ctx):
	case !ptr.Deref(p.snap.Cluster.Spec.Maintenance.Suspended, false):
		p.converge(ctx, retained)
	case p.keepServing(ctx):
		p.out.proceed(step.Requeue(step.WhenSettled, "spec.maintenance.suspended is true"))
	}
	if p.out.failed() && !p.routing.synced {
		p.keepServing(ctx)
	}
	p.guardEvictions(ctx)
}

// guardEvictions runs however the other steps ended, because a stale budget risks quorum or blocks kubectl drain.
func (p *pipeline) guardEvictions(ctx context.Context) {
	if p.snap.Processes == nil || len(p.snap.Nodes) == 0 || ctx.Err() != nil {
		return
	}
	p.out.proceed(evictions.Step{
		Env: p.env, Memory: &p.memory.Restarts, CatchUp: &p.memory.CatchUp, Budget: workload.Budget(p.snap),
	}.Run(ctx, p.snap))
}

// converge defines the order of the steps.
func (p *pipeline) converge(ctx context.Context, retained workload.Retained) {
	secrets, ok := p.ensureCredentials(ctx)
	if !ok || !p.checkPodExtras(ctx) {
		return
	}
	objects, ok := p.renderSpec(ctx, secrets, retained)
	if !ok {
		return
	}
	holders, ok := p.checkDiskSettings(ctx, objects)
	if !ok || !p.observeMembers(ctx) || !p.out.proceed(disksettings.Record(ctx, p.env, p.snap.Cluster, holders)) {
		return
	}
	volumes, ok := p.expandPVCs(ctx)
	if !ok {
		return
	}
	inputs := topology.Inputs{Env: p.env, Memory: p.memory, Volumes: volumes, ScanImage: p.scanImage}
	layoutPlan := layout.Decide(inputs.Layout(ctx, p.snap))
	p.out.setLayout(layoutPlan)
	switch {
	case p.snap.Cluster.Status.FactorMigration.Running():
		p.migrate(ctx, inputs, objects, layoutPlan)
	case p.isMigrationCurrent(ctx):
		p.changeTopology(ctx, inputs, objects, retained, layoutPlan)
		p.advanceMigration(ctx, inputs)
	}
}

// changeTopology runs the steps that add, remove, connect and restart nodes.
func (p *pipeline) changeTopology(
	ctx context.Context, inputs topology.Inputs, objects workload.Objects, retained workload.Retained,
	layoutPlan layout.Plan,
) {
	// Connecting peers and tuning workers may use only the time that the rollout does not need.
	spare, cancel := step.Reserve(ctx, rollout.TimeNeeded(p.snap, p.queryTime))
	defer cancel()
	if !p.replaceNodes(ctx, inputs, layoutPlan) || !p.syncNodes(ctx, objects, retained, layoutPlan) ||
		!p.connectPeers(spare) || !p.runOperations(ctx, inputs) {
		return
	}
	layoutPlan, ok := p.changeLayout(ctx, inputs, layoutPlan)
	if !ok || !p.syncServiceMembership(ctx) {
		return
	}
	p.out.proceed(tuning.Run(spare, p.env, p.snap))
	p.rollOut(ctx, inputs, layoutPlan, p.env.Admin.Secret)
}

// keepServing runs the steps that must continue while the cluster is suspended or blocked, which can last for days.
// Without them an evicted Pod would not rejoin its peers or the S3 Service, and eventually no Pod would serve.
func (p *pipeline) keepServing(ctx context.Context) bool {
	if p.snap.Plan == nil {
		plan, err := render.Listeners(p.snap.Cluster)
		if err != nil {
			return p.out.proceed(step.Block(err.Error()))
		}
		p.snap.Plan = plan
	}
	if p.snap.Processes == nil && !p.observeMembers(ctx) {
		return false
	}
	return p.connectPeers(ctx) && p.syncServiceMembership(ctx)
}

func (p *pipeline) readObjects(ctx context.Context) (workload.Retained, error) {
	nodes, err := observe.Read(ctx, p.env.Client, p.env.Backing, p.snap.Cluster)
	if err != nil {
		return workload.Retained{}, err
	}
	p.snap.Nodes = nodes
	retained, err := workload.FindRetained(ctx, p.env.Client, p.snap)
	p.snap.Slots = retained.Slots
	p.out.report.Wanted, p.out.report.Nodes, p.out.report.Stranded = p.snap.DesiredNodes(), &nodes, retained.Orphaned
	return retained, err
}

func (p *pipeline) ensureCredentials(ctx context.Context) (credentials.Plan, bool) {
	secrets, result := credentials.Run(ctx, p.env, p.snap.Cluster, p.snap.MayHaveStarted())
	p.env.Admin.Secret, p.env.Admin.Token = secrets.Static, secrets.Token
	p.out.report.CurrentSnapshot = secrets.Static
	return secrets, p.out.proceed(result)
}

func (p *pipeline) checkPodExtras(ctx context.Context) bool {
	err := workload.CheckExtras(ctx, p.env.Client, p.snap)
	invalid, isInvalid := errors.AsType[*podextras.Error](err)
	if err != nil && !isInvalid {
		return p.out.proceed(step.Fail(p.snap.Cluster, err))
	}
	p.out.report.PodExtras.Checked, p.out.report.PodExtras.Invalid = true, invalid
	return !isInvalid || p.out.proceed(step.Block(invalid.Error()))
}

func (p *pipeline) renderSpec(
	ctx context.Context, secrets credentials.Plan, retained workload.Retained,
) (workload.Objects, bool) {
	plan, objects, result := workload.Render(p.snap, secrets, retained, p.defaultImage)
	p.snap.Plan, p.snap.Rendered = plan, objects.Rendered
	if !result.Stops() {
		p.out.report.Endpoints = new(plan.Endpoints())
		p.warnAboutTags()
	}
	return objects, p.out.proceed(result) && p.syncPublicEndpoints(ctx)
}

// checkDiskSettings blocks a spec with which a node would start empty or incomplete on existing data.
func (p *pipeline) checkDiskSettings(ctx context.Context, objects workload.Objects) ([]disksettings.Holder, bool) {
	holders, err := workload.SettingsHolders(ctx, p.env, p.snap, objects.Nodes)
	if err != nil {
		return nil, p.out.proceed(step.Fail(p.snap.Cluster, err))
	}
	holders = append(holders, p.pools.SettingsHolders()...)
	problem := disksettings.Check(holders)
	return holders, problem == "" || p.out.proceed(step.Block(problem))
}

// syncPublicEndpoints completes the desired roles, whose tags contain the addresses of these Services.
func (p *pipeline) syncPublicEndpoints(ctx context.Context) bool {
	endpoints, err := sites.SyncEndpoints(ctx, p.env, p.snap)
	if err != nil {
		return p.out.proceed(step.Abort(err))
	}
	p.snap.Addresses, p.out.report.Public = endpoints.Addresses, &endpoints
	return true
}

func (p *pipeline) warnAboutTags() {
	for _, node := range p.snap.Nodes {
		for _, tag := range p.snap.Plan.IgnoredTags(node.GarageNode) {
			p.out.proceed(step.Result{Warnings: []string{"Ignoring the tag " + tag + ", whose prefix is reserved"}})
		}
	}
}

// observeMembers completes the snapshot with the Admin API responses, and verifies the node IDs.
func (p *pipeline) observeMembers(ctx context.Context) bool {
	p.env.Admin.Port, _ = p.snap.Plan.Ports()
	p.snap.Sites = sites.Observe(ctx, p.env, p.snap.Cluster)
	p.out.report.Sites, p.out.report.Unpublished = p.snap.Sites, sites.Unpublished(p.snap)
	start := p.env.Clock.Now()
	p.snap.Processes = observe.Observe(ctx, p.env.Admin.Connect, p.snap.Nodes)
	p.queryTime = p.env.Clock.Since(start)
	p.out.report.Processes, p.out.report.ObservedAt, p.out.queryTime = p.snap.Processes, start, p.queryTime
	p.out.report.PodProblems = observe.PodProblems(ctx, p.env.Live, p.snap.Nodes)

	identities, result := identity.Run(ctx, p.env, p.snap)
	p.routing.identities, p.out.report.Identity = identities, identities
	return p.out.proceed(result)
}

func (p *pipeline) expandPVCs(ctx context.Context) (expansion.State, bool) {
	volumes, result := expansion.Run(ctx, p.env, p.snap)
	p.out.report.Expansion = volumes.Plan
	if !p.out.proceed(result) {
		return volumes, false
	}
	rendered, err := volumes.Rerender(p.snap)
	if err != nil {
		return volumes, p.out.proceed(step.Fail(p.snap.Cluster, err))
	}
	p.snap.Rendered = rendered
	return volumes, true
}

// replaceNodes runs the steps that take nodes out of the cluster. A recovery comes first, because it can end a drain.
func (p *pipeline) replaceNodes(ctx context.Context, inputs topology.Inputs, layoutPlan layout.Plan) bool {
	var result step.Result
	p.out.report.Recovery, result = recovery.Step{
		Env: p.env, Journal: journal(p.out, p.out.setRecovery), Layout: inputs.Layout, Progress: &p.memory.Rebuild,
		Image: p.scanImage,
	}.Run(ctx, p.snap, layoutPlan)
	if !p.out.proceed(result) {
		return false
	}
	retiring, result := retirement.Run(ctx, p.env, p.snap, journal(p.out, p.out.setRetirement))
	p.out.setRetirement(retiring)
	if !p.out.proceed(result) {
		return false
	}
	p.out.report.Cycles, result = cycle.Run(ctx, p.env, p.snap, !layoutPlan.Wanted && layoutPlan.Settled)
	return p.out.proceed(result) && p.drainNode(ctx, inputs, layoutPlan)
}

func (p *pipeline) drainNode(ctx context.Context, inputs topology.Inputs, layoutPlan layout.Plan) bool {
	p.out.report.ScaleDown = drain.ScaleDownBlocker(p.snap)
	in, err := inputs.Drain(ctx, p.snap, layoutPlan)
	if err != nil {
		return p.out.proceed(step.Fail(p.snap.Cluster, err))
	}
	report, result := drain.Runner{
		Env: p.env, Journal: journal(p.out, p.out.setDrain), ScanImage: p.scanImage,
		Rebuild: topology.Replanned(inputs, inputs.Drain),
	}.Run(ctx, p.snap, in)
	p.routing.leaving = report.Leaving()
	p.out.setDrain(report)
	return p.out.proceed(result)
}

// syncNodes finalizes deleted nodes and then creates missing ones.
func (p *pipeline) syncNodes(
	ctx context.Context, objects workload.Objects, retained workload.Retained, layoutPlan layout.Plan,
) bool {
	removed, result := removal.Run(ctx, p.env, p.snap)
	p.out.report.Removal, p.out.removing = removed.Plan, removed.Removing
	if !p.out.proceed(result) {
		return false
	}
	p.out.report.Workload, result = workload.Step{
		Env: p.env, Objects: objects, Retained: retained, KeepRunning: removed.KeepRunning,
		LayoutSettled: !layoutPlan.Wanted && layoutPlan.Settled,
	}.Run(ctx, p.snap)
	return p.out.proceed(result) && p.syncPools(ctx, layoutPlan)
}

func (p *pipeline) connectPeers(ctx context.Context) bool {
	return p.out.proceed(peers.Run(ctx, p.env, p.snap.WithoutLost(), p.routing.identities)) &&
		p.out.proceed(sites.Connect(ctx, p.env, p.snap.WithoutLost(), p.routing.identities))
}

func (p *pipeline) runOperations(ctx context.Context, inputs topology.Inputs) bool {
	last, result := operations.Runner{
		Env: p.env, Journal: journal(p.out, p.out.setOperation), Layout: inputs.Layout,
	}.Run(ctx, p.snap)
	p.out.setOperation(last)
	return p.out.proceed(result)
}

func (p *pipeline) changeLayout(ctx context.Context, inputs topology.Inputs, plan layout.Plan) (layout.Plan, bool) {
	plan, result := layout.Step{
		Env: p.env, Journal: journal(p.out, p.out.setLayout), Rebuild: inputs.Layout,
	}.Run(ctx, p.snap, plan)
	p.out.setLayout(plan)
	return plan, p.out.proceed(result)
}

func (p *pipeline) syncServiceMembership(ctx context.Context) bool {
	p.routing.synced = true
	return p.out.proceed(serving.Run(ctx, p.env, p.snap, p.routing.identities, p.routing.leaving))
}

// rollOut replaces at most one Pod, lets a restarted node catch up, and prunes unused configuration.
func (p *pipeline) rollOut(ctx context.Context, inputs topology.Inputs, layoutPlan layout.Plan, tokenSecret string) {
	in, err := inputs.Rollout(ctx, p.snap, layoutPlan)
	if err != nil {
		p.out.proceed(step.Fail(p.snap.Cluster, err))
		return
	}
	plan, result := rollout.Step{
		Env: p.env, Journal: journal(p.out, p.out.setRollout), Rebuild: topology.Replanned(inputs, inputs.Rollout),
	}.Run(ctx, p.snap, in)
	p.out.setRollout(plan)
	if !p.out.proceed(result) {
		return
	}
	if plan.CatchingUp && !p.out.proceed(catchup.Run(ctx, p.env, p.snap, &p.memory.CatchUp, plan.Next)) {
		return
	}
	rollingOut := plan.Journal != nil || len(plan.Behind) > 0
	p.out.report.DeletedSnapshots, result = configgc.Run(ctx, p.env, p.snap, tokenSecret, rollingOut)
	p.out.proceed(result)
}
