package rollout

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// restart marks the Pod, writes the ConfigMap and the Pod template, and deletes the Pod. It leaves the Pod running if
// it only reverts a manual edit that the server never used.
func (a Actor) restart(ctx context.Context, cluster *v1beta1.NatsCluster, in Input, server observe.Server) error {
	wanted, planned := a.Rendered.Server(server.Name)
	if !planned {
		return fmt.Errorf("%s is not rendered", server.Name)
	}

	// The template was rendered from the cache, which may not show the sidecar of the last restart yet.
	wanted.StatefulSet = wanted.StatefulSet.DeepCopy()
	render.SetScrub(wanted.StatefulSet, cluster, server.NextScrubImage(a.Rendered.ScrubImage))
	wanted.SetImageSource(server.NextImageSource(a.Rendered.ImageSource))
	pod, err := a.podToDelete(cluster, in, server, wanted)
	if err != nil {
		return err
	}
	if pod != nil { // the server restarts anyway
		if !server.ScrubFails() {
			render.SetScrub(wanted.StatefulSet, cluster, a.Rendered.ScrubImage)
		}
		wanted.SetImageSource(a.Rendered.ImageSource)
	}

	// Dry-run the template first. If it is rejected, a server that crashes must still find its old configuration.
	if err := a.Applier.Try(ctx, cluster, wanted.StatefulSet); err != nil {
		return err
	}
	if err := markDowngrade(ctx, a.Applier, cluster, server); err != nil {
		return err
	}

	var setVersion apply.Precondition
	if server.StatefulSet != nil {
		setVersion, err = a.annotateFence(ctx, cluster, server, pod)
		if err != nil {
			return err
		}
	}

	if err := a.Applier.ApplyAt(ctx, cluster, wanted.ConfigMap, step.AsRead(server.ConfigMap)); err != nil {
		return err
	}
	if err := a.Applier.ApplyAt(ctx, cluster, wanted.StatefulSet, setVersion); err != nil {
		return err
	}
	if pod == nil {
		return nil
	}
	return client.IgnoreNotFound(a.Applier.Client.Delete(ctx, pod, client.Preconditions{UID: &pod.UID}))
}

// markDowngrade records on the PVC that the server last ran a newer minor version than the one that it is about to get.
func markDowngrade(ctx context.Context, a *apply.Applier, cluster *v1beta1.NatsCluster, server observe.Server) error {
	ran := observe.LastSeen(cluster, server.Name).Version
	if server.PVC == nil || !observe.NewerMinor(ran, cluster.Spec.Version) {
		return nil
	}
	if observe.NewerMinor(server.PVC.Annotations[v1beta1.AnnotationDowngradedFrom], cluster.Spec.Version) {
		return nil // already recorded
	}

	_, err := apply.Patch(ctx, a.Client, server.PVC, func(pvc *corev1.PersistentVolumeClaim) {
		metav1.SetMetaDataAnnotation(&pvc.ObjectMeta, v1beta1.AnnotationDowngradedFrom, observe.Minor(ran))
	})
	return err
}

// podToDelete returns the server's Pod if it is certain to need a restart, and nil otherwise. If the Pod turns out to
// be outdated once its StatefulSet is restored, a second step deletes it.
func (a Actor) podToDelete(
	cluster *v1beta1.NatsCluster, in Input, server observe.Server, wanted render.Server,
) (*corev1.Pod, error) {
	if server.StatefulSet == nil || server.Pod == nil || server.Pod.DeletionTimestamp != nil {
		return nil, nil
	}

	same, err := a.Applier.Matches(cluster, wanted.StatefulSet, server.StatefulSet)
	templateOutdated := server.TemplateRevision() != in.Target
	podOutdated := same && server.AwaitsRestart()
	processDrifted := in.drifted(server, wanted) && server.IsReady()
	if templateOutdated || podOutdated || processDrifted {
		return server.Pod, err
	}
	return nil, err
}

// drifted reports whether the process runs another revision, or a manually edited ConfigMap that kept its revision.
func (in Input) drifted(server observe.Server, wanted render.Server) bool {
	process, answers := in.Settled.Servers[server.Name]
	switch {
	case !answers:
		return false
	case process.ConfigRevision != in.Target:
		return true
	case server.ConfigMap == nil:
		return false
	}

	live := server.ConfigMap.Data[render.ConfigKey]
	isEdited := live != wanted.ConfigMap.Data[render.ConfigKey]
	return isEdited && process.ConfigDigest == reload.Digest(live)
}

// fence changes the resourceVersion of the named server's StatefulSet, if any, so that in-flight writes from an earlier
// leader fail their precondition.
func (a Actor) fence(ctx context.Context, cluster *v1beta1.NatsCluster, server string) error {
	if server == "" {
		return nil
	}

	fresh, err := a.Reread(ctx)
	if err != nil {
		return fmt.Errorf("fencing StatefulSet %s: %w", server, err)
	}
	if live := fresh.Known().Get(server); live.StatefulSet != nil { // otherwise, such a write fails anyway
		if _, err := a.annotateFence(ctx, cluster, live, nil); err != nil {
			return err
		}
	}

	a.Events.Action(cluster, nil, "RolloutStepCancelled", "Fence",
		"Cancelled the pending step for server "+server+" and invalidated its in-flight writes")
	return nil
}

// annotateFence sets the fence annotation on the StatefulSet, marks restart for deletion unless it is nil, and returns
// the new precondition. It uses a separate field owner because the annotations are not rendered.
func (a Actor) annotateFence(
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
