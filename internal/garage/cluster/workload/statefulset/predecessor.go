package statefulset

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/backing"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
)

// A predecessor is a Pod of another installation that a takeover has handed to a GarageNode. It stands in for the
// node's workload, so the rollout replaces it like any outdated Pod. The StatefulSet is created once it is gone.
type predecessor struct {
	node *v1beta1.GarageNode
	pod  *corev1.Pod
}

func isPredecessor(node *v1beta1.GarageNode, pod *corev1.Pod) bool {
	return pod.Annotations[v1beta2.AnnotationPredecessor] == "true" && pod.Labels[v1beta2.LabelNode] == node.Name
}

// rejectPredecessor returns an error if the node still has a predecessor Pod. It reads from the API server, because a
// new Pod would run beside one that the cache has missed, on the same volumes.
func rejectPredecessor(ctx context.Context, live client.Reader, node *v1beta1.GarageNode) error {
	var list corev1.PodList
	err := live.List(ctx, &list, client.InNamespace(node.Namespace), client.MatchingLabels{v1beta2.LabelNode: node.Name})
	if err != nil {
		return err
	}
	for i := range list.Items {
		if isPredecessor(node, &list.Items[i]) {
			return fmt.Errorf("the volumes of %s are still used by Pod %s", node.Name, list.Items[i].Name)
		}
	}
	return nil
}

// UID implements backing.Workload.
func (p predecessor) UID() types.UID { return p.pod.UID }

// Template implements backing.Workload.
func (p predecessor) Template() *corev1.PodTemplateSpec {
	return &corev1.PodTemplateSpec{
		ObjectMeta: metav1.ObjectMeta{Labels: p.pod.Labels, Annotations: p.pod.Annotations},
		Spec:       p.pod.Spec,
	}
}

// Matches implements backing.Workload. The next Pod always comes from the rendered StatefulSet.
func (predecessor) Matches(*apply.Applier, render.Node) (bool, error) { return true, nil }

// Outdated implements backing.Workload.
func (predecessor) Outdated(*corev1.Pod) bool { return true }

// CreateFailure implements backing.Workload.
func (predecessor) CreateFailure(context.Context, client.Reader) string { return "" }

// DryRun implements backing.Workload. It fails while another controller would recreate the Pod.
func (p predecessor) DryRun(ctx context.Context, applier *apply.Applier, desired render.Node) error {
	if owner := metav1.GetControllerOf(p.pod); owner != nil {
		return fmt.Errorf("%s %s still controls Pod %s: finish the takeover", owner.Kind, owner.Name, p.pod.Name)
	}
	return applier.Try(ctx, p.node, desired.StatefulSet)
}

// Update implements backing.Workload.
func (predecessor) Update(context.Context, *apply.Applier, render.Node) error { return nil }

// Stop implements backing.Workload.
func (p predecessor) Stop(ctx context.Context, applier *apply.Applier) error {
	return backing.DeletePod(ctx, applier, p.pod)
}

// RequestedPodSpec implements backing.Workload.
func (p predecessor) RequestedPodSpec() corev1.PodSpec { return p.Template().Spec }
