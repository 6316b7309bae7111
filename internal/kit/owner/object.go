package owner

import (
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/internal/kit/consent"
)

// A Relation is how a Kubernetes object relates to a resource.
type Relation int

// The relations.
const (
	// Unrelated objects belong to something else, or do not show whom they belong to.
	Unrelated Relation = iota
	// Controlled objects have a controller reference with the resource's UID, or are held by it. See Hold.
	Controlled
	// Orphaned objects carry the resource's identity, or a user's request to adopt them, and have no living controller.
	Orphaned
)

// Relation returns how object relates to resource, whose identity is i. Objects that never have a controller, such as
// retained PVCs, are Orphaned for as long as they are the resource's own.
//
// A controller reference with the resource's kind and name but another UID is that of an earlier incarnation, provided
// that resource still exists. Read resource from the API server before acting on Orphaned.
func (i Identity) Relation(resource, object metav1.Object) Relation {
	controller := metav1.GetControllerOfNoCopy(object)
	marker, marked := object.GetAnnotations()[Annotation]
	switch {
	case controller != nil && controller.UID == resource.GetUID():
		return Controlled
	case marker == i.String() && IsHeldBy(object, resource.GetUID()):
		return Controlled
	case controller != nil && !i.isNamedBy(*controller):
		return Unrelated
	case marker == i.String():
		return Orphaned
	case object.GetNamespace() != i.Namespace:
		return Unrelated
	case consent.Value(object, AnnotationAdopt) == i.Adoption().Token:
		return Orphaned
	case controller != nil && !marked: // the controller is an earlier incarnation
		return Orphaned
	}
	return Unrelated
}

func (i Identity) isNamedBy(reference metav1.OwnerReference) bool {
	return reference.Kind == i.Kind && reference.Name == i.Name
}

// IsMarked reports whether Mark would leave object unchanged.
func (i Identity) IsMarked(object metav1.Object) bool {
	_, requested := object.GetAnnotations()[AnnotationAdopt]
	return !requested && object.GetAnnotations()[Annotation] == i.String()
}

// Mark records the identity on object, in memory, and removes a request to adopt it.
func (i Identity) Mark(object metav1.Object) {
	annotations := maps.Clone(object.GetAnnotations())
	if annotations == nil {
		annotations = map[string]string{}
	}
	annotations[Annotation] = i.String()
	delete(annotations, AnnotationAdopt)
	object.SetAnnotations(annotations)
}

// Hold is like Take, but records the resource's UID in an annotation instead of an owner reference. The object then
// outlives the resource, as a PVC does.
func (i Identity) Hold(object metav1.Object, resource types.UID) {
	i.Mark(object)
	annotations := object.GetAnnotations()
	annotations[AnnotationUID] = string(resource)
	object.SetAnnotations(annotations)
}

// IsHeldBy reports whether object has no controller, and Hold has given it to the resource with this UID.
func IsHeldBy(object metav1.Object, resource types.UID) bool {
	holder, isHeld := object.GetAnnotations()[AnnotationUID]
	return isHeld && holder == string(resource) && metav1.GetControllerOfNoCopy(object) == nil
}

// Take marks object and makes controller its controller reference, in memory. It removes the references to earlier
// incarnations and keeps all others.
func (i Identity) Take(object metav1.Object, controller metav1.OwnerReference) {
	i.Mark(object)
	others := slices.DeleteFunc(slices.Clone(object.GetOwnerReferences()), i.isNamedBy)
	object.SetOwnerReferences(append(others, controller))
}
