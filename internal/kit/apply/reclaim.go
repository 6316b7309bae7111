package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

// Identity returns the durable identity of resource, whose kind must be in the client's scheme.
func (a *Applier) Identity(resource client.Object) owner.Identity {
	gvk, _ := apiutil.GVKForObject(resource, a.Client.Scheme())
	return a.OwnerID.Of(gvk.Kind, resource)
}

// Reclaim makes resource the controller of live if live is its orphan, and records resource's identity on live if it
// is missing. It changes only metadata, updates live, and reports whether resource controls live afterwards. It sends
// no request if live is unrelated, or controlled and marked.
//
// If the controller may not change the owner of a Secret, resource holds it without an owner reference.
//
// A resource that is being deleted reclaims nothing, because an orphan deletion is what removed the reference.
// Reclaim returns a Conflict error if live changed after it was read, or if resource has been replaced.
func (a *Applier) Reclaim(ctx context.Context, resource, live client.Object) (controlled bool, err error) {
	identity := a.Identity(resource)
	relation := identity.Relation(resource, live)
	switch {
	case relation == owner.Unrelated || a.controlledFromOtherGroup(resource, live):
		return false, nil
	case relation == owner.Controlled && identity.IsMarked(live):
		return true, nil
	case relation == owner.Controlled:
		return true, a.editMetadata(ctx, live, func(next client.Object) { identity.Mark(next) })
	}

	current, err := a.get(ctx, a.Reader, resource)
	switch {
	case err != nil:
		return false, err
	case current == nil || current.GetUID() != resource.GetUID():
		return false, apierrors.NewConflict(schema.GroupResource{Resource: identity.Kind}, identity.Name,
			errors.New("the resource was deleted after it was read"))
	case current.GetDeletionTimestamp() != nil:
		return false, nil
	}

	gvk, _ := apiutil.GVKForObject(resource, a.Client.Scheme()) // get has resolved it
	take := func(next client.Object) {
		identity.Take(next, *metav1.NewControllerRef(resource, gvk))
		a.inheritSpec(next)
	}
	err = a.editMetadata(ctx, live, take)
	_, isSecret := live.(*corev1.Secret)
	if IsOwnerChangeRefused(err) && isSecret && metav1.GetControllerOfNoCopy(live) == nil {
		err = a.editMetadata(ctx, live, func(next client.Object) { identity.Hold(next, resource.GetUID()) })
	}
	if err != nil {
		return false, err
	}

	log.FromContext(ctx).Info("Reclaimed an object", "object", live.GetName(), "type", fmt.Sprintf("%T", live))
	return true, nil
}

// IsOwnerChangeRefused reports whether the admission plugin OwnerReferencesPermissionEnforcement refused a write. It
// lets a client change the owner references of an object only if the client may delete that object.
func IsOwnerChangeRefused(err error) bool {
	return apierrors.IsForbidden(err) && strings.Contains(err.Error(), "cannot set an ownerRef")
}

// controlledFromOtherGroup reports whether live's controller is in another API group than resource. Other operators
// have kinds with the same names as ours.
func (a *Applier) controlledFromOtherGroup(resource, live client.Object) bool {
	controller := metav1.GetControllerOfNoCopy(live)
	if controller == nil || controller.UID == resource.GetUID() {
		return false
	}
	gvk, _ := apiutil.GVKForObject(resource, a.Client.Scheme())
	return schema.FromAPIVersionAndKind(controller.APIVersion, controller.Kind).Group != gvk.Group
}

func (a *Applier) editMetadata(ctx context.Context, live client.Object, change func(client.Object)) error {
	next, err := Patch(ctx, a.Client, live, change, client.FieldOwner(a.Owner+"-owner"))
	if err != nil {
		return fmt.Errorf("recording the owner of %s: %w", live.GetName(), err)
	}
	live.SetAnnotations(next.GetAnnotations())
	live.SetOwnerReferences(next.GetOwnerReferences())
	live.SetManagedFields(next.GetManagedFields())
	live.SetResourceVersion(next.GetResourceVersion())
	return nil
}

// inheritSpec moves the spec fields of a restored object from the tool that created it to this Applier. Otherwise a
// field that is no longer rendered would stay forever. The tool is the manager that wrote the digest annotation.
// Annotations of the Pod template stay with the tool, because removing one can restart Pods.
func (a *Applier) inheritSpec(object client.Object) {
	entries := slices.Clone(object.GetManagedFields())
	if slices.ContainsFunc(entries, func(entry metav1.ManagedFieldsEntry) bool { return entry.Manager == a.Owner }) {
		return
	}

	digest := fieldpath.MakePathOrDie("metadata", "annotations", a.DigestAnnotation)
	keptByTool := fieldpath.NewSet(
		fieldpath.MakePathOrDie("metadata"), fieldpath.MakePathOrDie("data"), fieldpath.MakePathOrDie("type"),
		fieldpath.MakePathOrDie("spec", "template", "metadata", "annotations"),
	)

	for i, entry := range entries {
		all, err := Fields(entry)
		if err != nil || !all.Has(digest) {
			continue
		}

		spec := all.RecursiveDifference(keptByTool)
		inherited, inheritedErr := asApplied(spec).ToJSON()
		rest, restErr := all.Difference(spec).ToJSON()
		if spec.Empty() || inheritedErr != nil || restErr != nil {
			return
		}

		entries[i].FieldsV1 = metav1.NewFieldsV1(string(rest))
		entry.Manager = a.Owner
		entry.Operation = metav1.ManagedFieldsOperationApply
		entry.FieldsV1 = metav1.NewFieldsV1(string(inherited))
		object.SetManagedFields(append(entries, entry))
		return
	}
}

// admit reclaims live, and returns a ForeignError unless resource then controls it.
func (a *Applier) admit(ctx context.Context, resource client.Object, want *rendered, live client.Object) error {
	controlled, err := a.Reclaim(ctx, resource, live)
	if err != nil {
		return err
	}
	if controlled {
		return nil
	}
	return &ForeignError{Kind: want.kind, Namespace: live.GetNamespace(), Name: live.GetName()}
}
