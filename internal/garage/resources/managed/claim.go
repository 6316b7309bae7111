package managed

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// verdictMemory is how long WasHeld remembers a verdict beyond the next resync.
const verdictMemory = time.Hour

// Identity returns the object's durable identity.
func (s *Session) Identity() owner.Identity { return s.OwnerID.Of(s.kind, s.object) }

// Holder returns the object's holder in a marker.
func (s *Session) Holder() string { return marker.Holder(s.object) }

// IsTenant reports whether the object is outside the GarageCluster's namespace, which has access to the admin token.
func (s *Session) IsTenant() bool { return s.object.GetNamespace() != s.Target.Cluster.Namespace }

// sharedListAge is how long the deletions of many objects share one list of the markers. A revocation trusts its own
// list for as long.
const sharedListAge = 3 * time.Second

// noteDeletion records when this process first saw that the object is being deleted.
func (s *Session) noteDeletion() {
	if _, isKnown := s.Inventory.deleting.Get(s.object.GetUID()); !isKnown {
		s.Inventory.deleting.Set(s.object.GetUID(), s.Started, listingLifetime)
	}
}

// MarkersAfter returns the time after which a list must have been requested to show who holds the object's bucket or
// key. That is the start of the reconcile, except that objects which are deleted together share a list that is newer
// than their deletion. Each would otherwise list all the others.
func (s *Session) MarkersAfter() time.Time {
	noticed, isDeleted := s.Inventory.deleting.Get(s.object.GetUID())
	if !isDeleted {
		return s.Started
	}
	limits := []time.Time{noticed.(time.Time), s.Started.Add(-sharedListAge), s.Inventory.LastMarked(s.Identity())}
	return slices.MaxFunc(limits, time.Time.Compare)
}

// ReadMarker returns the current marker of a bucket.
func (s *Session) ReadMarker(ctx context.Context, id string) (marker.Bucket, error) {
	bucket, err := s.Garage.GetBucket(ctx, id)
	bucket.ID = id
	if adminapi.IgnoreTooLarge(err) == nil {
		bucket.Markers, err = s.Inventory.Markers(ctx, s.Garage, bucket, s.Started)
	}
	return marker.OfBucket(bucket), err
}

// CheckSite returns a Problem if a bucket or key, such as "key GK1", must stay with the Kubernetes cluster that its
// marker names.
func (s *Session) CheckSite(what string, marked owner.Cluster) error {
	if site := s.Target.Site(s.ClusterID); !site.Admits(marked) {
		return resource.Blocked(site.Refusal(what, marked))
	}
	return nil
}

// Verdict compares the object with the marker of a bucket or key, and returns a Problem if another resource holds that.
// identity is a digest, and statusHolder is the holder in the object's status.
func (s *Session) Verdict(
	what, identity, holder string, cluster owner.Cluster, statusHolder string,
) (owner.Verdict, error) {
	elsewhere := s.CheckSite(what, cluster)
	verdict := owner.Claim{
		Identity:       s.Identity().Digest(),
		Holder:         s.Holder(),
		MarkedIdentity: identity,
		MarkedHolder:   holder,
		HasHeld:        statusHolder == s.Holder(),
		Reclaim:        consent.Value(s.object, owner.AnnotationReclaim),
		IsElsewhere:    elsewhere != nil,
	}.Verdict()
	s.Inventory.held.Set(s.verdictKey(s.object, what), verdict, verdictMemory+s.ResyncPeriod)
	if verdict == owner.Elsewhere {
		return verdict, elsewhere
	}
	return verdict, s.checkVerdict(verdict, what, holder)
}

func (s *Session) verdictKey(object Object, what string) any {
	return [...]any{s.Target.Cluster.UID, object.GetUID(), what}
}

// WasHeld reports whether the last marker that this process saw on a bucket or key named the object.
func (s *Session) WasHeld(object Object, what string) bool {
	verdict, _ := s.Inventory.held.Get(s.verdictKey(object, what))
	return verdict == owner.Held
}

func (s *Session) checkVerdict(verdict owner.Verdict, what, holder string) error {
	if verdict == owner.Displaced {
		return resource.Stalled(v1beta1.ReasonDisplaced, "%s", s.Identity().DisplacedCause(what)).
			With(owner.Reclaim(s.object, holder).Remedy("To reclaim it, run"))
	}
	if verdict == owner.Foreign {
		return resource.Stalled(v1beta1.ReasonDisplaced, "Another resource, or an installation with another owner ID, "+
			"manages %s, so this %s changes and deletes nothing.", what, s.kind).
			With(wait.Do("Delete it, and create it again if you need it"))
	}
	return nil
}

// CheckHandover returns a Problem unless the user has confirmed that the object takes a bucket or key from an
// installation with another owner ID. The spec is not enough, because both may be deployed from one repository.
func (s *Session) CheckHandover(gate wait.Gate, what, holder string) error {
	reclaim := owner.Reclaim(s.object, holder)
	if reclaim.Given() {
		return nil
	}
	return resource.Blocked(gate.Closedf("An installation with another owner ID manages %s.", what)).
		With(reclaim.Remedy("To take it from there, run"))
}

// ClearReclaim removes the user's request to take something over. If two copies of a resource both kept their
// requests, they would keep taking the bucket or key from each other.
func (s *Session) ClearReclaim(ctx context.Context) error {
	return owner.Reclaim(s.object, "").Spend(ctx, s.Client, s.Events)
}
