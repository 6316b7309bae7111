package drain

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/diskscan"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/scanner"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

// Result is the plan of the drain step and its subject.
type Result struct {
	Plan Plan
	// Source names the node that the plan applies to. It is empty if no drain is requested or in progress.
	Source string
}

// Leaving returns the name of the node that is draining, or "" if there is no drain or it was cancelled.
func (r Result) Leaving() string {
	if journal := r.Plan.Journal; journal != nil && !journal.Cancelled {
		return journal.Name
	}
	return ""
}

// Run journals and takes at most one action that advances or cancels a drain, or deletes one drained surplus node.
// rebuild builds the input for the re-read before an action.
func Run(
	ctx context.Context, env step.Env, snap observe.Snapshot, in Input, rebuild step.Builder[Input],
	journal step.Journal[Result],
) (Result, outcome.Outcome) {
	plan := Decide(in, env.Clock.Now())
	actor := newActor(env, snap, rebuild)
	result := Result{Plan: plan, Source: planSource(in, plan)}
	if err := actor.DeleteStaleScanPods(ctx, snap.Nodes, plan.Journal, in.Trials); err != nil {
		return result, step.Fail(snap.Cluster, err)
	}
	if err := scanner.DeleteSuperseded(ctx, env, snap); err != nil {
		return result, step.Fail(snap.Cluster, err)
	}

	rejected := startTrials(ctx, env, snap, plan)
	result.Plan.Gates = slices.Concat(rejected, plan.Gates)
	if plan.Action != nil {
		return act(ctx, env, snap, result, actor, journal)
	}
	if !mustPersistFirst(in.Journal, plan.Journal) {
		return result, deleteSurplus(ctx, env, snap, plan, actor)
	}

	if err := journal.Intend(ctx, result); err != nil {
		return result, step.Abort(err)
	}
	return result, outcome.Retry(step.WhenBusy, "a drain started or its proof was withdrawn")
}

// mustPersistFirst reports whether a drain starts or loses its proof. No later step may run on the old journal.
func mustPersistFirst(old, next *Journal) bool {
	if next == nil {
		return false
	}
	starts := old == nil
	return starts || (old.isComplete() && !next.isComplete())
}

// eventReason is the reason of the event for each action of a drain.
const eventReason = "StorageDrain"

func planSource(in Input, plan Plan) string {
	switch {
	case plan.Journal != nil:
		return plan.Journal.Name
	case plan.Phase == PhaseCancelling:
		return in.Lost.Name
	case plan.Phase == PhasePreflight && in.Request != nil:
		return in.Request.Name
	}
	return ""
}

// requeueAfterLaunch is short, because the next reconcile only has to see the repair's worker appear.
const requeueAfterLaunch = step.WhenBusy / 4

// act takes the planned action, persists a completion or a rejection by Garage, and emits the event.
func act(
	ctx context.Context, env step.Env, snap observe.Snapshot, result Result, actor *Actor, journal step.Journal[Result],
) (Result, outcome.Outcome) {
	action := *result.Plan.Action
	intend := func(ctx context.Context) error { return journal.Intend(ctx, result) }
	confirmed, err := actLocked(ctx, env, snap, actor, action, intend)
	if err != nil {
		return result, step.Fail(snap.Cluster, err)
	}

	persisted := snap.Cluster.Status.StorageDrain
	if action.Kind == Abandon {
		if err := journal.Record(ctx, Result{}); err != nil {
			return Result{}, step.Abort(err)
		}
		return Result{}, reportAbandoned(env, snap.Cluster, persisted)
	}

	rejected := confirmed.Journal.Refused != "" && confirmed.Journal.Refused != persisted.Refused
	if action.Kind == Complete || rejected {
		result.Plan = confirmed
		if err := journal.Record(ctx, result); err != nil {
			return result, step.Abort(err)
		}
	}

	if rejected {
		return result, outcome.Retry(step.WhenUnsettled, confirmed.Journal.Refused)
	}

	node, _ := snap.Nodes.Get(persisted.GarageNodeName) // may no longer exist
	env.Events.Action(snap.Cluster, node.GarageNode, eventReason, string(action.Kind),
		eventNote(snap.Nodes, persisted.GarageNodeName, action, confirmed))
	if action.Kind == Launch {
		return result, outcome.Retry(requeueAfterLaunch, "waiting for the repair worker to appear")
	}
	return result, outcome.Retry(step.WhenActed, "the drain advanced")
}

// actLocked takes an action. One that writes the layout excludes the other writers meanwhile.
func actLocked(
	ctx context.Context, env step.Env, snap observe.Snapshot, actor *Actor, action Action,
	journal func(context.Context) error,
) (Plan, error) {
	if action.Kind == Remove || action.Kind == RestoreRole || action.Kind == Withdraw {
		unlock := env.LockLayout(snap)
		defer unlock()
	}
	return actor.Act(ctx, action, journal)
}

// reportAbandoned warns that data may have been lost.
func reportAbandoned(env step.Env, cluster *v1beta2.GarageCluster, old v1beta2.StorageDrain) outcome.Outcome {
	if _, lost := observe.LostRecord(cluster, adminapi.NodeID(old.GarageNodeID)); lost {
		env.Events.Action(cluster, nil, eventReason, string(Abandon),
			"Ended the drain of "+old.GarageNodeName+", which is now replaced as a lost node")
		return outcome.Retry(step.WhenActed, "the drain's source is lost")
	}

	note := fmt.Sprintf("Drain abandoned: %s was deleted before its data was verified on the other nodes. "+
		"If it still has a layout role, the status shows how to remove that role within ten minutes.",
		old.GarageNodeName)
	env.Events.Report(cluster, []events.Event{{Type: corev1.EventTypeWarning, Reason: "DrainAbandoned", Note: note}})
	return outcome.Retry(step.WhenActed, "the drain was abandoned")
}

// deleteSurplus deletes at most one GarageNode that a scale-down removes and that stores no needed data.
func deleteSurplus(ctx context.Context, env step.Env, snap observe.Snapshot, plan Plan, actor *Actor) outcome.Outcome {
	names := deletableNodes(snap.Cluster, plan, surplusNodes(snap))
	if len(names) == 0 || ScaleDownBlocker(snap) != "" {
		return outcome.Outcome{Acted: awaitsPersistedProof(snap, plan)}
	}
	if err := actor.DeleteNode(ctx, snap.Cluster, names[0]); err != nil {
		return step.Fail(snap.Cluster, err)
	}

	node, _ := snap.Nodes.Get(names[0])
	env.Events.Action(node.GarageNode, nil, "NodeDismissed", "Delete",
		"Deleted the GarageNode: spec.storage no longer includes it and it stores no needed data")
	return outcome.Retry(step.WhenActed, "a node is being deleted")
}

func newActor(env step.Env, snap observe.Snapshot, rebuild step.Builder[Input]) *Actor {
	return &Actor{
		Applier: env.Applier,
		Now:     env.Clock.Now,
		Reread:  step.Reread(env, snap, rebuild),
		ClientFor: func(ctx context.Context, nodes observe.Nodes, id adminapi.NodeID) (API, error) {
			return env.Admin.Reach(ctx, observe.Snapshot{Nodes: nodes, Processes: snap.Processes}, id)
		},
		Witnesses: layout.Witnesses(snap),
		StartScan: func(ctx context.Context, node observe.Node, token string) error {
			return startScan(ctx, env, snap, node, diskscan.Count, token)
		},
	}
}

func eventNote(nodes observe.Nodes, source string, action Action, plan Plan) string {
	target := fmt.Sprintf("node %.16s", action.Node)
	if node, exists := nodes.WithID(action.Node); exists {
		target = node.Name()
	}

	prefix := fmt.Sprintf("Draining %s (%s): ", source, plan.Phase)
	switch action.Kind {
	case Remove:
		return fmt.Sprintf("Removed the role of %s in layout version %d", source, action.Version)
	case Launch:
		if plan.Phase == PhaseRemovingRole {
			return prefix + "ran " + string(action.Repair) + " on " + target
		}
		return prefix + "started a repair on " + target
	case Scan:
		return prefix + "started a disk scan"
	case Complete:
		note := "Drain complete: all data from " + source + " is on the other nodes"
		if files := plan.Progress.Corrupted; len(files) > 0 {
			note += ". Its disks still contain files that Garage marked as corrupted: " + msgfmt.Names(files)
		}
		return note
	case Withdraw:
		return "Reverted the staged removal of " + source
	case RestoreRole:
		return fmt.Sprintf("Restored the role of %s in layout version %d", source, action.Version)
	default:
		return ""
	}
}
