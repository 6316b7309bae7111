// Package statefulset runs each Garage node from its own single-replica StatefulSet, named after the GarageNode.
package statefulset

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/backing"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
)

// Backing implements backing.Backing with one StatefulSet per node.
type Backing struct{}

// List implements backing.Backing.
func (Backing) List(
	ctx context.Context, reader client.Reader, cluster *v1beta2.GarageCluster,
) (backing.Inventory, error) {
	var sets appsv1.StatefulSetList
	labels := client.MatchingLabels{v1beta2.LabelCluster: cluster.Name}
	if err := reader.List(ctx, &sets, client.InNamespace(cluster.Namespace), labels); err != nil {
		return nil, err
	}
	return inventory(sets.Items), nil
}

// Find implements backing.Backing.
func (Backing) Find(ctx context.Context, reader client.Reader, node *v1beta1.GarageNode) (backing.Workload, error) {
	var set appsv1.StatefulSet
	if err := client.IgnoreNotFound(reader.Get(ctx, client.ObjectKeyFromObject(node), &set)); err != nil {
		return nil, fmt.Errorf("reading StatefulSet %s: %w", node.Name, err)
	}
	if !metav1.IsControlledBy(&set, node) {
		return nil, nil
	}
	return Workload{Node: node, Set: &set}, nil
}

// Orphaned implements backing.Backing.
func (Backing) Orphaned(ctx context.Context, reader client.Reader, node *v1beta1.GarageNode) (bool, error) {
	var set appsv1.StatefulSet
	if err := client.IgnoreNotFound(reader.Get(ctx, client.ObjectKeyFromObject(node), &set)); err != nil {
		return false, fmt.Errorf("reading StatefulSet %s: %w", node.Name, err)
	}
	return set.Labels[v1beta2.LabelNode] == node.Name && metav1.GetControllerOf(&set) == nil, nil
}

// Create implements backing.Backing.
func (Backing) Create(
	ctx context.Context, applier *apply.Applier, node *v1beta1.GarageNode, desired render.Node,
) error {
	if err := rejectPredecessor(ctx, applier.Reader, node); err != nil {
		return err
	}
	return applier.ApplyAt(ctx, node, desired.StatefulSet, apply.Precondition{})
}

type inventory []appsv1.StatefulSet

// Locate implements backing.Inventory.
func (sets inventory) Locate(node *v1beta1.GarageNode, candidates []corev1.Pod) (backing.Workload, *corev1.Pod) {
	var set *appsv1.StatefulSet
	for i := range sets {
		if sets[i].Name == node.Name && metav1.IsControlledBy(&sets[i], node) {
			set = &sets[i]
		}
	}

	var own *corev1.Pod
	name := render.PodName(node.Name)
	for i := range candidates {
		pod := &candidates[i]
		if set == nil && isPredecessor(node, pod) {
			return predecessor{node: node, pod: pod}, pod
		}
		if pod.Name == name && pod.Labels[v1beta2.LabelNode] == node.Name && controls(set, pod) {
			own = pod
			break
		}
	}

	if set == nil {
		return nil, own
	}
	return Workload{Node: node, Set: set, pod: own}, own
}

// controls reports whether the Pod belongs to set or, if set is nil, to a StatefulSet that no longer exists.
func controls(set *appsv1.StatefulSet, pod *corev1.Pod) bool {
	owner := metav1.GetControllerOf(pod)
	return owner != nil && owner.Kind == "StatefulSet" && (set == nil || owner.UID == set.UID)
}

// Templates implements backing.Inventory.
func (sets inventory) Templates() []corev1.PodTemplateSpec {
	return lists.Map(sets, func(set appsv1.StatefulSet) corev1.PodTemplateSpec { return set.Spec.Template })
}

// Workload implements backing.Workload for a StatefulSet and the GarageNode that controls it.
type Workload struct {
	Node *v1beta1.GarageNode
	Set  *appsv1.StatefulSet

	// pod is the node's Pod, or nil.
	pod *corev1.Pod
}

// UID implements backing.Workload.
func (w Workload) UID() types.UID { return w.Set.UID }

// Template implements backing.Workload.
func (w Workload) Template() *corev1.PodTemplateSpec { return &w.Set.Spec.Template }

// RequestedPodSpec implements backing.Workload.
func (w Workload) RequestedPodSpec() corev1.PodSpec { return apply.RequestedPodSpec(w.Set) }

// Matches implements backing.Workload.
func (w Workload) Matches(applier *apply.Applier, desired render.Node) (bool, error) {
	return applier.Matches(w.Node, w.updated(desired), w.Set)
}

// Outdated implements backing.Workload. It compares revisions, because admission webhooks can make a current Pod differ
// from its template. A change to the rejoin settings does not count.
func (w Workload) Outdated(pod *corev1.Pod) bool {
	if w.awaitsFormerID(pod) {
		return true
	}
	return w.hasEarlierRevision(pod) && !w.isEquivalent(pod)
}

// CreateFailure implements backing.Workload.
func (w Workload) CreateFailure(ctx context.Context, live client.Reader) string {
	return pods.CreateFailure(ctx, live, w.Set)
}

// DryRun implements backing.Workload.
func (w Workload) DryRun(ctx context.Context, applier *apply.Applier, desired render.Node) error {
	return applier.Try(ctx, w.Node, w.updated(desired))
}

// Update implements backing.Workload.
func (w Workload) Update(ctx context.Context, applier *apply.Applier, desired render.Node) error {
	return applier.ApplyAt(ctx, w.Node, w.updated(desired), apply.At(w.Set))
}

// Stop implements backing.Workload by deleting the StatefulSet, which retains its PVCs.
func (w Workload) Stop(ctx context.Context, applier *apply.Applier) error {
	if err := backing.PrepareStop(ctx, applier, w.pod); err != nil {
		return err
	}
	return applier.Delete(ctx, w.Set, apply.At(w.Set))
}

// updated keeps the existing volumeClaimTemplates, which are immutable. Package expansion resizes the PVCs directly.
func (w Workload) updated(desired render.Node) *appsv1.StatefulSet {
	return render.WithPVCTemplates(desired.StatefulSet, apply.RequestedClaims(w.Set))
}
