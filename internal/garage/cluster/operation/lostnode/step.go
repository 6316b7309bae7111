package lostnode

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/backing"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/metadatarepair"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/verify"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/autorecovery"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/localvolume"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/transaction"
)

const eventReason = "StorageRecovery"

// Run advances every recovery. It takes at most one irreversible action.
func Run(
	ctx context.Context, env step.Env, snap observe.Snapshot, layoutPlan layout.Plan, build layout.Builder,
	progress *verify.Progress, spares *localvolume.Spares, journal step.Journal[Plan],
) (*Plan, outcome.Outcome) {
	if err := prepare(ctx, env, snap); err != nil {
		return nil, step.Fail(snap.Cluster, err)
	}

	snap = metadatarepair.WithUnschedulable(ctx, env.Live, snap)
	in, err := buildInput(ctx, env, snap, layoutPlan, spares)
	if err != nil {
		return nil, step.Fail(snap.Cluster, err)
	}

	plan := Decide(in)
	progress.Load(snap.Cluster.Status.Rebuild)
	switch {
	case snap.RecoveringNode() == "":
		progress.Reset()
	case len(plan.Resyncing) == 0: // a node that misses one query must not start its rebuild again
		progress.Interrupt()
	default:
		members := env.Admin.WithUndeclaredNodes(ctx, snap).WithoutLost().WithoutGateways()
		task := verify.Task{Losses: plan.Resyncing, EventReason: eventReason}
		in.Rebuild = fact.Known(verify.Advance(ctx, env, members, progress, task))
		plan = Decide(in)
	}
	plan.Rebuild = progress.Record()

	for _, action := range plan.Actions {
		if action.Kind.needsReread() {
			return confirmAndAct(ctx, env, snap, plan, action, build, journal)
		}
		node, _ := snap.Nodes.Get(action.Node)
		if err := act(ctx, env, snap, action.Kind, node); err != nil {
			return &plan, step.Fail(snap.Cluster, err)
		}
	}

	isRecorded := equality.Semantic.DeepEqual(plan.Lost, snap.Cluster.Status.LostNodes) &&
		equality.Semantic.DeepEqual(plan.Automatic.Status.Actions, snap.Cluster.Status.AutomaticRecovery.Actions)
	if len(plan.Actions) > 0 || !isRecorded {
		return &plan, outcome.Retry(step.WhenActed, "the recovery advanced") // later steps read the persisted records
	}

	out := metadatarepair.Run(ctx, env, snap)
	out.Incomplete = snap.RecoveringNode() != ""
	return &plan, out
}

// buildInput reads where the volumes of the nodes that are down are, and retains those that a replacement releases.
func buildInput(
	ctx context.Context, env step.Env, snap observe.Snapshot, layoutPlan layout.Plan, spares *localvolume.Spares,
) (Input, error) {
	retention, err := retainVolumes(ctx, env, snap)
	if err != nil {
		return Input{}, err
	}

	in := Input{
		Snapshot:        snap,
		Layout:          layoutPlan,
		Volumes:         locateVolumes(ctx, env.Live, snap),
		Retention:       retention,
		BlockedOffloads: findBlockedOffloads(ctx, env, snap),
		Permitted:       env.AutomaticRecovery,
		Started:         env.RecoveryStart.Time(ctx, env.Clock.Now()),
		Now:             env.Clock.Now(),
	}
	in.WithoutSpareVolume = findWithoutSpareVolume(ctx, env.Live, spares, in)
	in.Unplaceable = findUnplaceable(ctx, env.Live, in)
	return in, nil
}

// Report is Run during a suspension. It only reads.
func Report(ctx context.Context, env step.Env, snap observe.Snapshot) *Plan {
	return new(findLosses(Input{Snapshot: snap, Volumes: locateVolumes(ctx, env.Live, snap), Now: env.Clock.Now()}))
}

// RunRepairs is Run during a change of the replication factor, which waits for a node with a damaged database.
func RunRepairs(ctx context.Context, env step.Env, snap observe.Snapshot) (*Plan, outcome.Outcome) {
	snap = metadatarepair.WithUnschedulable(ctx, env.Live, snap)
	d := decision{Input: Input{Snapshot: snap, Now: env.Clock.Now()}, plan: Plan{Lost: snap.Cluster.Status.LostNodes}}
	d.plan.Rebuild = snap.Cluster.Status.Rebuild
	d.plan.Automatic.Status.Actions = snap.Cluster.Status.AutomaticRecovery.Actions
	d.reportRepairs()
	return &d.plan, metadatarepair.Run(ctx, env, snap)
}

// RefuseRunning marks the nodes that are declared lost but still run, so that the declaration does not apply to a later
// outage. It must also run while the cluster is suspended, blocked or migrating.
func RefuseRunning(ctx context.Context, env step.Env, snap observe.Snapshot) outcome.Outcome {
	for _, node := range snap.Nodes {
		if !mustRefuse(snap, node) {
			continue
		}
		if err := apply.Edit(ctx, env.Client, node.GarageNode, func(node *v1beta1.GarageNode) {
			node.Annotations[v1beta2.AnnotationLostSourceRefused] = "true"
		}, client.FieldOwner(env.Applier.Owner+"-recovery")); err != nil {
			return step.Fail(snap.Cluster, err)
		}
		env.Events.Warning(node.GarageNode, nil, eventReason, "Refuse",
			"The node is declared lost, but Garage reports it as up. The declaration does not apply to a later outage")
	}

	return refuseRunningRole(ctx, env, snap)
}

// prepare marks the PVCs of lost nodes, before any plan can allow their deletion, and deletes obsolete task Pods.
func prepare(ctx context.Context, env step.Env, snap observe.Snapshot) error {
	var errs []error
	for _, node := range snap.Nodes {
		errs = append(errs, recordLostPin(ctx, env, snap.Cluster, node))
		if snap.IsLost(node) {
			markErr := markPVCs(ctx, env, node)
			copyErr := copyDeclaration(ctx, env, node)
			errs = append(errs, markErr, copyErr)
		}
		if !keepsTaskPods(node) {
			errs = append(errs, env.DeletePodsExcept(ctx, node.TaskPods, nil))
		}
	}

	return errors.Join(errs...)
}

// keepsTaskPods reports whether the node still needs the Pod that prepares its data volume. If the node was stopped for
// that Pod, a failed one stays too. Another attempt would hide the failure, and stop the node again.
func keepsTaskPods(node observe.Node) bool {
	if _, deleted := deletedPVCs(node); len(deleted) > 0 {
		return false // Kubernetes keeps a deleted PVC for as long as any Pod mounts it
	}

	_, phase := node.ExclusiveTask(render.TaskResetDataLayout)
	isUnfinished := phase != "" && phase != corev1.PodSucceeded && !node.Ready()
	return node.Confirms(v1beta2.AnnotationAcceptDataVolumeLoss) && (node.LastCrash() != nil || isUnfinished)
}

func markPVCs(ctx context.Context, env step.Env, node observe.Node) error {
	volumes, _ := render.PVCs(node.GarageNode) // the names are valid even if other settings are not
	for _, volume := range volumes {
		pvc := &corev1.PersistentVolumeClaim{}
		err := env.Live.Get(ctx, client.ObjectKey{Namespace: node.GarageNode.Namespace, Name: volume.Name}, pvc)
		if err == nil && pvc.Annotations[v1beta2.AnnotationLostNodeID] == "" {
			err = apply.Edit(ctx, env.Client, pvc, func(pvc *corev1.PersistentVolumeClaim) {
				observe.MarkOutdated(pvc, observe.RecordedID(node.GarageNode))
			})
		}
		if client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("marking PVC %s as outdated: %w", volume.Name, err)
		}
	}

	return nil
}

// confirmAndAct takes an irreversible action as a transaction. The declaration of the loss, or status.lostNodes, is its
// journal.
func confirmAndAct(
	ctx context.Context, env step.Env, snap observe.Snapshot, plan Plan, action Action, build layout.Builder,
	journal step.Journal[Plan],
) (*Plan, outcome.Outcome) {
	var node observe.Node
	err := transaction.Run(ctx, transaction.Steps[step.Live[Input], Action]{
		Name:   "recovery action " + string(action.Kind),
		Action: action,
		Reread: step.Reread(env, snap, func(ctx context.Context, live observe.Snapshot) (Input, error) {
			return buildInput(ctx, env, live, layout.Decide(build(ctx, live)), &localvolume.Spares{})
		}),
		Decide: func(live step.Live[Input]) []Action { return Decide(live.Input).Actions },
		Act: func(ctx context.Context, live step.Live[Input]) error {
			node, _ = live.Nodes.Get(action.Node)
			if action.Kind == Accept || action.Kind == AcceptRole {
				plan.Lost = append(withRoom(plan.Lost, live.Nodes), lossRecord(action))
				if err := journal.Record(ctx, plan); err != nil {
					return &transaction.JournalError{Name: "the loss of " + action.Node, Cause: err}
				}
			}
			if action.Kind == AcceptRole {
				return nil // it has no GarageNode
			}
			return act(ctx, env, snap, action.Kind, node)
		},
	})
	if _, isUnrecorded := errors.AsType[*transaction.JournalError](err); isUnrecorded {
		return nil, step.Abort(err) // a later status write must not accept the loss without its events
	}
	if err != nil {
		return &plan, step.Fail(snap.Cluster, err)
	}

	if action.Kind == AcceptRole {
		env.Events.Action(snap.Cluster, nil, eventReason, string(AcceptRole),
			fmt.Sprintf("Recorded node %s as permanently lost", action.ID))
		env.Events.Discard(snap.Cluster, nil, declaredLost, observe.ReplicasOf(action.Node))
	}

	request := plan.Automatic.Request
	isRequest := slices.Contains([]Kind{Request, RequestRefill, Recreate}, action.Kind)
	if request != nil && request.Member == action.Node && isRequest {
		note := autorecovery.Note(*request)
		env.Events.Action(snap.Cluster, node.GarageNode, autorecovery.Reason, string(request.Action), note)
		plan.Automatic.Status = plan.Automatic.Requested(env.Clock.Now())
	}
	return &plan, outcome.Retry(step.WhenActed, "the recovery advanced")
}

// lossRecord returns the entry of status.lostNodes for Accept or AcceptRole.
func lossRecord(action Action) v1beta2.LostNode {
	record := v1beta2.LostNode{
		NodeID:             string(action.ID),
		GarageNodeName:     action.Node,
		KubernetesNodeName: action.Host,
		Step:               v1beta2.RecoveryFencing,
	}
	if action.Kind == AcceptRole {
		record.RemoveRole = new(true)
	}
	return record
}

func act(ctx context.Context, env step.Env, snap observe.Snapshot, kind Kind, node observe.Node) error {
	var (
		note string
		err  error
	)

	lost, cause := discards(snap, kind, node)
	switch kind {
	case Request:
		note = "Declared the node lost, because its Kubernetes Node or its metadata is gone"
		err = requestAutomatically(ctx, env, node, Replacement(node, automatic))
	case RequestRefill:
		note = "Declared the data volume lost, because it is empty or its PVC was deleted"
		refill := dataConsent(node)
		err = requestAutomatically(ctx, env, node, map[string]string{refill.Key: refill.Token})
	case Restart: // not counted as a recreation, because the policy restarts one Pod for each grace period
		note = "Restarted the Pod, to find out whether its disk is still empty"
		err = backing.DeletePod(ctx, env.Applier, node.Pod)
	case Withdraw:
		note = "Withdrew the automatic replacement, because its conditions no longer hold"
		err = consent.Spend(ctx, env.Client, node.GarageNode, RequestAnnotations()...)
	case DeletePVCs:
		note = "Deleted the PVCs of the lost node. Their PersistentVolumes are retained"
		err = deletePVCs(ctx, env, replacedPVCs(snap.Cluster, node))
	case Recreate:
		note = "Deleted the node in order to recreate it, because it stores no data and its Kubernetes Node is gone"
		err = deleteEmptyNode(ctx, env, node)
	case DeleteNode:
		note = "Deleted the GarageNode of the lost node"
		err = env.Applier.Delete(ctx, node.GarageNode, apply.At(node.GarageNode))
	case ClearRefusal:
		note = "The declaration of a loss was withdrawn"
		err = consent.Spend(ctx, env.Client, node.GarageNode, v1beta2.AnnotationLostSourceRefused)
	case AcceptRole: // has no GarageNode, so the caller reports it
	case Accept:
		note = fmt.Sprintf("Recorded node %s as permanently lost", observe.RecordedID(node.GarageNode))
	case Fence:
		note = "Stopped the workload of the lost node"
		err = node.Workload.Stop(ctx, env.Applier)
	case ReleasePVCs:
		note = "Finalized the deleted data PVCs"
		err = releasePVCs(ctx, env, node)
	case ResetDataLayout:
		note = "Started a Pod that prepares the empty data volume"
		err = startReset(ctx, env, snap, node)
	case StopForReset:
		note = "Stopped the node, so that another Pod can prepare the empty data volume"
		err = node.Workload.Stop(ctx, env.Applier)
	case Finish:
		note = "Restored the blocks of the lost data volume"
		err = consent.Spend(ctx, env.Client, node.GarageNode,
			v1beta2.AnnotationAcceptDataVolumeLoss, v1beta2.AnnotationAllowMissingData)
	}

	if err != nil {
		return fmt.Errorf("recovery action %s on %s: %w", kind, node.Name(), err)
	}

	env.Events.Action(node.GarageNode, nil, eventReason, string(kind), note)
	env.Events.Discard(node.GarageNode, nil, cause, lost)
	return nil
}

// releasePVCs also stops the workload, which a later reconcile recreates. The StatefulSet controller does not watch
// PVCs, and would otherwise retry only after a backoff of up to 16 minutes.
func releasePVCs(ctx context.Context, env step.Env, node observe.Node) error {
	if node.Workload != nil {
		if err := node.Workload.Stop(ctx, env.Applier); err != nil {
			return err
		}
	}

	_, deleted := deletedPVCs(node)
	for _, name := range deleted {
		if err := apply.Edit(ctx, env.Client, node.PVC(name), func(pvc *corev1.PersistentVolumeClaim) {
			controllerutil.RemoveFinalizer(pvc, v1beta2.FinalizerClaim)
			controllerutil.RemoveFinalizer(pvc, v1beta2.FinalizerStorageRollout)
		}); err != nil {
			return err
		}
	}
	return nil
}

func startReset(ctx context.Context, env step.Env, snap observe.Snapshot, node observe.Node) error {
	if env.OperatorImage == "" {
		return errors.New("set --operator-image on the operator")
	}
	pod := render.ResetDataLayoutPod(node.GarageNode, node.Pod, snap.Rendered[node.Name()].PodMetadata, env.OperatorImage)
	_, err := env.Applier.Apply(ctx, node.GarageNode, pod)
	return err
}
