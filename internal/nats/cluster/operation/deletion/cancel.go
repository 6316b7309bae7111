package deletion

import (
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/canceldeletion"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload/reclaim"
)

// gateCancelled waits for Kubernetes to release the objects of a NatsCluster whose deletion is cancelled, and to accept
// its successor.
var gateCancelled = wait.Gate{
	Name: "DeletionCancellable", Patience: wait.Brief, Reason: v1beta1.ReasonReconcileFailed,
}

// gateChecked waits for the API server to accept or refuse the successor of a NatsCluster whose deletion is
// cancelled.
var gateChecked = wait.Gate{Name: "SuccessorChecked", Patience: wait.Brief, Reason: v1beta1.ReasonReconcileFailed}

// Cancel cancels a pending deletion once the manifest is applied again. Its outcome is then outcome.Wait. It needs no
// observation, so that it can run before the slow steps.
//
// If the API server does not accept the new NatsCluster, the outcome reports that and continues, so that the servers
// are still maintained. After a refusal the deletion can still finish. Run needs the outcome for other errors.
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

	if err := canceller.Mark(ctx, cluster); err != nil {
		return step.Fail(cluster, err)
	}
	if !canceller.IsRequested(cluster) {
		return outcome.Continue()
	}

	err := canceller.Check(ctx, cluster)
	if apply.IsRefusal(err) {
		return outcome.Continue().With(gateCancelled.Closedf(
			"The deletion cannot be cancelled. Creating the NatsCluster was refused: %v", err).With(
			wait.Do("To keep the servers, orphan them and apply the manifest again",
				wait.Kubectl("delete", cluster, "--cascade=orphan")...)))
	}
	if err != nil {
		return outcome.Continue().With(gateChecked.Closedf("The deletion has yet to be cancelled: %v", err).With(
			wait.Do("Check the API server and the admission webhooks for NatsClusters")))
	}

	if controllerutil.ContainsFinalizer(cluster, metav1.FinalizerOrphanDependents) {
		return awaitCollector(cluster)
	}

	err = reclaim.Orphan(ctx, env, cluster)
	if apply.IsOwnerChangeRefused(err) {
		return orphanThroughCollector(ctx, env, cluster)
	}
	if err != nil {
		return step.Fail(cluster, err)
	}

	if err := canceller.Replace(ctx, cluster); err != nil {
		return step.Fail(cluster, err)
	}
	return outcome.Wait("the cancelled deletion")
}

// orphanThroughCollector has the garbage collector remove the owner references that the controller may not change. It
// repeats the deletion with another propagation policy. Our finalizer keeps the NatsCluster in the meantime.
func orphanThroughCollector(ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster) outcome.Outcome {
	unchanged := client.Preconditions{UID: &cluster.UID, ResourceVersion: &cluster.ResourceVersion}
	orphan := client.PropagationPolicy(metav1.DeletePropagationOrphan)
	if err := env.Client.Delete(ctx, cluster.DeepCopy(), unchanged, orphan); err != nil {
		return step.Fail(cluster, err)
	}
	return awaitCollector(cluster)
}

func awaitCollector(cluster *v1beta1.NatsCluster) outcome.Outcome {
	return outcome.Blocked(step.WhenBusy, gateCancelled.Closed(
		"The deletion is cancelled once the garbage collector has released the cluster's objects").With(
		wait.Do("Check the log of kube-controller-manager for the object that it cannot update in "+cluster.Namespace)))
}
