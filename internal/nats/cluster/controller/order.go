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
		r.observeIsolation,
		r.guardDeletion, // before any server is created
		r.narrowNetwork, // before any check, so that none can delay it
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
	out := r.runPhases(ctx, steps)

	// Certificates expire and Nodes vanish while the rollout and the recovery cannot run. These steps change nothing in a
	// cluster that follows its spec.
	r.loadCredentials(ctx, out)
	r.reportLostServers(ctx)
	return out
}

// phases groups the steps by what they need.
type phases struct {
	// basics need only the snapshot. If one of them stops, no other phase runs.
	basics []stepFunc
	// checks read the references, and reject an edit before any of its objects, even a certificate, is written.
	checks []stepFunc
	// upkeep continues while the checks block, which can last for a long time.
	upkeep []stepFunc
	// changes apply the spec.
	changes []stepFunc
}

// runPhases runs the phases in order. The certificates and the logins follow the checks, whatever their verdict, so
// that no later step can delay a revocation.
func (r *reconciliation) runPhases(ctx context.Context, steps phases) outcome.Outcome {
	basics := r.runUntilStop(ctx, steps.basics...)
	verdict := basics
	if !basics.Stops() {
		verdict = r.runUntilStop(ctx, steps.checks...)
	}

	verdict = r.syncCertificates(ctx, verdict)
	verdict = r.syncAccounts(ctx, verdict)
	if basics.Stops() {
		return basics
	}

	if upkeep := r.runUntilStop(ctx, steps.upkeep...); upkeep.Stops() {
		return upkeep
	}
	if verdict.Stops() {
		return verdict
	}
	return r.runUntilStop(ctx, steps.changes...)
}

// convergingSteps returns the steps that move a cluster towards its spec.
func (r *reconciliation) convergingSteps() phases {
	return phases{
		basics: []stepFunc{
			r.reclaimObjects,
			r.startScaledServers,
			r.syncBudget,
			r.recordEncryptionKeys,
		},
		checks: []stepFunc{
			r.observeLinks,
			r.reviewAccounts,
			r.prepareRenderInput,
			r.resolveTrust,
			r.resolveLinks,
			r.readExtraConfig,
			r.readExtraFiles,
			r.readEncryptionKeys,
			r.compareStorageClasses, // checkSpec rejects a change that needs new volumes, if servers cannot be replaced
			r.checkSpec,
		},
		upkeep: []stepFunc{
			r.restartUncheckedServer,
			r.moveLeaders,
			r.repairReplicas,
			r.verifyFiles,
		},
		changes: []stepFunc{
			// Create what is missing.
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
		},
	}
}

// suspendedSteps returns the steps that continue during a suspension. None of them starts or stops a server.
func (r *reconciliation) suspendedSteps() phases {
	return phases{
		basics: []stepFunc{r.reclaimObjects, r.syncBudget, r.recordEncryptionKeys},
		checks: []stepFunc{r.observeLinks, r.reviewAccounts, r.awaitResume},
		upkeep: []stepFunc{r.verifyFiles},
	}
}

// downgradedSteps returns the steps that continue while the servers have the records of a newer operator. None of them
// writes to a PVC.
func (r *reconciliation) downgradedSteps() phases {
	return phases{
		basics: []stepFunc{r.syncBudget},
		checks: []stepFunc{r.observeLinks, r.awaitNewerOperator},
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
