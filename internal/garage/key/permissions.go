package key

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

func accessOf(key adminapi.Key) policy.Access {
	access := policy.Access{}
	for _, bucket := range key.Buckets {
		access.Add(bucket.ID, v1beta1.Permissions(bucket.Permissions), bucket.LocalAliases...)
	}
	return access
}

// revoke removes the journalled access that is no longer declared, from the current and the previous key.
func (s *syncer) revoke(ctx context.Context) error {
	status := &s.key.Status
	journalled := policy.AccessOf(status.ManagedGrants...)
	obsolete := journalled.Without(s.declared)
	denyCreate := status.ManagedCreateBucket && !s.key.Spec.Permissions.CreateBucket
	if len(obsolete) == 0 && !denyCreate {
		return nil
	}
	var errs []error
	for _, id := range managed.KeyIDs(s.key) {
		errs = append(errs, s.revokeFrom(ctx, id, obsolete))
		if denyCreate {
			_, err := s.Garage.UpdateKey(ctx, id, adminapi.KeyUpdate{Deny: adminapi.KeyPermissions{CreateBucket: true}})
			if errs = append(errs, adminapi.IgnoreNotFound(err)); err == nil {
				s.Emit("PermissionsRevoked", "Revoked createBucket from key %s", id)
			}
		}
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	status.ManagedGrants = journalled.Without(obsolete).List()
	status.ManagedCreateBucket = status.ManagedCreateBucket && !denyCreate
	return s.refresh(ctx, status.AccessKeyID)
}

// revokeFrom skips what the key no longer has, so that a long revocation makes progress across reconciles. It continues
// after an error, because one bucket must not keep the others accessible.
func (s *syncer) revokeFrom(ctx context.Context, keyID string, obsolete policy.Access) error {
	key, err := s.Garage.GetKey(ctx, keyID)
	if err != nil {
		return adminapi.IgnoreNotFound(err)
	}
	var errs []error
	alreadyGone := obsolete.Without(accessOf(key))
	for _, entry := range obsolete.Without(alreadyGone).List() {
		_, err := s.change(ctx, keyID, entry, s.Garage.DenyBucketKey, s.Garage.RemoveBucketAlias)
		if errs = append(errs, adminapi.IgnoreNotFound(err)); err == nil {
			s.Emit("PermissionsRevoked", "Revoked %s from key %s", describe(entry), keyID)
		}
	}
	return cmp.Or(errs...)
}

// grant adds the declared access that the key lacks. ensureKey has journalled it.
func (s *syncer) grant(ctx context.Context) error {
	for _, entry := range s.declared.Without(accessOf(s.observed)).List() {
		bucket, err := s.change(ctx, s.observed.ID, entry, s.Garage.AllowBucketKey, s.Garage.AddBucketAlias)
		switch {
		case errors.Is(err, adminapi.ErrNoSuchBucket):
			if slices.Contains(s.required, entry.BucketID) {
				s.block(v1beta1.ReasonBucketNotReady, "Bucket %s no longer exists in Garage.", entry.BucketID)
			}
		case errors.Is(err, adminapi.ErrInvalidRequest), errors.Is(err, adminapi.ErrInvalidBucketName):
			s.block(v1beta1.ReasonInvalidSpec, "Garage rejected a local alias. Correct the GarageBucket: %v", err)
		case err != nil:
			return err
		default:
			// accessOf merges entries for the same bucket, so the key need not be read again.
			s.observed.Buckets = append(slices.Clip(s.observed.Buckets), adminapi.KeyBucket{
				ID: bucket.ID, GlobalAliases: bucket.GlobalAliases,
				LocalAliases: entry.LocalAliases, Permissions: adminapi.Permissions(entry.Permissions),
			})
			if !s.isFresh {
				s.Keys.Forget(s.Target, s.observed.ID)
			}
			s.Emit("PermissionsGranted", "Granted %s to key %s", describe(entry), s.observed.ID)
		}
	}
	return nil
}

// change adds or removes one entry. It shares Garage's response with the bucket's reconciler, which saves a request.
func (s *syncer) change(
	ctx context.Context, keyID string, entry v1beta1.BucketAccess,
	changePermissions func(context.Context, adminapi.PermissionChange) (adminapi.Bucket, error),
	changeAlias func(context.Context, adminapi.Alias) (adminapi.Bucket, error),
) (bucket adminapi.Bucket, err error) {
	started := time.Now()
	if entry.Permissions != (v1beta1.Permissions{}) {
		bucket, err = changePermissions(ctx, adminapi.PermissionChange{
			BucketID: entry.BucketID, KeyID: keyID, Permissions: adminapi.Permissions(entry.Permissions),
		})
	}
	for _, alias := range entry.LocalAliases {
		if err == nil {
			bucket, err = changeAlias(ctx, adminapi.Alias{BucketID: entry.BucketID, KeyID: keyID, Local: alias})
		}
	}
	if err != nil {
		s.Buckets.Forget(s.Target, entry.BucketID)
		return bucket, err
	}
	s.Buckets.Put(s.Target, entry.BucketID, "", bucket, started)
	return bucket, nil
}

func describe(entry v1beta1.BucketAccess) string {
	var parts []string
	for name, has := range map[string]bool{"read": entry.Read, "write": entry.Write, "owner": entry.Owner} {
		if has {
			parts = append(parts, name)
		}
	}
	slices.Sort(parts)
	for _, alias := range entry.LocalAliases {
		parts = append(parts, "local alias "+alias)
	}
	return fmt.Sprintf("%s on bucket %.16s", msgfmt.Names(parts), entry.BucketID)
}
