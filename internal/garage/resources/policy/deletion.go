package policy

import (
	"slices"
	"time"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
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

// RecreatesBucket reports whether a bucket that disappeared from Garage is created again. An empty replacement for a
// bucket that had objects would hide the loss.
func RecreatesBucket(bucket *v1beta1.GarageBucket) bool {
	usage := ptr.Deref(bucket.Status.QuotaUsage, v1beta1.QuotaUsage{})
	return bucket.Spec.BucketID == "" && ptr.Deref(usage.ObjectCount, 0) == 0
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

// A HandleUser is an object that needs a GarageCluster with connectTo for its own deletion.
type HandleUser struct {
	// Deleted is true if the object or its namespace is being deleted. Blocked is true if the deletion has failed.
	Deleted, Blocked bool
}

const (
	// handleGrace lets one command or commit delete a GarageCluster and then its GarageKeys.
	handleGrace = 5 * time.Second
	// handlePatience bounds the wait for a server that does not answer. The keys are then reported as unrevoked.
	handlePatience = 5 * time.Minute
)

// HoldsHandle reports whether a deleted GarageCluster with connectTo must stay for its users. deleted is the time since
// its deletion, and running is the time since the operator started.
func HoldsHandle(users []HandleUser, deleted, running time.Duration) bool {
	return slices.ContainsFunc(users, func(user HandleUser) bool {
		isGivenUp := user.Blocked && min(deleted, running) >= handlePatience
		return deleted < handleGrace || (user.Deleted && !isGivenUp)
	})
}
