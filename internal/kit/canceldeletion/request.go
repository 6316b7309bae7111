package canceldeletion

import (
	"cmp"
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"github.com/holdfast-dev/holdfast/internal/kit/apply"
)

const (
	// unapplied is appended to the last-applied-configuration annotation, where it is insignificant white space. Applying
	// an unchanged manifest then becomes a visible write: kubectl rewrites the annotation, and other tools remove it.
	unapplied = "\t"
	// fieldManager writes that annotation, and must own nothing else. A server-side apply with kubectl takes over every
	// field of the annotation's manager and removes those that the manifest lacks, which would include the finalizer.
	fieldManager = "holdfast-pending-deletion"
)

// Mark annotates an object whose deletion waits, so that a later apply can be seen. A second call writes nothing.
func (c Canceller) Mark(ctx context.Context, object client.Object) error {
	if c.isMarked(object) {
		return nil
	}

	lastApplied := cmp.Or(object.GetAnnotations()[corev1.LastAppliedConfigAnnotation], "{}")
	padded, err := apply.Patch(ctx, c.Client, object, func(next client.Object) {
		annotate(next, corev1.LastAppliedConfigAnnotation, lastApplied+unapplied)
	}, client.FieldOwner(fieldManager))
	if err != nil {
		return err
	}

	err = apply.Edit(ctx, c.Client, padded, func(next client.Object) {
		annotate(next, c.Annotation, string(object.GetUID()))
		next.SetManagedFields(handToApplier(next.GetManagedFields()))
	})
	object.SetAnnotations(padded.GetAnnotations())
	object.SetResourceVersion(padded.GetResourceVersion())
	return err
}

func (c Canceller) isMarked(object client.Object) bool {
	uid, isAnnotated := object.GetAnnotations()[c.Annotation]
	return isAnnotated && uid == string(object.GetUID())
}

// IsRequested reports whether the manifest was applied after Mark.
func (c Canceller) IsRequested(object client.Object) bool {
	return c.isMarked(object) && WasApplied(object)
}

// WasApplied is IsRequested for an object that is known to be marked.
func WasApplied(object client.Object) bool {
	return !strings.HasSuffix(object.GetAnnotations()[corev1.LastAppliedConfigAnnotation], unapplied)
}

func annotate(object client.Object, key, value string) {
	meta := metav1.ObjectMeta{Annotations: object.GetAnnotations()}
	metav1.SetMetaDataAnnotation(&meta, key, value)
	object.SetAnnotations(meta.Annotations)
}

// handToApplier gives the annotation to the manager that has applied most of the spec on the server side, if there is
// one. Its next apply then removes the annotation, even if that tool knows nothing about it.
func handToApplier(entries []metav1.ManagedFieldsEntry) []metav1.ManagedFieldsEntry {
	var applier *metav1.ManagedFieldsEntry
	var owned *fieldpath.Set
	most := 0
	for i, entry := range entries {
		set := &fieldpath.Set{}
		if entry.Operation != metav1.ManagedFieldsOperationApply || entry.FieldsV1 == nil {
			continue
		}
		_ = set.FromJSON(entry.FieldsV1.GetRawReader()) // the API server has encoded it
		if size := set.WithPrefix(fieldpath.FieldNameElement("spec")).Size(); size > most {
			applier = &entries[i]
			owned = set
			most = size
		}
	}
	if applier == nil {
		return entries
	}

	owned.Insert(fieldpath.MakePathOrDie("metadata", "annotations", corev1.LastAppliedConfigAnnotation))
	text, _ := owned.ToJSON() // it was decoded from JSON
	applier.FieldsV1 = metav1.NewFieldsV1(string(text))
	return slices.DeleteFunc(entries, func(entry metav1.ManagedFieldsEntry) bool { return entry.Manager == fieldManager })
}
