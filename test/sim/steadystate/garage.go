package steadystate

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/diskscan"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/metadatadir"
)

// GarageReached reports whether a GarageCluster is ready and has no pending topology change or rollout.
func GarageReached(cluster *v1beta2.GarageCluster) bool {
	for _, kind := range []string{
		v1beta2.ConditionReady, v1beta2.ConditionStorageTopologyReady, v1beta2.ConditionStorageRolloutReady,
	} {
		found := meta.FindStatusCondition(cluster.Status.Conditions, kind)
		if found == nil || found.Status != metav1.ConditionTrue || found.ObservedGeneration != cluster.Generation {
			return false
		}
	}
	return true
}

// FakeGaragePods creates bound PVCs and a ready Pod for each address. The caller must serve the Admin API there. It
// returns NotFound, and creates nothing, if a StatefulSet does not exist yet.
func FakeGaragePods(ctx context.Context, c client.Client, cluster *v1beta2.GarageCluster, addresses ...string) error {
	sets := make([]appsv1.StatefulSet, len(addresses))
	for i := range sets {
		name := fmt.Sprintf("%s-storage-%d", cluster.Name, i)
		if err := c.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: name}, &sets[i]); err != nil {
			return err
		}
	}

	for i, address := range addresses {
		if err := FakeGaragePod(ctx, c, &sets[i], address); err != nil {
			return fmt.Errorf("creating the fake Pod of %s: %w", sets[i].Name, err)
		}
	}
	return nil
}

// FakeGaragePod is FakeGaragePods for one StatefulSet.
func FakeGaragePod(ctx context.Context, c client.Client, set *appsv1.StatefulSet, address string) error {
	volumes, err := bind(ctx, c, set)
	if err != nil {
		return err
	}
	return run(ctx, c, set, "garage", address, volumes...)
}

// bind creates the missing PVCs of a StatefulSet's claim templates, and marks all as bound.
func bind(ctx context.Context, c client.Client, set *appsv1.StatefulSet) (volumes []corev1.Volume, err error) {
	for _, template := range set.Spec.VolumeClaimTemplates {
		claim := &corev1.PersistentVolumeClaim{
			ObjectMeta: metav1.ObjectMeta{
				Namespace: set.Namespace, Name: template.Name + "-" + set.Name + "-0", Labels: template.Labels,
				Annotations: template.Annotations,
			},
			Spec: *template.Spec.DeepCopy(),
		}

		if err := c.Create(ctx, claim); client.IgnoreAlreadyExists(err) != nil {
			return nil, err
		}
		if err := c.Get(ctx, client.ObjectKeyFromObject(claim), claim); err != nil {
			return nil, err
		}
		claim.Status = corev1.PersistentVolumeClaimStatus{
			Phase: corev1.ClaimBound, AccessModes: claim.Spec.AccessModes, Capacity: claim.Spec.Resources.Requests,
		}
		if err := write(ctx, c, claim); err != nil {
			return nil, err
		}
		volumes = append(volumes, corev1.Volume{Name: template.Name, VolumeSource: corev1.VolumeSource{
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim.Name},
		}})
	}
	return volumes, nil
}

// IsRoutineTask reports whether a Pod flushes a new node's key, or samples the block files after a restart.
func IsRoutineTask(pod *corev1.Pod) bool {
	task := pod.Annotations[v1beta2.AnnotationDiskTask]
	return task == metadatadir.TaskFlush || task == diskscan.Sample
}

// TaskSucceeded returns the status of a task Pod that has ended with the given output.
func TaskSucceeded(pod *corev1.Pod, output string) corev1.PodStatus {
	return corev1.PodStatus{Phase: corev1.PodSucceeded, ContainerStatuses: []corev1.ContainerStatus{{
		Name:  pod.Spec.Containers[0].Name,
		State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Message: output}},
	}}}
}
