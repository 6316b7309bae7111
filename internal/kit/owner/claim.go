package owner

import (
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/consent"
)

// A Claim compares a resource with the marker on a server object, such as a stream or a bucket. A marker has two parts:
// the identity, and the holder, which tells the incarnations and copies of that identity apart.
//
// Both sides of each pair must use the same encoding, such as Identity.String or Identity.Digest, and the resource's
// UID or a prefix of it.
type Claim struct {
	// Identity and Holder describe the resource.
	Identity, Holder string
	// MarkedIdentity and MarkedHolder are the parts of the marker. A part that is absent is empty.
	MarkedIdentity, MarkedHolder string
	// HasHeld is true if the resource's status shows that this incarnation, by UID, has held the object.
	HasHeld bool
	// Reclaim is the value of AnnotationReclaim on the resource.
	Reclaim string
	// IsElsewhere is true if the marker names a Kubernetes cluster that the resource's Site does not admit.
	IsElsewhere bool
}

// A Verdict is what a resource may do with a server object.
type Verdict int

// The verdicts.
const (
	// Unmarked objects have no marker. The kind's adoption rules apply.
	Unmarked Verdict = iota
	// Held objects are the resource's own. If the marker lacks the current identity, the resource adds it.
	Held
	// Reclaimable objects were left by an earlier incarnation. The resource becomes their holder, and must not discard
	// data in doing so.
	Reclaimable
	// Displaced objects were taken from the resource by a copy of it. The resource neither changes nor deletes them.
	Displaced
	// Foreign objects carry another identity, or only another holder. The kind's adoption rules apply.
	Foreign
	// Elsewhere objects belong to another Kubernetes cluster. The resource neither uses, changes nor deletes them.
	Elsewhere
)

// Verdict decides the claim. Each incarnation takes an object at most once on its own, so two copies cannot take it in
// turns.
func (c Claim) Verdict() Verdict {
	takenByCopy := c.MarkedIdentity == c.Identity && c.HasHeld && c.MarkedHolder != ""
	switch {
	case c.MarkedIdentity == "" && c.MarkedHolder == "":
		return Unmarked
	case c.MarkedHolder == c.Holder:
		return Held
	case takenByCopy && c.Reclaim != c.MarkedHolder:
		return Displaced
	case c.IsElsewhere:
		return Elsewhere
	case c.MarkedIdentity != c.Identity:
		return Foreign
	}
	return Reclaimable
}

// DisplacedCause describes a displaced resource. what names the server object, such as "stream ORDERS".
func (i Identity) DisplacedCause(what string) string {
	return fmt.Sprintf("A copy of this %s in another Kubernetes cluster with owner ID %s now owns %s, so this one "+
		"changes and deletes nothing.", i.Kind, i.ID, what)
}

// Reclaim returns the consent that lets a resource take its server object from the holder.
func Reclaim(resource client.Object, holder string) consent.Consent {
	return consent.Consent{On: resource, Key: AnnotationReclaim, Token: holder}
}

// Adoption returns the consent that lets the resource adopt Kubernetes objects. Use it with RemedyFor.
func (i Identity) Adoption() consent.Consent {
	return consent.Consent{Key: AnnotationAdopt, Token: i.Kind + "/" + i.Name}
}
