package helmchart

import (
	"context"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover/helmrelease"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

func (r *run) steps() []takeover.Step {
	steps := []takeover.Step{{Name: "Save the originals in Secret " + r.backup().Name, Run: r.save}, r.tokenStep()}
	if len(r.literals) > 0 {
		steps = append(steps, takeover.Step{
			Name: "Store the secrets from the chart's values in Secret " + r.literalsName(),
			Run:  r.storeLiterals,
		})
	}

	return slices.Concat(steps, []takeover.Step{
		{Name: "Remove from the release, without deleting them: " + r.kept().Names(), Run: r.detach},
		{Name: "Replace StatefulSet " + r.set.Name + " with a placeholder, and leave its Pods running", Run: r.replaceSet},
		{Name: "Label the Pods, PVCs and Services for the operator", Run: r.handOver},
	}, r.finalSteps())
}

func (r *run) tokenStep() takeover.Step {
	return takeover.Step{Name: "Create a temporary admin token for the running Pods", Run: r.grantToken}
}

func (r *run) finalSteps() []takeover.Step {
	return []takeover.Step{
		{Name: "Create GarageCluster " + r.set.Name, Final: true, Run: r.createManifests},
		{Name: "Wait while the operator replaces the Pods, one at a time", Run: r.awaitRollout},
		{Name: "Revoke the temporary admin token", Run: r.revokeToken},
	}
}

func (r *run) save(ctx context.Context) error {
	return r.backup().Save(ctx, slices.Concat(r.all, r.manifests))
}

func (r *run) storeLiterals(ctx context.Context) error {
	return r.helm().Create(ctx, &corev1.Secret{ObjectMeta: r.helm().NewObjectMeta(r.literalsName()), Data: r.literals})
}

func (in installation) isNewRecord(object unstructured.Unstructured) bool {
	return in.all.Get(object.GetKind(), object.GetName()) == nil
}

// keptInPlace returns the kept objects other than the StatefulSet.
func (in installation) keptInPlace() objects {
	return in.kept().Where(func(object *unstructured.Unstructured) bool { return object.GetKind() != kindStatefulSet })
}

func (r *run) detach(ctx context.Context) error { return r.helm().Detach(ctx, r.all, r.kept()) }

// replaceSet replaces the chart's StatefulSet with a placeholder without replicas, and leaves the Pods running.
func (r *run) replaceSet(ctx context.Context) error {
	if err := takeover.Orphan(ctx, r.Session, r.set); err != nil {
		return err
	}

	return r.helm().Create(ctx, r.helm().Placeholder(r.set, r.container()))
}

// isAdopted reports whether the object is a Service that the operator will manage.
func (in installation) isAdopted(object *unstructured.Unstructured) bool {
	return object.GetKind() == kindService &&
		(object.GetName() == render.ServiceName(in.set.Name) || object.GetName() == render.HeadlessName(in.set.Name))
}

// newSelector returns the selector for another Service of the release, or nil if it needs no change.
func (in installation) newSelector(object *unstructured.Unstructured) map[string]string {
	selector, _, _ := unstructured.NestedStringMap(object.Object, "spec", "selector")
	if object.GetKind() != kindService || in.isAdopted(object) ||
		!in.stopsMatching(&metav1.LabelSelector{MatchLabels: selector}) {
		return nil
	}
	return render.SelectNodes(in.set.Name)
}

// nodeOf returns the name of the GarageNode for a Pod or PVC of the chart, whose name ends in "-ORDINAL".
func (in installation) nodeOf(name string) string {
	suffix := name
	if dash := strings.LastIndex(name, "-"); dash >= 0 {
		suffix = name[dash:]
	}
	return in.set.Name + "-" + v1beta2.TierStorage + suffix
}

// handOver labels the Pods first, because the Services then select by those labels.
func (r *run) handOver(ctx context.Context) error {
	adopt := map[string]string{owner.AnnotationAdopt: v1beta2.KindGarageCluster + "/" + r.set.Name}
	all := slices.Concat(r.all.OfKind(kindPod), r.all.OfKind(kindPVC), r.kept().OfKind(kindService))
	return r.helm().Edit(ctx, all, func(saved, live *unstructured.Unstructured) {
		node := r.nodeOf(saved.GetName())
		var labels, annotations map[string]string
		selector := r.newSelector(saved)
		switch {
		case saved.GetKind() == kindPod:
			labels = takeover.MemberLabels(r.set.Name, node)
			annotations = map[string]string{
				v1beta2.AnnotationPredecessor:      "true",
				v1beta2.AnnotationAdminTokenSecret: r.tokenSecret().Name,
			}
		case saved.GetKind() == kindPVC:
			labels = map[string]string{v1beta2.LabelCluster: r.set.Name, v1beta2.LabelNode: node}
			annotations = podspec.Overlay(adopt, map[string]string{v1beta2.AnnotationPredecessor: "true"})
		case r.isAdopted(saved):
			annotations = adopt
		case selector != nil:
			_ = unstructured.SetNestedStringMap(live.Object, selector, "spec", "selector") // spec is a map
		}
		live.SetLabels(podspec.Overlay(live.GetLabels(), labels))
		protected := podspec.Overlay(live.GetAnnotations(), helmrelease.Protection)
		live.SetAnnotations(podspec.Overlay(protected, annotations))
	})
}

func (r *run) createManifests(ctx context.Context) error {
	for _, object := range r.manifests {
		err := r.Session.Get(ctx, client.ObjectKeyFromObject(&object), object.DeepCopy())
		if apierrors.IsNotFound(err) {
			created := object.DeepCopy()
			created.SetAnnotations(map[string]string{helmrelease.AnnotationCreated: r.release})
			err = r.Session.Create(ctx, created, takeover.FieldOwner)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *run) awaitRollout(ctx context.Context) error {
	var cluster v1beta2.GarageCluster
	var list corev1.PodList
	members := client.MatchingLabels(render.SelectNodes(r.set.Name))
	if err := r.Session.List(ctx, &list, client.InNamespace(r.namespace), members); err != nil {
		return err
	}
	if err := r.Session.Get(ctx, client.ObjectKeyFromObject(r.set), &cluster); err != nil {
		return err
	}

	for _, kind := range []string{
		v1beta2.ConditionReady, v1beta2.ConditionStorageRolloutReady, v1beta2.ConditionStorageTopologyReady,
	} {
		found := meta.FindStatusCondition(cluster.Status.Conditions, kind)
		if found != nil && found.Status == metav1.ConditionFalse {
			return takeover.Waiting("%s", strings.TrimSuffix(found.Message, "."))
		}
	}

	var old []string
	for _, pod := range list.Items {
		if pod.Annotations[v1beta2.AnnotationPredecessor] != "" {
			old = append(old, pod.Name)
		}
	}
	if len(old) > 0 || !meta.IsStatusConditionTrue(cluster.Status.Conditions, v1beta2.ConditionReady) {
		return takeover.Waiting("%s", msgfmt.Because("the operator has not finished", msgfmt.Names(old)))
	}
	return nil
}

func (r *run) rollback() []takeover.Step {
	return []takeover.Step{
		{Name: "Restore the labels, annotations and selectors", Run: r.restoreMetadata},
		{Name: "Restore StatefulSet " + r.set.Name + ", which adopts the running Pods", Run: r.restoreSet},
		{Name: "Return the objects to the Helm release", Run: r.attach},
		{Name: "Revoke the temporary admin token", Run: r.revokeToken},
		{Name: "Delete the takeover's Secrets", Run: r.deleteSecrets},
	}
}

func (r *run) deleteSecrets(ctx context.Context) error {
	literals := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: r.namespace, Name: r.literalsName()}}
	isOurs := func() bool { return literals.Annotations[helmrelease.AnnotationCreated] != "" }
	if err := r.helm().DeleteIf(ctx, literals, isOurs); err != nil {
		return err
	}
	return r.backup().Delete(ctx)
}

// restoreMetadata changes the Pods last, because a Service may select them by the new labels.
func (r *run) restoreMetadata(ctx context.Context) error {
	all := slices.Concat(r.keptInPlace(), r.all.OfKind(kindPVC), r.all.OfKind(kindPod))
	return r.helm().Edit(ctx, all, func(saved, live *unstructured.Unstructured) {
		helmrelease.RestoreMetadata(saved, live, v1beta2.GroupVersion.Group)
		if r.newSelector(saved) != nil {
			selector, _, _ := unstructured.NestedStringMap(saved.Object, "spec", "selector")
			_ = unstructured.SetNestedStringMap(live.Object, selector, "spec", "selector") // spec is a map
		}
	})
}

func (r *run) restoreSet(ctx context.Context) error {
	live := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: r.namespace, Name: r.set.Name}}
	if err := r.helm().DeleteIf(ctx, live, func() bool { return helmrelease.IsPlaceholder(live) }); err != nil {
		return err
	}

	switch {
	case live.UID == "": // no StatefulSet has the name
		return r.Session.Create(ctx, &appsv1.StatefulSet{Spec: r.set.Spec, ObjectMeta: metav1.ObjectMeta{
			Namespace:       r.namespace,
			Name:            r.set.Name,
			Labels:          r.set.Labels,
			Annotations:     r.set.Annotations,
			OwnerReferences: r.set.OwnerReferences,
		}}, takeover.FieldOwner)
	case helmrelease.IsPlaceholder(live) || live.DeletionTimestamp != nil:
		return takeover.Waiting("StatefulSet %s is being deleted", live.Name)
	}
	return nil
}

func (r *run) attach(ctx context.Context) error { return r.helm().Attach(ctx, r.all, r.kept()) }
