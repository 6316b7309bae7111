package webhook

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
)

func clusterValidator() validator[*v1beta2.GarageCluster] {
	return func(_ context.Context, cluster *v1beta2.GarageCluster) error { return validateCluster(cluster) }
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
	return func(ctx context.Context, node *v1beta1.GarageNode) error {
		if node.InPool() {
			return validatePoolMember(ctx, reader, node)
		}
		var cluster v1beta2.GarageCluster
		key := client.ObjectKey{Namespace: node.Namespace, Name: node.Spec.ClusterRef.Name}
		if reader.Get(ctx, key, &cluster) == nil && validateCluster(&cluster) == nil {
			return render.NodeExtras(&cluster, node).Validate()
		}
		own := render.NodeExtras(&v1beta2.GarageCluster{}, node)
		own.Ports, own.UnknownVolumes = nil, node.Spec.ExtraVolumes == nil
		return own.Validate()
	}
}

// A validator returns the first problem of an object.
type validator[T client.Object] func(context.Context, T) error

// ValidateCreate implements admission.Validator.
func (v validator[T]) ValidateCreate(ctx context.Context, object T) (admission.Warnings, error) {
	return poolWarnings(nil, object), v(ctx, object)
}

// ValidateUpdate implements admission.Validator. A problem that the object already had is only a warning, so that an
// object admitted without the webhook can still be edited and finalized.
func (v validator[T]) ValidateUpdate(ctx context.Context, old, object T) (admission.Warnings, error) {
	problem := v(ctx, object)
	if problem == nil {
		return poolWarnings(old, object), nil
	}
	if previous := v(ctx, old); previous == nil || previous.Error() != problem.Error() {
		return nil, problem
	}
	return admission.Warnings{problem.Error()}, nil
}

// ValidateDelete implements admission.Validator.
func (validator[T]) ValidateDelete(context.Context, T) (admission.Warnings, error) { return nil, nil }
