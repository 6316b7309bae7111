package apply

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	kitowner "github.com/holdfast-dev/holdfast/internal/kit/owner"
)

// rendered is a desired object prepared for writing.
type rendered struct {
	// object is the body of a Create, including the owner reference and digest.
	object client.Object
	// fields is the body of an apply. It is set by render but not by own.
	fields map[string]any
	digest string
	kind   string
}

// render copies desired and adds the controller reference, the identity and the digest annotation.
func (a *Applier) render(owner, desired client.Object) (*rendered, error) {
	r, err := a.own(owner, desired)
	if err != nil {
		return nil, err
	}

	r.fields, err = toFields(r.object)
	if err != nil {
		return nil, fmt.Errorf("rendered %s %s: %w", r.kind, r.object.GetName(), err)
	}

	// json.Marshal sorts map keys, so equal objects have equal digests.
	raw, err := json.Marshal(r.fields)
	if err != nil {
		return nil, fmt.Errorf("rendered %s %s: %w", r.kind, r.object.GetName(), err)
	}

	sum := sha256.Sum256(raw)
	r.digest = hex.EncodeToString(sum[:8])

	// The identity and the request are neither in the digest nor tracked, so that adding them to an existing object is
	// never seen as a change that needs a restart. Reclaim keeps the identity up to date.
	a.Identity(owner).Mark(r.object)
	annotations := r.object.GetAnnotations()
	annotations[a.DigestAnnotation] = r.digest
	if pod, isWorkload := podSpecOf(r.object); isWorkload {
		annotations[AnnotationRequested] = encodeRequest(pod)
	}
	r.object.SetAnnotations(annotations)
	return r, unstructured.SetNestedStringMap(r.fields, annotations, "metadata", "annotations")
}

// own copies desired and adds the controller reference.
func (a *Applier) own(owner, desired client.Object) (*rendered, error) {
	scheme := a.Client.Scheme()
	gvk, err := apiutil.GVKForObject(desired, scheme)
	if err != nil {
		return nil, fmt.Errorf("rendered object: %w", err)
	}

	object := desired.DeepCopyObject().(client.Object)
	object.GetObjectKind().SetGroupVersionKind(gvk)
	if err := controllerutil.SetControllerReference(owner, object, scheme); err != nil {
		return nil, fmt.Errorf("rendered %s %s: %w", gvk.Kind, object.GetName(), err)
	}
	return &rendered{object: object, kind: gvk.Kind}, nil
}

// toFields converts object to unstructured fields, without its status.
func toFields(object client.Object) (map[string]any, error) {
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(object)
	delete(fields, "status")
	return fields, err
}

// omitRefusedOwner leaves out the owner reference if live belongs to its resource without one.
func (r *rendered) omitRefusedOwner(live client.Object) {
	if kitowner.IsHeldBy(live, metav1.GetControllerOfNoCopy(r.object).UID) {
		delete(r.metadata(), "ownerReferences")
	}
}

// tracked returns the fields that appear in managedFields, which excludes the object's type and name.
func (r *rendered) tracked() map[string]any {
	tracked := maps.Clone(r.fields)
	delete(tracked, "apiVersion")
	delete(tracked, "kind")
	metadata := maps.Clone(r.metadata())
	delete(metadata, "name")
	delete(metadata, "namespace")
	annotations, _ := metadata["annotations"].(map[string]any)
	annotations = maps.Clone(annotations)
	delete(annotations, kitowner.Annotation)
	delete(annotations, AnnotationRequested)
	metadata["annotations"] = annotations
	tracked["metadata"] = metadata
	return tracked
}

// at returns the body of an apply with its preconditions.
func (r *rendered) at(uid types.UID, resourceVersion string) map[string]any {
	metadata := maps.Clone(r.metadata())
	metadata["uid"] = string(uid)
	metadata["resourceVersion"] = resourceVersion
	body := maps.Clone(r.fields)
	body["metadata"] = metadata
	return body
}

func (r *rendered) metadata() map[string]any {
	metadata, _ := r.fields["metadata"].(map[string]any)
	return metadata
}
