package webhook

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/operator/conversion"
)

var errModified = errors.New("the GarageCluster has been modified; try again")

// A v1beta1Validator applies the rules of v1beta2 to requests that use v1beta1. The API server validates an object only
// against the schema of the request's version.
type v1beta1Validator struct {
	reader client.Reader
	schema storageSchema
}

// Handle implements admission.Handler.
func (v *v1beta1Validator) Handle(ctx context.Context, request admission.Request) admission.Response {
	old, object, err := decodeRequest(request)
	if err != nil {
		return admission.Errored(http.StatusBadRequest, err)
	}
	if request.SubResource == "scale" {
		old, object, err = v.projectScale(ctx, old, object)
	} else {
		old, object, err = convertWrite(old, object)
	}

	switch {
	case errors.Is(err, errModified):
		return admission.Errored(http.StatusConflict, err)
	case err != nil:
		return admission.Denied(err.Error())
	}

	rules, err := v.schema.load(ctx, v.reader)
	if err != nil {
		return admission.Errored(http.StatusInternalServerError, fmt.Errorf("loading the v1beta2 schema: %w", err))
	}
	if err := rules.Validate(ctx, old.Object, object.Object); err != nil {
		return admission.Denied("invalid after conversion to v1beta2: " + err.Error())
	}
	return admission.Allowed("")
}

// convertWrite returns the stored object before and after a create or update.
func convertWrite(oldView, view *unstructured.Unstructured) (old, object *unstructured.Unstructured, err error) {
	if err := conversion.CheckPayloads(oldView.GetAnnotations(), view.GetAnnotations()); err != nil {
		return nil, nil, err
	}

	old = oldView
	if old.Object != nil {
		old, err = conversion.ToV1beta2(oldView)
		if err != nil {
			return nil, nil, err
		}
	}
	object, err = conversion.ToV1beta2(view)
	return old, object, err
}

// projectScale returns the stored object before and after an update of its Scale.
func (v *v1beta1Validator) projectScale(
	ctx context.Context, oldScale, scale *unstructured.Unstructured,
) (old, object *unstructured.Unstructured, err error) {
	old = &unstructured.Unstructured{}
	old.SetGroupVersionKind(v1beta2.GroupVersion.WithKind(v1beta2.KindGarageCluster))
	if err := v.reader.Get(ctx, client.ObjectKeyFromObject(oldScale), old); err != nil {
		return nil, nil, fmt.Errorf("cannot read the GarageCluster; scale it through v1beta2: %w", err)
	}
	if old.GetResourceVersion() != oldScale.GetResourceVersion() {
		return nil, nil, errModified
	}

	if _, found, _ := unstructured.NestedFieldNoCopy(old.Object, "spec", "storage"); !found {
		return nil, nil, errors.New("the scale subresource applies only to storage nodes; for gateways, edit spec.replicas")
	}

	replicas, _, _ := unstructured.NestedInt64(scale.Object, "spec", "replicas") // a Scale omits 0
	object = old.DeepCopy()
	return old, object, unstructured.SetNestedField(object.Object, replicas, "spec", "storage", "replicas")
}

// requireConvertible rejects a v1beta2 object that v1beta1 cannot represent, unless it already had such a problem.
func requireConvertible(next admission.Handler) admission.HandlerFunc {
	return func(ctx context.Context, request admission.Request) admission.Response {
		old, object, err := decodeRequest(request)
		if err != nil {
			return admission.Errored(http.StatusBadRequest, err)
		}
		problem := conversion.CheckConvertible(object)
		switch {
		case problem == nil:
			return next.Handle(ctx, request)
		case conversion.CheckConvertible(old) != nil:
			return next.Handle(ctx, request).WithWarnings(problem.Error())
		}
		return admission.Denied(problem.Error())
	}
}

// decodeRequest returns the objects of a create or update. On creation, old is empty.
func decodeRequest(request admission.Request) (old, object *unstructured.Unstructured, err error) {
	old = &unstructured.Unstructured{}
	object = &unstructured.Unstructured{}
	if len(request.OldObject.Raw) > 0 {
		err = old.UnmarshalJSON(request.OldObject.Raw)
	}
	objectErr := object.UnmarshalJSON(request.Object.Raw)
	return old, object, errors.Join(err, objectErr)
}
