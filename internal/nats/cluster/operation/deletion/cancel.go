package deletion

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/canceldeletion"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload/reclaim"
)

// gateCancelled waits for the API server to accept the NatsCluster that replaces one whose deletion is cancelled.
var gateCancelled = wait.Gate{
	Name: "DeletionCancellable", Patience: wait.Brief, Reason: v1beta1.ReasonReconcileFailed,
}

// Cancel cancels a pending deletion once the manifest is applied again. Its outcome is then outcome.Wait. It needs no
// observation, so that it can run before the slow steps.
//
// If the API server refuses the new NatsCluster, the outcome reports that and continues, so that the servers are still
// maintained and the deletion can still finish.
func Cancel(ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster) outcome.Outcome {
	hasFinalizer := controllerutil.ContainsFinalizer(cluster, v1beta1.FinalizerJetStreamData)
	isPending := !cluster.DeletionTimestamp.IsZero() && hasFinalizer
	if env.DryRun || !isPending || isForced(cluster) {
		return outcome.Continue()
	}

	canceller := canceldeletion.Canceller{
		Client:     env.Client,
		Events:     env.Events,
		Finalizer:  v1beta1.FinalizerJetStreamData,
		Annotation: v1beta1.AnnotationDeletionPending,
	}

	requested, err := canceller.PollRequest(ctx, cluster)
	if err != nil {
		return step.Fail(cluster, err)
	}
	if !requested {
		return outcome.Continue()
	}
	if err := canceller.Check(ctx, cluster); err != nil {
		return outcome.Continue().With(gateCancelled.Closedf(
			"The deletion cannot be cancelled. Creating the NatsCluster was refused: %v", err).With(
			wait.Do("To keep the servers, orphan them and apply the manifest again",
				wait.Kubectl("delete", cluster, "--cascade=orphan")...)))
	}

	if err := reclaim.Orphan(ctx, env, cluster); err != nil {
		return step.Fail(cluster, err)
	}
	if err := canceller.Replace(ctx, cluster); err != nil {
		return step.Fail(cluster, err)
	}
	return outcome.Wait("the cancelled deletion")
}
