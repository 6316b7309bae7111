package statefulset

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
)

// Observed reports whether the StatefulSet's status names the revision of its current template.
func (w Workload) Observed() bool { return w.Set.Status.ObservedGeneration == w.Set.Generation }

// SetRejoin changes the rejoin settings of the next Pod, and updates w.Set. The same write records that the current
// revision needs no restart, provided that it is Observed. The fields have their own owner, so Update keeps them.
func (w Workload) SetRejoin(ctx context.Context, applier *apply.Applier, rejoin render.Rejoin) error {
	change := func(set *appsv1.StatefulSet) {
		rejoin.SetIn(&set.Spec.Template)
		delete(set.Annotations, v1beta2.AnnotationAdmittedRejoin)
		if w.Observed() {
			record := w.equivalence(set.Status.UpdateRevision)
			metav1.SetMetaDataAnnotation(&set.ObjectMeta, v1beta2.AnnotationEquivalentRevision, record)
		}
	}

	written, err := apply.Patch(ctx, applier.Client, w.Set, change, client.FieldOwner(applier.Owner+"-rejoin"))
	if err != nil {
		return fmt.Errorf("updating the Pod template of StatefulSet %s: %w", w.Set.Name, err)
	}

	written.DeepCopyInto(w.Set)
	return nil
}

// HasRejoin reports whether the template has the settings, or what admission made of them when they were applied.
func (w Workload) HasRejoin(rejoin render.Rejoin) bool {
	isEqual := equality.Semantic.DeepEqual(render.RejoinIn(w.Template()), rejoin)
	return isEqual || w.Set.Annotations[v1beta2.AnnotationAdmittedRejoin] == w.admittedAs(rejoin)
}

// RecordAdmitted makes HasRejoin true for the settings that were just applied, until the template's settings change.
func (w Workload) RecordAdmitted(ctx context.Context, applier *apply.Applier, applied render.Rejoin) error {
	if w.HasRejoin(applied) {
		return nil
	}

	err := apply.Edit(ctx, applier.Client, w.Set, func(set *appsv1.StatefulSet) {
		metav1.SetMetaDataAnnotation(&set.ObjectMeta, v1beta2.AnnotationAdmittedRejoin, w.admittedAs(applied))
	}, client.FieldOwner(applier.Owner+"-rejoin"))
	if err != nil {
		return fmt.Errorf("annotating StatefulSet %s: %w", w.Set.Name, err)
	}
	return nil
}

func (w Workload) admittedAs(applied render.Rejoin) string {
	return digest.Of(applied) + "/" + digest.Of(render.RejoinIn(w.Template()))
}

// MarkCurrent gives the Pod the current revision if only the rejoin settings have changed since its own. Kubernetes and
// its standard alerts would otherwise report an unfinished rollout.
func (w Workload) MarkCurrent(ctx context.Context, c client.Client, pod *corev1.Pod) error {
	if pod == nil || !w.hasEarlierRevision(pod) || !w.isEquivalent(pod) {
		return nil
	}

	err := apply.Edit(ctx, c, pod, func(pod *corev1.Pod) {
		pod.Labels[appsv1.ControllerRevisionHashLabelKey] = w.Set.Status.UpdateRevision
	})
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("updating the revision label of Pod %s: %w", pod.Name, err)
	}
	return nil
}

func (w Workload) hasEarlierRevision(pod *corev1.Pod) bool {
	return w.Observed() && pod.Labels[appsv1.ControllerRevisionHashLabelKey] != w.Set.Status.UpdateRevision
}

// isEquivalent reports whether the template differs from the Pod's revision only in its rejoin settings.
func (w Workload) isEquivalent(pod *corev1.Pod) bool {
	revision := pod.Labels[appsv1.ControllerRevisionHashLabelKey]
	return w.Set.Annotations[v1beta2.AnnotationEquivalentRevision] == w.equivalence(revision)
}

// equivalence returns the annotation for a revision. It includes a digest of the rest of the template, so that any
// other change, such as kubectl rollout restart, invalidates it.
func (w Workload) equivalence(revision string) string {
	rest := w.Template().DeepCopy()
	render.Rejoin{}.SetIn(rest)
	return revision + "/" + digest.Of(rest)
}

// awaitsFormerID reports whether the Pod can never become ready, because its startup probe requires an ID that the node
// no longer has. That happens to a gateway which has lost its volume.
func (w Workload) awaitsFormerID(pod *corev1.Pod) bool {
	required := render.ProbedID(render.RejoinOf(pod.Spec).Verify)
	if required == "" {
		return false
	}

	recorded := w.Node.Status.NodeID
	return recorded != "" && recorded != required
}
