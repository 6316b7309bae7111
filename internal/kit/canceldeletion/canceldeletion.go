// Package canceldeletion cancels a deletion that is waiting, once the user applies the manifest again. Kubernetes
// cannot cancel a deletion, so the object is released and created again, and its successor reclaims what it had.
//
// See docs/adr/0039-cancel-a-natscluster-deletion-by-applying.md.
package canceldeletion

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Remedy tells the user how to cancel a deletion that waits.
var Remedy = wait.Do("To cancel the deletion, apply the manifest again")

// unapplied is appended to the last-applied-configuration annotation, where it is insignificant white space. Applying
// an unchanged manifest then becomes a visible write: kubectl rewrites the annotation, and Flux removes it.
const unapplied = "\t"

// A Canceller cancels the deletions of one kind.
type Canceller struct {
	Client client.Client
	Events events.Recorder
	// Finalizer is the one that the deletion waits for.
	Finalizer string
	// Annotation records the UID of the object whose deletion has been seen.
	Annotation string
}

// PollRequest reports whether the manifest was applied after the first call for this object. The first call writes
// annotations to the object, so that a later apply can be seen.
func (c Canceller) PollRequest(ctx context.Context, object client.Object) (bool, error) {
	if object.GetAnnotations()[c.Annotation] == string(object.GetUID()) {
		return WasApplied(object), nil
	}
	return false, apply.Edit(ctx, c.Client, object, func(next client.Object) {
		meta := metav1.ObjectMeta{Annotations: next.GetAnnotations()}
		metav1.SetMetaDataAnnotation(&meta, c.Annotation, string(object.GetUID()))
		lastApplied := cmp.Or(meta.Annotations[corev1.LastAppliedConfigAnnotation], "{}")
		meta.Annotations[corev1.LastAppliedConfigAnnotation] = lastApplied + unapplied
		next.SetAnnotations(meta.Annotations)
	})
}

// WasApplied reports whether the manifest was applied after the first PollRequest, which must have succeeded.
func WasApplied(object client.Object) bool {
	return !strings.HasSuffix(object.GetAnnotations()[corev1.LastAppliedConfigAnnotation], unapplied)
}

// Check returns the error with which the API server would refuse the object's successor. Unless apply.IsRefusal is true
// for it, the cancellation may still succeed, and the caller must not go on with the deletion.
func (c Canceller) Check(ctx context.Context, object client.Object) error {
	// AlreadyExists shows that admission accepts it. A namespace that is being deleted accepts nothing.
	err := c.Client.Create(ctx, c.successor(object), client.DryRunAll, client.DisableReadYourWritesConsistency)
	if apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) {
		return nil
	}
	return client.IgnoreAlreadyExists(err)
}

// Replace removes the finalizer and creates the object again. object must have its managed fields. Replace returns an
// error only if it changed nothing, and reports later failures as events.
func (c Canceller) Replace(ctx context.Context, object client.Object) error {
	next := c.successor(object)
	release := func(released client.Object) { controllerutil.RemoveFinalizer(released, c.Finalizer) }
	if _, err := apply.Patch(ctx, c.Client, object, release, client.DisableReadYourWritesConsistency); err != nil {
		return fmt.Errorf("releasing %s: %w", object.GetName(), err)
	}

	always := func(error) bool { return true }
	create := func() error { return c.Client.Create(ctx, next) }
	if err := retry.OnError(retry.DefaultBackoff, always, create); err != nil {
		c.Events.Warning(object, nil, "DeletionCancelFailed", "Create", fmt.Sprintf(
			"The deletion has stopped, but the resource could not be created again. Apply its manifest if it is "+
				"missing or still being deleted: %v", err))
		return nil
	}

	c.Events.Action(next, nil, "DeletionCancelled", "Create",
		"Created the resource again, because its manifest was applied while its deletion was waiting")
	// The creator owns every field, which would make the next server-side apply conflict.
	managers := slices.DeleteFunc(slices.Clone(object.GetManagedFields()),
		func(entry metav1.ManagedFieldsEntry) bool { return entry.Subresource != "" })
	patch, _ := json.Marshal(map[string]any{"metadata": map[string]any{"managedFields": managers}})
	restoreManagers := func() error { return c.Client.Patch(ctx, next, client.RawPatch(types.MergePatchType, patch)) }
	if err := retry.OnError(retry.DefaultBackoff, always, restoreManagers); err != nil {
		c.Events.Warning(next, nil, "FieldManagersLost", "Create", fmt.Sprintf(
			"The next server-side apply needs --force-conflicts, because the field managers were not restored: %v", err))
	}
	return nil
}

// successor returns a new object with the same spec and metadata. The API server ignores its status.
func (c Canceller) successor(object client.Object) client.Object {
	next := object.DeepCopyObject().(client.Object)
	next.SetUID("")
	next.SetResourceVersion("")
	next.SetManagedFields(nil)
	next.SetDeletionTimestamp(nil)
	next.SetDeletionGracePeriodSeconds(nil)
	next.SetFinalizers([]string{c.Finalizer})
	delete(next.GetAnnotations(), c.Annotation)
	return next
}
