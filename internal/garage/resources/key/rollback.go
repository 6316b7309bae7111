package key

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/revoked"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// keyTimeout bounds each request about one key, whose tenant can make the reply slow.
const keyTimeout = 5 * time.Second

func (e editor) recordRevoked(ctx context.Context, entry revoked.Entry) error {
	entry.Namespace = e.key.Namespace
	entry.Local = e.Target.IsLocal()
	return revoked.Record(ctx, e.Client, e.Events, e.Target.Cluster, entry)
}

// A withdrawal is a set of permissions that were revoked from a key.
type withdrawal struct {
	access       policy.Access
	createBucket bool
}

// recordWithdrawn records revoked permissions. It must succeed before they leave the journal.
func (e editor) recordWithdrawn(ctx context.Context, withdrawn withdrawal) (failed error) {
	var grants marker.Grants
	for _, entry := range withdrawn.access.Permissions().List() {
		grants += marker.GrantsOf([]v1beta1.BucketAccess{entry}) + ","
	}
	if grants == "" && !withdrawn.createBucket {
		return nil
	}

	for _, id := range managed.KeyIDs(e.key) {
		err := e.recordRevoked(ctx, revoked.Entry{ID: id, Grants: grants, CreateBucket: withdrawn.createBucket})
		failed = cmp.Or(failed, err)
	}
	return failed
}

// readReturned returns the recorded revocations that the key's marker does not show as applied.
func (s *syncer) readReturned(ctx context.Context, key adminapi.Key) (policy.Returned, error) {
	records, err := revoked.Read(ctx, s.Live, s.Target.Cluster)
	return policy.Recorded(key, records[key.ID]), err
}

// applyRecords repeats the revocations that are newer than the key's marker, so that the marker can advance. From then
// on they apply only after a rollback, and not to a later grant, even one by hand.
func (s *syncer) applyRecords(ctx context.Context) error {
	status := &s.key.Status
	regrants := status.SecretRef != nil && len(s.declared.access.Without(accessOf(s.observed))) > 0
	hidesChanges := s.isFresh && marker.OfKey(s.observed).Grants.IsSummary()
	updates := s.pendingUpdate() != adminapi.KeyUpdate{}
	if !updates && !regrants && !hidesChanges {
		return nil
	}

	returned, err := s.readReturned(ctx, s.observed)
	_, resumes := policy.SuspensionOf(s.observed)
	advances := returned.Grants != "" || returned.CreateBucket || resumes
	if !s.isFresh && (updates || advances) {
		return resource.ErrReadAgain // the key may have been rolled back, or taken by a copy
	}
	if err != nil {
		return err
	}
	if !advances {
		return nil
	}

	s.revokedUpTo = time.Now().UnixMilli()
	returned.CreateBucket = returned.CreateBucket && !status.ManagedCreateBucket
	found, err := revokeReturned(ctx, s.Garage.Client, s.observed, returned, s.key)
	if len(found) > 0 {
		s.Emit("PermissionsRevoked", "Revoked %s from key %s again", msgfmt.Names(found), s.observed.ID)
	}
	return err
}

// endSuspension removes the record of a disabled key, before the key becomes valid again.
func (s *syncer) endSuspension(ctx context.Context) error {
	isDisabled := s.observed.Expiration.Equal(policy.LongAgo)
	staysDisabled := policy.Expiration(s.key, s.observed).Equal(policy.LongAgo)
	if !isDisabled || staysDisabled {
		return nil
	}
	return revoked.Resume(ctx, s.Client, s.Target.Cluster, s.observed.ID)
}

// An Auditor revokes again what a rollback of Garage's metadata has brought back.
type Auditor struct {
	managed.Env
	// delaysPod is true if a Pod may wait for the check, so that a slow key is disabled instead of retried.
	delaysPod bool
}

// RevokeAgainOnNode is RevokeAgain for the keys that one node lists. It fails while that node lists a key that its
// peers have deleted.
func (a Auditor) RevokeAgainOnNode(
	ctx context.Context, cluster *v1beta2.GarageCluster, garage *adminapi.Client, done map[string]bool,
) error {
	listed, err := garage.ListKeys(ctx)
	if adminapi.IsTooLarge(err) {
		a.Events.Warning(cluster, nil, "KeysNotChecked", "Revoke", "The list of keys is too large to check for a rollback")
		return nil
	}
	if err != nil {
		return err
	}

	target, err := connect.Find(ctx, a.Client, client.ObjectKeyFromObject(cluster))
	if err != nil { // edge gateways outlive the GarageCluster that they refer to
		target = connect.Target{Cluster: cluster}
	}
	a.delaysPod = true
	return a.RevokeAgain(ctx, target, garage, listed, done)
}

// RevokeAgain revokes returned access from the listed keys that are not in done, and adds them to done. It drops the
// cached observations of missing or changed keys, so that their GarageKeys read them again.
func (a Auditor) RevokeAgain(
	ctx context.Context, target connect.Target, garage *adminapi.Client, listed []adminapi.Key, done map[string]bool,
) error {
	records, failed := revoked.Read(ctx, a.Live, target.Cluster)
	if failed != nil {
		return failed
	}

	var report []string
	unchanged := map[string]adminapi.Key{}
	for _, key := range listed {
		var found []string

		// The cache fails only for a namespace that is not watched, or a GarageCluster that does not exist.
		manager, cacheErr := a.manager(ctx, a.Client, target, key)
		returned := policy.DecideReturned(key, records[key.ID], manager, a.Clock.Now())
		if !done[key.ID] && returned != (policy.Returned{}) {
			var err error
			if cacheErr == nil { // the journal is written before the marker, but the cache may be older than the list
				manager, err = a.manager(ctx, a.Live, target, key)
			}
			if err == nil {
				found, err = a.revoke(ctx, garage, key, records[key.ID], manager)
			}
			done[key.ID] = err == nil
			failed = cmp.Or(failed, err)
		}

		if len(found) == 0 {
			unchanged[key.ID] = key
			continue
		}
		report = append(report, key.ID+" ("+msgfmt.Names(found)+")")
	}
	if len(report) > 0 {
		a.Buckets.ForgetIf(target, func(adminapi.Bucket) bool { return true })
		a.Events.Warning(target.Cluster, nil, "AccessRevokedAgain", "Revoke",
			"Revoked access had returned, as after a rollback of Garage's metadata: "+msgfmt.Clauses(report))
	}

	a.Keys.ForgetIf(target, func(known adminapi.Key) bool {
		return known.Name != unchanged[known.ID].Name || !known.Expiration.Equal(unchanged[known.ID].Expiration)
	})
	return failed
}

// manager returns the GarageKey that the marker names if it manages the key in this cluster, and nil otherwise.
func (a Auditor) manager(
	ctx context.Context, reader client.Reader, target connect.Target, key adminapi.Key,
) (*v1beta1.GarageKey, error) {
	marked := marker.OfKey(key)
	isFromInstallation := marked.Identity.ID == a.OwnerID.Of("", target.Cluster).ID
	if !isFromInstallation || !target.Site(a.ClusterID).Admits(marked.Cluster) {
		return nil, nil
	}

	object := &v1beta1.GarageKey{}
	name := client.ObjectKey{Namespace: marked.Identity.Namespace, Name: marked.Identity.Name}
	if err := reader.Get(ctx, name, object); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	if !hasOwnStatus(object) || !slices.Contains(managed.KeyIDs(object), key.ID) {
		return nil, nil
	}

	own, err := connect.Find(ctx, a.Client, managed.Locate(object, object.Spec.ClusterRef))
	if err != nil {
		return nil, err
	}

	// In a cluster that others can use, another holder may be a newer one.
	mayBeDisplaced := !target.IsLocal() && marked.Holder != marker.Holder(object)
	if own.Cluster.UID != target.Cluster.UID || mayBeDisplaced {
		return nil, nil
	}
	return object, nil
}

// revoke removes the returned access of one key, and describes what it has removed.
func (a Auditor) revoke(
	ctx context.Context, garage *adminapi.Client, key adminapi.Key, records []revoked.Entry, manager *v1beta1.GarageKey,
) ([]string, error) {
	r := policy.DecideReturned(key, records, manager, a.Clock.Now())
	if r == (policy.Returned{}) {
		return nil, nil
	}
	if !r.Expire && !r.Disable {
		limited, cancel := context.WithTimeout(ctx, keyTimeout)
		defer cancel()
		current, err := garage.GetKey(limited, key.ID)
		isUnreadable := adminapi.IsTooLarge(err) || limited.Err() != nil
		switch {
		case err == nil && current.Name != key.Name: // the GarageKey has rewritten the marker since the list
			return nil, nil
		case err == nil:
			return revokeReturned(ctx, garage, current, r, cmp.Or(manager, &v1beta1.GarageKey{}))
		case !a.delaysPod || !isUnreadable:
			return nil, err
		}
	}

	// A key whose permissions cannot be read is ended too, because it must neither stay valid nor block the node.
	if err := a.end(ctx, garage, key, r.Expire, records); adminapi.IgnoreTooLarge(err) != nil {
		if !isListedAsEnded(ctx, garage, key.ID) {
			return nil, err
		}
	}
	return []string{"the whole key"}, nil
}

// isListedAsEnded reports whether the list of keys shows the key as expired. That confirms a write that timed out.
func isListedAsEnded(ctx context.Context, garage *adminapi.Client, id string) bool {
	all, _ := garage.ListKeys(ctx)
	return slices.ContainsFunc(all, func(k adminapi.Key) bool { return k.ID == id && k.Expiration.Equal(policy.LongAgo) })
}

// end expires a key. Unless that is final, its name lets a GarageKey undo it.
func (a Auditor) end(
	ctx context.Context, garage *adminapi.Client, key adminapi.Key, final bool, records []revoked.Entry,
) error {
	ctx, cancel := context.WithTimeout(ctx, keyTimeout)
	defer cancel()

	update := adminapi.KeyUpdate{Expiration: policy.LongAgo}
	switch {
	case final: // the name stays as it is
	case marker.OfKey(key).IsZero():
		update.Name = policy.Suspension{Namespace: records[0].Namespace, Expiration: key.Expiration}.Name()
	default:
		unlock := a.Inventory.TryLock(key.ID)
		if unlock == nil {
			return errors.New("key " + key.ID + " is being changed")
		}
		defer unlock()
		return Disable(ctx, garage, a.Inventory, key)
	}

	_, err := garage.UpdateKey(ctx, key.ID, update)
	return err
}

// revokeReturned revokes the returned permissions that the manager's journal lacks, and describes them.
func revokeReturned(
	ctx context.Context, garage *adminapi.Client, key adminapi.Key, r policy.Returned, manager *v1beta1.GarageKey,
) (found []string, failed error) {
	note := func(what string, err error) {
		err = ignoreMissingOrTooLarge(err)
		if err == nil {
			found = append(found, what)
		}
		failed = errors.Join(failed, err)
	}

	if r.CreateBucket && key.Permissions.CreateBucket {
		_, err := garage.UpdateKey(ctx, key.ID, adminapi.KeyUpdate{Deny: key.Permissions})
		note("createBucket", err)
	}

	journal := policy.AccessOf(manager.Status.ManagedGrants...)
	returned := policy.AccessOf(r.Grants.Journal(key)...)
	for _, entry := range returned.Without(journal).Permissions().List() {
		_, err := garage.DenyBucketKey(ctx, adminapi.PermissionChange{
			BucketID:    entry.BucketID,
			KeyID:       key.ID,
			Permissions: adminapi.Permissions(entry.Permissions),
		})
		note(describe(entry), err)
	}
	return found, failed
}
