package controller

import (
	"context"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/replicationfactor"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

// This file defines the order of a reconcile. The steps are in steps.go, operations.go, pools.go and handle.go.

// A stepFunc is one step of a reconcile.
type stepFunc func(context.Context) outcome.Outcome

// run runs the steps of one reconcile.
func (r *reconciliation) run(ctx context.Context) {
	if r.snap.Cluster.IsHandle() {
		r.runUntilStop(ctx, r.handleSteps()...)
	} else {
		r.runCluster(ctx)
	}
	r.runAll(ctx, r.refuseRunningLostNodes)
}

// runCluster reconciles a GarageCluster that runs its own Pods.
func (r *reconciliation) runCluster(ctx context.Context) {
	reclaimed := r.runUntilStop(ctx, r.reclaimObjects)
	if r.out.failed() && !r.snap.Cluster.Status.HasLayout() {
		return // the Pods and Services may belong to another installation
	}
	r.runAll(ctx, r.narrowAccess, r.syncServiceMonitor) // before any check, so that none can delay a revocation

	// The objects are read even after a stop, because the last two parts of this function need them.
	read := r.runUntilStop(ctx,
		r.readObjects,
		r.readPools,
	)
	if !reclaimed.Stops() && !read.Stops() {
		if r.isSuspended() {
			r.runUntilStop(ctx, append(r.servingSteps(), r.reportLostNodes, r.awaitResume)...)
		} else {
			r.converge(ctx)
		}
	}

	if r.out.failed() && !r.serviceSynced {
		r.runUntilStop(ctx, r.servingSteps()...)
	}

	// These run however the other steps ended, because a stale budget risks quorum or blocks kubectl drain.
	if r.hasQueriedMembers() && len(r.snap.Nodes) > 0 && ctx.Err() == nil {
		r.runAll(ctx,
			r.syncGatewayBudget,
			r.syncStorageBudget,
			r.restoreReplicas,
			r.measureWork,
			r.snapshotMetadata,
		)
	}
}

// converge moves a cluster that is not suspended towards its spec. It returns at the first step that stops.
func (r *reconciliation) converge(ctx context.Context) {
	rendered := r.runUntilStop(ctx,
		r.restoreLabels,
		r.startScaledNodes,
		r.ensureCredentials,
		r.checkPodExtras,
		r.renderSpec,
		r.readPublicEndpoints,
	)
	if rendered.Stops() {
		return
	}

	// Complete the statuses of recreated objects from the records on their disks, before any node starts on those.
	restored := r.runUntilStop(ctx,
		r.readDiskRecords,
		r.restoreClusterStatus, // before the check, because a recorded migration determines the replication factor
		r.checkDiskSettings,
		r.restoreNodeStatuses,
		r.addMigrationMembers,
		r.addSurplusNodes,
		r.resumeReplacement,
	)
	r.postponeStrandedWarning(restored)
	if restored.Stops() {
		return
	}

	if observed := r.runUntilStop(ctx, r.observeMembers); observed.Stops() {
		return
	}

	// Writing the records ends the reconcile. The first records follow the first layout, and the nodes then join the
	// S3 Service at once, which saves querying them again.
	recorded := r.runUntilStop(ctx, r.writeDiskRecords)
	if recorded.Kind() == outcome.KindRetry && r.isApplyingFirstLayout() {
		r.runUntilStop(ctx, r.syncServiceMembership)
	}
	if recorded.Stops() {
		return
	}

	planned := r.runUntilStop(ctx,
		r.expandPVCs,
		r.checkMigrationCurrent,
		r.planLayout,
	)
	if planned.Stops() {
		return
	}

	r.runUntilStop(ctx, r.operationSteps()...)
}

// operationSteps returns the steps that change the cluster. An operation that acts ends the reconcile. One that only
// waits lets the next step run, and package arbiter decides which operation waits for which.
func (r *reconciliation) operationSteps() []stepFunc {
	if r.snap.Cluster.Status.FactorMigration.Running() {
		return r.migrationSteps()
	}
	return []stepFunc{
		r.recordGrownVolumes,
		r.recoverLostNodes,
		r.retireSite,
		r.replaceNodes,
		r.drainNode,
		r.finalizeNodes,
		r.syncWorkloads,
		r.completeAccess,
		r.syncPools,
		r.stopPoolMember,
		r.connectPeersInSpareTime,
		r.runCommands,
		r.changeLayout,
		r.syncServiceMembership,
		r.tuneWorkers,
		r.rollOut,
		r.migrateFactor,
	}
}

// migrationSteps excludes the other operations while the replication factor changes, because the layout and the tables
// then do not show where the data is. A change of phase ends the reconcile, so all these steps see the same phase.
func (r *reconciliation) migrationSteps() []stepFunc {
	if replicationfactor.KeepsNodesStopped(r.snap.Cluster.Status.FactorMigration.Phase) {
		return []stepFunc{r.migrateFactor}
	}
	return []stepFunc{
		r.repairMetadata,
		r.migrateFactor,
		r.startStoppedNodes,
		r.completeAccess,
		r.connectPeers,
		r.changeLayout,
		r.syncServiceMembership,
		r.tuneWorkers,
	}
}

// servingSteps returns the steps that must continue while the cluster is suspended or blocked, which can last for days.
// Without them an evicted Pod would not rejoin its peers or the S3 Service, and eventually no Pod would serve.
func (r *reconciliation) servingSteps() []stepFunc {
	steps := []stepFunc{r.renderListeners}
	if !r.hasQueriedMembers() {
		steps = append(steps, r.restoreRunningNodes, r.observeMembers)
	}
	return append(steps, r.connectPeers, r.syncServiceMembership)
}

// handleSteps returns all steps of a management handle. It has no workloads, and touches the layout only for its
// GarageNodes.
func (r *reconciliation) handleSteps() []stepFunc {
	return []stepFunc{
		r.readObjects,
		r.observeEndpoint,
		r.syncHandleRecords,
		r.stopIfHandleIdle,
		r.checkExternalNodes,
		r.planLayout,
		r.recoverLostNodes,
		r.retireSite,
		r.replaceNodes,
		r.drainNode,
		r.finalizeExternalNodes,
		r.connectExternalNodes,
		r.runCommands,
		r.changeLayout,
		r.tuneWorkers,
	}
}

// runUntilStop runs the steps in order until one stops, and returns the outcome of the last one that ran. The reporter
// receives every outcome.
func (r *reconciliation) runUntilStop(ctx context.Context, steps ...stepFunc) outcome.Outcome {
	var out outcome.Outcome
	for _, run := range steps {
		out = run(ctx)
		r.out.record(out)
		if out.Stops() {
			break
		}
	}
	return out
}

// runAll runs every step, even after one has stopped.
func (r *reconciliation) runAll(ctx context.Context, steps ...stepFunc) {
	for _, run := range steps {
		out := run(ctx)
		r.out.record(out)
	}
}
