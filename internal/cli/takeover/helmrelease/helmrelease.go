// Package helmrelease takes objects out of a Helm release without deleting them, and puts them back.
package helmrelease

import (
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

const (
	// AnnotationRelease is set by Helm to the name of the object's release.
	AnnotationRelease = "meta.helm.sh/release-name"
	// AnnotationCreated marks the objects that a takeover created. Its value is the release.
	AnnotationCreated = "holdfast.dev/taken-over-from"

	annotationReleaseNamespace = "meta.helm.sh/release-namespace"
	annotationPolicy           = "helm.sh/resource-policy"
	// labelPlaceholder is the selector of the StatefulSet that reserves the chart's name.
	labelPlaceholder = "holdfast.dev/placeholder"

	kindConfigMap = "ConfigMap"
	kindSecret    = "Secret"
)

// A Release is a Helm release that is being taken over.
type Release struct {
	Client          client.Client
	Namespace, Name string
}

// NewObjectMeta returns the metadata of an object that the takeover creates.
func (r Release) NewObjectMeta(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Namespace:   r.Namespace,
		Name:        name,
		Annotations: podspec.Overlay(Protection, map[string]string{AnnotationCreated: r.Name}),
	}
}

// Create does nothing if the takeover has already created the object.
func (r Release) Create(ctx context.Context, object client.Object) error {
	live := object.DeepCopyObject().(client.Object)
	live.SetAnnotations(nil)
	switch err := r.Client.Get(ctx, client.ObjectKeyFromObject(object), live); {
	case apierrors.IsNotFound(err):
		return r.Client.Create(ctx, object, takeover.FieldOwner)
	case err == nil && live.GetAnnotations()[AnnotationCreated] == "":
		return fmt.Errorf("another client has created %s. Stop that client, and run this command with --rollback",
			object.GetName())
	default:
		return err
	}
}

// DeleteIf reads the object, and deletes it if the condition then holds.
func (r Release) DeleteIf(ctx context.Context, object client.Object, condition func() bool) error {
	if err := r.Client.Get(ctx, client.ObjectKeyFromObject(object), object); err != nil {
		return client.IgnoreNotFound(err)
	}
	if !condition() {
		return nil
	}
	return client.IgnoreNotFound(r.Client.Delete(ctx, object, client.Preconditions{UID: new(object.GetUID())}))
}

// Edit changes each of the objects that still exists.
func (r Release) Edit(ctx context.Context, all Objects, change func(saved, live *unstructured.Unstructured)) error {
	for _, saved := range all {
		err := takeover.Edit(ctx, r.Client, &saved, func(live *unstructured.Unstructured) { change(&saved, live) })
		if client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}

// Detach removes the kept objects from the records among the originals, and protects all but the StatefulSet from
// pruning. That also makes helm upgrade fail before it changes anything, because Helm does not import objects without
// its labels.
func (r Release) Detach(ctx context.Context, originals, kept Objects) error {
	if err := r.writeRecords(ctx, originals, kept); err != nil {
		return err
	}

	inPlace := kept.Where(func(object *unstructured.Unstructured) bool { return object.GetKind() != "StatefulSet" })
	return r.Edit(ctx, inPlace, func(_, live *unstructured.Unstructured) {
		if live.GetAnnotations()[owner.Annotation] != "" { // the operator has adopted it since
			return
		}
		live.SetLabels(UserKeys(live.GetLabels()))
		live.SetAnnotations(podspec.Overlay(UserKeys(live.GetAnnotations()), Protection))
	})
}

// Attach returns the kept objects to the release. It also restores the field managers, because server-side apply would
// otherwise report a conflict with the takeover.
func (r Release) Attach(ctx context.Context, originals, kept Objects) error {
	if err := r.writeRecords(ctx, originals, nil); err != nil {
		return err
	}
	return r.Edit(ctx, kept, func(saved, live *unstructured.Unstructured) {
		wasEdited := slices.ContainsFunc(live.GetManagedFields(), func(entry metav1.ManagedFieldsEntry) bool {
			return entry.Manager == string(takeover.FieldOwner)
		})
		if wasEdited {
			live.SetManagedFields(saved.GetManagedFields())
		}
	})
}

// Placeholder returns a StatefulSet without replicas that keeps the name of the chart's. Its selector differs and is
// immutable, so no tool can apply the chart's StatefulSet again.
func (r Release) Placeholder(set *appsv1.StatefulSet, server corev1.Container) *appsv1.StatefulSet {
	server.VolumeMounts = nil
	server.Env = nil
	server.EnvFrom = nil

	// The rest of the template stays, so that admission policies accept it.
	pod := set.Spec.Template.Spec.DeepCopy()
	pod.Containers = []corev1.Container{server}
	pod.InitContainers = nil
	pod.Volumes = nil

	selector := map[string]string{labelPlaceholder: set.Name}
	return &appsv1.StatefulSet{ObjectMeta: r.NewObjectMeta(set.Name), Spec: appsv1.StatefulSetSpec{
		Replicas: new(int32(0)),
		Selector: &metav1.LabelSelector{MatchLabels: selector},
		Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: selector}, Spec: *pod},
	}}
}

// IsPlaceholder reports whether the StatefulSet is a Placeholder.
func IsPlaceholder(set *appsv1.StatefulSet) bool { return set.Annotations[AnnotationCreated] != "" }
