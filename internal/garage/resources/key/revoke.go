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
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// An editor changes the keys of one GarageKey. It needs only the journal in the status.
type editor struct {
	*managed.Session
	key *v1beta1.GarageKey
}

// revocations are the first steps of every reconcile. They decide from the journal, the GarageBuckets and the grants,
// and read no Secret, bucket or key first, so nothing that a tenant controls can make them fail. The key's own buckets
// come last, because a tenant can have any number of them.
var revocations = []func(context.Context, *managed.Session, *v1beta1.GarageKey) error{
	withConnection(editor.revokeShared), withConnection(editor.revokeOwn),
}

// withConnection returns a revocation that connects to Garage and runs step, unless there is no key to revoke from.
func withConnection(
	step func(editor, context.Context) error,
) func(context.Context, *managed.Session, *v1beta1.GarageKey) error {
	return func(ctx context.Context, session *managed.Session, key *v1beta1.GarageKey) error {
		// An error would set the phase Deleting, from which finalize concludes that Retain skips a blocked revocation.
		retained := key.DeletionTimestamp != nil && key.Spec.DeletionPolicy == v1beta1.DeletionRetain
		if !hasOwnStatus(key) || retained {
			return nil
		}

		if err := session.ConnectToRevoke(ctx, key.Spec.ClusterRef); err != nil {
			return err
		}

		e := editor{Session: session, key: key}
		if err := e.dropForeignPrevious(ctx); err != nil {
			return err
		}
		return step(e, ctx)
	}
}

// withdrawnPermissions returns the journalled permissions that are known to be obsolete without a request to Garage.
func (e editor) withdrawnPermissions(ctx context.Context) policy.Access {
	return e.declareOffline(ctx).obsolete(e.key).Permissions()
}

// revokeShared revokes withdrawn permissions on other namespaces' buckets, and whatever takes only one request.
func (e editor) revokeShared(ctx context.Context) error {
	obsolete := e.withdrawnPermissions(ctx)
	maps.DeleteFunc(obsolete, func(id string, _ v1beta1.BucketAccess) bool {
		managers, _ := e.ListBuckets(ctx, managed.WithBucketID(id))
		if len(managers) > 0 {
			return managers[0].Namespace == e.key.Namespace
		}
		return !slices.Contains(e.key.Status.SharedBucketIDs, id)
	})

	// Each step runs even if an earlier one has failed.
	evictErr := e.evict(ctx)
	revokeErr := e.revoke(ctx, obsolete)
	expireErr := e.endValidity(ctx)
	var createBucketErr error
	if e.key.Status.ManagedCreateBucket && e.isCreateBucketWithdrawn(ctx) {
		createBucketErr = e.revokeCreateBucket(ctx)
	}
	return cmp.Or(evictErr, revokeErr, expireErr, createBucketErr)
}

// isCreateBucketWithdrawn reports whether the spec, a limit or a missing grant rules out the createBucket permission.
func (e editor) isCreateBucketWithdrawn(ctx context.Context) bool {
	if !e.key.Spec.Permissions.CreateBucket {
		return true
	}
	if err := e.checkCreateBucket(ctx); resource.ReasonOf(err) != "" {
		return true
	}
	return isDenied(e.Authorize(ctx, v1beta2.KindGarageCluster, e.key.Spec.ClusterRef))
}

// revokeOwn revokes the withdrawn permissions that revokeShared has left.
func (e editor) revokeOwn(ctx context.Context) error {
	return e.revoke(ctx, e.withdrawnPermissions(ctx))
}

// sharedBuckets returns the buckets of a tenant's next journal that belong to another namespace, or to none. A tenant
// can delete its GarageBucket at any moment, so a bucket without a GarageBucket still counts as the tenant's own if the
// key's status records it as such.
func (e editor) sharedBuckets(ctx context.Context, journal []v1beta1.BucketAccess) (ids []string) {
	own := policy.AccessOf(e.key.Status.ManagedGrants...)
	for _, id := range e.key.Status.SharedBucketIDs {
		delete(own, id)
	}

	for _, entry := range journal {
		_, isOwn := own[entry.BucketID]
		if managers, _ := e.ListBuckets(ctx, managed.WithBucketID(entry.BucketID)); len(managers) > 0 {
			isOwn = managers[0].Namespace == e.key.Namespace
		}
		if e.IsTenant() && !isOwn {
			ids = append(ids, entry.BucketID)
		}
	}
	return ids
}

// endValidity expires the keys whose time is over.
func (e editor) endValidity(ctx context.Context) (failed error) {
	if e.key.DeletionTimestamp != nil {
		if err := e.CheckCurrent(ctx); err != nil {
			return err
		}
	}

	for id, at := range policy.Overdue(e.key, e.Clock.Now()) {
		if err := e.confirmHeld(ctx); err != nil {
			return err
		}
		_, err := e.setExpiry(ctx, id, at)
		failed = cmp.Or(failed, ignoreMissingOrTooLarge(err))
		if failed == nil && id == e.key.Status.AccessKeyID && e.key.DeletionTimestamp == nil {
			e.key.Status.ExpiresAt = managed.Timestamp(at)
			e.Emit("KeyUpdated", "Expired key %s", id)
		}
	}
	return failed
}

// setExpiry sets a key's expiry, and returns the key. A deletion that has to wait for its turn expires the key first.
// The reply then serves the rest of that deletion, unless the key names a bucket or could create one.
func (e editor) setExpiry(ctx context.Context, id string, at time.Time) (adminapi.Key, error) {
	isDeleted := e.key.DeletionTimestamp != nil
	version := e.Version("expired")
	earlier, found := e.Keys.Get(e.Target, id, version, !managed.TrustSurvey)
	if isDeleted && found && earlier.Expiration.Equal(at) && e.isUnchanged(ctx, earlier) {
		return earlier, nil
	}

	e.Keys.Forget(e.Target, id)
	started := time.Now()
	key, err := e.Garage.UpdateKey(ctx, id, adminapi.KeyUpdate{Expiration: at})
	hasAliases := slices.ContainsFunc(key.Buckets, func(b adminapi.KeyBucket) bool { return len(b.LocalAliases) > 0 })
	if err == nil && isDeleted && !hasAliases && !key.Permissions.CreateBucket {
		e.Keys.Put(e.Target, id, version, key, started)
	}
	return key, err
}

// isUnchanged reports whether the cached key is as new as a list of the markers must be, or such a list has its expiry.
func (e editor) isUnchanged(ctx context.Context, cached adminapi.Key) bool {
	if e.Keys.StoredAt(e.Target, cached.ID).After(e.MarkersAfter()) {
		return true
	}
	listed, err := e.lookUpKey(ctx, cached.ID, e.MarkersAfter())
	return err == nil && listed.Expiration.Equal(cached.Expiration)
}

// shortenValidity applies a spec.expiresAt that is earlier than the key's expiry, before any step that can be blocked.
// The key then expires on time even if the operator is down.
func (s *syncer) shortenValidity(ctx context.Context) error {
	wanted := s.key.Spec.ExpiresAt
	if wanted == nil || !s.keyExists() {
		return nil
	}
	if has := s.observed.Expiration; !has.IsZero() && has.Unix() <= wanted.Unix() {
		return nil
	}

	s.Keys.Forget(s.Target, s.observed.ID)
	_, err := s.Garage.UpdateKey(ctx, s.observed.ID, adminapi.KeyUpdate{Expiration: wanted.UTC()})
	if adminapi.IgnoreTooLarge(err) != nil {
		return err
	}

	s.observed.Expiration = wanted.UTC()
	s.key.Status.ExpiresAt = managed.Timestamp(wanted.Time)
	s.key.Status.ManagedExpiry = true
	s.Emit("KeyUpdated", "Applied the expiry of key %s", s.observed.ID)
	return nil
}

func (e editor) revokeCreateBucket(ctx context.Context) (failed error) {
	if err := e.confirmHeld(ctx); err != nil {
		return err
	}

	e.Keys.Forget(e.Target, e.key.Status.AccessKeyID)
	for _, id := range managed.KeyIDs(e.key) {
		_, err := e.Garage.UpdateKey(ctx, id, adminapi.KeyUpdate{Deny: adminapi.KeyPermissions{CreateBucket: true}})
		failed = cmp.Or(failed, ignoreMissingOrTooLarge(err))
		if err == nil {
			e.Emit("PermissionsRevoked", "Revoked createBucket from key %s", id)
		}
	}

	recordErr := e.recordWithdrawn(ctx, withdrawal{createBucket: true})
	failed = cmp.Or(failed, recordErr)
	e.key.Status.ManagedCreateBucket = failed != nil // it stays in the journal for a retry
	return failed
}

// revocationTurn is how long a revocation runs before it saves its progress and lets more urgent ones go first.
const revocationTurn = 3 * time.Second

// revoke removes access from the current and the previous key, and then from the journal. It continues after an error
// and takes the buckets in random order, because one bucket must not keep the others accessible.
func (e editor) revoke(ctx context.Context, obsolete policy.Access) (failed error) {
	if len(obsolete) == 0 {
		return nil
	}
	if err := e.confirmHeld(ctx); err != nil {
		return err
	}

	started := time.Now()
	done := policy.Access{}
	interrupted := false
	keyIDs := managed.KeyIDs(e.key)
	calls := e.Revocations()
	for id, entry := range obsolete {
		calls.Reserve()
		if time.Since(started) > revocationTurn {
			interrupted = true
			break
		}

		e.Keys.Forget(e.Target, e.key.Status.AccessKeyID)
		calls.Go(func() func() {
			var err error
			for _, keyID := range keyIDs {
				keyErr := e.revokeEntry(ctx, keyID, entry)
				err = cmp.Or(err, keyErr)
			}
			return func() {
				failed = cmp.Or(failed, err)
				if err == nil {
					done[id] = entry
				}
			}
		})
	}

	calls.Wait()
	if err := e.recordWithdrawn(ctx, withdrawal{access: done}); err != nil {
		return err
	}

	if len(done) > 0 {
		e.key.Status.ManagedGrants = policy.AccessOf(e.key.Status.ManagedGrants...).Without(done).List()
	}
	if interrupted && failed == nil {
		e.Advance(resource.Progress{
			Work: "Revoking access", Unit: "remaining buckets", Done: len(done), Total: len(obsolete),
		})
		return e.Unfinished()
	}
	return failed
}

func (e editor) revokeEntry(ctx context.Context, keyID string, entry v1beta1.BucketAccess) error {
	if len(entry.LocalAliases) > 0 { // Garage refuses to remove an alias twice
		key, err := e.readKey(ctx, keyID, entry)
		if adminapi.IgnoreTooLarge(err) != nil {
			return adminapi.IgnoreNotFound(err)
		}
		has := accessOf(key)[entry.BucketID].LocalAliases
		entry.LocalAliases = slices.DeleteFunc(slices.Clone(entry.LocalAliases), func(alias string) bool {
			return !slices.Contains(has, alias)
		})
		if len(policy.AccessOf(entry)) == 0 {
			return nil
		}
	}

	_, err := e.change(ctx, keyID, entry, e.Garage.DenyBucketKey, e.Garage.RemoveBucketAlias)
	if err == nil {
		e.Emit("PermissionsRevoked", "Revoked %s from key %s", describe(entry), keyID)
	}
	if errors.Is(err, adminapi.ErrInvalidRequest) && len(entry.LocalAliases) > 0 {
		return nil // Garage keeps a bucket's last name, which gives no access
	}
	return adminapi.IgnoreNotFound(err)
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
			BucketID:    entry.BucketID,
			KeyID:       keyID,
			Permissions: adminapi.Permissions(entry.Permissions),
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

	// If the markers differ, the reply may be older than the observation. Put then keeps neither.
	hasKnownMarkers := len(bucket.Markers) == 0 ||
		slices.Equal(bucket.Markers, e.Buckets.Last(e.Target, entry.BucketID).Markers)
	withKey := func(known adminapi.Bucket) adminapi.Bucket { return withKeyOf(known, bucket, keyID) }
	if !hasKnownMarkers || !e.Buckets.Amend(e.Target, entry.BucketID, withKey) {
		e.Buckets.Put(e.Target, entry.BucketID, managed.KeepVersion, bucket, started)
	}
	return bucket, nil
}

// withKeyOf returns the known bucket with what a reply says about one key. The replies about different keys can
// therefore be applied in any order.
func withKeyOf(known, reply adminapi.Bucket, keyID string) adminapi.Bucket {
	isKey := func(key adminapi.BucketKey) bool { return key.ID == keyID }
	known.Keys = append(slices.DeleteFunc(slices.Clone(known.Keys), isKey), lists.Filter(reply.Keys, isKey)...)
	slices.SortFunc(known.Keys, func(a, b adminapi.BucketKey) int { return cmp.Compare(a.ID, b.ID) })
	return known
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
	if entry.Owner {
		parts = append(parts, "owner")
	}
	if entry.Read {
		parts = append(parts, "read")
	}
	if entry.Write {
		parts = append(parts, "write")
	}

	for _, alias := range entry.LocalAliases {
		parts = append(parts, "local alias "+alias)
	}
	return fmt.Sprintf("%s on bucket %.16s", msgfmt.Names(parts), entry.BucketID)
}
