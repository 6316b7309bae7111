package workload

import (
	"context"
	"errors"
	"slices"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// syncGateways creates, updates and deletes the GarageNodes and Service of spec.gateway, and deletes an unwanted
// PodDisruptionBudget. The finalizer of a deleted gateway waits for the removal of its role.
func syncGateways(ctx context.Context, env step.Env, snap observe.Snapshot) error {
	var errs []error
	names := render.GatewayNames(snap.Cluster)
	for _, desired := range snap.Plan.Gateways() {
		if current, exists := snap.Nodes.Get(desired.Name); exists && !neverStarted(snap, current) {
			desired.Spec.Storage = startedStorage(desired, current)
		}
		errs = append(errs, applyNode(ctx, env, snap, desired, Plan{Add: names}))
	}

	for _, node := range surplusGateways(snap) {
		if metav1.IsControlledBy(node.GarageNode, snap.Cluster) {
			errs = append(errs, releaseGateway(ctx, env, snap.Cluster, node))
		}
	}

	shared := metav1.ObjectMeta{Namespace: snap.Cluster.Namespace, Name: render.GatewayName(snap.Cluster.Name)}
	services := slices.DeleteFunc(gatewayObjects(snap), isBudget) // package evictions applies the budget
	errs = append(errs, env.Applier.ApplyAll(ctx, snap.Cluster, services, &corev1.Service{ObjectMeta: shared}))
	return errors.Join(errs...)
}

// surplusGateways returns the gateways that spec.gateway does not ask for, including the user's own.
func surplusGateways(snap observe.Snapshot) observe.Nodes {
	names := render.GatewayNames(snap.Cluster)
	return slices.DeleteFunc(slices.Clone(snap.Nodes), func(node observe.Node) bool {
		return !node.Gateway() || node.GarageNode.DeletionTimestamp != nil || slices.Contains(names, node.Name())
	})
}

// gatewayObjects returns the Service and budget for the desired gateways and the user's own that have a Pod.
func gatewayObjects(snap observe.Snapshot) []client.Object {
	count := int32(len(render.GatewayNames(snap.Cluster)))
	for _, node := range surplusGateways(snap) {
		if !metav1.IsControlledBy(node.GarageNode, snap.Cluster) && !node.External() {
			count++
		}
	}
	return snap.Plan.GatewayObjects(count)
}

// GatewayBudget is like Budget, for the gateways.
func GatewayBudget(snap observe.Snapshot) *policyv1.PodDisruptionBudget {
	return budgetIn(gatewayObjects(snap))
}

// startedStorage returns the storage of a gateway that has started. Only its PVC's mutable settings change.
func startedStorage(desired *v1beta1.GarageNode, current observe.Node) *v1beta1.NodeStorage {
	storage := current.GarageNode.Spec.Storage.DeepCopy()
	wanted := desired.Spec.Storage.Metadata
	if storage != nil && storage.Metadata.Size != nil {
		storage.Metadata.Labels = wanted.Labels
		storage.Metadata.Annotations = wanted.Annotations
		storage.Metadata.VolumeAttributesClassName = wanted.VolumeAttributesClassName
	}
	return storage
}

// gatewayWarnings reports the gateways that keep a volume other than the one in the spec.
func gatewayWarnings(snap observe.Snapshot) []string {
	var names []string
	for _, desired := range snap.Plan.Gateways() {
		current, exists := snap.Nodes.Get(desired.Name)
		if !exists || neverStarted(snap, current) {
			continue
		}
		if !equality.Semantic.DeepEqual(startedStorage(desired, current), desired.Spec.Storage) {
			names = append(names, desired.Name)
		}
	}

	if len(names) == 0 {
		return nil
	}
	return []string{"The new spec.gateway.metadata applies only to new gateways, not to " + msgfmt.Names(names)}
}

// releaseGateway deletes a gateway that the spec no longer includes, or hands it to the user under the Manual policy.
// This is no transaction, because the Pod runs until the finalizer of the GarageNode stops it in one.
func releaseGateway(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster, node observe.Node) error {
	switch {
	case cluster.Spec.LayoutPolicy == v1beta2.LayoutPolicyManual:
		return eject(ctx, env, cluster, node.GarageNode)
	case node.IsSuspended():
		return nil
	}

	if err := env.Applier.Delete(ctx, node.GarageNode, apply.At(node.GarageNode)); err != nil {
		return err
	}

	env.Events.Action(cluster, node.GarageNode, "NodeDismissed", "Delete", "Deleted gateway "+node.Name())
	return nil
}
