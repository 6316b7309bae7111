package key

import (
	"context"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
)

// readKey returns a key with its secret and those of the expected local aliases that it has.
func (e editor) readKey(ctx context.Context, id string, expected ...v1beta1.BucketAccess) (adminapi.Key, error) {
	key, err := e.Garage.GetKey(ctx, id)
	if err != nil {
		return key, err
	}
	return e.withHiddenAliases(ctx, key, expected), nil
}

// minListed is the number of buckets from which one list of all buckets is cheaper than a request for each.
const minListed = 8

// listedBuckets returns the cluster's buckets as of this reconcile, if the caller needs enough of them. It returns nil
// if the list cannot be read, so the caller must request each bucket that it does not find.
func (e editor) listedBuckets(ctx context.Context, needed int) []adminapi.Bucket {
	if needed < minListed {
		return nil
	}
	all, _ := e.Inventory.Buckets(ctx, e.Garage, e.Started)
	return all
}

// A markerReader returns the current marker of a bucket.
type markerReader func(ctx context.Context, id string) (marker.Bucket, error)

// markerReader returns the reader for up to the given number of buckets. It requests the list at most once.
func (e editor) markerReader(needed int) markerReader {
	var listed map[string]adminapi.Bucket
	return func(ctx context.Context, id string) (marker.Bucket, error) {
		if listed == nil {
			listed = map[string]adminapi.Bucket{}
			for _, bucket := range e.listedBuckets(ctx, needed) {
				listed[bucket.ID] = bucket
			}
		}
		if bucket, found := listed[id]; found {
			return marker.OfBucket(bucket), nil
		}
		return e.ReadMarker(ctx, id)
	}
}

// ignoreMissingOrTooLarge returns nil if the key or bucket does not exist, or if only the reply was too large to read.
func ignoreMissingOrTooLarge(err error) error {
	return adminapi.IgnoreNotFound(adminapi.IgnoreTooLarge(err))
}

// withHiddenAliases completes a reply of Garage 2.2, which omits the buckets on which the key has no permissions. It
// looks up expected local aliases on a missing bucket in the list of buckets. If that list cannot be read, they count
// as absent, so that it never blocks a revocation of permissions.
func (e editor) withHiddenAliases(ctx context.Context, key adminapi.Key, expected []v1beta1.BucketAccess) adminapi.Key {
	shown := accessOf(key)
	hidden := map[string]bool{}
	for _, entry := range expected {
		if _, isShown := shown[entry.BucketID]; !isShown && len(entry.LocalAliases) > 0 {
			hidden[entry.BucketID] = true
		}
	}
	if len(hidden) == 0 {
		return key
	}

	all, _ := e.Inventory.Buckets(ctx, e.Garage, time.Now())
	for _, bucket := range all {
		for _, has := range bucket.Keys {
			if has.ID == key.ID && hidden[bucket.ID] {
				key.Buckets = append(key.Buckets, adminapi.KeyBucket{
					ID:            bucket.ID,
					GlobalAliases: bucket.GlobalAliases,
					LocalAliases:  has.LocalAliases,
				})
			}
		}
	}
	return key
}

// agrees reports whether two reports about a key are equivalent. A list has no secrets, but a key's secret can change
// only together with its creation time.
func agrees(known, listed adminapi.Key) bool {
	names := func(key adminapi.Key) map[string][]string {
		byID := map[string][]string{}
		for _, bucket := range key.Buckets {
			byID[bucket.ID] = slices.Sorted(slices.Values(bucket.GlobalAliases))
		}
		return byID
	}

	sameSettings := known.Name == listed.Name && known.Permissions == listed.Permissions
	sameTimes := known.Created.Equal(listed.Created) && known.Expiration.Equal(listed.Expiration)
	sameAccess := equality.Semantic.DeepEqual(accessOf(known), accessOf(listed))
	sameAliases := equality.Semantic.DeepEqual(names(known), names(listed))
	return sameSettings && sameTimes && sameAccess && sameAliases
}
