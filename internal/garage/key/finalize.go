package key

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// finalize needs no grant, because it only removes access. The garbage collector deletes the Secret.
func finalize(ctx context.Context, session *managed.Session, key *v1beta1.GarageKey) error {
	e, ids := editor{session, key}, managed.KeyIDs(key)
	if key.Spec.DeletionPolicy == v1beta1.DeletionRetain {
		if key.Status.Phase == v1beta1.PhaseDeleting {
			return e.abandon(ctx, "deletionPolicy was set to Retain while the revocation was blocked")
		}
		e.Emit("KeyRetained", "Retained key %s and its permissions in Garage", msgfmt.Names(ids))
		return nil
	}
	if err := e.ConnectToRevoke(ctx, key.Spec.ClusterRef); err != nil {
		if gone := e.ClusterGone(ctx, key.Spec.ClusterRef); gone != nil {
			return e.abandon(ctx, gone.Error())
		}
		return managed.Skippable(err)
	}
	if key.Spec.ImportKey != nil {
		return managed.Skippable(e.suspend(ctx))
	}
	var failed error
	expired := make([]adminapi.Key, len(ids))
	for i, id := range ids {
		var err error
		expired[i], err = e.expire(ctx, id)
		failed = cmp.Or(failed, err)
	}
	for _, one := range expired {
		failed = cmp.Or(failed, e.deleteKey(ctx, one, nil))
	}
	return managed.Skippable(failed)
}

// abandon reports the keys that stay valid, in a place that outlives the GarageKey's namespace.
func (e editor) abandon(ctx context.Context, cause string) error {
	command := "/garage key delete"
	if e.key.Spec.ImportKey != nil {
		command = "/garage key set --expires-in 0s"
		cause += ". The key was imported: expire it instead of deleting it, or it can never be imported again"
	}
	for _, id := range managed.KeyIDs(e.key) {
		if err := e.RecordUnrevoked(ctx, id, e.key.Spec.ClusterRef, cause); err != nil {
			return err
		}
		e.Events.Warning(e.key, nil, "KeyNotRevoked", "Finalize", "Key "+id+" stays valid if the cluster's data is "+
			"used again. Unless a GarageKey manages it then, revoke it with "+command)
	}
	return nil
}

// expire ends all access of a key with one write, however many buckets it has. The result is zero if there is nothing
// to delete: the key is missing, or stays because its buckets cannot be listed.
func (e editor) expire(ctx context.Context, id string) (adminapi.Key, error) {
	key, err := e.Garage.UpdateKey(ctx, id, adminapi.KeyUpdate{Expiration: policy.LongAgo})
	if err != nil && adminapi.IgnoreTooLarge(err) == nil {
		e.Events.Warning(e.key, nil, "KeyNotDeleted", "Delete", "Key "+id+" is expired but stays in Garage, because "+
			"it has too many buckets to list. They may have no other name")
		return key, nil
	}
	return key, adminapi.IgnoreNotFound(err)
}

// deleteKey deletes an expired key. Garage deletes the key's local aliases with it, so each bucket that would be left
// without a name gets a global alias first. successor is the access of the key that replaces it.
func (e editor) deleteKey(ctx context.Context, key adminapi.Key, successor policy.Access) error {
	if key.ID == "" {
		return nil
	}
	for _, alias := range policy.RescueAliases(key, successor) {
		_, err := e.Garage.AddBucketAlias(ctx, alias)
		if isRejected(err) { // anyone can take the name
			alias.Global = "bucket-" + managed.RandomHex(16)
			_, err = e.Garage.AddBucketAlias(ctx, alias)
		}
		if adminapi.IgnoreNotFound(adminapi.IgnoreTooLarge(err)) != nil {
			return err
		}
		e.Events.Warning(e.key, nil, "BucketRenamed", "Rename", fmt.Sprintf("A bucket was named only by key %s, and "+
			"is now named %s. To manage it, create a GarageBucket with spec.bucketId %s", key.ID, alias.Global, alias.BucketID))
	}
	if err := e.Garage.DeleteKey(ctx, key.ID); err != nil {
		return err
	}
	for _, bucket := range key.Buckets {
		e.Buckets.Forget(e.Target, bucket.ID)
	}
	e.Emit("KeyDeleted", "Deleted key %s", key.ID)
	return nil
}

// suspend ends the access of an imported key without deleting it, because Garage would never accept its ID again.
func (e editor) suspend(ctx context.Context) error {
	id := e.key.Status.AccessKeyID
	if id == "" {
		all, err := e.Garage.ListKeys(ctx)
		i := slices.IndexFunc(all, func(k adminapi.Key) bool { return k.Name == reservation(e.key) })
		if i < 0 {
			return err
		}
		id = all[i].ID
	}
	suspension := policy.Suspension{
		Namespace: e.key.Namespace, Expiration: ptr.Deref(e.key.Status.ExpiresAt, metav1.Time{}).Time,
	}
	_, err := e.Garage.UpdateKey(ctx, id, adminapi.KeyUpdate{
		Name: suspension.Name(), Expiration: policy.LongAgo,
		Deny: adminapi.KeyPermissions{CreateBucket: e.key.Status.ManagedCreateBucket},
	})
	if err := adminapi.IgnoreTooLarge(err); err != nil {
		return adminapi.IgnoreNotFound(err)
	}
	// The next GarageKey has no journal of these permissions, and could not revoke them.
	if err := e.revoke(ctx, policy.AccessOf(e.key.Status.ManagedGrants...)); err != nil {
		return err
	}
	e.Emit("KeySuspended", "Expired the imported key %s and revoked its permissions. Importing it again restores it", id)
	return nil
}
