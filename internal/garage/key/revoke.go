package key

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// An editor changes the keys of one GarageKey. It needs only the journal in the status.
type editor struct {
	*managed.Session
	key *v1beta1.GarageKey
}

// isTenant reports whether the key is outside the GarageCluster's namespace, which has access to the admin token.
func (e editor) isTenant() bool { return e.key.Namespace != e.Target.Cluster.Namespace }

// revokeWithdrawn is the first step of every reconcile. It decides from the journal, the GarageBuckets and the grants,
// and reads no Secret, bucket or key first, so nothing that a tenant controls can make it fail.
func revokeWithdrawn(ctx context.Context, session *managed.Session, key *v1beta1.GarageKey) error {
	if key.Status.AccessKeyID == "" {
		return nil
	}
	e := editor{session, key}
	if err := e.ConnectToRevoke(ctx, key.Spec.ClusterRef); err != nil {
		return err
	}
	// Other namespaces come first, because a tenant can have any number of its own buckets.
	own, foreign := policy.Access{}, policy.Access{}
	for id, entry := range e.declareOffline(ctx).obsolete(key) {
		managers, _ := e.ListBuckets(ctx, managed.WithBucketID(id))
		if len(managers) > 0 && managers[0].Namespace == key.Namespace {
			own.Add(id, entry.Permissions)
		} else {
			foreign.Add(id, entry.Permissions)
		}
	}
	err := e.revoke(ctx, foreign)
	if key.Status.ManagedCreateBucket && (!key.Spec.Permissions.CreateBucket ||
		isDenied(e.Authorize(ctx, v1beta2.KindGarageCluster, key.Spec.ClusterRef))) {
		err = cmp.Or(err, e.revokeCreateBucket(ctx))
	}
	return cmp.Or(err, e.revoke(ctx, own))
}

func (e editor) revokeCreateBucket(ctx context.Context) (failed error) {
	e.Keys.Forget(e.Target, e.key.Status.AccessKeyID)
	for _, id := range managed.KeyIDs(e.key) {
		_, err := e.Garage.UpdateKey(ctx, id, adminapi.KeyUpdate{Deny: adminapi.KeyPermissions{CreateBucket: true}})
		if failed = cmp.Or(failed, adminapi.IgnoreNotFound(err)); err == nil {
			e.Emit("PermissionsRevoked", "Revoked createBucket from key %s", id)
		}
	}
	e.key.Status.ManagedCreateBucket = failed != nil
	return failed
}

// revoke removes access from the current and the previous key, and then from the journal. It continues after an error,
// because one bucket must not keep the others accessible.
func (e editor) revoke(ctx context.Context, obsolete policy.Access) (failed error) {
	if len(obsolete) == 0 {
		return nil
	}
	e.Keys.Forget(e.Target, e.key.Status.AccessKeyID)
	done := maps.Clone(obsolete)
	for _, id := range managed.KeyIDs(e.key) {
		for _, entry := range e.remaining(ctx, id, obsolete).List() {
			_, err := e.change(ctx, id, entry, e.Garage.DenyBucketKey, e.Garage.RemoveBucketAlias)
			switch {
			case err == nil:
				e.Emit("PermissionsRevoked", "Revoked %s from key %s", describe(entry), id)
			case errors.Is(err, adminapi.ErrInvalidRequest) && len(entry.LocalAliases) > 0:
				// Garage keeps a bucket's last name, which gives no access.
			case adminapi.IgnoreNotFound(err) != nil:
				failed = cmp.Or(failed, err)
				delete(done, entry.BucketID)
			}
		}
	}
	e.key.Status.ManagedGrants = policy.AccessOf(e.key.Status.ManagedGrants...).Without(done).List()
	return failed
}

// remaining omits what the key no longer has, if that matters: a long revocation must make progress across reconciles,
// and Garage refuses to remove an alias twice. A key that cannot be read may have everything.
func (e editor) remaining(ctx context.Context, id string, obsolete policy.Access) policy.Access {
	const few = 100
	hasAlias := func(entry v1beta1.BucketAccess) bool { return len(entry.LocalAliases) > 0 }
	if len(obsolete) > few || slices.ContainsFunc(obsolete.List(), hasAlias) {
		if key, err := e.Garage.GetKey(ctx, id); adminapi.IgnoreNotFound(err) == nil {
			return obsolete.Without(obsolete.Without(accessOf(key)))
		}
	}
	return obsolete
}

// change adds or removes one entry. It shares Garage's response with the bucket's reconciler, which saves a request.
// The result is zero if the response was too large to read, which any owner of the bucket can cause.
func (e editor) change(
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
		if adminapi.IgnoreTooLarge(err) == nil {
			bucket, err = changeAlias(ctx, adminapi.Alias{BucketID: entry.BucketID, KeyID: keyID, Local: alias})
		}
	}
	if err != nil {
		e.Buckets.Forget(e.Target, entry.BucketID)
		return bucket, adminapi.IgnoreTooLarge(err)
	}
	e.Buckets.Put(e.Target, entry.BucketID, "", bucket, started)
	return bucket, nil
}

func accessOf(key adminapi.Key) policy.Access {
	access := policy.Access{}
	for _, bucket := range key.Buckets {
		access.Add(bucket.ID, v1beta1.Permissions(bucket.Permissions), bucket.LocalAliases...)
	}
	return access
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
