package key

import (
	"cmp"
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/revoked"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// finalize needs no grant, because it only removes access. The garbage collector deletes the Secret.
func finalize(ctx context.Context, session *managed.Session, key *v1beta1.GarageKey) error {
	e := editor{Session: session, key: key}
	if key.Spec.DeletionPolicy == v1beta1.DeletionRetain {
		return e.retain(ctx)
	}
	if err := e.ConnectToRevoke(ctx, key.Spec.ClusterRef); err != nil {
		if gone := e.CheckClusterExists(ctx, key.Spec.ClusterRef); gone != nil {
			return e.abandon(ctx, key.Status.OwnerUID, gone.Error())
		}
		return skippable(key, err)
	}

	err := e.prepareDeletion(ctx)
	switch {
	case resource.ReasonOf(err) == v1beta1.ReasonDisplaced || resource.ReasonOf(err) == owner.ReasonOwnedByOtherCluster:
		e.Events.Warning(key, nil, "CleanupSkipped", "Finalize", "Nothing was deleted: another resource manages the key")
		return nil
	case err != nil:
		return skippable(key, err)
	case !hasKeyID(key):
		return nil
	case key.Spec.ImportKey != nil:
		return skippable(key, e.suspend(ctx))
	}

	// All keys are expired before any is deleted, and one key's failure does not stop the others.
	ids := managed.KeyIDs(key)
	var failed error
	expired := make([]adminapi.Key, len(ids))
	for i, id := range ids {
		var err error
		expired[i], err = e.expire(ctx, id)
		failed = cmp.Or(failed, err)
	}

	for _, one := range expired {
		err := e.deleteKey(ctx, one, nil)
		failed = cmp.Or(failed, err)
	}
	return skippable(key, failed)
}

// skippable is managed.Skippable, except that an admission policy keeps a tenant from retaining its key.
func skippable(key *v1beta1.GarageKey, err error) error {
	if managed.Locate(key, key.Spec.ClusterRef).Namespace == key.Namespace {
		return managed.Skippable(err)
	}
	return resource.WithRemedies(managed.Explain(err),
		wait.Do("To skip the cleanup, ask a cluster administrator to set spec.deletionPolicy to Retain"))
}

// prepareDeletion reclaims a key that the status does not name, unless an earlier GarageKey retained it.
func (e editor) prepareDeletion(ctx context.Context) error {
	if !hasOwnStatus(e.key) {
		own, err := e.findOwn(ctx, e.key.Status.AccessKeyID, e.Started)
		if err != nil {
			return err
		}
		if marked := marker.OfKey(own); marked.Retained && marked.Holder != e.Holder() {
			e.key.Status.AccessKeyID = ""
		} else if own.ID != "" {
			return e.takeBack(ctx, own.ID)
		}
	}

	heldErr := e.confirmHeld(ctx)
	previousErr := e.dropForeignPrevious(ctx)
	return cmp.Or(heldErr, previousErr)
}

// retain leaves the key valid. It never waits for Garage, because Retain is the way out of a blocked deletion.
func (e editor) retain(ctx context.Context) error {
	if e.key.Status.Phase == v1beta1.PhaseDeleting {
		return e.abandon(ctx, managed.NoHolder, "deletionPolicy was set to Retain while the revocation was blocked")
	}
	if !hasOwnStatus(e.key) {
		return nil
	}

	// The policy may have changed together with the deletion, which itself adds one generation.
	sawLastSpec := ptr.Deref(e.key.Status.ObservedGeneration, 0) >= e.key.Generation-1
	isApplied := sawLastSpec && e.key.Status.OwnerUID != "" && e.key.Status.Phase == v1beta1.PhaseReady
	if !isApplied {
		if err := e.markRetained(ctx); err != nil {
			e.Events.Warning(e.key, nil, "RetentionNotRecorded", "Finalize", "Unless Garage already has the policy Retain, "+
				"the key is disabled until a GarageKey with this name exists again: "+err.Error())
		}
	}

	e.Emit("KeyRetained", "Retained key %s and its permissions in Garage", msgfmt.Names(managed.KeyIDs(e.key)))
	return nil
}

func (e editor) markRetained(ctx context.Context) error {
	if err := e.ConnectToRevoke(ctx, e.key.Spec.ClusterRef); err != nil {
		return err
	}
	if err := e.confirmHeld(ctx); err != nil {
		return resource.IgnoreProblem(err)
	}

	key, err := e.Garage.GetKey(ctx, e.key.Status.AccessKeyID)
	if err != nil {
		return adminapi.IgnoreNotFound(err)
	}
	if label, marked := marker.SplitKey(key.Name); !marked.IsZero() && !marked.Retained {
		marked.Retained = true
		return e.rename(ctx, key.ID, marked.Name(label))
	}
	return nil
}

// isManagedElsewhere reports whether another resource manages the key, according to the Ready condition.
func isManagedElsewhere(key *v1beta1.GarageKey) bool {
	ready := meta.FindStatusCondition(key.Status.Conditions, v1beta1.ConditionReady)
	if ready == nil {
		return false
	}
	neverHeld := ready.Reason == owner.ReasonOwnedByOtherCluster && !hasOwnStatus(key)
	return ready.Reason == v1beta1.ReasonDisplaced || neverHeld
}

// abandon reports the keys that stay valid, in a place that outlives the GarageKey's namespace.
func (e editor) abandon(ctx context.Context, holder, cause string) error {
	if isManagedElsewhere(e.key) {
		return nil
	}

	command := "/garage key delete"
	if e.key.Spec.ImportKey != nil {
		command = "/garage key set --expires-in 0s"
		cause += ". The key was imported: expire it instead of deleting it, or it can never be imported again"
	}

	for _, id := range managed.KeyIDs(e.key) {
		if err := e.RecordUnrevoked(ctx, id, holder, e.key.Spec.ClusterRef, cause); err != nil {
			return err
		}
		e.Events.Warning(e.key, nil, "KeyNotRevoked", "Finalize", "Key "+id+" stays valid until the operator "+
			"reaches the cluster again. If the cluster's data is used without it, revoke the key with "+command)
	}
	return nil
}

// expire ends all access of a key with one write, however many buckets it has. The result is zero if there is nothing
// to delete: the key is missing, or stays because its buckets cannot be listed.
func (e editor) expire(ctx context.Context, id string) (adminapi.Key, error) {
	key, err := e.setExpiry(ctx, id, policy.LongAgo)
	if adminapi.IsTooLarge(err) {
		e.Events.Warning(e.key, nil, "KeyNotDeleted", "Delete", "Key "+id+" is expired but stays in Garage, because "+
			"it has too many buckets to list. They may have no other name")
	} else if adminapi.IgnoreNotFound(err) != nil { // a snapshot may have a key that is missing now
		return key, err
	}
	return key, e.recordRevoked(ctx, revoked.Entry{ID: id, Created: key.Created})
}

// deleteKey deletes an expired key. successor is the access of the key that replaces it.
func (e editor) deleteKey(ctx context.Context, key adminapi.Key, successor policy.Access) error {
	if key.ID == "" {
		return nil
	}
	if err := Delete(ctx, e.Garage.Client, key, successor, e.Events, e.key); err != nil {
		return err
	}

	for _, bucket := range key.Buckets {
		withoutKey := func(known adminapi.Bucket) adminapi.Bucket { return withKeyOf(known, adminapi.Bucket{}, key.ID) }
		mayBeRenamed := len(bucket.LocalAliases) > 0
		if mayBeRenamed || !e.Buckets.Amend(e.Target, bucket.ID, withoutKey) {
			e.Buckets.Forget(e.Target, bucket.ID)
		}
	}
	return nil
}

// Delete deletes an expired key, and reports that on the given object. Garage deletes the key's local aliases with it,
// so each bucket that would be left without a name gets a global alias first.
func Delete(
	ctx context.Context, garage *adminapi.Client, key adminapi.Key, successor policy.Access,
	recorder events.Recorder, object client.Object,
) error {
	for _, alias := range policy.RescueAliases(key, successor) {
		// Garage serves a website only under a global alias, so the alias would publish the bucket.
		_, err := garage.UpdateBucket(ctx, alias.BucketID, adminapi.BucketUpdate{Website: &adminapi.Website{}})
		if ignoreMissingOrTooLarge(err) != nil {
			return err
		}

		_, err = garage.AddBucketAlias(ctx, alias)
		if isRejected(err) { // anyone can take the name
			alias.Global = "bucket-" + managed.RandomHex(16)
			_, err = garage.AddBucketAlias(ctx, alias)
		}
		if ignoreMissingOrTooLarge(err) != nil {
			return err
		}
		recorder.Warning(object, nil, "BucketRenamed", "Rename", fmt.Sprintf("A bucket was named only by key %s, and is "+
			"now named %s. To manage it, create a GarageBucket with spec.bucketId %s", key.ID, alias.Global, alias.BucketID))
	}

	if err := garage.DeleteKey(ctx, key.ID); err != nil {
		return err
	}
	recorder.Action(object, nil, "KeyDeleted", "Sync", "Deleted key "+key.ID)
	return nil
}

// suspend ends the access of an imported key without deleting it, because Garage would never accept its ID again.
func (e editor) suspend(ctx context.Context) error {
	id := e.key.Status.AccessKeyID
	suspension := policy.Suspension{
		Namespace:  e.key.Namespace,
		Expiration: ptr.Deref(e.key.Status.ExpiresAt, metav1.Time{}).Time,
	}

	_, err := e.Garage.UpdateKey(ctx, id, adminapi.KeyUpdate{
		Name:       suspension.Name(),
		Expiration: policy.LongAgo,
		Deny:       adminapi.KeyPermissions{CreateBucket: e.key.Status.ManagedCreateBucket},
	})

	e.Inventory.NoteMarked(e.Identity(), err)
	if ignoreMissingOrTooLarge(err) != nil {
		return err
	}

	// The next GarageKey has no journal of these permissions, and could not revoke them.
	if err := e.revoke(ctx, policy.AccessOf(e.key.Status.ManagedGrants...)); err != nil {
		return err
	}

	e.Emit("KeySuspended", "Expired the imported key %s and revoked its permissions. Importing it again restores it", id)
	accessErr := e.recordWithdrawn(ctx, withdrawal{createBucket: e.key.Status.ManagedCreateBucket})
	keyErr := e.recordRevoked(ctx, revoked.Entry{ID: id, Holder: e.Holder()})
	return cmp.Or(accessErr, keyErr)
}
