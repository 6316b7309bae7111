package deletion

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/undelete"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reclaim"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// Cancel cancels a pending deletion once the manifest is applied again. Its outcome is then outcome.Wait. It needs no
// observation, so that it can run before the slow steps.
//
// If the API server refuses the new NatsCluster, the outcome reports that and continues, so that the servers are still
// maintained and the deletion can still finish.
func Cancel(ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster) outcome.Outcome {
	if env.DryRun || cluster.DeletionTimestamp.IsZero() ||
		!controllerutil.ContainsFinalizer(cluster, v1beta1.FinalizerJetStreamData) ||
		metav1.HasAnnotation(cluster.ObjectMeta, v1beta1.AnnotationForceDelete) {
		return outcome.Continue()
	}
	canceller := undelete.Canceller{
		Client: env.Client, Events: env.Events,
		Finalizer: v1beta1.FinalizerJetStreamData, Annotation: v1beta1.AnnotationDeletionPending,
	}
	if requested, err := canceller.IsRequested(ctx, cluster); !requested {
		return step.Fail(cluster, err)
	}
	if err := canceller.Check(ctx, cluster); err != nil {
		return outcome.Continue().Reporting(v1beta1.ReasonReconcileFailed, fmt.Sprintf("The deletion cannot be "+
			"cancelled. To keep the servers, run kubectl delete natscluster %s -n %s --cascade=orphan, and apply the "+
			"manifest again. Creating the NatsCluster was refused: %v", cluster.Name, cluster.Namespace, err))
	}
	err := reclaim.Orphan(ctx, env, cluster)
	if err == nil {
		err = canceller.Replace(ctx, cluster)
	}
	if err != nil {
		return step.Fail(cluster, err)
	}
	return outcome.Wait("the cancelled deletion")
}
