package apply

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	kitowner "github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// An Applier writes rendered objects. All fields but OwnerID are required.
type Applier struct {
	// Client reads from the cache and writes to the API server. Its scheme must include every applied kind.
	Client client.Client
	// Reader reads directly from the API server. Secrets are not cached, so they are always read through it.
	Reader client.Reader
	// Owner is the field owner, one per controller.
	Owner string
	// DigestAnnotation is the annotation key that stores the digest of the rendered object.
	DigestAnnotation string
	// OwnerID is the installation in the identity that is recorded on every object.
	OwnerID kitowner.ID

	// claimSizes is set by WithClaimSizes.
	claimSizes ClaimSizes
}

// A Precondition restricts a write to one version of an object.
type Precondition struct {
	UID             types.UID
	ResourceVersion string
}

// At returns the precondition that matches object as it was read.
func At(object client.Object) Precondition {
	return Precondition{UID: object.GetUID(), ResourceVersion: object.GetResourceVersion()}
}

// Apply creates or updates desired with owner as its controller, and reports whether it sent a write. It does not
// modify desired and ignores its status.
//
// It returns a ForeignError if the object exists and is not owner's to Reclaim. A Conflict or AlreadyExists error means
// that the object changed concurrently and the caller must decide again.
func (a *Applier) Apply(ctx context.Context, owner, desired client.Object) (changed bool, err error) {
	want, err := a.render(owner, desired)
	if err != nil {
		return false, err
	}

	live, err := a.read(ctx, want)
	if err != nil {
		return false, err
	}
	if live == nil {
		return true, a.create(ctx, want)
	}
	return a.update(ctx, owner, want, live)
}

// ApplyAt is Apply for writes that restart or remove a workload. It bypasses the cache and returns a Conflict error
// unless the object matches at. The zero Precondition requires that the object does not exist. If it does exist but
// lost its owner reference or the labels that the cache selects on, ApplyAt restores only those and still returns a
// conflict.
func (a *Applier) ApplyAt(ctx context.Context, owner, desired client.Object, at Precondition) error {
	want, err := a.render(owner, desired)
	if err != nil {
		return err
	}

	live, err := a.get(ctx, a.Reader, want.object)
	if err != nil {
		return err
	}

	mustNotExist := at == Precondition{}
	if live == nil && mustNotExist {
		return a.create(ctx, want)
	}
	if live == nil {
		return a.conflict(want, "the object no longer exists")
	}
	if mustNotExist {
		relabelErr := a.relabel(ctx, owner, want, live)
		return errors.Join(a.conflict(want, "the object already exists"), relabelErr)
	}

	if live.GetUID() != at.UID || live.GetResourceVersion() != at.ResourceVersion {
		return a.conflict(want, "the object changed after it was read")
	}

	_, err = a.update(ctx, owner, want, live)
	return err
}

// CreateSecret is Apply for a Secret that the caller has just found missing, and sends one request instead of three. It
// returns an AlreadyExists error if the Secret exists by now. The first update converts the managed fields.
func (a *Applier) CreateSecret(ctx context.Context, owner client.Object, desired *corev1.Secret) error {
	want, err := a.render(owner, desired)
	if err != nil {
		return err
	}
	if err := a.Client.Create(ctx, want.object, client.FieldOwner(a.Owner)); err != nil {
		return fmt.Errorf("creating Secret %s: %w", desired.Name, err)
	}
	return nil
}

// relabel reclaims an object of owner and restores its rendered labels, and changes no other field.
func (a *Applier) relabel(ctx context.Context, owner client.Object, want *rendered, live client.Object) error {
	if err := a.admit(ctx, owner, want, live); err != nil {
		return err
	}

	labels := podspec.Overlay(live.GetLabels(), want.object.GetLabels())
	if maps.Equal(labels, live.GetLabels()) {
		return nil
	}

	put := func(next client.Object) { next.SetLabels(labels) }
	if _, err := Patch(ctx, a.Client, live, put, client.FieldOwner(a.Owner+"-labels")); err != nil {
		return fmt.Errorf("restoring the labels of %s %s: %w", want.kind, live.GetName(), err)
	}
	return nil
}

// Matches reports whether live is up to date with desired, so that Apply would not write. It sends no request.
func (a *Applier) Matches(owner, desired, live client.Object) (bool, error) {
	want, err := a.render(owner, desired)
	if err != nil {
		return false, err
	}
	want.omitRefusedOwner(live)
	return a.same(want, live)
}

// Unfinished reports whether this Applier created live but a crash or conflict prevented it from converting the managed
// fields to server-side apply. The next Apply completes the conversion.
func (a *Applier) Unfinished(live client.Object) bool {
	return slices.ContainsFunc(live.GetManagedFields(), func(entry metav1.ManagedFieldsEntry) bool {
		return entry.Manager == a.Owner && entry.Operation == metav1.ManagedFieldsOperationUpdate && entry.Subresource == ""
	})
}

// Delete deletes obj if it matches at, and returns a Conflict error otherwise. A missing object is not an error.
func (a *Applier) Delete(ctx context.Context, obj client.Object, at Precondition) error {
	err := a.Client.Delete(ctx, obj, client.Preconditions{UID: &at.UID, ResourceVersion: &at.ResourceVersion})
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("deleting %s: %w", obj.GetName(), err)
	}
	return nil
}

// ApplyAll applies the rendered objects, then deletes each optional object that was not rendered and that owner
// controls. It continues after errors, so the joined error names every foreign object.
func (a *Applier) ApplyAll(
	ctx context.Context, owner client.Object, rendered []client.Object, optional ...client.Object,
) error {
	var errs []error
	for _, object := range rendered {
		_, err := a.Apply(ctx, owner, object)
		errs = append(errs, err)
	}

	for _, object := range optional {
		same := func(one client.Object) bool {
			return reflect.TypeOf(one) == reflect.TypeOf(object) && one.GetName() == object.GetName()
		}
		if !slices.ContainsFunc(rendered, same) {
			errs = append(errs, a.deleteIfControlled(ctx, owner, object))
		}
	}
	return errors.Join(errs...)
}

func (a *Applier) deleteIfControlled(ctx context.Context, owner, object client.Object) error {
	object, err := a.get(ctx, a.Client, object)
	if err != nil {
		return err
	}
	if object == nil {
		return nil
	}

	controlled, err := a.Reclaim(ctx, owner, object)
	if err != nil {
		return err
	}
	if !controlled {
		return nil
	}
	return a.Delete(ctx, object, At(object))
}

// read returns the live object, or nil if it does not exist. A cache miss is confirmed with the API server, because a
// foreign object lacks the label that the cache selects on.
func (a *Applier) read(ctx context.Context, want *rendered) (client.Object, error) {
	if !uncached(want.object) {
		live, err := a.get(ctx, a.Client, want.object)
		if err != nil {
			return nil, err
		}
		if live != nil {
			return live, nil
		}
	}
	return a.get(ctx, a.Reader, want.object)
}

// get reads the object with like's kind and name. It returns nil if that does not exist.
func (a *Applier) get(ctx context.Context, from client.Reader, like client.Object) (client.Object, error) {
	live, err := a.empty(like)
	if err != nil {
		return nil, err
	}

	err = from.Get(ctx, client.ObjectKeyFromObject(like), live)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", like.GetName(), err)
	}
	return live, nil
}

// empty returns a blank object with like's kind and name. Responses need one because JSON decoding merges into existing
// fields.
func (a *Applier) empty(like client.Object) (client.Object, error) {
	gvk, err := apiutil.GVKForObject(like, a.Client.Scheme())
	if err != nil {
		return nil, err
	}

	var blank runtime.Object
	if untyped, is := like.(runtime.Unstructured); is {
		blank = untyped.NewEmptyInstance()
	} else {
		blank, err = a.Client.Scheme().New(gvk)
		if err != nil {
			return nil, err
		}
	}

	object := blank.(client.Object)
	object.SetNamespace(like.GetNamespace())
	object.SetName(like.GetName())
	return object, nil
}

// create uses a plain Create, which fails if another client created the object first. Server-side apply would merge
// into that object.
func (a *Applier) create(ctx context.Context, want *rendered) error {
	if set, isStatefulSet := want.object.(*appsv1.StatefulSet); isStatefulSet {
		recordClaims(set)
		for i := range set.Spec.VolumeClaimTemplates {
			template := &set.Spec.VolumeClaimTemplates[i]
			a.claimSizes.Raise(template.Name, &template.Spec)
		}
	}

	if err := a.Client.Create(ctx, want.object, client.FieldOwner(a.Owner)); err != nil {
		return fmt.Errorf("creating %s %s: %w", want.kind, want.object.GetName(), err)
	}
	_, err := a.convertToApply(ctx, want, want.object)
	return err
}

// update applies want to an existing object unless that is up to date, and reports whether it sent the apply.
func (a *Applier) update(ctx context.Context, owner client.Object, want *rendered, live client.Object) (bool, error) {
	if err := a.admit(ctx, owner, want, live); err != nil {
		return false, err
	}

	want.omitRefusedOwner(live)
	same, err := a.same(want, live)
	if err != nil {
		return false, err
	}
	if same {
		return false, nil
	}

	if err := want.keepClaimsOf(live); err != nil {
		return false, err
	}
	resourceVersion, err := a.convertToApply(ctx, want, live)
	if err != nil {
		return false, err
	}

	_, err = a.serverSideApply(ctx, want, want.at(live.GetUID(), resourceVersion))
	return true, err
}

// same reports whether live has the wanted digest and this Applier still owns every rendered field.
func (a *Applier) same(want *rendered, live client.Object) (bool, error) {
	if live.GetAnnotations()[a.DigestAnnotation] != want.digest {
		return false, nil
	}
	set, err := renderedFields(live, a.Owner)
	if err != nil {
		return false, err
	}
	if set == nil {
		return false, nil
	}
	return covers(set, want.tracked()), nil
}

// convertToApply marks the fields set by Create as applied and returns the new resourceVersion.
func (a *Applier) convertToApply(ctx context.Context, want *rendered, live client.Object) (string, error) {
	body, err := conversionPatch(live, a.Owner)
	if err != nil {
		return "", err
	}
	if body == nil {
		return live.GetResourceVersion(), nil
	}
	converted, err := a.patch(ctx, want, live.GetLabels(), types.JSONPatchType, body)
	if err != nil {
		return "", err
	}
	return converted.GetResourceVersion(), nil
}

// serverSideApply takes ownership of the fields, and returns the resulting object.
func (a *Applier) serverSideApply(
	ctx context.Context, want *rendered, fields map[string]any, options ...client.PatchOption,
) (client.Object, error) {
	body, _ := json.Marshal(fields) // render has encoded them before
	options = append(options, client.ForceOwnership)
	return a.patch(ctx, want, want.object.GetLabels(), types.ApplyPatchType, body, options...)
}

// patch sends one patch and returns the resulting object. It uses the typed object because the client tracks
// read-your-writes consistency per Go type. labels must be the labels after the patch: the client uses them to
// determine whether the write will appear in the cache.
func (a *Applier) patch(
	ctx context.Context, want *rendered, labels map[string]string, kind types.PatchType, body []byte,
	options ...client.PatchOption,
) (client.Object, error) {
	response, err := a.empty(want.object)
	if err != nil {
		return nil, err
	}
	response.SetLabels(maps.Clone(labels))
	options = append(options, client.FieldOwner(a.Owner))
	if err := a.Client.Patch(ctx, response, client.RawPatch(kind, body), options...); err != nil {
		return nil, fmt.Errorf("writing %s %s: %w", want.kind, want.object.GetName(), err)
	}
	return response, nil
}

func (a *Applier) conflict(want *rendered, why string) error {
	gvk := want.object.GetObjectKind().GroupVersionKind()
	return apierrors.NewConflict(schema.GroupResource{Group: gvk.Group, Resource: gvk.Kind}, want.object.GetName(),
		errors.New(why))
}

// uncached reports whether obj's kind must be read directly from the API server.
func uncached(obj client.Object) bool {
	_, secret := obj.(*corev1.Secret)
	_, untyped := obj.(runtime.Unstructured)
	return secret || untyped
}
