package controller

import (
	"context"
	"errors"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/pdb"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/credentials/accounts"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/credentials/certificates"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/credentials/encryption"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/credentials/leafrevocation"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/credentials/systemuser"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/credentials/trust"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/member/evictions"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/member/links"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/member/zones"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/deletion"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/repair"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/stuckrestart"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/status"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload/reclaim"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload/storage"
)

// reconciliation is the state of one reconcile or preview. The steps in this file pass results as arguments. They copy
// them to the report, which they never read.
type reconciliation struct {
	*Reconciler
	cluster *v1beta1.NatsCluster
	env     step.Env
	report  status.Report
}

func newReconciliation(r *Reconciler, cluster *v1beta1.NatsCluster) *reconciliation {
	applier := &apply.Applier{
		Client: r.Client, Reader: r.Live, Owner: Owner, DigestAnnotation: v1beta1.AnnotationSpecDigest, OwnerID: r.OwnerID,
	}
	return &reconciliation{
		Reconciler: r, cluster: cluster, report: status.Report{Cluster: cluster},
		env: step.Env{
			Client: r.Client, Live: r.Live, Applier: applier, NATS: r.Observer(cluster), Events: r.Events, Clock: r.Clock,
		},
	}
}

// run defines the order of the steps, together with converge and update.
func (rc *reconciliation) run(ctx context.Context) (out outcome.Outcome) {
	if !rc.env.DryRun { // first, so that no other step can delay it
		rc.report.Withdrawal = leafrevocation.Run(ctx, rc.env, rc.cluster)
	}
	cancellation := deletion.Cancel(ctx, rc.env, rc.cluster) // before the slow observation, to notice an early apply
	if cancellation.Kind() == outcome.KindWait {
		return cancellation
	}
	snap := rc.env.NATS.Snapshot(ctx, rc.Client)
	tracker, _ := rc.trackers.LoadOrStore(client.ObjectKeyFromObject(rc.cluster), &damage.Tracker{})
	rc.report.Damage = tracker.(*damage.Tracker).Observe(snap, rc.Clock.Now())
	located := zones.Read(ctx, rc.Live, snap)
	rc.report.Zones = located
	if rc.report.Servers, rc.report.Settled = snap.Servers, snap.Settled; cancellation.Stops() {
		return cancellation
	}
	rc.report.Failure = step.First(cancellation.Waits...)
	if rc.report.Deletion, out = deletion.Run(ctx, rc.env, snap); out.Stops() { // before any server is created
		return out
	}
	certs, out := rc.converge(ctx, snap, located)
	rc.report.Rotations = certificates.RenewIfStopped(ctx, rc.env, snap, certs, out)
	return out
}

// converge validates the spec, creates what is missing and updates the servers. It returns the certificates that it got
// as far as reading.
func (rc *reconciliation) converge(
	ctx context.Context, snap observe.Snapshot, located zones.Result,
) (certs certificates.Result, _ outcome.Outcome) {
	if out := reclaim.Run(ctx, rc.env, snap); out.Stops() {
		return certs, out
	}
	budget, out := rc.protect(ctx, snap)
	if out.Stops() {
		return certs, out
	}
	static, out := accounts.Run(ctx, rc.env, snap) // before the steps that can block, since it revokes access
	if rc.report.Accounts = static; out.Stops() {
		return certs, out
	}
	if !rc.env.DryRun {
		rc.report.Damage.Misled = repair.MoveLeaders(ctx, rc.env, snap)
	}
	// A repair does not depend on a valid spec.
	if rc.report.Repair, out = (repair.Actor{Env: rc.env, Journal: rc.journalRepair}).Run(ctx, snap); out.Stops() {
		return certs, out
	}
	spec, out := rc.resolve(ctx, snap, static, located)
	if out.Stops() {
		return certs, out
	}
	if certs, out = certificates.Run(ctx, rc.env, snap); out.Stops() {
		return certs, out
	}
	if spec.SystemUsers, out = rc.ensureSystemUsers(ctx, spec, &certs); out.Stops() {
		return certs, out
	}
	rc.report.Waiting, rc.report.Rotations, spec.certs = certs.Waiting, certs.Rotations, certs
	rendered, out := workload.Render(snap, spec.Input, certs)
	if out.Stops() {
		return certs, out
	}
	if budget.Managed {
		rendered.Shared = slices.DeleteFunc(rendered.Shared, isBudget)
	}
	plan := rc.plan(snap, spec, *rendered)
	applied, out := workload.Run(ctx, rc.env, snap, *rendered, plan, certs)
	rc.report.Rendered, rc.report.Workload, rc.report.Waiting = rendered, plan, applied.Certificates.Waiting
	rc.report.Inventory, rc.report.PodMonitor = applied.Inventory, applied.PodMonitor
	if out.Stops() {
		return applied.Certificates, out
	}
	return certs, rc.update(ctx, snap, spec, rendered)
}

// ensureSystemUsers adds a name conflict to certs, so that package workload reports all foreign objects together.
func (rc *reconciliation) ensureSystemUsers(
	ctx context.Context, spec resolved, certs *certificates.Result,
) (users render.SystemUsers, _ outcome.Outcome) {
	err := spec.conflict
	if err == nil && spec.generatesUsers {
		users, err = systemuser.Ensure(ctx, rc.env, rc.cluster)
	}
	switch {
	case len(apply.Foreign(err)) == 0:
		return users, step.Fail(rc.cluster, err)
	case rc.env.DryRun:
		return users, step.Block(step.GateSupported.Closed(err.Error()))
	}
	certs.Conflict = errors.Join(certs.Conflict, err)
	certs.Waiting = append(certs.Waiting, apply.GateNames.Closed(err.Error()))
	return users, outcome.Continue()
}

// protect runs before the steps that can block. Evictions do not wait for a valid spec, and the record of encryption
// keys decides whether one may be dropped.
func (rc *reconciliation) protect(ctx context.Context, snap observe.Snapshot) (evictions.Budget, outcome.Outcome) {
	if rc.env.DryRun {
		return evictions.Budget{}, outcome.Continue()
	}
	debouncer, _ := rc.debouncers.LoadOrStore(client.ObjectKeyFromObject(rc.cluster), &pdb.Debouncer{})
	budget, out := evictions.SyncBudget(ctx, rc.env, snap, debouncer.(*pdb.Debouncer))
	if rc.report.BudgetStale = budget.Stale; out.Stops() {
		return budget, out
	}
	return budget, step.Fail(rc.cluster, encryption.Record(ctx, rc.Client, Owner, snap.Known(), snap.Settled))
}

// resolved is the spec together with the contents of its references.
type resolved struct {
	render.Input
	supercluster   workload.Supercluster
	certs          certificates.Result
	generatesUsers bool
	// conflict is accounts.Result.Conflict.
	conflict error
}

// resolve reads the references. It rejects an unsupported change before any object, even a certificate, is written.
func (rc *reconciliation) resolve(
	ctx context.Context, snap observe.Snapshot, static accounts.Result, located zones.Result,
) (spec resolved, out outcome.Outcome) {
	spec.conflict = static.Conflict
	connections := links.Observe(ctx, rc.env, snap)
	rc.report.Links = connections
	spec.Input = render.Input{
		Cluster:             rc.cluster,
		ControllerNamespace: rc.Namespace,
		Exporter:            rc.Exporter,
		StoreCheckImage:     rc.StoreCheckImage,
		Expanding:           storage.SmallestUndersized(rc.cluster, snap.Known()),
		AccountsRevision:    static.Revision,
		Zones:               located.Of,
		AwaitsTags:          !rc.env.DryRun && zones.AwaitsTags(snap), // a preview shows the restart
		Callout:             static.Callout,
	}
	if spec.Trust, out = trust.Run(ctx, rc.env, snap); out.Stops() {
		return spec, out
	}
	resolver := links.Resolver{Client: rc.Client, Secrets: rc.Live, Cluster: rc.cluster, Trust: spec.Trust}
	remotes, out := resolver.Run(ctx, rc.AllowGatewayWithoutTLS)
	if out.Stops() {
		return spec, out
	}
	rc.report.Resolved, spec.LeafRemotes, spec.Preloads = remotes, remotes.Remotes, remotes.Preloads
	spec.supercluster = links.Supercluster(rc.cluster, remotes, connections)
	if spec.SecretConfig, out = workload.ReadExtraConfig(ctx, rc.Live, rc.cluster); out.Stops() {
		return spec, out
	}
	if spec.ExtraFiles, out = workload.ReadExtraFiles(ctx, rc.Live, snap); out.Stops() {
		return spec, out
	}
	var blocker wait.Wait
	if spec.Keys, blocker = encryption.ReadKeys(ctx, rc.Live, rc.cluster); blocker.Blocks() {
		return spec, step.Block(blocker)
	}
	rendered, out := workload.Render(snap, spec.Input, certificates.Result{})
	if out.Stops() {
		return spec, out
	}
	spec.generatesUsers = rendered.GeneratesUsers
	return spec, step.Block(step.First(rc.plan(snap, spec, *rendered).Blocker, located.Check(snap)))
}

// plan returns the servers to create, or the first check that blocks the spec.
func (rc *reconciliation) plan(snap observe.Snapshot, spec resolved, rendered render.Output) workload.Plan {
	in := workload.NewInput(rc.env.Applier, snap, rendered)
	in.CertificateMissing, in.Supercluster = len(spec.certs.Waiting) > 0, spec.supercluster
	if blocker := step.First(
		storage.CheckLimits(rc.cluster.Spec, rendered.Limits, snap.Known(), snap.Settled),
		accounts.CheckStranded(snap, rendered.JetStreamAccounts),
		systemuser.CheckKept(snap, rendered),
		encryption.Check(rendered, snap.Known(), snap.Settled, in.NeverReady),
	); blocker.Blocks() {
		return workload.Plan{Blocker: blocker}
	}
	return workload.Decide(in)
}

// update changes the existing servers: it updates volumes, reloads, advances a removal and then a rollout, and
// restarts a server that has not loaded its streams.
func (rc *reconciliation) update(
	ctx context.Context, snap observe.Snapshot, spec resolved, rendered *render.Output,
) outcome.Outcome {
	volumes, out := storage.Run(ctx, rc.env, snap, *rendered)
	if rc.report.Expansion = volumes; rc.env.DryRun && volumes.WillFinish() && !out.Stops() {
		spec.Expanding = 0 // predict the file store limit that follows the new capacity
		rendered, out = workload.Render(snap, spec.Input, spec.certs)
	}
	if out.Stops() {
		return out
	}
	monitored := rc.env.NATS.DespiteRefusal(ctx, snap) // a removal cannot do without the system account
	changes, out := reload.Run(ctx, rc.env, monitored, *rendered)
	if rc.report.Reload = changes; out.Stops() {
		return out
	}
	reread := func(ctx context.Context) observe.Snapshot {
		fresh := rc.env.NATS.Reread(ctx)
		if !snap.Settled.Known {
			fresh = rc.env.NATS.DespiteRefusal(ctx, fresh)
		}
		if blocker := rc.plan(fresh, spec, *rendered).Blocker; blocker.Blocks() {
			fresh.Servers = fact.Unknown[observe.Servers](blocker.Cause)
		}
		return fresh
	}
	restarter := rollout.Actor{
		Env: rc.env, Rendered: *rendered, Outdated: volumes.Outdated, Reread: reread, Journal: rc.journalRollout,
		Lockout: rc.env.NATS.Lockout(ctx, snap, *rendered),
	}
	if !rc.env.DryRun {
		restarter.Admitted = rc.env.NATS.Admitted(ctx, monitored, *rendered)
	}
	restarter.Removal, out = removal.Actor{
		Env: rc.env, Outdated: volumes.Outdated, RestartDue: restarter.Due(monitored, changes), Changes: changes,
		NoSystemUser: rendered.NoSystemUser, Reread: reread, Journal: rc.journalRemoval,
	}.Run(ctx, snap)
	if rc.report.Removal = restarter.Removal; out.Stops() {
		return out
	}
	restart, out := restarter.Run(ctx, monitored, changes)
	if rc.setRollout(restart); out.Stops() {
		return out
	}
	return stuckrestart.Run(ctx, rc.env, snap)
}
