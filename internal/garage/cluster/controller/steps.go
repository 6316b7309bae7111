package controller

import (
	"context"
	"errors"
	"time"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/credentials"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/evictions"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/identity"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/nodekey"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/peers"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/serving"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/sites"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/commands"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/deletion"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/replace"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/replicationfactor"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render/podextras"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/disksettings"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/expansion"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/nodepool"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/reclaim"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

// A reconciliation is the state of one reconcile. Its methods only wire the steps: they pass results on as arguments
// and copy them to the reporter, from which they never read them back. A method that returns false has ended the
// reconcile.
type reconciliation struct {
	env          step.Env
	out          *reporter
	memory       *clusterMemory
	defaultImage string
	durable      bool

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

func (r *reconciliation) run(ctx context.Context) {
	reclaimed := r.out.proceed(reclaim.Run(ctx, r.env, r.snap.Cluster))
	if r.out.failed() && r.snap.Cluster.Status.LayoutVersion == nil {
		return // the Pods may belong to another installation
	}
	retained, err := r.readObjects(ctx)
	switch {
	case err != nil:
		r.out.proceed(step.Abort(err))
	case !r.readPools(ctx), !reclaimed:
	case !ptr.Deref(r.snap.Cluster.Spec.Maintenance.Suspended, false):
		r.converge(ctx, retained)
	case r.keepServing(ctx):
		r.out.report.Idle = true
		r.out.proceed(step.Requeue(step.WhenSettled, "spec.maintenance.suspended is true"))
	}
	if r.out.failed() && !r.routing.synced {
		r.keepServing(ctx)
	}
	r.guardReplicas(ctx)
}

// guardReplicas tracks and restores the replicas, and applies the budgets. It runs however the other steps ended,
// because a stale budget risks quorum or blocks kubectl drain.
func (r *reconciliation) guardReplicas(ctx context.Context) {
	if r.snap.Processes == nil || len(r.snap.Nodes) == 0 || ctx.Err() != nil {
		return
	}
	r.out.proceed(evictions.GuardGateways(ctx, r.env, r.snap, workload.GatewayBudget(r.snap)))
	snap, rounds := r.snap.WithoutLost(), &r.memory.CatchUp
	r.memory.replicas.Samples = r.durable
	catchingUp := r.memory.replicas.Observe(ctx, r.env, snap, rounds)
	if err := evictions.Run(ctx, r.env, r.snap, workload.Budget(r.snap), catchingUp); err != nil {
		r.out.proceed(step.Fail(r.snap.Cluster, err))
	}
	result, out := r.memory.replicas.Restore(ctx, r.env, snap, rounds)
	r.out.report.Replication = &result
	r.out.proceed(out)
	if r.durable && !ptr.Deref(snap.Cluster.Spec.Maintenance.Suspended, false) {
		r.out.proceed(r.memory.snapshots.Run(ctx, r.env, snap))
	}
}

// converge prepares the snapshot, and then changes the topology.
func (r *reconciliation) converge(ctx context.Context, retained workload.Retained) {
	if !r.out.proceed(workload.RestoreLabels(ctx, r.env, r.snap)) {
		return
	}
	secrets, ok := r.ensureCredentials(ctx)
	if !ok || !r.checkPodExtras(ctx) {
		return
	}
	objects, ok := r.renderSpec(ctx, secrets, retained)
	if !ok {
		return
	}
	holders, ok := r.restoreHistory(ctx, objects, retained)
	if !ok || !r.observeMembers(ctx) || !recordHistory(ctx, r, holders) {
		return
	}
	volumes, ok := r.expandPVCs(ctx)
	if !ok || !r.isMigrationCurrent(ctx) {
		return
	}
	inputs := inputBuilder{Env: r.env, Memory: &r.memory.observations, Volumes: volumes}
	r.changeTopology(ctx, inputs, func(plan layout.Plan) bool { return r.prepareLayout(ctx, inputs, objects, plan) })
}

// recordHistory writes the records on the disks, which ends the reconcile. The first records follow the first layout,
// and the nodes then join the S3 Service at once, which saves querying them again.
func recordHistory(ctx context.Context, r *reconciliation, holders []disksettings.Holder) bool {
	image, outdated := workload.PinImage(r.snap, r.defaultImage)
	r.out.report.DefaultImage = image
	r.out.proceed(outdated)
	for i := range holders {
		holders[i].Next.DefaultImage = image
	}
	r.memory.replicas.Recorded = disksettings.Replication(holders)
	incomplete := disksettings.HistoryLost(r.snap, holders)
	r.out.report.HistoryLost = &incomplete
	out := disksettings.Record(ctx, r.env, r.snap.Cluster, holders, incomplete)
	proceeds := r.out.proceed(out)
	isNew := r.snap.Cluster.Status.LayoutVersion == nil && r.snap.Cluster.Status.LayoutChange.Version == 1
	if isNew && out.Kind() == outcome.KindRetry {
		r.out.proceed(r.syncServiceMembership(ctx))
	}
	return proceeds
}

// prepareLayout creates, finalizes and connects nodes, and runs the requested operations. During a migration it only
// starts and connects the nodes.
func (r *reconciliation) prepareLayout(
	ctx context.Context, inputs inputBuilder, objects workload.Objects, plan layout.Plan,
) bool {
	if migration := r.snap.Cluster.Status.FactorMigration; migration.Running() {
		return !replicationfactor.KeepsNodesStopped(migration.Phase) && r.restartNodes(ctx, objects) && r.connectPeers(ctx)
	}
	if !r.syncNodes(ctx, objects, plan) {
		return false
	}
	spare, cancel := r.spareTime(ctx)
	defer cancel()
	return r.connectPeers(spare) && r.runOperations(ctx, inputs)
}

// isMigrationCurrent ends the reconcile if the cache may lag behind a running replication factor migration. The other
// operations would restart nodes that must stay stopped.
func (r *reconciliation) isMigrationCurrent(ctx context.Context) bool {
	cluster := r.snap.Cluster
	return cluster.Status.FactorMigration.Running() || !replicationfactor.Pending(cluster) || r.env.Unchanged(ctx, cluster) ||
		r.out.proceed(step.Skip(outcome.Stale(step.ErrClusterChanged.Error())))
}

// keepServing runs the steps that must continue while the cluster is suspended or blocked, which can last for days.
// Without them an evicted Pod would not rejoin its peers or the S3 Service, and eventually no Pod would serve.
func (r *reconciliation) keepServing(ctx context.Context) bool {
	if r.snap.Plan == nil {
		plan, err := render.Listeners(r.snap.Cluster)
		if err != nil {
			return r.out.proceed(step.RejectSpec(err.Error()))
		}
		r.snap.Plan = plan
	}
	if r.snap.Processes == nil &&
		(!r.out.proceed(workload.RestoreRunningNodes(ctx, r.env, r.snap)) || !r.observeMembers(ctx)) {
		return false
	}
	return r.connectPeers(ctx) && r.out.proceed(r.syncServiceMembership(ctx))
}

func (r *reconciliation) readObjects(ctx context.Context) (workload.Retained, error) {
	nodes, err := observe.Read(ctx, r.env.Client, r.env.Backing, r.snap.Cluster)
	if err != nil {
		return workload.Retained{}, err
	}
	r.snap.Nodes = nodes
	retained, err := workload.FindRetained(ctx, r.env.Client, r.snap)
	r.snap.Slots = retained.Slots
	r.out.report.Wanted, r.out.report.Nodes, r.out.report.Stranded = r.snap.DesiredNodes(), &nodes, retained.Orphaned
	if cluster := r.snap.Cluster; !ptr.Deref(cluster.Spec.Maintenance.Suspended, false) &&
		!cluster.Status.FactorMigration.Running() {
		r.out.report.ScaleDown = drain.ScaleDownBlocker(r.snap)
	}
	return retained, err
}

func (r *reconciliation) ensureCredentials(ctx context.Context) (credentials.Plan, bool) {
	secrets, result := credentials.Run(ctx, r.env, r.snap.Cluster)
	r.env.Admin.Secret, r.env.Admin.Token = secrets.Static, secrets.Token
	r.out.report.CurrentSnapshot = secrets.Static
	return secrets, r.out.proceed(result)
}

func (r *reconciliation) checkPodExtras(ctx context.Context) bool {
	err := workload.CheckExtras(ctx, r.env.Client, r.snap)
	invalid, isInvalid := errors.AsType[*podextras.Error](err)
	if err != nil && !isInvalid {
		return r.out.proceed(step.Fail(r.snap.Cluster, err))
	}
	r.out.report.PodExtras.Checked, r.out.report.PodExtras.Invalid = true, invalid
	return !isInvalid || r.out.proceed(step.RejectSpec(invalid.Error()))
}

func (r *reconciliation) renderSpec(
	ctx context.Context, secrets credentials.Plan, retained workload.Retained,
) (workload.Objects, bool) {
	plan, objects, result := workload.Render(r.snap, secrets, retained, r.defaultImage)
	r.snap.Plan, r.snap.Rendered = plan, objects.Rendered
	r.out.report.PodExtras.Invalid = objects.InvalidExtras
	if !result.Stops() {
		r.out.report.Endpoints = new(plan.Endpoints())
		r.warnAboutTags()
	}
	return objects, r.out.proceed(result) && r.syncPublicEndpoints(ctx)
}

// restoreHistory completes the statuses of recreated objects from their disks, before any node starts on those.
func (r *reconciliation) restoreHistory(
	ctx context.Context, want workload.Objects, retained workload.Retained,
) ([]disksettings.Holder, bool) {
	holders, ok := r.checkDiskSettings(ctx, want, func(holders []disksettings.Holder) outcome.Outcome {
		return disksettings.RestoreCluster(ctx, r.env, r.snap.Cluster, holders)
	})
	ok = ok && r.out.proceed(disksettings.RestoreNodes(ctx, r.env, r.snap, holders)) &&
		r.out.proceed(workload.AddMembers(ctx, r.env, r.snap, want, disksettings.MissingMembers(r.snap, holders))) &&
		r.out.proceed(workload.AddSurplus(ctx, r.env, r.snap, want, retained, holders)) &&
		r.out.proceed(replace.Resume(ctx, r.env, r.snap, retained.PVCs))
	if isStarting := len(r.snap.Nodes) == 0 && len(want.Nodes) > 0; (isStarting || !ok) && !r.out.failed() {
		r.out.report.Stranded = nil // the next reconciles may still find a use for them
	}
	return holders, ok
}

// checkDiskSettings blocks a spec with which a node would start empty or incomplete on existing data. inherit runs
// first, because a migration in the disks' history determines the replication factor.
func (r *reconciliation) checkDiskSettings(
	ctx context.Context, want workload.Objects, inherit func([]disksettings.Holder) outcome.Outcome,
) ([]disksettings.Holder, bool) {
	holders, err := workload.SettingsHolders(ctx, r.env, r.snap, want.Nodes)
	if err != nil {
		return nil, r.out.proceed(step.Fail(r.snap.Cluster, err))
	}
	holders = append(holders, r.pools.SettingsHolders(r.snap.Plan)...)
	if err := disksettings.Foreign(holders, r.env.Applier.Identity(r.snap.Cluster)); err != nil {
		return nil, r.out.proceed(step.Fail(r.snap.Cluster, err))
	}
	if !r.out.proceed(inherit(holders)) {
		return nil, false
	}
	workload.OmitUnusedDisks(r.snap, holders)
	problem := disksettings.Check(holders)
	return holders, !problem.Blocks() || r.out.proceed(step.Block(problem))
}

// syncPublicEndpoints completes the desired roles, whose tags contain the addresses of these Services.
func (r *reconciliation) syncPublicEndpoints(ctx context.Context) bool {
	endpoints, out := sites.SyncEndpoints(ctx, r.env, r.snap)
	r.snap.Addresses, r.out.report.Public = endpoints.Addresses, &endpoints
	return r.out.proceed(out)
}

func (r *reconciliation) warnAboutTags() {
	for _, node := range r.snap.Nodes {
		for _, tag := range r.snap.Plan.IgnoredTags(node.GarageNode) {
			r.out.proceed(outcome.Outcome{Warnings: []string{"Ignoring the tag " + tag + ", whose prefix is reserved"}})
		}
	}
}

// observeMembers completes the snapshot with the Admin API responses, and verifies the node IDs.
func (r *reconciliation) observeMembers(ctx context.Context) bool {
	r.env.Admin.Port, _ = r.snap.Plan.Ports()
	r.snap.Sites = sites.Observe(ctx, r.env, r.snap.Cluster)
	r.out.report.Sites, r.out.report.Unpublished = r.snap.Sites, sites.Unpublished(r.snap)
	start := r.env.Clock.Now()
	r.snap.Processes = observe.Observe(ctx, r.env.Admin.Connect, r.snap.Nodes)
	r.queryTime = r.env.Clock.Since(start)
	if r.durable {
		nodekey.Flush(ctx, r.env, r.snap)
	}
	r.out.report.Processes, r.out.report.ObservedAt, r.out.queryTime = r.snap.Processes, start, r.queryTime
	r.out.report.PodProblems = observe.PodProblems(ctx, r.env.Live, r.snap.Nodes)

	identities, result := identity.Run(ctx, r.env, r.snap)
	r.routing.identities, r.out.report.Identity = identities, identities
	return r.out.proceed(result)
}

func (r *reconciliation) expandPVCs(ctx context.Context) (expansion.Result, bool) {
	volumes, result := expansion.Run(ctx, r.env, r.snap)
	r.out.report.Expansion = volumes.Plan
	if !r.out.proceed(result) {
		return volumes, false
	}
	rendered, err := volumes.Rerender(r.snap)
	if err != nil {
		return volumes, r.out.proceed(step.Fail(r.snap.Cluster, err))
	}
	r.snap.Rendered = rendered
	return volumes, true
}

// finalizeNodes returns the deleted nodes that must keep running.
func (r *reconciliation) finalizeNodes(ctx context.Context) (keepRunning map[string]bool, ok bool) {
	removed, out := deletion.Run(ctx, r.env, r.snap)
	r.out.report.Deletion, r.out.removing = removed.Plan, removed.Removing
	return removed.KeepRunning, r.out.proceed(out)
}

// syncNodes finalizes deleted nodes and then creates missing ones.
func (r *reconciliation) syncNodes(ctx context.Context, objects workload.Objects, layoutPlan layout.Plan) bool {
	keepRunning, ok := r.finalizeNodes(ctx)
	if !ok {
		return false
	}
	plan, out := workload.Run(ctx, r.env, r.snap, objects, layoutPlan.Idle(), keepRunning)
	r.out.setWorkload(plan)
	return r.out.proceed(out) && r.syncPools(ctx, layoutPlan)
}

// restartNodes starts the nodes that a migration has stopped, including deleted storage nodes.
func (r *reconciliation) restartNodes(ctx context.Context, objects workload.Objects) bool {
	keepRunning := map[string]bool{}
	for _, node := range r.snap.Nodes {
		keepRunning[node.Name()] = !node.Gateway()
	}
	objects.Adoptable = nil
	plan, out := workload.Run(ctx, r.env, r.snap, objects, false, keepRunning)
	r.out.setWorkload(plan)
	return r.out.proceed(out)
}

func (r *reconciliation) connectPeers(ctx context.Context) bool {
	return r.out.proceed(peers.Run(ctx, r.env, r.snap.WithoutLost(), r.routing.identities)) &&
		r.out.proceed(sites.Connect(ctx, r.env, r.snap.WithoutLost(), r.routing.identities))
}

func (r *reconciliation) runOperations(ctx context.Context, inputs inputBuilder) bool {
	last, result := commands.Run(ctx, r.env, r.snap, inputs.Layout, journal(r.out, r.out.setOperation))
	r.out.setOperation(last)
	return r.out.proceed(result)
}

func (r *reconciliation) syncServiceMembership(ctx context.Context) outcome.Outcome {
	r.routing.synced = true
	return serving.Run(ctx, r.env, r.snap, r.routing.identities, r.routing.leaving, &r.memory.audit)
}
