// Package owner defines the identity of a resource that survives a prune, a restore and a rebuild, and decides what a
// resource may reclaim. UIDs, status and owner references are lost in all three, so they only cache this identity.
//
// See docs/adr/0038-ownership-survives-recreation.md.
package owner

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
)

const (
	// Annotation holds the Identity of the resource that a Kubernetes object belongs to.
	Annotation = "holdfast.dev/owner"
	// AnnotationUID holds the UID of the resource that reclaimed a Secret, if the API server refused the owner
	// reference.
	AnnotationUID = "holdfast.dev/owner-uid"
	// AnnotationAdopt lets a resource in the same namespace adopt an object that does not carry its identity. The
	// controller removes it.
	//   - On: The object, such as a PVC or a Secret
	//   - Value: `KIND/NAME` of the resource
	AnnotationAdopt = "holdfast.dev/adopt"
	// AnnotationReclaim lets a resource reclaim its server object from one owner, and from no other.
	//   - On: A resource that is displaced, or whose object has another owner ID
	//   - Value: The present owner, from the condition's message
	AnnotationReclaim = "holdfast.dev/reclaim"
)

// An ID names an installation. It is the chart value ownerID. The zero value means DefaultID.
type ID string

// DefaultID is the ID of an installation that does not set one.
const DefaultID ID = "default"

// String returns the ID, or DefaultID for the zero value.
func (id ID) String() string { return string(cmp.Or(id, DefaultID)) }

// Set implements flag.Value. It returns an error unless value is a DNS label.
func (id *ID) Set(value string) error {
	if problems := validation.IsDNS1123Label(value); len(problems) > 0 {
		return fmt.Errorf("%q is not an owner ID: %s", value, strings.Join(problems, ", "))
	}
	*id = ID(value)
	return nil
}

// Of returns the identity of a resource of the given kind in this installation.
func (id ID) Of(kind string, resource metav1.Object) Identity {
	return Identity{ID: ID(id.String()), Kind: kind, Namespace: resource.GetNamespace(), Name: resource.GetName()}
}

// An Identity names a resource across recreations. Identities are comparable with ==.
type Identity struct {
	ID                    ID
	Kind, Namespace, Name string
}

// String returns ID/KIND/NAMESPACE/NAME. No part can contain a slash.
func (i Identity) String() string {
	return i.ID.String() + "/" + i.Kind + "/" + i.Namespace + "/" + i.Name
}

// Parse is the inverse of Identity.String. It reports whether text has that form.
func Parse(text string) (Identity, bool) {
	parts := strings.Split(text, "/")
	if len(parts) != 4 {
		return Identity{}, false
	}
	identity := Identity{ID: ID(parts[0]), Kind: parts[1], Namespace: parts[2], Name: parts[3]}
	if identity.ID == "" || identity.Kind == "" || identity.Name == "" {
		return Identity{}, false
	}
	return identity, true
}

// Digest returns 32 hexadecimal digits that stand for the identity where its text does not fit. A tenant cannot choose
// a name with the digest of another identity.
func (i Identity) Digest() string {
	sum := sha256.Sum256([]byte(i.String()))
	return hex.EncodeToString(sum[:16])
}
