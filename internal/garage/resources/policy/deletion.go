package policy

import (
	"slices"
	"time"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
)

// DeletesBucket reports whether finalizing the GarageBucket deletes its bucket. managers are all GarageBuckets with the
// same bucket: concurrent adoptions can leave several, and they must agree. Garage itself refuses to delete a bucket
// that has objects.
func DeletesBucket(bucket *v1beta1.GarageBucket, managers []v1beta1.GarageBucket) bool {
	keeps := func(b v1beta1.GarageBucket) bool {
		return b.DeletionTimestamp == nil || b.Spec.DeletionPolicy != v1beta1.DeletionDelete
	}
	return bucket.Status.BucketID != "" && !keeps(*bucket) && !slices.ContainsFunc(managers, keeps)
}

// WasNeverWritable reports whether a bucket that disappeared from Garage cannot have had objects. A count of zero does
// not show that, because it is minutes old. keys may have been given access since the GarageBucket's last status.
func WasNeverWritable(bucket *v1beta1.GarageBucket, keys []v1beta1.GarageKey) bool {
	mayWrite := func(key v1beta1.GarageKey) bool {
		granted := AccessOf(key.Status.ManagedGrants...)[bucket.Status.BucketID]
		return granted.Write || granted.Owner
	}
	isCurrent := bucket.Status.OwnerUID == marker.Holder(bucket) // a restored status is as old as its backup
	return ptr.Deref(bucket.Status.NeverWritable, false) && isCurrent && !slices.ContainsFunc(keys, mayWrite)
}

const defaultOverlap = time.Hour

// overlapOf returns how long both keys of a rotation work.
func overlapOf(spec v1beta1.GarageKeySpec) time.Duration {
	return spec.Rotation.Overlap.Or(defaultOverlap)
}

// OverlapEnd returns when the key that a rotation replaced must stop working. It returns false if there is no such
// key, or if the Secret may still contain it.
func OverlapEnd(key *v1beta1.GarageKey) (time.Time, bool) {
	previous := key.Status.PreviousKey
	if previous == nil || previous.ReplacedAt == nil {
		return time.Time{}, false
	}
	end := previous.ReplacedAt.Add(overlapOf(key.Spec))
	if expiry := key.Spec.ExpiresAt; expiry != nil && expiry.Time.Before(end) {
		return expiry.Time, true
	}
	return end, true
}

// OverlapStart derives the start of an overlap from the expiry of the key that the rotation replaces. It returns zero
// if the overlap has not set that expiry.
func OverlapStart(spec v1beta1.GarageKeySpec, expiration, now time.Time) time.Time {
	start := expiration.Add(-overlapOf(spec))
	isDeclaredExpiry := spec.ExpiresAt != nil && spec.ExpiresAt.Time.Equal(expiration)
	if !expiration.After(LongAgo) || start.After(now) || isDeclaredExpiry {
		return time.Time{}
	}
	return start
}
