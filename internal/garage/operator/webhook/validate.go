package webhook

import (
	"context"
	"errors"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
)

func clusterValidator(reader client.Reader) validator[*v1beta2.GarageCluster] {
	return validator[*v1beta2.GarageCluster]{
		check: func(_ context.Context, cluster *v1beta2.GarageCluster) error { return validateCluster(cluster) },
		ineffective: func(ctx context.Context, cluster *v1beta2.GarageCluster) []string {
			return render.IneffectiveSettings(cluster, mayHaveStatefulNodes(ctx, reader, cluster))
		},
	}
}

// mayHaveStatefulNodes sends a request only for a cluster with pools, because the answer matters only there.
func mayHaveStatefulNodes(ctx context.Context, reader client.Reader, cluster *v1beta2.GarageCluster) bool {
	if len(cluster.Spec.Storage.NodeLocalPools) == 0 {
		return true
	}

	var nodes v1beta1.GarageNodeList
	if err := reader.List(ctx, &nodes, client.InNamespace(cluster.Namespace)); err != nil {
		return true
	}

	return slices.ContainsFunc(nodes.Items, func(node v1beta1.GarageNode) bool {
		return node.Spec.ClusterRef.Name == cluster.Name && render.IsStatefulStorage(&node)
	})
}

func validateCluster(cluster *v1beta2.GarageCluster) error {
	for _, extras := range render.ClusterExtras(cluster) {
		if err := extras.Validate(); err != nil {
			return err
		}
	}
	return render.ValidatePools(cluster)
}

// nodeValidator checks a node together with the lists that it inherits. If its GarageCluster is unreadable or invalid,
// only the node's own lists are checked, so that the two objects can be applied in any order.
func nodeValidator(reader client.Reader) validator[*v1beta1.GarageNode] {
	check := func(ctx context.Context, node *v1beta1.GarageNode) error {
		if namespace := node.Spec.ClusterRef.Namespace; namespace != "" && namespace != node.Namespace {
			return errors.New("spec.clusterRef.namespace: a GarageNode must be in the namespace of its GarageCluster")
		}
		if node.InPool() {
			return validatePoolMember(ctx, reader, node)
		}

		var cluster v1beta2.GarageCluster
		key := client.ObjectKey{Namespace: node.Namespace, Name: node.Spec.ClusterRef.Name}
		if err := reader.Get(ctx, key, &cluster); err == nil && validateCluster(&cluster) == nil {
			return render.NodeExtras(&cluster, node).Validate()
		}

		own := render.NodeExtras(&v1beta2.GarageCluster{}, node)
		own.Ports = nil
		own.UnknownVolumes = node.Spec.ExtraVolumes == nil
		return own.Validate()
	}

	return validator[*v1beta1.GarageNode]{
		check: check,
		ineffective: func(_ context.Context, node *v1beta1.GarageNode) []string {
			return render.IneffectiveNodeSettings(node)
		},
	}
}

// A validator rejects or warns about an object.
type validator[T client.Object] struct {
	// check returns the first problem.
	check func(context.Context, T) error
	// ineffective describes the settings that have no effect.
	ineffective func(context.Context, T) []string
}

// ValidateCreate implements admission.Validator.
func (v validator[T]) ValidateCreate(ctx context.Context, object T) (admission.Warnings, error) {
	warnings := append(poolWarnings(nil, object), v.ineffective(ctx, object)...)
	return warnings, v.check(ctx, object)
}

// ValidateUpdate implements admission.Validator. A problem that the object already had is only a warning, so that an
// object admitted without the webhook can still be edited and finalized.
func (v validator[T]) ValidateUpdate(ctx context.Context, old, object T) (admission.Warnings, error) {
	problem := v.check(ctx, object)
	if problem == nil {
		return append(poolWarnings(old, object), v.ineffective(ctx, object)...), nil
	}
	if previous := v.check(ctx, old); previous == nil || previous.Error() != problem.Error() {
		return nil, problem
	}
	return admission.Warnings{problem.Error()}, nil
}

// ValidateDelete implements admission.Validator.
func (validator[T]) ValidateDelete(context.Context, T) (admission.Warnings, error) { return nil, nil }
