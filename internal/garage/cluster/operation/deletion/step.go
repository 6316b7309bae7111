package deletion

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/transaction"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Result is the plan of the deletion step and its consequences for later steps.
type Result struct {
	Plan Plan
	// KeepRunning is the set of deleted nodes that must run until they are drained.
	KeepRunning map[string]bool
	// Removing names the node that the step acted on. It may no longer exist, so its status must not be written.
	Removing string
}

// Run adds missing finalizers and takes at most one action to finalize a deleted node.
func Run(ctx context.Context, env step.Env, snap observe.Snapshot) (Result, outcome.Outcome) {
	build := func(ctx context.Context, snap observe.Snapshot) (Observed, error) { return collect(ctx, env, snap) }
	current, err := build(ctx, snap)
	if err != nil {
		return Result{}, step.Fail(snap.Cluster, err)
	}

	reread := step.Reread(env, snap, build)
	actor := newActor(env.Applier, env.Clock.Now(), func(ctx context.Context) (Observed, error) {
		live, err := reread(ctx)
		return live.Input, err
	})

	plan := Decide(current.Input)
	if err := actor.Guard(ctx, current.Objects, plan.Guards); err != nil {
		return Result{}, step.Fail(snap.Cluster, err)
	}

	result := Result{Plan: plan, KeepRunning: current.Input.KeepRunning()}
	if plan.Action == nil {
		return result, outcome.Continue()
	}

	err = actAndEmit(ctx, env, actor, current, *plan.Action)
	if err == nil || errors.Is(err, transaction.ErrStale) {
		result.Removing = plan.Action.Node
	}
	if err != nil {
		return result, step.Fail(snap.Cluster, err)
	}
	return result, outcome.Retry(step.WhenActed, "a node is being finalized")
}

// maxTeardownActions bounds the work of one reconcile.
const maxTeardownActions = 64

// TearDown finalizes a GarageCluster that is being deleted, or the nodes of one that no longer exists. It reads
// only live objects and never queries Garage.
func TearDown(ctx context.Context, env step.Env, key client.ObjectKey) outcome.Outcome {
	actor := teardownActor(env, key, env.Clock.Now())
	for range maxTeardownActions {
		seen, err := actor.Reread(ctx)
		if err != nil {
			return outcome.Failed(err)
		}

		in := seen.Input
		if in.Cluster != nil && !in.Cluster.Deleting {
			return outcome.Retry(step.WhenBusy, "the GarageCluster exists and is not being deleted")
		}

		plan := Decide(in)
		isCancelled, err := followApply(ctx, env, seen.Objects.Cluster, plan)
		switch {
		case err != nil:
			return step.Fail(seen.Objects.Cluster, err)
		case isCancelled:
			return outcome.Continue()
		case plan.Action == nil && in.Cluster == nil && len(plan.Stopping) == 0:
			return outcome.Continue() // watches report any later change to the nodes
		case plan.Action == nil:
			return step.Block(wait.Operation{Name: Operation}.Running(plan.Waits(key.Namespace)...)...)
		}

		if err := actAndEmit(ctx, env, actor, seen, *plan.Action); err != nil {
			return step.Fail(cmp.Or(seen.Objects.Cluster, &v1beta2.GarageCluster{}), err)
		}
		if plan.Action.Kind == FinalizeCluster {
			return outcome.Continue()
		}
	}

	return outcome.Retry(step.WhenActed, "the cluster is being deleted")
}

func teardownActor(env step.Env, key client.ObjectKey, now time.Time) *Actor {
	return newActor(env.Applier, now, func(ctx context.Context) (Observed, error) {
		var (
			snap    observe.Snapshot
			cluster v1beta2.GarageCluster
		)

		err := env.Live.Get(ctx, key, &cluster)
		switch {
		case err == nil:
			snap.Cluster = &cluster
		case !apierrors.IsNotFound(err):
			return Observed{}, fmt.Errorf("reading GarageCluster %s: %w", key, err)
		}

		cluster.Namespace = key.Namespace
		cluster.Name = key.Name
		snap.Nodes, err = observe.Read(ctx, env.Live, env.Backing, &cluster)
		if err != nil {
			return Observed{}, err
		}
		return collect(ctx, env, snap)
	})
}

func newActor(applier *apply.Applier, now time.Time, read func(context.Context) (Observed, error)) *Actor {
	return &Actor{Applier: applier, Now: metav1.NewTime(now), Reread: read}
}

func actAndEmit(ctx context.Context, env step.Env, actor *Actor, seen Observed, action Action) error {
	if err := actor.Act(ctx, action); err != nil {
		return err
	}

	objects := seen.Objects
	if action.Kind == FinalizeCluster {
		env.Events.Action(objects.Cluster, nil, "ClusterRemoval", string(action.Kind),
			"Removed the finalizer from the GarageCluster")
		return nil
	}

	notes := map[Kind]string{
		Mark:         "Marked the node for teardown because its GarageCluster was deleted",
		DeleteNode:   "Deleted the GarageNode together with its GarageCluster",
		Stop:         "Stopped the node's workload",
		DeletePVC:    "Deleted PVC " + action.PVC + " according to its retention policy",
		FinalizePVC:  "Removed the finalizers from PVC " + action.PVC,
		FinalizeNode: "Removed the finalizer from the GarageNode",
	}

	note := notes[action.Kind]
	node, _ := objects.Nodes.Get(action.Node)
	env.Events.Action(node.GarageNode, node.PVC(action.PVC), "NodeRemoval", string(action.Kind), note)
	lost, consent := seen.Input.Discards(action)
	env.Events.Discard(node.GarageNode, node.PVC(action.PVC), consent, lost)
	return nil
}

// collect builds the input. snap.Cluster is nil if the GarageCluster no longer exists.
func collect(ctx context.Context, env step.Env, snap observe.Snapshot) (Observed, error) {
	var in Input
	if cluster := snap.Cluster; cluster != nil {
		in.Cluster = &Cluster{
			UID:      string(cluster.UID),
			Engine:   string(render.Engine(cluster)),
			Guarded:  controllerutil.ContainsFinalizer(cluster, v1beta2.FinalizerGarageCluster),
			Deleting: cluster.MayTearDown(),
		}

		var err error
		in.Cluster.Orphaning, err = Orphaning(ctx, env.Live, cluster)
		if err != nil {
			return Observed{}, err
		}

		in.Cluster.Deleting = in.Cluster.Deleting || in.Cluster.Orphaning
	}

	nodes := slices.Clone(snap.Nodes)
	errs := make([]error, len(nodes))
	observe.ForEach(len(nodes), func(i int) { errs[i] = addUnlabelled(ctx, env, &nodes[i]) })
	if err := cmp.Or(errs...); err != nil {
		return Observed{}, err
	}

	for i := range nodes {
		built := buildNode(snap.Cluster, nodes[i], snap.Processes.Verified(nodes[i]))
		var err error
		built.Orphaning, err = isOrphaningNode(ctx, env, nodes[i])
		if err != nil {
			return Observed{}, err
		}

		deleted := deletedPVCs(snap.Cluster, nodes[i], built.Orphaning)
		built.Unconfirmed, err = unconfirmedPVCs(ctx, env.Live, nodes[i], deleted)
		if err != nil {
			return Observed{}, err
		}

		built.Release = nodes[i].Release(deleted...).Remedy(
			"To keep the data, first set persistentVolumeReclaimPolicy of its PersistentVolume to Retain. Then continue")
		built.Unreachable = snap.Processes.Unreachable(built.ID, env.Clock.Now())
		if nodes[i].Gateway() {
			built.Gateway = true
			built.DeletePVCs = true
			built.RolePending = pendingGatewayRole(snap, nodes[i])
		}

		in.Nodes = append(in.Nodes, built)
	}

	return Observed{Input: in, Objects: Objects{Cluster: snap.Cluster, Nodes: nodes}}, nil
}

// deletedPVCs returns the node's PVCs that the finalizer still keeps, and that were deleted before the GarageCluster or
// belong to an orphaned workload.
func deletedPVCs(cluster *v1beta2.GarageCluster, node observe.Node, orphaning bool) (names []string) {
	for _, pvc := range node.ManagedPVCs() {
		earlier := cluster != nil && pvc.DeletionTimestamp.Before(cluster.DeletionTimestamp)
		orphaned := orphaning && pvc.DeletionTimestamp != nil
		if (earlier || orphaned) && slices.Contains(pvc.Finalizers, v1beta2.FinalizerClaim) {
			names = append(names, pvc.Name)
		}
	}
	return names
}

// unconfirmedPVCs returns Node.Unconfirmed. The deletion of a namespace is consent to delete all PVCs in it.
func unconfirmedPVCs(ctx context.Context, live client.Reader, node observe.Node, deleted []string) ([]string, error) {
	names := slices.DeleteFunc(slices.Clone(deleted), func(name string) bool {
		return node.Release(name).Given()
	})
	if len(names) == 0 {
		return nil, nil
	}

	var namespace corev1.Namespace
	err := live.Get(ctx, client.ObjectKey{Name: node.GarageNode.Namespace}, &namespace)
	if err != nil {
		return nil, err
	}
	if namespace.DeletionTimestamp != nil {
		return nil, nil
	}
	return names, nil
}

// pendingGatewayRole explains why the layout still needs a deleted gateway, or returns "". A running gateway stays
// until the layout has synced, because it may have a recent bucket or key change that the storage nodes lack.
func pendingGatewayRole(snap observe.Snapshot, node observe.Node) string {
	newest := snap.Newest()
	for _, site := range snap.Sites {
		if view, _ := site.View.Get(); view.Layout.Version >= newest.Layout.Version {
			newest = view
		}
	}

	id := observe.RecordedID(node.GarageNode)
	switch {
	case observe.NeverInLayout(node.GarageNode.Status):
		return ""
	case newest.Layout.Version == 0:
		return "cannot determine whether the gateway has a layout role, because no node reports a layout"
	case adminapi.HasRole(newest.Layout.Roles, id):
		return "the gateway's layout role has not been removed yet. See the GarageCluster's status.layoutDiagnosis"
	case newest.SeesUp(id) && !layout.Settled(newest.History):
		return "the layout without the gateway is still syncing"
	}

	return ""
}

// addUnlabelled finds a workload or PVCs that have lost their labels, and would otherwise never be finalized.
func addUnlabelled(ctx context.Context, env step.Env, node *observe.Node) error {
	if node.Workload == nil && !node.External() {
		var err error
		node.Workload, err = env.Backing.Find(ctx, env.Live, node.GarageNode)
		if err != nil {
			return err
		}
	}

	for _, name := range render.ManagedPVCNames(node.GarageNode) {
		if node.PVC(name) != nil {
			continue
		}

		var pvc corev1.PersistentVolumeClaim
		err := env.Live.Get(ctx, client.ObjectKey{Namespace: node.GarageNode.Namespace, Name: name}, &pvc)
		switch {
		case client.IgnoreNotFound(err) != nil:
			return fmt.Errorf("reading PVC %s: %w", name, err)
		case slices.Contains(pvc.Finalizers, v1beta2.FinalizerClaim):
			node.PVCs = append(slices.Clip(node.PVCs), pvc)
		}
	}

	return nil
}

func buildNode(cluster *v1beta2.GarageCluster, node observe.Node, response fact.Fact[observe.Process]) Node {
	object := node.GarageNode
	built := Node{
		Name:         object.Name,
		Namespace:    object.Namespace,
		External:     node.Unobserved(),
		ID:           observe.RecordedID(object),
		Guarded:      controllerutil.ContainsFinalizer(object, v1beta2.FinalizerGarageNode),
		Deleting:     object.DeletionTimestamp != nil,
		Marked:       object.Status.TeardownSince != nil,
		EverInLayout: !observe.NeverInLayout(object.Status),
		HasPod:       node.Pod != nil,
		HasWorkload:  node.Workload != nil,
		Proof:        drain.ProvedNodeID(cluster, object.Status),
		UserMetadata: object.InPool() || ptr.Deref(object.Spec.Storage, v1beta1.NodeStorage{}).Metadata.ExistingClaim != "",
		OwnsWorkload: object.Spec.Storage != nil,
		Ephemeral:    node.Pod != nil && render.EphemeralVolume(node.Pod.Spec) != "",
		Abandon:      node.Abandon().Remedy("If it is permanently lost, accept the loss of any data stored only there"),
		LossAccepted: observe.AllowsMissingData(object),
		Layout:       fact.Unknown[adminapi.Layout](response.Why()),
	}

	owner := metav1.GetControllerOf(object)
	if owner != nil && owner.Kind == v1beta2.KindGarageCluster {
		built.Owned = cluster != nil && owner.UID == cluster.UID
		built.Orphaned = !built.Owned
	}

	if cluster != nil {
		lost, _ := observe.LostRecord(cluster, built.ID)
		built.Recovery = lost.Step
		built.Draining = node.DrainRequested() || observe.IsSurplus(cluster, object) || cluster.IsRetiring()
		scaledDown := isScaledDown(cluster, object, built.Proved())
		built.DeletePVCs = !alwaysRetains(cluster, node, built) && render.DeletesPVCs(cluster, scaledDown)
	}

	if process, known := response.Get(); known {
		built.Layout = fact.Known(process.Layout)
	}

	for _, pvc := range node.ManagedPVCs() {
		built.PVCs = append(built.PVCs, PVC{
			Name:       pvc.Name,
			Deleting:   pvc.DeletionTimestamp != nil,
			ClusterUID: pvc.Annotations[v1beta2.AnnotationClusterUID],
			Engine:     pvc.Annotations[v1beta2.AnnotationDatabaseEngine],
			Guarded:    slices.Contains(pvc.Finalizers, v1beta2.FinalizerClaim),
			Recorded:   slices.Contains(object.Status.ManagedPVCs, v1beta1.ManagedPVC{Name: pvc.Name, UID: pvc.UID}),
			Outdated:   pvc.Annotations[v1beta2.AnnotationLostNodeID] != "",
			Older:      pvc.CreationTimestamp.Before(&object.CreationTimestamp),
		})
	}

	return built
}

// alwaysRetains reports whether the node was lost or cycled, or its cluster's deletion was cancelled. The retention
// policy then does not apply.
func alwaysRetains(cluster *v1beta2.GarageCluster, node observe.Node, built Node) bool {
	lost := built.recordedAsLost() || built.abandoned()
	cycled := node.CycleRequested() && cluster.DeletionTimestamp == nil
	return lost || cycled || isApplied(cluster)
}

// isScaledDown reports whether whenScaled, rather than whenDeleted, applies to the node's PVCs. Deleting the
// cluster requires no drain proof, and a partly drained node may have the only replica of some data. So whenScaled
// then applies only to a node that was already drained and deleted.
func isScaledDown(cluster *v1beta2.GarageCluster, node *v1beta1.GarageNode, drained bool) bool {
	deletedFirst := drained && node.DeletionTimestamp.Before(cluster.DeletionTimestamp)
	return observe.IsSurplus(cluster, node) && (cluster.DeletionTimestamp == nil || deletedFirst)
}
