package website

import (
	"cmp"
	"context"
	"slices"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

// Preview returns the Problem with which Sync would refuse spec.websiteExposure once the rest of the spec is applied.
// The session must have its Target.
func Preview(ctx context.Context, session *managed.Session, bucket *v1beta1.GarageBucket) error {
	if bucket.Spec.WebsiteExposure == nil || bucket.DeletionTimestamp != nil {
		return nil
	}

	s := newSite(session, bucket.DeepCopy())
	s.target = session.Target
	s.isPreview = true
	s.bucket.Status.GlobalAlias = cmp.Or(bucket.Spec.GlobalAlias, bucket.Name)
	s.bucket.Status.WebsiteEnabled = new(mayBecomeWebsite(bucket))
	route, err := s.planRoute(ctx)
	if err == nil {
		preview.Rendered(ctx, s.writer.Render(route))
	}
	return err
}

// mayBecomeWebsite reports whether the bucket can be a website once its spec is applied. Without spec.website, a client
// may have configured one.
func mayBecomeWebsite(bucket *v1beta1.GarageBucket) bool {
	if declared := bucket.Spec.Website; declared != nil {
		return declared.Enabled
	}
	isAdopted := bucket.Spec.BucketID != ""
	return !policy.WithdrawsWebsite(bucket) && ptr.Deref(bucket.Status.WebsiteEnabled, isAdopted)
}

// releases reports whether the spec of a GarageBucket no longer asks for a host that it routes.
func releases(bucket *v1beta1.GarageBucket, host string) bool {
	spec := bucket.Spec.WebsiteExposure
	return spec == nil || (len(spec.Hostnames) > 0 && !slices.Contains(spec.Hostnames, host))
}
