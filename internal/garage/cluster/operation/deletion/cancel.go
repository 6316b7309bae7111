package deletion

import (
	"context"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/canceldeletion"
)

// AllowCancellation lets a later apply cancel the deletion of a GarageCluster. Call it when the deletion has to wait.
func AllowCancellation(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster) error {
	return newCanceller(env).Mark(ctx, cluster)
}

// followApply marks a GarageCluster before its teardown acts. If its manifest is applied again, the teardown deletes no
// further PVC. followApply then creates the GarageCluster again in place of the last action, and returns true. The new
// GarageCluster starts on the remaining PVCs.
func followApply(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster, plan Plan) (bool, error) {
	switch {
	case cluster == nil:
		return false, nil
	case plan.Action != nil && plan.Action.Kind == FinalizeCluster:
		return newCanceller(env).Cancel(ctx, env.Live, cluster)
	}
	return false, AllowCancellation(ctx, env, cluster)
}

// isApplied reports whether the manifest of a deleted GarageCluster was applied again, which ends the consent that its
// retention policy gave.
func isApplied(cluster *v1beta2.GarageCluster) bool {
	return canceldeletion.Canceller{Annotation: v1beta1.AnnotationDeletionPending}.IsRequested(cluster)
}

func newCanceller(env step.Env) canceldeletion.Canceller {
	return canceldeletion.Canceller{
		Client:     env.Client,
		Events:     env.Events,
		Finalizer:  v1beta2.FinalizerGarageCluster,
		Annotation: v1beta1.AnnotationDeletionPending,
	}
}
