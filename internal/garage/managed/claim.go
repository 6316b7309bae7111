package managed

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/marker"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// Identity returns the object's durable identity.
func (s *Session) Identity() owner.Identity { return s.OwnerID.Of(s.kind, s.object) }

// Holder returns the object's holder in a marker.
func (s *Session) Holder() string { return marker.Holder(s.object) }

// Verdict compares the object with the marker of a bucket or key. identity is a digest, and statusHolder is the holder
// in the object's status.
func (s *Session) Verdict(identity, holder, statusHolder string) owner.Verdict {
	return owner.Claim{
		Identity: s.Identity().Digest(), Holder: s.Holder(), MarkedIdentity: identity, MarkedHolder: holder,
		HasHeld: statusHolder == s.Holder(), Reclaim: s.object.GetAnnotations()[owner.AnnotationReclaim],
	}.Verdict()
}

// CheckVerdict returns a Problem if another resource holds what the object's status names, such as "key GK1".
func (s *Session) CheckVerdict(verdict owner.Verdict, what, holder string) error {
	if verdict == owner.Displaced {
		return resource.Stalled(v1beta1.ReasonDisplaced, "%s", s.Identity().DisplacedMessage(what, holder))
	}
	if verdict == owner.Foreign {
		return resource.Stalled(v1beta1.ReasonDisplaced, "Another resource, or an installation with another owner ID, "+
			"manages %s, so this %s changes and deletes nothing. Delete it, and create it again if you need it.", what, s.kind)
	}
	return nil
}

// CheckHandover returns a Problem unless the user has confirmed that the object takes a bucket or key from an
// installation with another owner ID. The spec is not enough, because both may be deployed from one repository.
func (s *Session) CheckHandover(reason, what, holder string) error {
	if s.object.GetAnnotations()[owner.AnnotationReclaim] == holder {
		return nil
	}
	return resource.Stalled(reason, "An installation with another owner ID manages %s. To take it from there, run: "+
		"kubectl annotate %s %s -n %s --overwrite %s=%s",
		what, s.kind, s.object.GetName(), s.object.GetNamespace(), owner.AnnotationReclaim, holder)
}

// ClearReclaim removes the user's request to take something over. Two copies that both kept one would take turns.
func (s *Session) ClearReclaim(ctx context.Context) error {
	if _, requested := s.object.GetAnnotations()[owner.AnnotationReclaim]; !requested {
		return nil
	}
	return apply.Edit[client.Object](ctx, s.Client, s.object, func(next client.Object) {
		delete(next.GetAnnotations(), owner.AnnotationReclaim)
	})
}
