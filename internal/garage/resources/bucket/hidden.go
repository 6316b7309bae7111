package bucket

import (
	"context"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// A bucket that a client creates through S3 has only a local alias on that client's key. Garage accepts a second bucket
// with the same global alias, but the key keeps reaching the first.

// mayUse reports whether the bucket may be meant for a key of its namespace. One that names no key yet may be for any.
func mayUse(bucket *v1beta1.GarageBucket, key *v1beta1.GarageKey) bool {
	isNamed := slices.ContainsFunc(bucket.Spec.KeyPermissions, func(entry v1beta1.KeyPermission) bool {
		return managed.Locate(bucket, entry.KeyRef) == client.ObjectKeyFromObject(key)
	})
	namesBucket := slices.ContainsFunc(key.Spec.BucketPermissions, func(entry v1beta1.BucketPermission) bool {
		return entry.BucketRef != nil && managed.Locate(key, *entry.BucketRef) == client.ObjectKeyFromObject(bucket)
	})
	return len(bucket.Spec.KeyPermissions) == 0 || isNamed || namesBucket || key.Spec.AllBuckets != nil
}

// checkLocalAliases returns a Problem if a key that may use the bucket has the alias as its own name for an unmanaged
// bucket.
func checkLocalAliases(
	bucket *v1beta1.GarageBucket, alias string, all []adminapi.Bucket, keys []v1beta1.GarageKey,
) error {
	for _, other := range all {
		for _, has := range other.Keys {
			if len(other.Markers) > 0 || !slices.Contains(has.LocalAliases, alias) {
				continue
			}

			i := slices.IndexFunc(keys, func(key v1beta1.GarageKey) bool {
				return slices.Contains(managed.KeyIDs(&key), has.ID) && mayUse(bucket, &key)
			})
			if i >= 0 {
				return resource.Stalled(v1beta1.ReasonBucketConflict,
					"GarageKey %s already has a bucket named %s, which would hide a new one from it.", keys[i].Name, alias).
					With(wait.EditSpec("If you mean that bucket and its objects, adopt it by setting spec.bucketId to " +
						other.ID + ". Otherwise choose another spec.globalAlias"))
			}
		}
	}
	return nil
}

// checkNotHidden is checkLocalAliases for the keys of the GarageBucket's namespace. Those of other namespaces must not
// be able to block a name, and report the conflict themselves.
func (s *syncer) checkNotHidden(ctx context.Context) error {
	var keys v1beta1.GarageKeyList
	err := s.Client.List(ctx, &keys, client.InNamespace(s.bucket.Namespace), client.UnsafeDisableDeepCopy)
	if err != nil || len(keys.Items) == 0 {
		return err
	}

	// Any recent list is enough, unless a client may have just created the bucket. GarageBuckets that are applied
	// together still share one.
	after := s.Inventory.LastMarked(s.Identity())
	if slices.ContainsFunc(keys.Items, func(key v1beta1.GarageKey) bool { return key.Status.Permissions.CreateBucket }) {
		applied := s.bucket.CreationTimestamp.Add(time.Second) // the timestamp is rounded down
		after = slices.MinFunc([]time.Time{applied, s.Started}, time.Time.Compare)
	}

	all, err := s.Inventory.Buckets(ctx, s.Garage, after)
	if err != nil {
		return adminapi.IgnoreTooLarge(err)
	}
	return checkLocalAliases(s.bucket, s.alias(), all, keys.Items)
}
