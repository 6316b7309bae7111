package backing

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
)

// DeletePod deletes a Garage Pod, and allows it at most render.GracePeriodSeconds. The Pod's own grace period can be
// longer, because of admission, a takeover or an earlier template. It returns a Conflict error if the Pod has changed
// since it was read. A missing Pod is not an error.
func DeletePod(ctx context.Context, applier *apply.Applier, pod *corev1.Pod) error {
	unchanged := client.Preconditions{UID: &pod.UID, ResourceVersion: &pod.ResourceVersion}
	grace := client.GracePeriodSeconds(min(gracePeriodOf(pod), render.GracePeriodSeconds))
	if err := applier.Client.Delete(ctx, pod, unchanged, grace); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("deleting %s: %w", pod.Name, err)
	}
	return nil
}

// PrepareStop deletes a Pod whose own grace period is too long, before its workload is stopped. Kubernetes would delete
// the Pod with that period, and a kubelet does not shorten a termination that has begun. The Pod may be nil.
func PrepareStop(ctx context.Context, applier *apply.Applier, pod *corev1.Pod) error {
	if pod == nil || pod.DeletionTimestamp != nil || gracePeriodOf(pod) <= render.GracePeriodSeconds {
		return nil
	}
	return DeletePod(ctx, applier, pod)
}

func gracePeriodOf(pod *corev1.Pod) int64 {
	return ptr.Deref(pod.Spec.TerminationGracePeriodSeconds, corev1.DefaultTerminationGracePeriodSeconds)
}
