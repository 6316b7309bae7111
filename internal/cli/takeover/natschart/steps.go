package natschart

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

func (r *run) steps() []takeover.Step {
	steps := []takeover.Step{
		{Name: "Save the originals in Secret " + r.backup().Name, Run: r.save},
		{Name: "Remove from the release, without deleting them: " + r.kept().Names(), Run: r.detach},
		{Name: "Retain the volumes, and label the Pods and Services for the operator", Run: r.handOver},
		{Name: "Create NatsCluster " + r.set.Name + ", whose Pods wait for their volumes", Run: r.create},
	}
	for _, s := range slices.Backward(r.servers()) { // a StatefulSet scales down in this order
		steps = append(steps, takeover.Step{
			Name: fmt.Sprintf("Stop Pod %s, and start Pod %s on its volume", s.name, render.PodName(s.name)),
			Run:  func(ctx context.Context) error { return r.move(ctx, s) },
		})
	}

	steps = append(steps, takeover.Step{Name: "Wait until the operator finds the cluster healthy", Run: r.awaitOperator})
	return append(steps, r.finalSteps()...)
}

func (r *run) finalSteps() []takeover.Step {
	return []takeover.Step{
		{Name: "Release the servers to the operator", Final: true, Run: r.release},
		{Name: "Replace StatefulSet " + r.set.Name + " with a placeholder", Run: r.replaceSet},
		{Name: "Delete the chart's ConfigMap, and its PVCs that no longer have a volume", Run: r.deleteObsolete},
		{Name: "Wait while the operator restarts each server with its own directory layout", Run: r.awaitRollout},
	}
}

func (r *run) save(ctx context.Context) error {
	return r.backup().Save(ctx, slices.Concat(objects{r.inputs.object()}, r.originals, r.created))
}

func (r *run) detach(ctx context.Context) error { return r.helm().Detach(ctx, r.originals, r.kept()) }

// isHeld reports whether hold has changed the chart's StatefulSet.
func isHeld(set *appsv1.StatefulSet) bool {
	return set.Spec.Template.Labels[v1beta1.LabelCluster] != ""
}

// hold makes the operator's Services select the chart's future Pods, without restarting the present ones.
func hold(set *appsv1.StatefulSet) {
	set.Spec.UpdateStrategy = appsv1.StatefulSetUpdateStrategy{Type: appsv1.OnDeleteStatefulSetStrategyType}
	metav1.SetMetaDataLabel(&set.Spec.Template.ObjectMeta, v1beta1.LabelCluster, set.Name)
}

// editSet changes the chart's StatefulSet, and waits until Kubernetes has seen the change.
func (r *run) editSet(ctx context.Context, change func(*appsv1.StatefulSet)) error {
	if err := takeover.Edit(ctx, r.Session, r.set, change); err != nil {
		return err
	}

	var live appsv1.StatefulSet
	_, err := r.find(ctx, r.set.Name, &live)
	if live.Status.ObservedGeneration < live.Generation {
		return takeover.Waiting("Kubernetes has not observed the change of StatefulSet %s", live.Name)
	}
	return err
}

// editPods changes the chart's Pods that exist.
func (r *run) editPods(ctx context.Context, change func(*corev1.Pod)) error {
	for _, s := range r.servers() {
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: r.set.Namespace, Name: s.name}}
		if err := takeover.Edit(ctx, r.Session, pod, change); client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}

// handOver labels the Pods first, because the Services then select by that label.
func (r *run) handOver(ctx context.Context) error {
	if err := r.retainVolumes(ctx); err != nil {
		return err
	}
	if err := r.editSet(ctx, hold); err != nil {
		return err
	}

	label := func(pod *corev1.Pod) { metav1.SetMetaDataLabel(&pod.ObjectMeta, v1beta1.LabelCluster, r.set.Name) }
	if err := r.editPods(ctx, label); err != nil {
		return err
	}

	return r.helm().Edit(ctx, r.originals.Where(r.isAdopted), func(_, live *unstructured.Unstructured) {
		if live.GetAnnotations()[owner.Annotation] == "" {
			live.SetAnnotations(podspec.Overlay(live.GetAnnotations(), r.adoption()))
		}
	})
}

func (r *run) adoption() map[string]string {
	return map[string]string{owner.AnnotationAdopt: v1beta1.KindNatsCluster + "/" + r.set.Name}
}

func (r *run) create(ctx context.Context) error {
	for _, object := range r.created {
		if object.GetKind() == kindPVC { // on an empty PVC, a second server would start under the name of a running one
			if _, err := r.ensureClaim(ctx, kube.Typed[corev1.PersistentVolumeClaim](&object)); err != nil {
				return err
			}
			continue
		}

		created := object.DeepCopy()
		if object.GetKind() == v1beta1.KindNatsCluster {
			created = takeover.AsApplied(created)
		}

		exists, err := r.find(ctx, object.GetName(), object.DeepCopy())
		if err == nil && !exists {
			err = r.Session.Create(ctx, created, takeover.FieldOwner)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// move gives the server's volume to the operator's Pod, and waits until that is ready.
func (r *run) move(ctx context.Context, s server) error {
	claim, err := r.ensureClaim(ctx, s.newPVC)
	if err != nil {
		return err
	}
	moved, err := r.hasMoved(ctx, s)
	if err != nil {
		return err
	}

	if err := r.stopChartPod(ctx, s, moved); err != nil {
		return err
	}
	if err := r.bind(ctx, s, claim); err != nil {
		return err
	}

	_, err = r.readyPod(ctx, render.PodName(s.name))
	return err
}

// stopChartPod scales the chart's StatefulSet down, and waits until the server's Pod is gone. After an interrupted
// rollback, the Pod of a moved server is only pending.
func (r *run) stopChartPod(ctx context.Context, s server, moved bool) error {
	var set appsv1.StatefulSet
	if err := r.Session.Get(ctx, client.ObjectKeyFromObject(r.set), &set); err != nil {
		return err
	}
	if int(ptr.Deref(set.Spec.Replicas, 1)) <= s.ordinal {
		return r.awaitGone(ctx, s.name)
	}

	if !moved {
		if err := r.checkMovable(ctx, s); err != nil {
			return err
		}
	}

	// The precondition fails if another command has scaled the StatefulSet since the checks.
	before := client.MergeFromWithOptions(set.DeepCopy(), client.MergeFromWithOptimisticLock{})
	set.Spec.Replicas = new(int32(s.ordinal))
	if err := r.Session.Patch(ctx, &set, before, takeover.FieldOwner); err != nil {
		return err
	}
	return takeover.Waiting("Pod %s is shutting down", s.name)
}

// checkMovable waits until the server can stop, and its successor lacks only the volume.
func (r *run) checkMovable(ctx context.Context, s server) error {
	if err := r.checkInputs(ctx); err != nil {
		return err
	}

	var old corev1.PersistentVolumeClaim
	if _, err := r.find(ctx, s.oldPVC.Name, &old); err != nil {
		return err
	}
	if old.Spec.VolumeName != s.oldPVC.Spec.VolumeName {
		return errors.New("PVC " + s.oldPVC.Name + " has been replaced. Begin again after: " + r.rollbackCommand())
	}

	var successor corev1.Pod
	if _, err := r.find(ctx, render.PodName(s.name), &successor); err != nil {
		return err
	}
	if successor.Annotations[v1beta1.AnnotationPredecessor] == "" || successor.DeletionTimestamp != nil {
		return r.explain(ctx, "the operator has not created Pod "+render.PodName(s.name), v1beta1.ConditionProgressing)
	}
	return r.awaitHealthy(ctx, whyUnhealthy, whyDamaged, whyHarmful)
}

// explain returns a *takeover.WaitingError with the message of one of the NatsCluster's conditions.
func (r *run) explain(ctx context.Context, reason, condition string) error {
	var cluster v1beta1.NatsCluster
	if _, err := r.find(ctx, r.set.Name, &cluster); err != nil {
		return err
	}

	found := ptr.Deref(meta.FindStatusCondition(cluster.Status.Conditions, condition), metav1.Condition{})
	if found.Reason == v1beta1.ReasonTakingOver { // it advises to run this command
		found.Message = ""
	}
	return takeover.Waiting("%s", msgfmt.Because(reason, strings.TrimSuffix(found.Message, ".")))
}

// awaitOperator also proves that the operator can reach the servers, without which it could not restart them.
func (r *run) awaitOperator(ctx context.Context) error {
	if err := r.checkInputs(ctx); err != nil {
		return err
	}

	for _, s := range r.servers() {
		moved, err := r.hasMoved(ctx, s)
		if err != nil {
			return err
		}
		if !moved {
			return fmt.Errorf("another command has moved %s back", s.name)
		}
	}
	if err := r.awaitHealthy(ctx, whyUnhealthy); err != nil {
		return err
	}
	return r.awaitSettled(ctx)
}

func (r *run) awaitSettled(ctx context.Context) error {
	var cluster v1beta1.NatsCluster
	if err := r.Session.Get(ctx, client.ObjectKeyFromObject(r.set), &cluster); err != nil {
		return err
	}

	for _, condition := range []string{v1beta1.ConditionSettled, v1beta1.ConditionReady} {
		if !meta.IsStatusConditionTrue(cluster.Status.Conditions, condition) {
			return r.explain(ctx, "the NatsCluster is not "+condition, condition)
		}
	}
	return nil
}

func (r *run) release(ctx context.Context) error {
	backup := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: r.set.Namespace, Name: r.backup().Name}}
	mark := func(live *corev1.Secret) { metav1.SetMetaDataAnnotation(&live.ObjectMeta, annotationFinal, "true") }
	if err := takeover.Edit(ctx, r.Session, backup, mark); err != nil {
		return err
	}

	return r.helm().Edit(ctx, r.created.OfKind(kindPVC), func(_, live *unstructured.Unstructured) {
		for _, key := range []string{
			v1beta1.AnnotationPredecessor, v1beta1.AnnotationPredecessorResolver, annotationBinding,
		} {
			unstructured.RemoveNestedField(live.Object, "metadata", "annotations", key)
		}
	})
}

// replaceSet keeps a GitOps tool from starting the chart's servers again, on empty volumes.
func (r *run) replaceSet(ctx context.Context) error {
	live := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: r.set.Namespace, Name: r.set.Name}}
	if err := r.helm().DeleteIf(ctx, live, func() bool { return isHeld(live) }); err != nil {
		return err
	}

	container := podspec.Container(r.set.Spec.Template.Spec.Containers, observe.Container)
	return r.helm().Create(ctx, r.helm().Placeholder(r.set, container))
}

func (r *run) deleteObsolete(ctx context.Context) error {
	for _, s := range r.servers() {
		if err := r.dropClaim(ctx, s, s.oldPVC.Name); err != nil {
			return err
		}
	}

	for _, saved := range r.originals.Where(isConfig) {
		live := saved.DeepCopy()
		if err := r.helm().DeleteIf(ctx, live, func() bool { return live.GetUID() == saved.GetUID() }); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) awaitRollout(ctx context.Context) error {
	var sets appsv1.StatefulSetList
	members := client.MatchingLabels{v1beta1.LabelCluster: r.set.Name}
	if err := r.Session.List(ctx, &sets, client.InNamespace(r.set.Namespace), members); err != nil {
		return err
	}

	for _, set := range sets.Items {
		var pod corev1.Pod
		if _, err := r.find(ctx, render.PodName(set.Name), &pod); err != nil {
			return err
		}
		if !pods.Ready(&pod) || pod.Annotations[v1beta1.AnnotationPredecessor] != "" {
			return r.explain(ctx, "the rollout has not finished", v1beta1.ConditionProgressing)
		}
	}
	return r.awaitSettled(ctx)
}
