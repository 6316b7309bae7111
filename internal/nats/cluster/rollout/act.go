package rollout

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// Actor performs rollout steps.
type Actor struct {
	// Applier writes the servers' objects.
	Applier *apply.Applier
	// Reread builds a new Input from the API server and a new observation of the servers.
	Reread func(ctx context.Context) Input
}

// Act re-reads the state and performs step if Decide still chooses it. Otherwise it returns an outcome that requeues.
// The caller must journal the step first. The error reports a failed write other than a conflict.
func (a *Actor) Act(
	ctx context.Context, cluster *v1beta1.NatsCluster, out render.Output, step Step,
) (outcome.Outcome, error) {
	in := a.Reread(ctx)
	again := Decide(in, metav1.Time{})
	if again.Step == nil || *again.Step != step {
		return outcome.Stale(fmt.Sprintf("the cluster state changed before %s of %s", step.Kind, step.Server)), nil
	}
	servers, _ := in.Servers.Get() // known, or Decide would return no step
	var err error
	switch step.Kind {
	case Restart:
		err = a.restart(ctx, cluster, out, in, servers.Get(step.Server))
	case Remove:
		err = a.remove(ctx, servers.Get(step.Server))
	}
	switch {
	case apierrors.IsConflict(err):
		return outcome.Stale(fmt.Sprintf("%s was modified concurrently", step.Server)), nil
	case err != nil:
		return outcome.Continue(), fmt.Errorf("%s of %s: %w", step.Kind, step.Server, err)
	}
	return outcome.Continue(), nil
}

// restart marks the Pod, writes the ConfigMap and the Pod template, and deletes the Pod. It leaves the Pod running if
// it only reverts a manual edit that the server never used.
func (a *Actor) restart(
	ctx context.Context, cluster *v1beta1.NatsCluster, out render.Output, in Input, server observe.Server,
) error {
	wanted, planned := out.Server(server.Name)
	if !planned {
		return fmt.Errorf("%s is not rendered", server.Name)
	}
	// Dry-run the template first. If it is rejected, a server that crashes must still find its old configuration.
	if err := a.Applier.Try(ctx, cluster, wanted.StatefulSet); err != nil {
		return err
	}
	if err := markDowngrade(ctx, a.Applier, cluster, server); err != nil {
		return err
	}
	config, set := apply.Precondition{}, apply.Precondition{}
	if server.ConfigMap != nil {
		config = apply.At(server.ConfigMap)
	}
	pod, err := a.podToDelete(cluster, in, server, wanted)
	if err != nil {
		return err
	}
	if server.StatefulSet != nil {
		if set, err = a.annotateFence(ctx, cluster, server, pod); err != nil {
			return err
		}
	}
	if err := a.Applier.ApplyAt(ctx, cluster, wanted.ConfigMap, config); err != nil {
		return err
	}
	if err := a.Applier.ApplyAt(ctx, cluster, wanted.StatefulSet, set); err != nil || pod == nil {
		return err
	}
	return client.IgnoreNotFound(a.Applier.Client.Delete(ctx, pod, client.Preconditions{UID: &pod.UID}))
}

// markDowngrade records on the PVC that the server last ran a newer minor version than the one that it is about to get.
func markDowngrade(ctx context.Context, a *apply.Applier, cluster *v1beta1.NatsCluster, server observe.Server) error {
	ran := observe.LastSeen(cluster, server.Name).Version
	if server.PVC == nil || !observe.NewerMinor(ran, cluster.Spec.Version) ||
		observe.NewerMinor(server.PVC.Annotations[v1beta1.AnnotationDowngradedFrom], cluster.Spec.Version) {
		return nil
	}
	_, err := apply.Patch(ctx, a.Client, server.PVC, func(pvc *corev1.PersistentVolumeClaim) {
		metav1.SetMetaDataAnnotation(&pvc.ObjectMeta, v1beta1.AnnotationDowngradedFrom, observe.Minor(ran))
	})
	return err
}

// podToDelete returns the server's Pod if it is certain to need a restart, and nil otherwise. If the Pod turns out to
// be outdated once its StatefulSet is restored, a second step deletes it.
func (a *Actor) podToDelete(
	cluster *v1beta1.NatsCluster, in Input, server observe.Server, wanted render.Server,
) (*corev1.Pod, error) {
	if server.StatefulSet == nil || server.Pod == nil || server.Pod.DeletionTimestamp != nil {
		return nil, nil
	}
	same, err := a.Applier.Matches(cluster, wanted.StatefulSet, server.StatefulSet)
	if server.TemplateRevision() != in.Target || same && server.AwaitsRestart() ||
		in.drifted(server, wanted) && server.NotReady() == "" {
		return server.Pod, err
	}
	return nil, err
}

// drifted reports whether the process runs another revision, or a manually edited ConfigMap that kept its revision.
func (in Input) drifted(server observe.Server, wanted render.Server) bool {
	process, answers := in.Settled.Servers[server.Name]
	if !answers || server.ConfigMap == nil {
		return answers && process.ConfigRevision != in.Target
	}
	had, has := server.ConfigMap.Data[render.ConfigKey], wanted.ConfigMap.Data[render.ConfigKey]
	return process.ConfigRevision != in.Target || had != has && process.ConfigDigest == reload.Digest(had)
}

// remove deletes the StatefulSet or, once that is gone, the ConfigMap.
func (a *Actor) remove(ctx context.Context, server observe.Server) error {
	if server.StatefulSet != nil {
		return a.Applier.Delete(ctx, server.StatefulSet, apply.At(server.StatefulSet))
	}
	return a.Applier.Delete(ctx, server.ConfigMap, apply.At(server.ConfigMap))
}

// Fence changes the resourceVersion of the server's StatefulSet, so that in-flight writes from an earlier leader fail
// their precondition.
func (a *Actor) Fence(ctx context.Context, cluster *v1beta1.NatsCluster, server string) error {
	servers, known := a.Reread(ctx).Servers.Get()
	if !known {
		return fmt.Errorf("fencing StatefulSet %s: the servers' objects could not be read", server)
	}
	if live := servers.Get(server); live.StatefulSet != nil {
		_, err := a.annotateFence(ctx, cluster, live, nil)
		return err
	}
	return nil // a write for a StatefulSet that is gone fails anyway
}

// annotateFence sets the fence annotation on the StatefulSet, marks restart for deletion unless it is nil, and returns
// the new precondition. It uses a separate field owner because the annotations are not rendered.
func (a *Actor) annotateFence(
	ctx context.Context, cluster *v1beta1.NatsCluster, server observe.Server, restart *corev1.Pod,
) (apply.Precondition, error) {
	fenced, err := apply.Patch(ctx, a.Applier.Client, server.StatefulSet, func(set *appsv1.StatefulSet) {
		metav1.SetMetaDataAnnotation(&set.ObjectMeta, v1beta1.AnnotationFence, cluster.ResourceVersion)
		if restart != nil {
			metav1.SetMetaDataAnnotation(&set.ObjectMeta, v1beta1.AnnotationRestartPod, string(restart.UID))
		}
	}, client.FieldOwner(a.Applier.Owner+"-fence"))
	if err != nil {
		return apply.Precondition{}, fmt.Errorf("fencing StatefulSet %s: %w", server.Name, err)
	}
	return apply.At(fenced), nil
}
