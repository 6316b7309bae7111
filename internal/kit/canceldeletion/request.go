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

var lastAppliedPath = fieldpath.MakePathOrDie("metadata", "annotations", corev1.LastAppliedConfigAnnotation)

// Mark annotates an object whose deletion waits, so that a later apply can be seen. A second call writes nothing,
// and neither does one after an apply.
func (c Canceller) Mark(ctx context.Context, object client.Object) error {
	if c.isMarked(object) || c.IsRequested(object) {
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

// IsRequested reports whether the manifest is known to have been applied since the deletion began. Before Mark, only
// an apply that changes something leaves a trace. An empty annotation, which a user sets to go on with a cancelled
// deletion, discards the earlier applies.
func (c Canceller) IsRequested(object client.Object) bool {
	if c.isMarked(object) {
		return !strings.HasSuffix(object.GetAnnotations()[corev1.LastAppliedConfigAnnotation], unapplied)
	}

	uid, isAnnotated := object.GetAnnotations()[c.Annotation]
	isResumed := isAnnotated && uid == ""
	deleted := object.GetDeletionTimestamp()
	if c.Annotation == "" || deleted == nil || isResumed {
		return false
	}
	return slices.ContainsFunc(object.GetManagedFields(), func(entry metav1.ManagedFieldsEntry) bool {
		return deleted.Before(entry.Time) && appliesManifest(entry)
	})
}

// appliesManifest reports whether a field manager applies the spec, on the server side or as kubectl's client side
// does. A patch or an edit does not count.
func appliesManifest(entry metav1.ManagedFieldsEntry) bool {
	set, _ := apply.Fields(entry) // the API server has encoded it
	if entry.Operation == metav1.ManagedFieldsOperationApply {
		return countSpecFields(set) > 0
	}
	return entry.Manager != fieldManager && set.Has(lastAppliedPath)
}

// TrimManagedFields is a cache transform that drops the managed fields unless IsRequested needs them.
func TrimManagedFields(cached any) (any, error) {
	object, ok := cached.(metav1.Object)
	if ok && object.GetManagedFields() != nil && object.GetDeletionTimestamp() == nil {
		object.SetManagedFields(nil)
	}
	return cached, nil
}

func countSpecFields(set *fieldpath.Set) int {
	return set.WithPrefix(fieldpath.FieldNameElement("spec")).Size()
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
		if entry.Operation != metav1.ManagedFieldsOperationApply {
			continue
		}
		set, _ := apply.Fields(entry) // the API server has encoded it
		if size := countSpecFields(set); size > most {
			applier = &entries[i]
			owned = set
			most = size
		}
	}
	if applier == nil {
		return entries
	}

	owned.Insert(lastAppliedPath)
	text, _ := owned.ToJSON() // it was decoded from JSON
	applier.FieldsV1 = metav1.NewFieldsV1(string(text))
	return slices.DeleteFunc(entries, func(entry metav1.ManagedFieldsEntry) bool { return entry.Manager == fieldManager })
}
