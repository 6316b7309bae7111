package serving

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
)

// Act writes the label of one Pod, or takes it away. The Pod is the one that was decided on: another one is a conflict.
func Act(ctx context.Context, c client.Client, pod *corev1.Pod, serves bool) error {
	if _, err := apply.Patch(ctx, c, pod, func(pod *corev1.Pod) {
		if serves {
			pod.Labels[v1beta2.LabelS3Member] = "true"
		} else {
			delete(pod.Labels, v1beta2.LabelS3Member)
		}
	}); err != nil {
		return fmt.Errorf("labelling Pod %s for the S3 Service: %w", pod.Name, err)
	}
	return nil
}
