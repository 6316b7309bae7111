package plan

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/jsonmergepatch"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cli/input"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

// screen starts the prediction for a document. It has steps already if the document is bad, or not Holdfast's.
func (p Planner) screen(document input.Document) Object {
	manifest := document.Object
	kind := manifest.GroupVersionKind()
	object := Object{
		Kind: manifest.GetKind(), Namespace: manifest.GetNamespace(), Name: manifest.GetName(), File: document.Place(),
	}
	if kube.OwnsGroup(kind.Group) {
		object.Namespace = cmp.Or(object.Namespace, p.Session.Namespace)
	}

	switch {
	case document.Err != nil:
		object.Steps = preview.Only(preview.Rejected, document.Err.Error())
	case p.lacksKind(kind):
		object.Steps = preview.Only(preview.Rejected, fmt.Sprintf(
			"The API server has no kind %s in %s. Check the spelling, or install its CRD.", kind.Kind, kind.GroupVersion()))
	case !kube.OwnsGroup(kind.Group):
		object.isForeign = true
		object.Steps = preview.Only(preview.Skipped, "Not a Holdfast resource.")
		p.commit.addIfReferable(manifest, p.Session.Namespace)
	case object.Name == "":
		object.Steps = preview.Only(preview.Rejected, "metadata.name is required. An apply cannot use generateName.")
	case len(rest.IsValidPathSegmentName(object.Name))+len(rest.IsValidPathSegmentName(object.Namespace)) > 0:
		object.Steps = preview.Only(preview.Rejected, "metadata.name and metadata.namespace must be DNS names.")
	default:
		manifest.SetNamespace(object.Namespace)
	}
	return object
}

// lacksKind reports whether the API server does not serve a kind that is, or looks like, one of Holdfast's or its own.
// The CRD of any other kind can arrive with the same change, as through a Helm release.
func (p Planner) lacksKind(kind schema.GroupVersionKind) bool {
	isFamiliar := kube.OwnsGroup(kind.Group) || kube.Scheme.IsGroupRegistered(kind.Group)
	hasOurName := func(own schema.GroupVersionKind) bool { return own.Kind == kind.Kind }
	if !isFamiliar && !slices.ContainsFunc(kube.Kinds(), hasOurName) {
		return false
	}
	if !kube.OwnsGroup(kind.Group) && kube.Scheme.Recognizes(kind) {
		return false
	}

	_, err := p.Session.RESTMapper().RESTMapping(kind.GroupKind(), kind.Version)
	return meta.IsNoMatchError(err)
}

// submit validates a manifest, and returns what the API server would store. It returns nil if the object's steps are
// already complete.
func (p Planner) submit(
	ctx context.Context, object *Object, manifest *unstructured.Unstructured,
) (client.Object, error) {
	live := &unstructured.Unstructured{}
	live.SetGroupVersionKind(manifest.GroupVersionKind())
	if err := p.Session.Get(ctx, client.ObjectKeyFromObject(manifest), live); client.IgnoreNotFound(err) != nil {
		return nil, err
	}

	replicas, _, _ := unstructured.NestedInt64(manifest.Object, "spec", "storage", "replicas")
	object.setsReplicas = replicas > 0
	object.isNew = live.GetUID() == ""
	err := p.dryRun(ctx, manifest, live)
	if apierrors.IsNotFound(err) && p.namespaces.Has(object.Namespace) {
		object.isInNewNamespace = true
		err = p.dryRunElsewhere(ctx, manifest, err)
	}

	switch {
	case isRejection(err):
		cause := boilerplate.ReplaceAllString(err.Error(), "")
		object.Steps = preview.Only(preview.Rejected, hideSecrets(cause, manifest))
		return nil, nil
	case apierrors.IsNotFound(err): // the namespace
		object.Steps = preview.Failure(err)
		object.Risks = risksOf(manifest)
		return nil, nil
	case err != nil:
		return nil, err
	}

	if !object.isNew {
		object.fields, object.Changes = changes(live, manifest)
		object.stored, err = toTyped(live)
		if err != nil {
			return nil, err
		}
	}
	object.Risks = risksOf(manifest)
	return toTyped(manifest)
}

// dryRunElsewhere is dryRun for a manifest whose namespace does not exist yet. It returns missing unless another
// namespace accepts the manifest, or finds it invalid.
func (p Planner) dryRunElsewhere(ctx context.Context, manifest *unstructured.Unstructured, missing error) error {
	namespace := manifest.GetNamespace()
	defer manifest.SetNamespace(namespace)

	standIn := p.Session.Namespace
	if standIn == namespace {
		standIn = metav1.NamespaceDefault
	}
	manifest.SetNamespace(standIn)

	err := client.WithFieldValidation(p.Session.DryRun(), metav1.FieldValidationStrict).Create(ctx, manifest)
	if err == nil || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) {
		return err
	}
	return missing
}

// dryRun replaces the manifest with the object that the API server would store.
func (p Planner) dryRun(ctx context.Context, manifest, live *unstructured.Unstructured) error {
	c := client.WithFieldValidation(p.Session.DryRun(), metav1.FieldValidationStrict)
	body, err := manifest.MarshalJSON()
	switch {
	case err != nil:
		return err
	case p.ServerSide:
		return c.Patch(ctx, manifest, client.RawPatch(types.ApplyPatchType, body),
			&client.PatchOptions{FieldManager: p.FieldManager, Force: &p.ForceConflicts})
	case live.GetUID() == "":
		return c.Create(ctx, manifest)
	}

	current, err := live.MarshalJSON()
	if err != nil {
		return err
	}

	applied := live.GetAnnotations()[corev1.LastAppliedConfigAnnotation]
	// kubectl records an empty map of annotations, whose absence here would delete those of other tools.
	if manifest.GetAnnotations() == nil {
		manifest.SetAnnotations(map[string]string{})
		body, _ = manifest.MarshalJSON()
	}

	patch, err := jsonmergepatch.CreateThreeWayJSONMergePatch([]byte(applied), body, current)
	if err != nil {
		return err
	}
	if string(patch) == "{}" { // kubectl sends nothing either
		live.DeepCopyInto(manifest)
		return nil
	}
	return c.Patch(ctx, manifest, client.RawPatch(types.MergePatchType, patch))
}

// isRejection reports whether validation or admission refused the object, as opposed to RBAC refusing the user.
func isRejection(err error) bool {
	isDeniedByAdmission := apierrors.IsForbidden(err) && !kube.IsDenied(err)
	// In a server-side apply, an unknown field or a wrong type has the status 500.
	isMistyped := err != nil && strings.Contains(err.Error(), "failed to create typed patch object")
	return apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) || apierrors.IsConflict(err) ||
		isDeniedByAdmission || isMistyped
}

// boilerplate matches what precedes the cause of a rejection. For a decoding error, that is the whole object.
var boilerplate = regexp.MustCompile(`^.*strict decoding error: |^\S+ "[^"]*" is invalid: |<nil>: |` +
	`Invalid value: "object": `)
