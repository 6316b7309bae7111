package deletion

import (
	"context"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/canceldeletion"
)

// followApply marks a GarageCluster whose teardown waits. If its manifest is applied after that, followApply creates it
// again in place of the teardown's last action, and returns true. The new GarageCluster starts on the remaining PVCs.
func followApply(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster, plan Plan) (bool, error) {
	canceller := canceldeletion.Canceller{
		Client:     env.Client,
		Events:     env.Events,
		Finalizer:  v1beta2.FinalizerGarageCluster,
		Annotation: v1beta1.AnnotationDeletionPending,
	}

	switch {
	case cluster == nil:
		return false, nil
	case plan.Action == nil:
		return false, canceller.Mark(ctx, cluster)
	case plan.Action.Kind == FinalizeCluster:
		return canceller.Cancel(ctx, env.Live, cluster)
	}
	return false, nil
}
