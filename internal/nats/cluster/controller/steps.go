package controller

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/reach"
	"github.com/holdfast-dev/holdfast/internal/kit/recreate"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/credentials/accounts"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/credentials/certificates"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/credentials/encryption"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/credentials/leafrevocation"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/credentials/systemuser"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/credentials/trust"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/member/evictions"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/member/isolation"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/member/links"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/member/zones"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/credentialrestart"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/deletion"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/recovery"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/verify"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/status"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload/reclaim"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload/storage"
)

// A reconciliation is the state of one reconcile or preview. Its steps only call other packages. They keep the results
// that later steps need in its fields, and copy results to the report, which they never read.
type reconciliation struct {
	*Reconciler
	cluster *v1beta1.NatsCluster
	env     step.Env
	memory  *clusterMemory
	report  status.Report

	// input is the spec with the contents of its references. prepareRenderInput and the steps after it complete it.
	input render.Input

	// The results of the steps, each with the step that sets it.
	cancellation   outcome.Outcome       // cancelDeletion
	snap           observe.Snapshot      // observeServers
	damage         damage.Result         // observeServers
	zones          zones.Result          // observeServers
	isolation      isolation.Result      // observeIsolation
	budget         evictions.Budget      // syncBudget
	accountsEdit   accounts.Edit         // reviewAccounts
	accounts       accounts.Result       // syncAccounts
	connections    links.Observation     // observeLinks
	supercluster   workload.Supercluster // resolveLinks
	generatesUsers bool                  // checkSpec
	certs          certificates.Result   // syncCertificates
	rendered       *render.Output        // renderSpec
	nameConflict   wait.Wait             // syncWorkloads
	volumesInUse   []wait.Wait           // syncWorkloads
	volumes        storage.Expansion     // expandPVCs
	monitored      observe.Snapshot      // reloadServers: like snap, but also if the system user is refused
	changes        reload.Plan           // reloadServers
	restarter      rollout.Actor         // prepareRollout
	rollout        *rollout.Plan         // setRollout
	recovery       *recovery.Plan        // recoverServers
}

func newReconciliation(r *Reconciler, cluster *v1beta1.NatsCluster) *reconciliation {
	applier := &apply.Applier{
		Client: r.Client, Reader: r.Live, Owner: Owner, DigestAnnotation: v1beta1.AnnotationSpecDigest, OwnerID: r.OwnerID,
	}
	recreations := recreate.Open(cluster.Generation, cluster.Status.Recreations)
	return &reconciliation{
		Reconciler: r,
		cluster:    cluster,
		memory:     r.memoryOf(cluster),
		report:     status.Report{Cluster: cluster, Recreations: recreations},
		env: step.Env{
			Client: r.Client, Live: r.Live, Applier: applier, NATS: r.Observer(cluster), Events: r.Events, Clock: r.Clock,
			Recreations: recreations,
		},
	}
}

func (r *reconciliation) revokeLeafRemotes(ctx context.Context) outcome.Outcome {
	if !r.env.DryRun {
		r.report.Withdrawal = leafrevocation.Run(ctx, r.env, r.cluster)
	}
	return outcome.Continue()
}

// cancelDeletion cancels a waiting deletion on request. It also reports a failure that does not end the reconcile.
func (r *reconciliation) cancelDeletion(ctx context.Context) outcome.Outcome {
	out := deletion.Cancel(ctx, r.env, r.cluster)
	r.cancellation = out
	r.noteFailure(out)
	return out
}

// observeServers takes the snapshot. It cannot fail: a value that could not be read is unknown.
func (r *reconciliation) observeServers(ctx context.Context) {
	r.snap = r.env.NATS.Snapshot(ctx, r.Client)
	// A manifest can omit the PVC template. The steps read its default from the spec, which no step writes back.
	r.cluster.Spec.JetStream = observe.ResolveStorage(r.cluster, r.snap.Servers)
	r.report.Servers = r.snap.Servers
	r.report.Settled = r.snap.Settled
	r.report.Stranded = r.snap.Stranded
	r.report.JournalledDisks = r.snap.Disks
	r.report.DeadNodes = r.snap.Known().CheckNodesAlive(ctx, r.Live, r.Clock.Now())
	if !r.snap.Settled.Known || r.env.DryRun { // a preview observes the servers without the credentials
		r.report.Login = r.snap.CheckCredentials(preview.Optional(ctx), r.Live)
	}

	r.damage = r.memory.damage.Observe(r.snap, r.Clock.Now())
	r.report.Damage = r.damage

	r.zones = zones.Read(ctx, r.Live, r.snap)
	r.report.Zones = r.zones
}

// observeIsolation finds the other NetworkPolicies that select the servers.
func (r *reconciliation) observeIsolation(ctx context.Context) outcome.Outcome {
	result, err := isolation.Read(ctx, r.Client, r.cluster, r.snap.Known(), r.AssumeDefaultDeny)
	if err != nil {
		return step.Fail(r.cluster, err)
	}
	r.isolation = result
	r.report.Isolation = &result
	return outcome.Continue()
}

// guardDeletion maintains the finalizer that blocks a deletion while streams remain.
func (r *reconciliation) guardDeletion(ctx context.Context) outcome.Outcome {
	plan, out := deletion.Run(ctx, r.env, r.snap, r.cancellation)
	r.report.Deletion = plan
	return out
}

// narrowNetwork ends the access that the spec removes from the NetworkPolicy and the Services. syncWorkloads adds the
// access that the spec gives.
func (r *reconciliation) narrowNetwork(ctx context.Context) outcome.Outcome {
	changes, err := r.isolation.Narrow(ctx, r.env, r.snap, r.Namespace, r.Mesh)
	r.report.Network = changes
	r.noteError(err)
	return outcome.Continue()
}

func (r *reconciliation) reclaimObjects(ctx context.Context) outcome.Outcome {
	return reclaim.Run(ctx, r.env, r.snap, &r.memory.contents)
}

func (r *reconciliation) startScaledServers(ctx context.Context) outcome.Outcome {
	started, out := workload.StartScaled(ctx, r.env, r.snap)
	r.report.Started = started
	r.noteFailure(out)
	return out
}

func (r *reconciliation) awaitResume(context.Context) outcome.Outcome {
	return step.Block(step.Suspended(r.cluster))
}

func (r *reconciliation) awaitNewerOperator(context.Context) outcome.Outcome {
	return step.Block(r.snap.Known().CheckRecordFormat())
}

// syncBudget updates the PodDisruptionBudget. Evictions do not wait for a valid spec.
func (r *reconciliation) syncBudget(ctx context.Context) outcome.Outcome {
	if r.env.DryRun {
		return outcome.Continue()
	}

	budget, out := evictions.SyncBudget(ctx, r.env, r.snap, &r.memory.budget)
	r.budget = budget
	r.report.BudgetStale = budget.Stale
	r.report.ToleratesLag = budget.ToleratesLag
	return out
}

// recordEncryptionKeys updates the record that decides whether the spec may drop a key.
func (r *reconciliation) recordEncryptionKeys(ctx context.Context) outcome.Outcome {
	if r.env.DryRun {
		return outcome.Continue()
	}
	err := encryption.Record(ctx, r.Client, Owner, r.snap.Known(), r.snap.Settled)
	return step.Fail(r.cluster, err)
}

func (r *reconciliation) reviewAccounts(ctx context.Context) outcome.Outcome {
	edit, out := accounts.Review(ctx, r.env, r.snap)
	r.accountsEdit = edit
	return out
}

// syncCertificates reads, issues and renews the certificates. If the verdict of the earlier steps stops, it creates
// none for the new spec. It returns the verdict, unless only its own write has failed.
func (r *reconciliation) syncCertificates(ctx context.Context, verdict outcome.Outcome) outcome.Outcome {
	certs, err := certificates.Run(ctx, r.env, r.snap, verdict.Stops())
	r.certs = certs
	r.report.Rotations = certs.Rotations
	switch {
	case verdict.Stops():
		r.noteError(err)
		return verdict
	case len(apply.Foreign(err)) > 0: // only a dry run returns a name conflict
		return step.Block(step.GateSupported.Closed(err.Error()))
	}
	return step.Fail(r.cluster, err)
}

// syncAccounts applies the logins of the spec. While the edit is blocked or waits for a certificate, it applies only
// those that the running spec has too. It returns the verdict, unless only its own write has failed.
func (r *reconciliation) syncAccounts(ctx context.Context, verdict outcome.Outcome) outcome.Outcome {
	edit := r.accountsEdit
	if verdict.Stops() || len(r.certs.Waiting) > 0 {
		edit = accounts.Edit{}
	}

	result, err := accounts.Apply(ctx, r.env, r.snap, edit)
	r.accounts = result
	r.report.Accounts = result
	r.input.AccountsRevision = result.Revision
	r.input.Callout = result.Callout
	if !verdict.Stops() {
		return step.Fail(r.cluster, err)
	}

	if err != nil {
		r.noteError(fmt.Errorf("ending the logins that the spec removes: %w", err))
	}
	return verdict
}

// verifyFiles advances the scans of the servers' files, and adds their findings to the damage.
func (r *reconciliation) verifyFiles(ctx context.Context) outcome.Outcome {
	if _, known := r.snap.Servers.Get(); !known || r.env.DryRun {
		return outcome.Continue()
	}

	verifier := verify.Actor{
		Env: r.env, Memory: &r.memory.scans, Tracker: &r.memory.damage,
		Transport: r.ScrubTransport, Installed: r.ScrubImage != "",
	}
	result := verifier.Run(ctx, r.snap, r.damage.Streams)
	r.report.Verification = &result
	r.report.Damage.Streams = result.Damage
	return outcome.Continue()
}

func (r *reconciliation) observeLinks(ctx context.Context) outcome.Outcome {
	r.connections = links.Observe(ctx, r.env, r.snap)
	r.report.Links = r.connections
	return outcome.Continue()
}

func (r *reconciliation) prepareRenderInput(context.Context) outcome.Outcome {
	r.input = render.Input{
		Cluster:             r.cluster,
		ControllerNamespace: r.Namespace,
		Isolated:            r.isolation.IsIsolated(),
		Exporter:            r.Exporter,
		Defaults:            r.PodDefaults,
		Mesh:                r.Mesh,
		StoreCheckImage:     r.StoreCheckImage,
		ScrubImage:          r.ScrubImage,
		Expanding:           storage.SmallestUndersized(r.cluster, r.snap.Known()),
		Grown:               storage.Grown(r.cluster, r.snap.Known()),
		Regrowing:           storage.Regrowing(r.snap),
		RetainedAccounts:    r.accountsEdit.Retained,
		Zones:               r.zones.Of,
		AwaitsTags:          !r.env.DryRun && zones.AwaitsTags(r.snap), // a preview shows the restart
	}
	return outcome.Continue()
}

func (r *reconciliation) resolveTrust(ctx context.Context) outcome.Outcome {
	resolved, out := trust.Run(ctx, r.env, r.snap)
	r.input.Trust = resolved
	return out
}

func (r *reconciliation) resolveLinks(ctx context.Context) outcome.Outcome {
	resolver := links.Resolver{Client: r.Client, Secrets: r.Live, Cluster: r.cluster, Trust: r.input.Trust}
	resolved, out := resolver.Run(ctx, r.AllowGatewayWithoutTLS)
	if out.Stops() {
		return out
	}

	r.input.LeafRemotes = resolved.Remotes
	r.input.Preloads = resolved.Preloads
	r.supercluster = workload.NewSupercluster(r.cluster, resolved, r.connections)
	r.report.Resolved = resolved
	return out
}

func (r *reconciliation) readExtraConfig(ctx context.Context) outcome.Outcome {
	config, out := workload.ReadExtraConfig(ctx, r.Live, r.cluster)
	r.input.SecretConfig = config
	return out
}

func (r *reconciliation) readExtraFiles(ctx context.Context) outcome.Outcome {
	files, out := workload.ReadExtraFiles(ctx, r.Live, r.snap)
	r.input.ExtraFiles = files
	return out
}

func (r *reconciliation) readEncryptionKeys(ctx context.Context) outcome.Outcome {
	keys, blocker := encryption.ReadKeys(ctx, r.Live, r.cluster)
	r.input.Keys = keys
	return step.Block(blocker)
}

// checkSpec stops if the spec is invalid or unsafe for the existing servers. It renders the spec without certificates.
func (r *reconciliation) checkSpec(ctx context.Context) outcome.Outcome {
	rendered, out := workload.Render(r.snap, r.input, certificates.Result{})
	if out.Stops() {
		return out
	}
	r.generatesUsers = rendered.GeneratesUsers

	plan := r.planWorkloads(r.snap, *rendered)
	if blocker := step.First(plan.Blocker, r.zones.Check(r.snap)); blocker.Blocks() {
		return step.Block(blocker)
	}
	return workload.CheckExposure(ctx, r.Live, r.cluster, *rendered)
}

// planWorkloads returns the servers to create, or the first check that blocks the spec.
func (r *reconciliation) planWorkloads(snap observe.Snapshot, rendered render.Output) workload.Plan {
	in := workload.NewInput(r.env.Applier, snap, rendered)
	in.CertificateMissing = len(r.certs.Waiting) > 0
	in.Supercluster = r.supercluster

	blocker := step.First(
		storage.CheckLimits(r.cluster.Spec, rendered, snap.Known(), snap.Settled),
		accounts.CheckStranded(snap, rendered.JetStreamAccounts),
		systemuser.CheckKept(snap, rendered),
		encryption.Check(rendered, snap.Known(), snap.Settled, in.NeverReady),
	)
	if blocker.Blocks() {
		return workload.Plan{Blocker: blocker}
	}
	return workload.Decide(in)
}

// ensureSystemUsers generates the system users if the spec needs them. It adds a name conflict to r.certs instead of
// stopping, so that syncWorkloads reports all foreign objects together.
func (r *reconciliation) ensureSystemUsers(ctx context.Context) outcome.Outcome {
	err := r.accountsEdit.Conflict
	if err == nil && r.generatesUsers {
		r.input.SystemUsers, err = systemuser.Ensure(ctx, r.env, r.cluster)
	}

	isNameConflict := len(apply.Foreign(err)) > 0
	if !isNameConflict {
		return step.Fail(r.cluster, err)
	}
	if r.env.DryRun {
		return step.Block(step.GateSupported.Closed(err.Error()))
	}
	r.certs.Conflict = errors.Join(r.certs.Conflict, err)
	r.certs.Waiting = append(r.certs.Waiting, apply.GateNames.Closed(err.Error()))
	return outcome.Continue()
}

func (r *reconciliation) renderSpec(context.Context) outcome.Outcome {
	r.report.Waiting = r.certs.Waiting

	rendered, out := workload.Render(r.snap, r.input, r.certs)
	if out.Stops() {
		return out
	}
	if r.budget.Managed { // syncBudget writes it
		rendered.Shared = slices.DeleteFunc(rendered.Shared, isBudget)
	}
	r.rendered = rendered
	return out
}

// syncWorkloads applies the shared objects and creates the missing servers.
func (r *reconciliation) syncWorkloads(ctx context.Context) outcome.Outcome {
	plan := r.planWorkloads(r.snap, *r.rendered)
	applied, out := workload.Run(ctx, r.env, r.snap, *r.rendered, plan, r.certs)
	if out.Stops() {
		r.certs = applied.Certificates // for loadCredentials
	}
	if applied.IsNetworkApplied {
		r.report.Network = reach.Changes{}
	}

	r.nameConflict = applied.Conflict
	r.volumesInUse = applied.VolumesInUse
	r.noteFailure(outcome.Continue().With(applied.VolumesInUse...).With(applied.Conflict))
	r.report.Rendered = r.rendered
	r.report.Workload = plan
	r.report.Waiting = applied.Certificates.Waiting
	r.report.Inventory = applied.Inventory
	r.report.PodMonitor = applied.PodMonitor
	return out
}

func (r *reconciliation) awaitTakeover(context.Context) outcome.Outcome {
	return step.Block(workload.CheckTakeover(r.snap))
}

// loadCredentials makes the servers load the certificates, client CAs and logins that reloadServers and rollOut have
// not brought them. end is the outcome of the last step.
func (r *reconciliation) loadCredentials(ctx context.Context, end outcome.Outcome) {
	blocker := step.First(end.Waits...)
	lacksCertificate := len(r.certs.Waiting) > 0
	if blocker.Blocks() || lacksCertificate {
		certificates.ReloadRenewed(ctx, r.env, r.snap, r.certs)
	}

	areStepsBlocked := lacksCertificate || (blocker.Blocks() && !step.IsFailure(blocker))
	isRolloutBlocked := areStepsBlocked || r.restarter.IsHeld(r.rollout)
	pending, err := certificates.WithdrawClientCAs(ctx, r.env, r.snap, r.certs, r.changes, isRolloutBlocked)
	r.report.CAReload = pending
	r.noteError(err)
	if !isRolloutBlocked {
		return
	}

	wanted := credentialrestart.Credentials{
		AccountsRevision: r.accounts.Revision, Extended: r.accounts.Extended, Certificates: r.certs.Usable(),
		UnwrittenCAs: slices.Sorted(maps.Keys(pending.Restarts())),
	}
	plan, err := credentialrestart.Run(ctx, r.env, r.snap, wanted)
	r.report.Credentials = plan
	r.noteError(err)
}
