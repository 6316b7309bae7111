package helmchart

import (
	"context"
	"fmt"
	"maps"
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
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

const (
	// annotationCreated marks the objects that the takeover created. Its value is the release.
	annotationCreated = "holdfast.dev/taken-over-from"
	// labelPlaceholder is the selector of the StatefulSet that reserves the chart's name.
	labelPlaceholder = "holdfast.dev/placeholder"
)

// protection keeps Helm, Argo CD and Flux from deleting an object that they once applied.
var protection = map[string]string{
	annotationPolicy:                    "keep",
	"argocd.argoproj.io/sync-options":   "Prune=false,Delete=false",
	"kustomize.toolkit.fluxcd.io/prune": "disabled",
}

// isToolKey reports whether a label or annotation ties an object to the tool that applied it.
func isToolKey(key string) bool {
	group, _, _ := strings.Cut(key, "/")
	otherKeys := []string{
		"app.kubernetes.io/managed-by", "argocd.argoproj.io/tracking-id", "argocd.argoproj.io/instance",
		corev1.LastAppliedConfigAnnotation,
	}
	return strings.HasSuffix(group, "helm.sh") || strings.HasSuffix(group, ".toolkit.fluxcd.io") ||
		slices.Contains(otherKeys, key)
}

// isChangedKey reports whether the takeover sets or removes a label or annotation.
func isChangedKey(key string) bool {
	return isToolKey(key) || protection[key] != "" || key == owner.AnnotationAdopt ||
		strings.HasPrefix(key, v1beta2.GroupVersion.Group+"/")
}

// userKeys returns a copy of the labels or annotations without those of Helm, Flux, Argo CD and kubectl.
func userKeys(all map[string]string) map[string]string {
	all = maps.Clone(all)
	maps.DeleteFunc(all, func(key, _ string) bool { return isToolKey(key) })
	return all
}

func (r *run) steps() []takeover.Step {
	var kept []string
	for _, object := range r.kept() {
		kept = append(kept, object.GetKind()+" "+object.GetName())
	}

	steps := []takeover.Step{{Name: "Save the originals in Secret " + r.backup().Name, Run: r.save}, r.tokenStep()}
	if len(r.literals) > 0 {
		steps = append(steps, takeover.Step{
			Name: "Store the secrets from the chart's values in Secret " + r.literalsName(),
			Run:  r.storeLiterals,
		})
	}

	return slices.Concat(steps, []takeover.Step{
		{Name: "Remove from the release, without deleting them: " + strings.Join(kept, ", "), Run: r.detach},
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
	var all []client.Object
	for _, object := range slices.Concat(r.all, r.manifests) {
		all = append(all, &object)
	}
	return r.backup().Save(ctx, all...)
}

// newObjectMeta returns the metadata of an object that the takeover creates.
func (r *run) newObjectMeta(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Namespace:   r.namespace,
		Name:        name,
		Annotations: podspec.Overlay(protection, map[string]string{annotationCreated: r.release}),
	}
}

// create does nothing if the takeover has already created the object.
func (r *run) create(ctx context.Context, object client.Object) error {
	live := object.DeepCopyObject().(client.Object)
	live.SetAnnotations(nil)
	switch err := r.Session.Get(ctx, client.ObjectKeyFromObject(object), live); {
	case apierrors.IsNotFound(err):
		return r.Session.Create(ctx, object, takeover.FieldOwner)
	case err == nil && live.GetAnnotations()[annotationCreated] == "":
		return fmt.Errorf("another client has created %s. Stop that client, and run: %s", object.GetName(),
			r.rollbackCommand())
	default:
		return err
	}
}

// deleteIf reads the object, and deletes it if the condition then holds.
func (r *run) deleteIf(ctx context.Context, object client.Object, condition func() bool) error {
	if err := r.Session.Get(ctx, client.ObjectKeyFromObject(object), object); err != nil {
		return client.IgnoreNotFound(err)
	}
	if !condition() {
		return nil
	}
	return client.IgnoreNotFound(r.Session.Delete(ctx, object, client.Preconditions{UID: new(object.GetUID())}))
}

func (r *run) storeLiterals(ctx context.Context) error {
	return r.create(ctx, &corev1.Secret{ObjectMeta: r.newObjectMeta(r.literalsName()), Data: r.literals})
}

// edit changes each of the objects that still exists.
func (r *run) edit(ctx context.Context, all objects, change func(saved, live *unstructured.Unstructured)) error {
	for _, saved := range all {
		err := takeover.Edit(ctx, r.Session, &saved, func(live *unstructured.Unstructured) { change(&saved, live) })
		if client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}

func (in installation) isNewRecord(object unstructured.Unstructured) bool {
	return in.all.get(object.GetKind(), object.GetName()) == nil
}

// keptInPlace returns the kept objects other than the StatefulSet.
func (in installation) keptInPlace() objects {
	return in.kept().where(func(object *unstructured.Unstructured) bool { return object.GetKind() != kindStatefulSet })
}

// detach removes the kept objects from the release, and protects them from pruning. That also makes helm upgrade
// fail before it changes anything, because Helm does not import objects without its labels.
func (r *run) detach(ctx context.Context) error {
	if err := r.writeRecords(ctx, r.kept()); err != nil {
		return err
	}
	return r.edit(ctx, r.keptInPlace(), func(_, live *unstructured.Unstructured) {
		live.SetLabels(userKeys(live.GetLabels()))
		live.SetAnnotations(podspec.Overlay(userKeys(live.GetAnnotations()), protection))
	})
}

func isPlaceholder(set *appsv1.StatefulSet) bool { return set.Annotations[annotationCreated] != "" }

// replaceSet replaces the chart's StatefulSet with a placeholder without replicas, and leaves the Pods running.
func (r *run) replaceSet(ctx context.Context) error {
	if err := takeover.Orphan(ctx, r.Session, r.set); err != nil {
		return err
	}

	// The rest of the template stays, so that admission policies accept it.
	pod := r.set.Spec.Template.Spec.DeepCopy()
	garage := r.container()
	garage.VolumeMounts = nil
	garage.Env = nil
	garage.EnvFrom = nil
	pod.Containers = []corev1.Container{garage}
	pod.InitContainers = nil
	pod.Volumes = nil

	selector := map[string]string{labelPlaceholder: r.set.Name}
	return r.create(ctx, &appsv1.StatefulSet{ObjectMeta: r.newObjectMeta(r.set.Name), Spec: appsv1.StatefulSetSpec{
		Replicas: new(int32(0)),
		Selector: &metav1.LabelSelector{MatchLabels: selector},
		Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: selector}, Spec: *pod},
	}})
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
	all := slices.Concat(r.all.ofKind(kindPod), r.all.ofKind(kindPVC), r.kept().ofKind(kindService))
	return r.edit(ctx, all, func(saved, live *unstructured.Unstructured) {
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
		protected := podspec.Overlay(live.GetAnnotations(), protection)
		live.SetAnnotations(podspec.Overlay(protected, annotations))
	})
}

func (r *run) createManifests(ctx context.Context) error {
	for _, object := range r.manifests {
		err := r.Session.Get(ctx, client.ObjectKeyFromObject(&object), object.DeepCopy())
		if apierrors.IsNotFound(err) {
			created := object.DeepCopy()
			created.SetAnnotations(map[string]string{annotationCreated: r.release})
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
	isOurs := func() bool { return literals.Annotations[annotationCreated] != "" }
	if err := r.deleteIf(ctx, literals, isOurs); err != nil {
		return err
	}
	return r.backup().Delete(ctx)
}

// restoreMetadata changes the Pods last, because a Service may select them by the new labels.
func (r *run) restoreMetadata(ctx context.Context) error {
	restore := func(live, saved map[string]string) map[string]string {
		maps.DeleteFunc(live, func(key, _ string) bool { return isChangedKey(key) })
		maps.DeleteFunc(saved, func(key, _ string) bool { return !isChangedKey(key) })
		if len(live)+len(saved) == 0 {
			return nil
		}
		return podspec.Overlay(live, saved)
	}

	all := slices.Concat(r.keptInPlace(), r.all.ofKind(kindPVC), r.all.ofKind(kindPod))
	return r.edit(ctx, all, func(saved, live *unstructured.Unstructured) {
		live.SetLabels(restore(live.GetLabels(), saved.GetLabels()))
		live.SetAnnotations(restore(live.GetAnnotations(), saved.GetAnnotations()))
		if r.newSelector(saved) != nil {
			selector, _, _ := unstructured.NestedStringMap(saved.Object, "spec", "selector")
			_ = unstructured.SetNestedStringMap(live.Object, selector, "spec", "selector") // spec is a map
		}
	})
}

func (r *run) restoreSet(ctx context.Context) error {
	live := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: r.namespace, Name: r.set.Name}}
	if err := r.deleteIf(ctx, live, func() bool { return isPlaceholder(live) }); err != nil {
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
	case isPlaceholder(live) || live.DeletionTimestamp != nil:
		return takeover.Waiting("StatefulSet %s is being deleted", live.Name)
	}
	return nil
}

// attach returns the objects to the release. It also restores the field managers, because server-side apply would
// otherwise report a conflict with the takeover.
func (r *run) attach(ctx context.Context) error {
	if err := r.writeRecords(ctx, nil); err != nil {
		return err
	}
	return r.edit(ctx, r.kept(), func(saved, live *unstructured.Unstructured) {
		wasEdited := slices.ContainsFunc(live.GetManagedFields(), func(entry metav1.ManagedFieldsEntry) bool {
			return entry.Manager == string(takeover.FieldOwner)
		})
		if wasEdited {
			live.SetManagedFields(saved.GetManagedFields())
		}
	})
}
