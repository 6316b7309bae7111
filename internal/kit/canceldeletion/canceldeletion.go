// Package canceldeletion cancels a deletion that is waiting, once the user applies the manifest again. Kubernetes
// cannot cancel a deletion, so the object is released and created again, and its successor reclaims what it had.
//
// See docs/adr/0039-cancel-a-natscluster-deletion-by-applying.md.
package canceldeletion

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"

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

// ErrOutdated means that the object no longer exists, or has been replaced, since it was read.
var ErrOutdated = errors.New("the object is out of date")

// A Canceller cancels the deletions of one kind.
type Canceller struct {
	Client client.Client
	Events events.Recorder
	// Finalizer is the one that the deletion waits for.
	Finalizer string
	// Annotation records the UID of the object whose deletion has been seen.
	Annotation string
}

// Release ends a deletion that has nothing left to wait for: it calls Cancel, and otherwise removes the finalizer.
func (c Canceller) Release(ctx context.Context, reader client.Reader, object client.Object) error {
	isCancelled, err := c.Cancel(ctx, reader, object)
	if errors.Is(err, ErrOutdated) {
		return nil
	}
	if isCancelled || err != nil {
		return err
	}

	release := func(next client.Object) { controllerutil.RemoveFinalizer(next, c.Finalizer) }
	return client.IgnoreNotFound(apply.Edit(ctx, c.Client, object, release))
}

// Cancel replaces the object if IsRequested, and reports whether it did. It returns false and no error if the API
// server refuses the successor, so that the deletion can finish. The garbage collector does not delete the dependents,
// which the successor reclaims. reader must not be a cache.
func (c Canceller) Cancel(
	ctx context.Context, reader client.Reader, object client.Object, dependents ...client.Object,
) (bool, error) {
	if !c.IsRequested(object) {
		return false, nil
	}

	live := reflect.New(reflect.TypeOf(object).Elem()).Interface().(client.Object)
	err := reader.Get(ctx, client.ObjectKeyFromObject(object), live)
	switch {
	case apierrors.IsForbidden(err): // a watched namespace is being deleted, so there can be no successor
		return false, nil
	case client.IgnoreNotFound(err) != nil:
		return false, err
	case live.GetUID() != object.GetUID():
		return false, ErrOutdated
	}

	err = c.Check(ctx, live)
	if apply.IsRefusal(err) {
		c.Events.Warning(live, nil, "DeletionCancelFailed", "Create", fmt.Sprint("Cannot create it again: ", err))
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("cancelling the deletion: %w", err)
	}

	if err := c.releaseDependents(ctx, live, dependents); err != nil {
		return false, err
	}
	err = c.Replace(ctx, live)
	return err == nil, err
}

func (c Canceller) releaseDependents(ctx context.Context, object client.Object, dependents []client.Object) error {
	refersToObject := func(reference metav1.OwnerReference) bool { return reference.UID == object.GetUID() }
	release := func(next client.Object) {
		next.SetOwnerReferences(slices.DeleteFunc(next.GetOwnerReferences(), refersToObject))
	}
	for _, dependent := range dependents {
		if !metav1.IsControlledBy(dependent, object) {
			continue
		}
		if err := apply.Edit(ctx, c.Client, dependent, release); err != nil {
			return fmt.Errorf("releasing %s: %w", dependent.GetName(), err)
		}
	}
	return nil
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
