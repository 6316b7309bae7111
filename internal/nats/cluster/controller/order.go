package controller

import (
	"context"

	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

// This file defines the order of a reconcile. The steps are in steps.go and operations.go.

// A stepFunc is one step of a reconcile.
type stepFunc func(context.Context) outcome.Outcome

// run runs the steps of one reconcile or preview, and returns the outcome that ended them.
func (r *reconciliation) run(ctx context.Context) outcome.Outcome {
	cancellation := r.runUntilStop(ctx,
		r.revokeLeafRemotes, // first, so that no other step can delay it
		r.cancelDeletion,    // before the slow observation, to notice an early apply
	)
	if isReleased(cancellation) {
		return cancellation
	}

	// The servers are observed even after a stop, because the status describes them.
	r.observeServers(ctx)
	if cancellation.Stops() {
		return cancellation
	}

	preparation := r.runUntilStop(ctx,
		r.followIsolation, // also while the cluster is blocked or suspended
		r.guardDeletion,   // before any server is created
	)
	if preparation.Stops() {
		return preparation
	}

	steps := r.convergingSteps()
	if r.cluster.Spec.Maintenance.IsSuspended() {
		steps = r.suspendedSteps()
	}
	if r.snap.Known().CheckRecordFormat().Blocks() {
		steps = r.downgradedSteps()
	}
	out := r.runUntilStop(ctx, steps...)

	// These run however those steps ended, because access is removed, certificates expire and Nodes vanish while a
	// cluster is blocked.
	r.revokeLogins(ctx)
	r.narrowNetwork(ctx)
	r.renewCertificates(ctx, out)
	r.withdrawClientCAs(ctx, out)
	r.restartForCredentials(ctx, out)
	r.reportLostServers(ctx)
	return out
}

// convergingSteps returns the steps that move a cluster towards its spec.
func (r *reconciliation) convergingSteps() []stepFunc {
	return []stepFunc{
		// These steps come before the checks of the spec, which can block for a long time.
		r.reclaimObjects,
		r.startScaledServers,
		r.syncBudget,
		r.recordEncryptionKeys,
		r.syncAccounts, // it revokes access
		r.restartUncheckedServer,
		r.moveLeaders,
		r.repairReplicas,
		r.verifyFiles,

		// Read the references, and reject an unsupported change before any object, even a certificate, is written.
		r.observeLinks,
		r.prepareRenderInput,
		r.resolveTrust,
		r.resolveLinks,
		r.readExtraConfig,
		r.readExtraFiles,
		r.readEncryptionKeys,
		r.compareStorageClasses, // checkSpec rejects a change that needs new volumes, if servers cannot be replaced
		r.checkSpec,

		// Create what is missing.
		r.ensureCertificates,
		r.ensureSystemUsers,
		r.renderSpec,
		r.syncWorkloads,

		// Change the existing servers.
		r.awaitTakeover,
		r.expandPVCs,
		r.reloadServers,
		r.prepareRollout,
		r.recoverServers, // directly before the step that takes up its request
		r.removeServer,
		r.rollOut,
		r.restartStuckServer,
	}
}

// suspendedSteps returns the steps that continue during a suspension. None of them starts or stops a server.
func (r *reconciliation) suspendedSteps() []stepFunc {
	return []stepFunc{
		r.reclaimObjects,
		r.syncBudget,
		r.recordEncryptionKeys,
		r.syncAccounts,
		r.verifyFiles,
		r.observeLinks,
		r.awaitResume,
	}
}

// downgradedSteps returns the steps that continue while the servers have the records of a newer operator. None of them
// writes to a PVC.
func (r *reconciliation) downgradedSteps() []stepFunc {
	return []stepFunc{
		r.syncBudget,
		r.syncAccounts,
		r.observeLinks,
		r.awaitNewerOperator,
	}
}

// runUntilStop runs the steps in order until one stops, and returns the outcome of the last one that ran.
func (r *reconciliation) runUntilStop(ctx context.Context, steps ...stepFunc) outcome.Outcome {
	var out outcome.Outcome
	for _, run := range steps {
		out = run(ctx)
		if out.Stops() {
			break
		}
	}
	return out
}

// isReleased reports whether a step has let a deleted NatsCluster disappear, so that it has no status to write.
func isReleased(out outcome.Outcome) bool { return out.Kind() == outcome.KindWait }
