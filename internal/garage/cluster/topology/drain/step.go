package drain

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// StepReport is the result of the drain step.
type StepReport struct {
	Plan Plan
	// Source names the node that the plan applies to. It is empty if no drain is requested or in progress.
	Source string
}

// Leaving returns the name of the node that is draining, or "" if there is no drain or it was cancelled.
func (r StepReport) Leaving() string {
	if journal := r.Plan.Journal; journal != nil && !journal.Cancelled {
		return journal.Name
	}
	return ""
}

// Runner is the reconcile step that drains nodes.
type Runner struct {
	Env     step.Env
	Journal step.Journal[StepReport]
	// Rebuild builds the input for the re-read before an action.
	Rebuild step.Builder[Input]
	// ScanImage is the image of the disk-scan Pod.
	ScanImage string
}

// Run journals and takes at most one action that advances or cancels a drain, or deletes one drained surplus node.
func (r Runner) Run(ctx context.Context, snap observe.Snapshot, in Input) (StepReport, step.Result) {
	plan := Decide(in, r.Env.Clock.Now())
	report := StepReport{Plan: plan, Source: planSource(in, plan)}
	if err := r.actor(snap).DeleteStaleScanPods(ctx, snap.Nodes, plan.Journal); err != nil {
		return report, step.Fail(snap.Cluster, err)
	}
	if plan.Action == nil && !mustPersistFirst(in.Journal, plan.Journal) {
		return report, r.deleteSurplus(ctx, snap, plan)
	}
	if err := r.Journal.Intend(ctx, report); err != nil {
		return report, step.Abort(err)
	}
	if plan.Action == nil {
		return report, step.Requeue(step.WhenBusy, "a drain started or its proof was withdrawn")
	}
	return r.act(ctx, snap, report)
}

// mustPersistFirst reports whether a drain starts or loses its proof. No later step may run on the old journal.
func mustPersistFirst(old, next *Journal) bool {
	return next != nil && (old == nil || !old.CompletedAt.IsZero() && next.CompletedAt.IsZero())
}

func planSource(in Input, plan Plan) string {
	switch {
	case plan.Journal != nil:
		return plan.Journal.Name
	case plan.Step == PhaseCancelling:
		return in.Lost.Name
	case plan.Step == PhasePreflight && in.Request != nil:
		return in.Request.Name
	}
	return ""
}

func (r Runner) act(ctx context.Context, snap observe.Snapshot, report StepReport) (StepReport, step.Result) {
	action, persisted := *report.Plan.Action, snap.Cluster.Status.StorageDrain
	confirmed, out, err := r.actor(snap).Act(ctx, action)
	switch {
	case err != nil:
		return report, step.Fail(snap.Cluster, err)
	case out.Stops():
		return report, step.Skip(out)
	case action.Kind == Abandon:
		return StepReport{}, r.abandon(ctx, snap.Cluster, persisted)
	}
	rejected := confirmed.Journal.Refused != "" && confirmed.Journal.Refused != persisted.Refused
	if action.Kind == Complete || rejected {
		report.Plan = confirmed
		if err := r.Journal.Record(ctx, report); err != nil {
			return report, step.Abort(err)
		}
	}
	if rejected {
		return report, step.Requeue(step.WhenUnsettled, confirmed.Journal.Refused)
	}
	node, _ := snap.Nodes.Get(persisted.GarageNodeName) // may no longer exist
	r.Env.Events.Action(snap.Cluster, node.GarageNode, "StorageDrain", string(action.Kind),
		eventNote(snap.Nodes, persisted.GarageNodeName, action, confirmed))
	if action.Kind == Launch {
		return report, step.Requeue(step.WhenBusy/4, "waiting for the repair worker to appear")
	}
	return report, step.Requeue(step.WhenActed, "the drain advanced")
}

// abandon clears the journal and warns that data may have been lost.
func (r Runner) abandon(ctx context.Context, cluster *v1beta2.GarageCluster, old v1beta2.StorageDrain) step.Result {
	if err := r.Journal.Record(ctx, StepReport{}); err != nil {
		return step.Abort(err)
	}
	if _, lost := observe.Lost(cluster, adminapi.NodeID(old.GarageNodeID)); lost {
		r.Env.Events.Action(cluster, nil, "StorageDrain", string(Abandon),
			"Ended the drain of "+old.GarageNodeName+", which is now replaced as a lost node")
		return step.Requeue(step.WhenActed, "the drain's source is lost")
	}
	note := fmt.Sprintf("Drain abandoned: %s was deleted before its data was verified on the other nodes. "+
		"If it still has a layout role, run /garage layout remove %.16s in a Garage Pod, and then the apply command "+
		"that /garage layout show prints.",
		old.GarageNodeName, old.GarageNodeID)
	r.Env.Events.Report(cluster, []events.Event{{Type: corev1.EventTypeWarning, Reason: "DrainAbandoned", Note: note}})
	return step.Requeue(step.WhenActed, "the drain was abandoned")
}

func (r Runner) deleteSurplus(ctx context.Context, snap observe.Snapshot, plan Plan) step.Result {
	blocked := ScaleDownBlocker(snap) != ""
	allowed := func(plan Plan, node observe.Node) bool { return mayDelete(snap.Cluster, plan, node) }
	for _, node := range surplusNodes(snap) {
		if blocked || node.GarageNode.DeletionTimestamp != nil || !allowed(plan, node) {
			continue
		}
		deleted, err := r.actor(snap).DeleteNode(ctx, node.Name(), allowed)
		if err != nil {
			return step.Abort(err)
		}
		if deleted {
			r.Env.Events.Action(node.GarageNode, nil, "NodeDismissed", "Delete",
				"Deleted the GarageNode: spec.storage no longer includes it and it stores no needed data")
			return step.Requeue(step.WhenActed, "a node is being deleted")
		}
	}
	return step.Result{Acted: awaitsPersistedProof(snap, plan)}
}

func (r Runner) actor(snap observe.Snapshot) *Actor {
	return &Actor{
		Applier: r.Env.Applier,
		Now:     r.Env.Clock.Now,
		Reread: func(ctx context.Context) (Input, observe.Nodes) {
			in, nodes, _ := step.Reread(ctx, r.Env, snap, r.Rebuild) // on error, the empty input allows no action
			return in, nodes
		},
		ClientFor: func(ctx context.Context, nodes observe.Nodes, id adminapi.NodeID) (API, error) {
			return clientFor(ctx, r.Env.Admin, observe.Snapshot{Nodes: nodes, Processes: snap.Processes}, id)
		},
		Witnesses: layout.Witnesses(snap),
		ScanPod: func(node observe.Node, token string) (*corev1.Pod, error) {
			return render.DiskScanPod(snap.Cluster.Name, node.GarageNode, node.Pod, r.ScanImage, token)
		},
	}
}

func eventNote(nodes observe.Nodes, source string, action Action, plan Plan) string {
	target := fmt.Sprintf("node %.16s", action.Node)
	if node, exists := nodes.WithID(action.Node); exists {
		target = node.Name()
	}
	prefix := fmt.Sprintf("Draining %s (%s): ", source, plan.Step)
	switch action.Kind {
	case Remove:
		return fmt.Sprintf("Removed the role of %s in layout version %d", source, action.Version)
	case Launch:
		return prefix + "started a repair on " + target
	case SetTranquility:
		if action.Tranquility > 0 {
			return fmt.Sprintf("Restored resync-tranquility to %d on %s", action.Tranquility, target)
		}
		return prefix + "temporarily set resync-tranquility to 0 on " + target
	case Scan:
		return prefix + "started a disk-scan Pod"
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
