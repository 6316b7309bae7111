package apply

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Patch applies change to a copy of object, sends the difference as a merge patch and returns the updated copy. It
// returns a Conflict error if the object changed after it was read.
//
// Use it for fields that are not rendered. Pass a separate field owner if a later Apply must keep them.
func Patch[T client.Object](
	ctx context.Context, c client.Client, object T, change func(T), options ...client.PatchOption,
) (T, error) {
	next := object.DeepCopyObject().(T)
	change(next)
	patch := client.MergeFromWithOptions(object, client.MergeFromWithOptimisticLock{})
	err := c.Patch(ctx, next, patch, options...)
	return next, err
}

// Edit calls Patch and copies the resulting metadata into object, so that the caller can keep using it.
func Edit[T client.Object](
	ctx context.Context, c client.Client, object T, change func(T), options ...client.PatchOption,
) error {
	next, err := Patch(ctx, c, object, change, options...)
	if err != nil {
		return err
	}
	object.SetLabels(next.GetLabels())
	object.SetAnnotations(next.GetAnnotations())
	object.SetFinalizers(next.GetFinalizers())
	object.SetOwnerReferences(next.GetOwnerReferences())
	object.SetResourceVersion(next.GetResourceVersion())
	return nil
}
