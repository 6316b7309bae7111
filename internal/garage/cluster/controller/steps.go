package controller

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/credentials"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/evictions"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/identity"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/peers"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/scanner"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/serving"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/sites"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/lostnode"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/replace"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/replicationfactor"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render/podextras"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/status"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/disksettings"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/expansion"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/nodepool"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/reclaim"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/rejoin"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/exposure"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/kit/reach"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// A reconciliation is the state of one reconcile or preview. Its steps only call other packages. They keep the results
// that later steps need in its fields, and copy results to the report, which they never read.
type reconciliation struct {
	env          step.Env
	out          *reporter
	memory       *clusterMemory
	defaultImage string
	podDefaults  podspec.Defaults

	// snap is completed by readObjects, readPools, renderSpec, readPublicEndpoints, observeMembers and expandPVCs.
	snap observe.Snapshot

	// The results of the steps, each with the step that sets it.
	isRouteHeld   bool                  // narrowAccess
	retained      workload.Retained     // readObjects
	pools         *nodepool.State       // readPools
	secrets       credentials.Plan      // ensureCredentials
	desired       workload.Objects      // renderSpec
	endpoints     sites.Endpoints       // readPublicEndpoints
	holders       []disksettings.Holder // readDiskRecords: the objects that carry a record
	queryTime     time.Duration         // observeMembers
	identities    identity.Plan         // observeMembers
	volumes       expansion.Result      // expandPVCs
	layoutPlan    layout.Plan           // planLayout, changeLayout
	leaving       string                // drainNode: the node that must leave the S3 Service
	keepRunning   map[string]bool       // finalizeNodes: the deleted nodes that must keep running
	nameConflict  wait.Wait             // syncWorkloads
	serviceSynced bool                  // syncServiceMembership
	managesNodes  bool                  // observeEndpoint: a handle has nodes, or an operation on one
}

func (r *reconciliation) isSuspended() bool {
	return r.snap.Cluster.Spec.Maintenance.IsSuspended()
}

func (r *reconciliation) hasQueriedMembers() bool { return r.snap.Processes != nil }

// isApplyingFirstLayout reports whether the first layout version is journalled, but not yet reported as current.
func (r *reconciliation) isApplyingFirstLayout() bool {
	return !r.snap.Cluster.Status.HasLayout() && r.snap.Cluster.Status.LayoutChange.Version == layout.FirstVersion
}

func (r *reconciliation) syncServiceMonitor(ctx context.Context) outcome.Outcome {
	r.out.report.Monitoring = workload.SyncServiceMonitor(ctx, r.env, r.snap.Cluster)
	return outcome.Continue()
}

// narrowAccess ends the access that the spec removes from the Services and the route. The access that it gives waits
// for syncWorkloads and completeAccess.
func (r *reconciliation) narrowAccess(ctx context.Context) outcome.Outcome {
	changes, err := workload.NarrowServices(ctx, r.env, r.snap.Cluster)
	r.out.report.Access = &changes
	r.out.report.S3Exposure, r.isRouteHeld = exposure.HoldS3(ctx, r.env, r.snap.Cluster)
	return step.Fail(r.snap.Cluster, err)
}

// completeAccess applies the public endpoints and the route, once the other Services follow the spec.
func (r *reconciliation) completeAccess(ctx context.Context) outcome.Outcome {
	if r.isRouteHeld {
		r.out.report.S3Exposure = exposure.SyncS3(ctx, r.env, r.snap.Cluster)
	}

	endpoints := r.endpoints
	if err := sites.ApplyEndpoints(ctx, r.env, r.snap); err != nil {
		endpoints.Problems = slices.Insert(endpoints.Problems, 0, err.Error())
	} else {
		r.out.report.Access = &reach.Changes{}
	}
	r.out.report.Public = &endpoints
	return outcome.Continue()
}

func (r *reconciliation) reclaimObjects(ctx context.Context) outcome.Outcome {
	return reclaim.Run(ctx, r.env, r.snap.Cluster)
}

func (r *reconciliation) readObjects(ctx context.Context) outcome.Outcome {
	if err := r.readNodesAndPVCs(ctx); err != nil {
		return step.Abort(err)
	}
	return outcome.Continue()
}

// readNodesAndPVCs adds the GarageNodes and their objects to the snapshot, and finds the PVCs of former nodes.
func (r *reconciliation) readNodesAndPVCs(ctx context.Context) error {
	nodes, err := observe.Read(ctx, r.env.Client, r.env.Backing, r.snap.Cluster)
	if err != nil {
		return err
	}
	r.snap.Nodes = nodes
	r.env.Admin.FindClosedS3Ports(ctx, nodes)
	if err := workload.FindAwaitedPVCs(ctx, r.env.Live, r.snap); err != nil {
		return err
	}

	// The nodes are reported even if this fails.
	r.retained, err = workload.FindRetained(ctx, r.env.Client, r.snap)
	r.snap.Slots = r.retained.Slots

	r.out.report.Wanted = r.snap.DesiredNodes()
	r.out.report.Nodes = &nodes
	r.out.report.Stranded = r.retained.Orphaned
	if !r.isSuspended() && !r.snap.Cluster.Status.FactorMigration.Running() {
		r.out.report.ScaleDown = drain.ScaleDownBlocker(r.snap)
	}
	return err
}

func (r *reconciliation) restoreLabels(ctx context.Context) outcome.Outcome {
	return workload.RestoreLabels(ctx, r.env, r.snap)
}

func (r *reconciliation) startScaledNodes(ctx context.Context) outcome.Outcome {
	return workload.StartScaled(ctx, r.env, r.snap)
}

func (r *reconciliation) ensureCredentials(ctx context.Context) outcome.Outcome {
	secrets, out := credentials.Run(ctx, r.env, r.snap.Cluster)
	r.secrets = secrets
	r.env.Admin.Secret = secrets.Static
	r.env.Admin.Token = secrets.Token
	r.out.report.CurrentSnapshot = secrets.Static
	return out
}

func (r *reconciliation) checkPodExtras(ctx context.Context) outcome.Outcome {
	err := workload.CheckExtras(ctx, r.env.Client, r.snap)
	invalid, isInvalid := errors.AsType[*podextras.Error](err)
	if err != nil && !isInvalid {
		return step.Fail(r.snap.Cluster, err)
	}

	r.out.report.PodExtras = status.PodExtras{Checked: true, Invalid: invalid}
	if isInvalid {
		return step.RejectSpec(invalid.Error())
	}
	return outcome.Continue()
}

func (r *reconciliation) renderSpec(context.Context) outcome.Outcome {
	defaults := workload.Defaults{Pods: r.podDefaults, GarageImage: r.defaultImage, OwnImage: r.env.OperatorImage}
	plan, desired, out := workload.Render(r.snap, r.secrets, r.retained, defaults, r.env.Clock.Now())
	r.desired = desired
	r.snap.Plan = plan
	r.snap.Rendered = desired.Rendered
	r.out.report.PodExtras.Invalid = desired.InvalidExtras
	if out.Stops() {
		return out
	}

	r.warnAboutTags()
	r.out.record(outcome.Outcome{Warnings: scanner.Warnings(r.snap)})
	r.out.record(outcome.Outcome{Warnings: workload.LauncherWarnings(r.snap)})
	return out
}

func (r *reconciliation) warnAboutTags() {
	for _, node := range r.snap.Nodes {
		for _, tag := range r.snap.Plan.IgnoredTags(node.GarageNode) {
			r.out.record(outcome.Outcome{Warnings: []string{"Ignoring the tag " + tag + ", whose prefix is reserved"}})
		}
	}
}

// readPublicEndpoints completes the desired roles, whose tags contain the addresses of these Services.
func (r *reconciliation) readPublicEndpoints(ctx context.Context) outcome.Outcome {
	endpoints, out := sites.ReadEndpoints(ctx, r.env, r.snap)
	r.endpoints = endpoints
	r.snap.Addresses = endpoints.Addresses
	return out
}

// readDiskRecords reads the records that are kept with the data. It stops at a newer format or another owner.
func (r *reconciliation) readDiskRecords(ctx context.Context) outcome.Outcome {
	holders, err := workload.SettingsHolders(ctx, r.env, r.snap, r.desired.Nodes)
	if err != nil {
		return step.Fail(r.snap.Cluster, err)
	}
	r.holders = append(holders, r.pools.SettingsHolders(r.snap.Plan)...)

	if newer := disksettings.CheckFormat(r.holders); newer.Blocks() {
		return step.Block(newer)
	}
	err = disksettings.Foreign(r.holders, r.env.Applier.Identity(r.snap.Cluster))
	return step.Fail(r.snap.Cluster, err)
}

func (r *reconciliation) restoreClusterStatus(ctx context.Context) outcome.Outcome {
	return disksettings.RestoreCluster(ctx, r.env, r.snap.Cluster, r.holders)
}

// checkDiskSettings blocks a spec with which a node would start empty or incomplete on existing data.
func (r *reconciliation) checkDiskSettings(context.Context) outcome.Outcome {
	workload.OmitUnusedDisks(r.snap, r.holders)
	r.snap.Converted = workload.ConvertedNodes(r.holders)
	return step.Block(disksettings.Check(r.holders))
}

func (r *reconciliation) restoreNodeStatuses(ctx context.Context) outcome.Outcome {
	return disksettings.RestoreNodes(ctx, r.env, r.snap, r.holders)
}

func (r *reconciliation) addMigrationMembers(ctx context.Context) outcome.Outcome {
	missing := disksettings.MissingMembers(r.snap, r.holders)
	return workload.AddMembers(ctx, r.env, r.snap, r.desired, missing)
}

func (r *reconciliation) addSurplusNodes(ctx context.Context) outcome.Outcome {
	return workload.AddSurplus(ctx, r.env, r.snap, r.desired, r.retained, r.holders)
}

func (r *reconciliation) resumeReplacement(ctx context.Context) outcome.Outcome {
	return replace.Resume(ctx, r.env, r.snap, r.retained.PVCs)
}

// postponeStrandedWarning omits the warning about unused PVCs while the next reconciles may still find a use for them.
func (r *reconciliation) postponeStrandedWarning(restored outcome.Outcome) {
	isStarting := len(r.snap.Nodes) == 0 && len(r.desired.Nodes) > 0
	if (isStarting || restored.Stops()) && !r.out.failed() {
		r.out.report.Stranded = nil
	}
}

// observeMembers completes the snapshot with the Admin API responses, and verifies the node IDs.
func (r *reconciliation) observeMembers(ctx context.Context) outcome.Outcome {
	r.env.Admin.Port, _ = r.snap.Plan.Ports()
	r.snap.OutdatedRPCTimeout = observe.ReadOutdatedRPCTimeout(ctx, r.env.Client, r.snap)
	r.snap.Sites = sites.Observe(ctx, r.env, r.snap.Cluster)
	r.out.report.Sites = r.snap.Sites
	r.out.report.Unpublished = sites.Unpublished(r.snap)

	start := r.env.Clock.Now()
	r.snap.Processes = r.memory.baseline.Observe(ctx, r.env.Admin.Connect, r.snap.Nodes, time.Now())
	r.queryTime = r.env.Clock.Since(start)
	identity.FlushNewKeys(ctx, r.env, r.snap)
	r.out.setProcesses(r.snap.Processes, start, r.queryTime)
	r.out.report.PodProblems = observe.ExplainPods(ctx, r.env.Live, r.snap.Nodes, start)

	identities, out := identity.Run(ctx, r.env, r.snap)
	r.identities = identities
	r.out.report.Identity = identities
	return out
}

// writeDiskRecords updates the records that are kept with the data. It ends the reconcile if it writes one.
func (r *reconciliation) writeDiskRecords(ctx context.Context) outcome.Outcome {
	image, outdatedWarning := workload.PinImage(r.snap, r.defaultImage)
	r.out.report.DefaultImage = image
	r.out.report.PodDefaults = workload.PinPodDefaults(r.snap)
	r.out.record(outdatedWarning)
	for i := range r.holders {
		r.holders[i].Next.DefaultImage = image
		r.holders[i].Next.PodDefaults = r.out.report.PodDefaults
	}

	r.memory.replicas.Recorded = disksettings.Replication(r.holders)
	historyLost := disksettings.HistoryLost(r.snap, r.holders)
	r.out.report.HistoryLost = &historyLost
	return disksettings.Record(ctx, r.env, r.snap.Cluster, r.holders, historyLost)
}

func (r *reconciliation) expandPVCs(ctx context.Context) outcome.Outcome {
	volumes, out := expansion.Run(ctx, r.env, r.snap)
	r.volumes = volumes
	r.out.report.Expansion = volumes.Plan
	if out.Stops() {
		return out
	}
	r.out.record(out) // the outcome of the expansion applies even if the rendering fails

	rendered, err := volumes.Rerender(r.snap)
	if err != nil {
		return step.Fail(r.snap.Cluster, err)
	}
	r.snap.Rendered = rendered
	return outcome.Continue()
}

// checkMigrationCurrent ends the reconcile if the cache may lag behind a running replication factor migration. The
// other operations would restart nodes that must stay stopped.
func (r *reconciliation) checkMigrationCurrent(ctx context.Context) outcome.Outcome {
	cluster := r.snap.Cluster
	if cluster.Status.FactorMigration.Running() || !replicationfactor.Pending(cluster) {
		return outcome.Continue()
	}
	return step.Fail(cluster, apply.CheckUnchanged(ctx, r.env.Live, cluster))
}

// renderListeners supplies the ports of the members if the whole spec was not rendered.
func (r *reconciliation) renderListeners(context.Context) outcome.Outcome {
	if r.snap.Plan != nil {
		return outcome.Continue()
	}

	plan, err := render.Listeners(r.snap.Cluster)
	if err != nil {
		return step.RejectSpec(err.Error())
	}
	r.snap.Plan = plan
	return outcome.Continue()
}

func (r *reconciliation) restoreRunningNodes(ctx context.Context) outcome.Outcome {
	return workload.RestoreRunningNodes(ctx, r.env, r.snap)
}

// connectPeers connects the members to each other, and then to the other sites.
func (r *reconciliation) connectPeers(ctx context.Context) outcome.Outcome {
	out := peers.Run(ctx, r.env, r.snap.WithoutLost(), r.identities)
	if out.Stops() {
		return out
	}
	r.out.record(out)
	return sites.Connect(ctx, r.env, r.snap.WithoutLost(), r.identities)
}

func (r *reconciliation) syncServiceMembership(ctx context.Context) outcome.Outcome {
	r.serviceSynced = true

	// The templates come first, so that a Pod which has left the Service cannot return with the label.
	verdicts := serving.Verdicts(r.snap, r.identities, r.leaving)
	templates := rejoin.Run(ctx, r.env, r.snap, r.identities.Conflicts, verdicts)

	// This includes the check for revoked keys, so it runs even if a template could not be written.
	members := serving.Run(ctx, r.env, r.snap, r.identities, r.leaving, &r.memory.audit)
	if templates.Stops() {
		r.out.record(members)
		return templates
	}

	r.out.record(templates)
	return members
}

// reportLostNodes stands in for recoverLostNodes during a suspension. It changes nothing.
func (r *reconciliation) reportLostNodes(ctx context.Context) outcome.Outcome {
	r.out.report.Recovery = lostnode.Report(ctx, r.env, r.snap)
	return outcome.Continue()
}

// awaitResume ends the reconcile of a suspended cluster.
func (r *reconciliation) awaitResume(context.Context) outcome.Outcome {
	r.out.report.Idle = true
	return outcome.Retry(step.WhenSettled, "spec.maintenance.suspended is true")
}

func (r *reconciliation) syncGatewayBudget(ctx context.Context) outcome.Outcome {
	return evictions.GuardGateways(ctx, r.env, r.snap, workload.GatewayBudget(r.snap))
}

// syncStorageBudget observes the replicas, which restoreReplicas also needs, and updates the PodDisruptionBudget.
func (r *reconciliation) syncStorageBudget(ctx context.Context) outcome.Outcome {
	catchingUp := r.memory.replicas.Observe(ctx, r.env, r.snap.WithoutLost(), &r.memory.CatchUp)

	err := evictions.Run(ctx, r.env, r.snap, workload.Budget(r.snap), catchingUp)
	return step.Fail(r.snap.Cluster, err)
}

func (r *reconciliation) restoreReplicas(ctx context.Context) outcome.Outcome {
	r.memory.replicas.CreditRepairs(&r.memory.Rebuild, r.snap.Cluster.Status.StorageDrain)
	result, out := r.memory.replicas.Restore(ctx, r.env, r.snap.WithoutLost(), &r.memory.CatchUp)
	r.out.report.Replication = &result
	return out
}

func (r *reconciliation) snapshotMetadata(ctx context.Context) outcome.Outcome {
	if r.isSuspended() {
		return outcome.Continue()
	}
	return r.memory.snapshots.Run(ctx, r.env, r.snap.WithoutLost())
}

func (r *reconciliation) refuseRunningLostNodes(ctx context.Context) outcome.Outcome {
	return lostnode.RefuseRunning(ctx, r.env, r.snap)
}
