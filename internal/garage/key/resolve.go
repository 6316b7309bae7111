package key

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/managed"
)

func (s *syncer) block(reason, format string, args ...any) {
	s.blocked = cmp.Or(s.blocked, managed.Blocked(reason, format, args...))
}

// isTenant reports whether the key is outside the GarageCluster's namespace, which has access to the admin token.
func (s *syncer) isTenant() bool { return s.key.Namespace != s.Target.Cluster.Namespace }

// resolveAccess computes the declared access. It omits references that are denied or lead nowhere, which revokes them.
func (s *syncer) resolveAccess(ctx context.Context) error {
	for i, entry := range s.key.Spec.BucketPermissions {
		id, name, err := s.resolveBucket(ctx, entry)
		if managed.IsFailure(err) {
			return err
		}
		if err != nil {
			s.blocked = cmp.Or(s.blocked, err)
			continue
		}
		s.declared.Add(id, entry.Permissions)
		s.required = append(s.required, id)
		if i == 0 {
			s.bucketName = cmp.Or(name, id)
		}
	}
	if err := s.addFromBuckets(ctx); err != nil {
		return err
	}
	if s.key.Spec.SecretTemplate.IncludeBucketName && s.bucketName == "" {
		s.block(v1beta1.ReasonBucketNotReady, "The Secret needs a bucket name, but the key has no bucket. "+
			"Add one to spec.bucketPermissions, or unset spec.secretTemplate.includeBucketName.")
	}
	return s.addAllBuckets(ctx)
}

func (s *syncer) resolveBucket(ctx context.Context, entry v1beta1.BucketPermission) (id, name string, err error) {
	if entry.BucketRef == nil {
		id, name, err = s.lookUp(ctx, entry)
		if err == nil && s.isTenant() {
			err = s.authorizeBucketID(ctx, id)
		}
		return id, cmp.Or(entry.GlobalAlias, name), err
	}
	if err := s.Authorize(ctx, v1beta1.KindGarageBucket, *entry.BucketRef); err != nil {
		return "", "", err
	}
	target := managed.Locate(s.key, *entry.BucketRef)
	found, err := s.ListBuckets(ctx, managed.WithBucketName(target))
	if err != nil {
		return "", "", err
	}
	if len(found) == 0 || !isCreated(found[0]) {
		return "", "", managed.Blocked(v1beta1.ReasonBucketNotReady,
			"Waiting for GarageBucket %s. Check that it exists, uses the same cluster and is Ready.", target)
	}
	return found[0].Status.BucketID, found[0].Status.GlobalAlias, nil
}

func isCreated(bucket v1beta1.GarageBucket) bool { return bucket.Status.CreatedAt != nil }

// lookUp finds a bucket by ID or global alias. It sends no request if the key already has access to the bucket.
func (s *syncer) lookUp(ctx context.Context, entry v1beta1.BucketPermission) (id, name string, err error) {
	for _, known := range s.observed.Buckets {
		if known.ID == entry.BucketID || slices.Contains(known.GlobalAliases, entry.GlobalAlias) {
			return known.ID, cmp.Or(known.GlobalAliases...), nil
		}
	}
	get, wanted := s.Garage.GetBucket, entry.BucketID
	if wanted == "" {
		get, wanted = s.Garage.GetBucketByAlias, entry.GlobalAlias
	}
	found, err := get(ctx, wanted)
	if errors.Is(err, adminapi.ErrNoSuchBucket) {
		err = managed.Blocked(v1beta1.ReasonBucketNotReady, "Waiting for bucket %s, which does not exist in Garage.", wanted)
	}
	return found.ID, cmp.Or(found.GlobalAliases...), err
}

// authorizeBucketID requires the same grant as a bucketRef to the GarageBucket that manages the bucket.
func (s *syncer) authorizeBucketID(ctx context.Context, id string) error {
	managers, err := s.ListBuckets(ctx, managed.WithBucketID(id))
	if err != nil {
		return err
	}
	if len(managers) == 0 {
		return s.AuthorizeUnmanaged(ctx, v1beta1.KindGarageBucket, id)
	}
	ref := v1beta1.ObjectReference{Namespace: managers[0].Namespace, Name: managers[0].Name}
	return s.Authorize(ctx, v1beta1.KindGarageBucket, ref)
}

// addFromBuckets adds what GarageBuckets declare for the key. A denied reference is reported on the GarageBucket only.
func (s *syncer) addFromBuckets(ctx context.Context) error {
	name := client.ObjectKeyFromObject(s.key)
	buckets, err := s.ListBuckets(ctx, managed.ReferringToKey(name))
	if err != nil {
		return err
	}
	self := v1beta1.ObjectReference{Namespace: name.Namespace, Name: name.Name}
	for _, bucket := range buckets {
		denied := s.Check(ctx, managed.Reference(v1beta1.KindGarageBucket, &bucket, v1beta1.KindGarageKey, self))
		if managed.IsFailure(denied) {
			return denied
		}
		if denied != nil || !isCreated(bucket) {
			continue
		}
		for _, entry := range managed.DeclaredAccess(&bucket)[name] {
			s.declared.Add(entry.BucketID, entry.Permissions, entry.LocalAliases...)
			if len(s.key.Spec.BucketPermissions) == 0 && entry.LocalAliases == nil {
				s.bucketName = cmp.Or(s.bucketName, bucket.Status.GlobalAlias)
			}
		}
	}
	return nil
}

func (s *syncer) addAllBuckets(ctx context.Context) (err error) {
	permissions := s.key.Spec.AllBuckets
	if permissions == nil {
		return nil
	}
	var ids []string
	namespace := metav1.NamespaceAll
	switch {
	case s.isTenant():
		namespace = s.key.Namespace
	case s.isFresh:
		if ids, err = s.Garage.ListBucketIDs(ctx); err != nil {
			return err
		}
	default:
		ids = slices.Collect(maps.Keys(accessOf(s.observed)))
	}
	buckets, err := s.ListBuckets(ctx, client.InNamespace(namespace))
	for _, bucket := range buckets {
		if isCreated(bucket) {
			ids = append(ids, bucket.Status.BucketID)
		}
	}
	for _, id := range ids {
		s.declared.Add(id, *permissions)
	}
	return err
}
