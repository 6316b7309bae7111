package policy

import (
	"slices"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
)

func enablesWebsite(bucket *v1beta1.GarageBucket) bool {
	return bucket.Spec.Website != nil && bucket.Spec.Website.Enabled
}

// MayServeWebsite reports whether a website that the GarageBucket has declared may be public. One that only a client
// has configured does not count.
func MayServeWebsite(bucket *v1beta1.GarageBucket) bool {
	isManaged := bucket.Spec.Website != nil || slices.Contains(bucket.Status.ManagedSettings, marker.SettingWebsite)
	isKnownOff := !ptr.Deref(bucket.Status.WebsiteEnabled, true)
	return enablesWebsite(bucket) || (isManaged && !isKnownOff)
}

// WithdrawsWebsite reports whether such a website must be turned off, because of an edit or the deletion.
func WithdrawsWebsite(bucket *v1beta1.GarageBucket) bool {
	return MayServeWebsite(bucket) && (bucket.DeletionTimestamp != nil || !enablesWebsite(bucket))
}
