package controller

import (
	"context"

	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/transaction"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/recovery"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/repair"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/stuckrestart"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload/storage"
)

// moveLeaders moves the leadership of streams off their damaged replicas, and off those from which a copy stands still.
func (r *reconciliation) moveLeaders(ctx context.Context) outcome.Outcome {
	if r.env.DryRun {
		return outcome.Continue()
	}

	r.report.Damage.Misled = repair.MoveLeaders(ctx, r.env, r.snap, r.damage.ShortCopies)
	r.memory.copies.Run(ctx, r.env, r.snap)
	return outcome.Continue()
}

func (r *reconciliation) repairReplicas(ctx context.Context) outcome.Outcome {
	repairer := repair.Actor{Env: r.env, Journal: r.journalRepair}
	result, out := repairer.Run(ctx, r.snap)
	r.report.Repair = result
	return out
}

func (r *reconciliation) expandPVCs(ctx context.Context) outcome.Outcome {
	volumes, out := storage.Run(ctx, r.env, r.snap, *r.rendered)
	r.volumes = volumes
	r.report.Expansion = volumes
	if out.Stops() {
		return out
	}

	if r.env.DryRun && volumes.WillFinish() {
		r.input.Regrowing = nil
		r.input.Expanding = 0 // predict the file store limit that follows the new capacity
		r.rendered, out = workload.Render(r.snap, r.input, r.certs)
	}
	return out
}

// compareStorageClasses keeps the volumes of servers for which a changed StorageClass would make no difference.
func (r *reconciliation) compareStorageClasses(ctx context.Context) outcome.Outcome {
	return storage.CompareClasses(ctx, r.env, r.snap)
}

// reloadServers applies the changes that need no restart, and finds the servers that need one.
func (r *reconciliation) reloadServers(ctx context.Context) outcome.Outcome {
	r.monitored = r.env.NATS.DespiteRefusal(ctx, r.snap)
	changes, out := reload.Run(ctx, r.env, r.monitored, *r.rendered)
	r.changes = changes
	r.report.Reload = changes
	return out
}

// prepareRollout collects the inputs of the rollout early, because a removal must know whether a restart is due.
func (r *reconciliation) prepareRollout(ctx context.Context) outcome.Outcome {
	r.restarter = rollout.Actor{
		Env:      r.env,
		Rendered: *r.rendered,
		Outdated: r.volumes.Outdated,
		Reread:   r.reread,
		Journal:  r.journalRollout,
	}
	r.restarter.Unschedulable = r.restarter.FindUnschedulable(ctx, r.monitored, r.changes)
	r.restarter.NameConflict = r.nameConflict
	r.restarter.VolumesInUse = r.volumesInUse
	r.restarter.Lockout = r.env.NATS.CheckLockout(ctx, r.snap, *r.rendered)
	if !r.env.DryRun {
		r.restarter.Admitted = r.env.NATS.CheckAdmitted(ctx, r.monitored, *r.rendered)
	}
	return outcome.Continue()
}

// recoverServers reports the servers whose Node is gone, and makes the requests of automatic recovery.
func (r *reconciliation) recoverServers(ctx context.Context) outcome.Outcome {
	recoverer := r.recoverer()
	recoverer.NoSystemUser = r.rendered.NoSystemUser
	recoverer.Reread = r.reread

	plan, out := recoverer.Run(ctx, r.snap)
	r.recovery = plan
	r.report.Recovery = plan
	return out
}

// reportLostServers stands in for recoverServers if the steps have stopped before it. It requests nothing.
func (r *reconciliation) reportLostServers(ctx context.Context) {
	if r.recovery == nil && ctx.Err() == nil {
		reporter := r.recoverer()
		reporter.Stopped = true
		r.report.Recovery, _ = reporter.Run(ctx, r.snap)
	}
}

func (r *reconciliation) recoverer() recovery.Actor {
	return recovery.Actor{
		Env: r.env, Permitted: r.AutomaticRecovery, Start: r.RecoveryStart, Spares: &r.memory.spares,
	}
}

// removeServer advances a scale-down or a replacement.
func (r *reconciliation) removeServer(ctx context.Context) outcome.Outcome {
	remover := removal.Actor{
		Env:          r.env,
		Outdated:     r.volumes.Outdated,
		RestartDue:   r.restarter.Due(r.monitored, r.changes),
		Changes:      r.changes,
		NoSystemUser: r.rendered.NoSystemUser,
		Reread:       r.reread,
		Journal:      r.journalRemoval,
	}
	if r.recovery != nil {
		remover.Withdrawn = r.recovery.Withdrawn
	}

	plan, out := remover.Run(ctx, r.snap) // not r.monitored, because a removal needs the system account
	r.restarter.Removal = plan
	r.report.Removal = plan
	r.noteFailure(out)
	return out
}

func (r *reconciliation) rollOut(ctx context.Context) outcome.Outcome {
	result, out := r.restarter.Run(ctx, r.monitored, r.changes)
	r.setRollout(result)
	r.noteFailure(out)
	return out
}

func (r *reconciliation) restartUncheckedServer(ctx context.Context) outcome.Outcome {
	return stuckrestart.Actor{Env: r.env}.RestartUnchecked(ctx, r.snap)
}

func (r *reconciliation) restartStuckServer(ctx context.Context) outcome.Outcome {
	return stuckrestart.Actor{Env: r.env, Transport: r.ScrubTransport}.Run(ctx, r.snap)
}

// reread takes a live snapshot before an action. The decision is also stale if the spec is no longer safe for the
// servers.
func (r *reconciliation) reread(ctx context.Context) (observe.Snapshot, error) {
	fresh, err := r.env.NATS.Reread(ctx)
	if err != nil {
		return observe.Snapshot{}, err
	}

	if !r.snap.Settled.Known {
		fresh = r.env.NATS.DespiteRefusal(ctx, fresh)
	}
	if blocker := r.planWorkloads(fresh, *r.rendered).Blocker; blocker.Blocks() {
		return observe.Snapshot{}, transaction.Stale(blocker.Cause)
	}
	return fresh, nil
}
