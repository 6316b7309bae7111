package controller

import (
	"context"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/housekeeping"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/commands"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/deletion"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/lostnode"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/outofservice"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/replace"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/replicationfactor"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/retiresite"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/blocksync"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/tablesync"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/configgc"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// inputs returns the builder of the operations' inputs. They call it again on live state before they act.
func (r *reconciliation) inputs() inputBuilder {
	return inputBuilder{Env: r.env, Memory: &r.memory.observations, Volumes: r.volumes, NameConflict: r.nameConflict}
}

// planLayout decides the next layout change without applying it. The operations before changeLayout consult the plan.
func (r *reconciliation) planLayout(ctx context.Context) outcome.Outcome {
	in := r.inputs().Layout(ctx, r.snap)
	r.layoutPlan = replicationfactor.RestrictLayout(r.snap, layout.Decide(in))
	r.out.setLayout(r.layoutPlan)
	r.out.report.Setbacks = blocksync.Setbacks(ctx, r.env, r.snap)
	return outcome.Continue()
}

func (r *reconciliation) recordGrownVolumes(ctx context.Context) outcome.Outcome {
	return workload.RecordGrownVolumes(ctx, r.env, r.snap)
}

func (r *reconciliation) recoverLostNodes(ctx context.Context) outcome.Outcome {
	plan, out := lostnode.Run(ctx, r.env, r.snap, r.layoutPlan, r.inputs().Layout,
		&r.memory.Rebuild, &r.memory.spares, journal(r.out, r.out.setRecovery))
	r.out.report.Recovery = plan
	return out
}

func (r *reconciliation) retireSite(ctx context.Context) outcome.Outcome {
	plan, out := retiresite.Run(ctx, r.env, r.snap, journal(r.out, r.out.setRetirement))
	r.out.setRetirement(plan)
	return out
}

func (r *reconciliation) replaceNodes(ctx context.Context) outcome.Outcome {
	plan, out := replace.Run(ctx, r.env, r.snap, r.layoutPlan.Idle())
	r.out.report.Cycles = plan
	return out
}

func (r *reconciliation) drainNode(ctx context.Context) outcome.Outcome {
	inputs := r.inputs()
	in, err := inputs.Drain(ctx, r.snap, r.layoutPlan)
	if err != nil {
		return step.Fail(r.snap.Cluster, err)
	}

	result, out := drain.Run(ctx, r.env, r.snap, in, replanned(inputs, inputs.Drain), journal(r.out, r.out.setDrain))
	r.leaving = result.Leaving()
	r.out.setDrain(result)
	return out
}

// finalizeNodes stops and releases the deleted GarageNodes that no longer hold data.
func (r *reconciliation) finalizeNodes(ctx context.Context) outcome.Outcome {
	result, out := deletion.Run(ctx, r.env, r.snap)
	r.keepRunning = result.KeepRunning
	r.out.report.Deletion = result.Plan
	r.out.finalizing = result.Removing
	return out
}

// syncWorkloads creates the missing GarageNodes and their objects.
func (r *reconciliation) syncWorkloads(ctx context.Context) outcome.Outcome {
	plan, out := workload.Run(ctx, r.env, r.snap, r.desired, r.layoutPlan.Idle(), r.keepRunning)
	r.nameConflict, _ = lists.Lookup(out.Waits, wait.Wait.Blocks)
	r.out.setWorkload(plan, r.snap.Plan)
	return out
}

func (r *reconciliation) stopPoolMember(ctx context.Context) outcome.Outcome {
	plan, out := outofservice.Run(ctx, r.env, r.snap, &r.memory.otherMembers)
	r.out.report.OutOfService = &plan
	return out
}

func (r *reconciliation) connectPeersInSpareTime(ctx context.Context) outcome.Outcome {
	ctx, cancel := r.spareTime(ctx)
	defer cancel()
	return r.connectPeers(ctx)
}

// runCommands runs the operations that annotations request.
func (r *reconciliation) runCommands(ctx context.Context) outcome.Outcome {
	last, out := commands.Run(ctx, r.env, r.snap, r.inputs().Layout, journal(r.out, r.out.setOperation))
	r.out.setOperation(last)
	return out
}

func (r *reconciliation) changeLayout(ctx context.Context) outcome.Outcome {
	plan, out := layout.Run(ctx, r.env, r.snap, r.layoutPlan, r.inputs().Layout, journal(r.out, r.out.setLayout))
	r.layoutPlan = plan
	r.out.setLayout(plan)
	return out
}

func (r *reconciliation) tuneWorkers(ctx context.Context) outcome.Outcome {
	ctx, cancel := r.spareTime(ctx)
	defer cancel()
	return housekeeping.TuneWorkers(ctx, r.env, r.snap)
}

const maxSpareTime = time.Minute

// spareTime limits connecting peers and tuning workers to maxSpareTime of the time that a rollout does not need.
func (r *reconciliation) spareTime(ctx context.Context) (context.Context, context.CancelFunc) {
	reserved := rollout.TimeNeeded(r.snap, r.queryTime)
	if deadline, ok := ctx.Deadline(); ok {
		reserved = max(reserved, time.Until(deadline)-maxSpareTime)
	}
	return step.Reserve(ctx, reserved)
}

// rollOut replaces at most one Pod, lets a restarted node catch up, and prunes unused configuration.
func (r *reconciliation) rollOut(ctx context.Context) outcome.Outcome {
	plan, out := r.advanceRollout(ctx)
	if out.Stops() {
		return out
	}

	if plan.CatchingUp {
		plan.WaitingFor, out = r.catchUp(ctx, plan.Next)
		if plan.WaitingFor.Blocks() {
			r.out.setRollout(plan)
		} else {
			plan, out = r.advanceRollout(ctx) // completes the restart, after observing every node again
		}
		if out.Stops() {
			return out
		}
	}

	rollingOut := plan.Journal != nil || len(plan.Behind) > 0
	deleted, out := configgc.Run(ctx, r.env, r.snap, r.env.Admin.Secret, rollingOut)
	r.out.report.DeletedSnapshots = deleted
	return out
}

// advanceRollout takes at most one action of the rollout.
func (r *reconciliation) advanceRollout(ctx context.Context) (rollout.Plan, outcome.Outcome) {
	inputs := r.inputs()
	in, err := inputs.Rollout(ctx, r.snap, r.layoutPlan)
	if err != nil {
		return rollout.Plan{}, step.Fail(r.snap.Cluster, err)
	}

	plan, out := rollout.Run(ctx, r.env, r.snap, in, replanned(inputs, inputs.Rollout), journal(r.out, r.out.setRollout))
	r.out.setRollout(plan)
	return plan, out
}

// catchUp syncs the tables of a restarted node. It returns the wait that remains, because the next reconcile may wait
// for a probe before it writes the status.
func (r *reconciliation) catchUp(ctx context.Context, node string) (wait.Wait, outcome.Outcome) {
	out := tablesync.Run(ctx, r.env, r.snap, &r.memory.CatchUp, node)

	// A node catches up only in a healthy cluster.
	round := r.memory.CatchUp.Observe(r.snap.Processes.Incarnations(), true /* healthy */)
	in := rollout.Input{Advisor: layout.NewAdvisor(r.snap.WithoutLost()), SyncTimer: tablesync.Timer(round)}
	return in.CheckCaughtUp(node, tablesync.WhyIncomplete(round)), out
}

func (r *reconciliation) migrateFactor(ctx context.Context) outcome.Outcome {
	if r.nameConflict.Blocks() && !r.snap.Cluster.Status.FactorMigration.Running() {
		return outcome.Continue() // a migration stops every healthy node
	}

	plan, out := replicationfactor.Run(
		ctx, r.env, r.snap, r.inputs().Layout, &r.memory.factor, journal(r.out, r.out.setFactor))
	r.out.report.Factor = plan
	return out
}

// repairMetadata runs the only part of recoverLostNodes that a migration allows.
func (r *reconciliation) repairMetadata(ctx context.Context) outcome.Outcome {
	plan, out := lostnode.RunRepairs(ctx, r.env, r.snap)
	r.out.report.Recovery = plan
	return out
}

// startStoppedNodes starts the nodes that a migration has stopped, including deleted storage nodes.
func (r *reconciliation) startStoppedNodes(ctx context.Context) outcome.Outcome {
	keepRunning := map[string]bool{}
	for _, node := range r.snap.Nodes {
		keepRunning[node.Name()] = !node.Gateway()
	}
	desired := r.desired
	desired.Adoptable = nil

	plan, out := workload.Run(ctx, r.env, r.snap, desired, false /* layoutIdle */, keepRunning)
	r.out.setWorkload(plan, r.snap.Plan)
	return out
}
