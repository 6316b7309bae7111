package workload

import (
	"context"
	"errors"
	"slices"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// syncGateways creates, updates and deletes the GarageNodes, Service and PodDisruptionBudget of spec.gateway. The
// finalizer of a deleted gateway waits for the removal of its role.
func syncGateways(ctx context.Context, env step.Env, snap observe.Snapshot) error {
	var errs []error
	names := render.GatewayNames(snap.Cluster)
	for _, desired := range snap.Plan.Gateways() {
		if current, exists := snap.Nodes.Get(desired.Name); exists && !neverStarted(snap, current) {
			desired.Spec.Storage = startedStorage(desired, current)
		}
		errs = append(errs, applyNode(ctx, env, snap, desired, Plan{Add: names}))
	}
	count := int32(len(names))
	for _, node := range snap.Nodes {
		switch object := node.GarageNode; {
		case !node.Gateway() || object.DeletionTimestamp != nil || slices.Contains(names, object.Name):
		case !metav1.IsControlledBy(object, snap.Cluster):
			count++
		default:
			errs = append(errs, releaseGateway(ctx, env, snap.Cluster, node))
		}
	}
	shared := metav1.ObjectMeta{Namespace: snap.Cluster.Namespace, Name: render.GatewayName(snap.Cluster.Name)}
	return errors.Join(append(errs, env.Applier.ApplyAll(ctx, snap.Cluster, snap.Plan.GatewayObjects(count),
		&corev1.Service{ObjectMeta: shared}, &policyv1.PodDisruptionBudget{ObjectMeta: shared}))...)
}

// startedStorage returns the storage of a gateway that has started. Only its PVC's labels and annotations change.
func startedStorage(desired *v1beta1.GarageNode, current observe.Node) *v1beta1.NodeStorage {
	storage, wanted := current.GarageNode.Spec.Storage.DeepCopy(), desired.Spec.Storage.Metadata
	if storage != nil && storage.Metadata.Size != nil {
		storage.Metadata.Labels, storage.Metadata.Annotations = wanted.Labels, wanted.Annotations
	}
	return storage
}

// gatewayWarnings reports the gateways that keep a volume other than the one in the spec.
func gatewayWarnings(snap observe.Snapshot) []string {
	var names []string
	for _, desired := range snap.Plan.Gateways() {
		if current, exists := snap.Nodes.Get(desired.Name); exists && !neverStarted(snap, current) &&
			!equality.Semantic.DeepEqual(startedStorage(desired, current), desired.Spec.Storage) {
			names = append(names, desired.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return []string{"The new spec.gateway.metadata applies only to new gateways, not to " + msgfmt.Names(names)}
}

// releaseGateway deletes a gateway that the spec no longer includes, or hands it to the user under the Manual policy.
func releaseGateway(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster, node observe.Node) error {
	switch {
	case cluster.Spec.LayoutPolicy == v1beta2.LayoutPolicyManual:
		return eject(ctx, env, cluster, node.GarageNode)
	case node.Suspended() != "":
		return nil
	}
	if err := env.Applier.Delete(ctx, node.GarageNode, apply.At(node.GarageNode)); err != nil {
		return err
	}
	env.Events.Action(cluster, node.GarageNode, "NodeDismissed", "Delete", "Deleted gateway "+node.Name())
	return nil
}
