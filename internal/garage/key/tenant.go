package key

import (
	"cmp"
	"context"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/marker"
	"github.com/holdfast-dev/holdfast/internal/garage/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// dropForeignPrevious removes status.previousKey unless that key was issued for this GarageKey. A rotation would copy
// its permissions and delete it.
func dropForeignPrevious(ctx context.Context, e editor) error {
	if e.key.Status.PreviousKey == nil || !e.IsTenant() {
		return nil
	}
	key, err := e.listed(ctx, e.key.Status.PreviousKey.AccessKeyID, e.Inventory.LastMarked(e.Identity()))
	marked := marker.OfKey(key)
	if err = adminapi.IgnoreTooLarge(
		err,
	); err != nil ||
		marked.Identity == e.Identity() && e.CheckSite("", marked.Cluster) == nil {
		return err
	}
	verdict, err := e.verdict(ctx, key)
	if _, suspended := policy.SuspensionOf(key); suspended || verdict != owner.Displaced && resource.ReasonOf(err) != "" {
		e.key.Status.PreviousKey = nil
		return nil
	}
	return err
}

// restoreJournal adds the access that the marker records and a tenant's status lacks, so that it is still revoked.
func (s *syncer) restoreJournal() {
	status, marked := &s.key.Status, marker.OfKey(s.observed)
	// After a rollback, the marker is also the last record of what was revoked since.
	if (s.IsTenant() || !marked.Grants.IsSummary()) && marked.Grants != marker.GrantsOf(status.ManagedGrants) {
		recorded := marked.Grants.Journal(s.observed)
		status.ManagedGrants = policy.AccessOf(append(recorded, status.ManagedGrants...)...).List()
	}
}

// checkBucket returns a Problem unless the bucket's marker names each GarageBucket whose status led to it. It also
// refuses a bucket of the same owner ID in another Kubernetes cluster. Sharing on purpose takes different IDs.
func checkBucket(ctx context.Context, s *managed.Session, id string, vouchers []*v1beta1.GarageBucket) error {
	bucket, _ := s.Buckets.Get(s.Target, id, "", true)
	marked := marker.OfBucket(bucket)
	isFalse := func(voucher *v1beta1.GarageBucket) bool {
		return !isCreated(*voucher) || !marked.Names(s.OwnerID, voucher)
	}
	if !slices.ContainsFunc(vouchers, isFalse) && (s.Target.IsLocal() || marked.Cluster == s.ClusterID) {
		return nil
	}
	marked, err := s.ReadMarker(ctx, id)
	if marked.IsFrom(s.OwnerID) {
		err = s.CheckSite("bucket "+id, marked.Cluster)
	}
	i := slices.IndexFunc(vouchers, isFalse)
	if err != nil || i < 0 {
		return err
	}
	name := client.ObjectKeyFromObject(vouchers[i])
	return resource.Waiting(v1beta1.ReasonBucketNotReady, "GarageBucket %s does not hold the bucket in its status.", name).
		With(resource.Inspect("Check its Ready condition", v1beta1.KindGarageBucket, name))
}

// markEarly marks a tenant's key while a grant vouches for it, before any step that the tenant can make fail.
func markEarly(ctx context.Context, s *syncer) error {
	if _, suspended := policy.SuspensionOf(s.observed); suspended || s.observed.ID == "" || !s.IsTenant() {
		return nil
	}
	s.observed.Name = s.name(0)
	return s.rename(ctx, s.observed.ID, s.observed.Name)
}

// reportUnmarked tells the cluster's owner, once, that nothing can be revoked from a key that has lost its marker.
func reportUnmarked(ctx context.Context, e editor, id string) error {
	problem := resource.Stalled(v1beta1.ReasonKeyConflict, "Key %s has no marker, so it keeps its access.", id).
		With(wait.Do("If it was issued for this GarageKey, allow {kind: GarageKey, name: " + id +
			"} in a GarageReferenceGrant of namespace " + e.Target.Cluster.Namespace))
	ready := meta.FindStatusCondition(e.key.Status.Conditions, v1beta1.ConditionReady)
	if ready != nil && ready.Reason == problem.Reason {
		return problem
	}
	return cmp.Or[error](e.RecordUnrevoked(ctx, id, "", e.key.Spec.ClusterRef, problem.Message), problem)
}

// isEvicted reports whether the GarageKey has lost the grant for its cluster. A restore has time to create that grant.
func isEvicted(ctx context.Context, e editor) bool {
	if !isDenied(e.Authorize(ctx, v1beta2.KindGarageCluster, e.key.Spec.ClusterRef)) {
		return false
	}
	if at := e.key.Status.ReclaimedAt; at != nil && e.Clock.Since(at.Time).Abs() < restorePatience {
		e.RequeueAfter(restorePatience - e.Clock.Since(at.Time))
		return false
	}
	return true
}

// evict disables the keys of a GarageKey that has lost the grant for its cluster. That also ends the access that is in
// no journal, such as to the buckets that a key has created.
func evict(ctx context.Context, e editor) error {
	if !isEvicted(ctx, e) {
		return nil
	}
	for _, id := range managed.KeyIDs(e.key) {
		key, err := e.listed(ctx, id, e.Inventory.LastMarked(e.Identity()))
		if err == nil && (key.ID == "" || key.Expiration.Equal(policy.LongAgo)) {
			continue
		}
		if err := cmp.Or(err, e.checkHeld(ctx)); err != nil {
			return err
		}
		if marker.OfKey(key).Holder == "" {
			key.Name = e.name(0)
		}
		e.Keys.Forget(e.Target, id)
		if err := Disable(ctx, e.Garage.Client, e.Inventory, key); adminapi.IgnoreNotFound(err) != nil {
			return err
		}
		e.Emit("KeyDisabled", "Expired key %s until a grant lets this namespace use the cluster", id)
	}
	return nil
}

// Disable expires a key that has a marker, and records its earlier expiry there. Its GarageKey can undo that.
func Disable(ctx context.Context, garage *adminapi.Client, inventory *managed.Inventory, key adminapi.Key) error {
	label, marked := marker.SplitKey(key.Name)
	if !marked.Disabled {
		marked.Disabled, marked.Expiration = true, key.Expiration
	}
	_, err := garage.UpdateKey(ctx, key.ID, adminapi.KeyUpdate{Name: marked.Name(label), Expiration: policy.LongAgo})
	inventory.NoteMarked(marked.Identity, err)
	return adminapi.IgnoreTooLarge(err)
}

// checkCreateBucket returns a Problem if the key could create buckets that the grant's limits do not cover.
func checkCreateBucket(ctx context.Context, e editor) error {
	if !e.key.Spec.Permissions.CreateBucket {
		return nil
	}
	limits, err := e.Limits(ctx, e.Client)
	if limits.Buckets == nil && !limits.HasQuotas() {
		return err
	}
	return e.OverLimit("The buckets of this namespace are limited, so its keys cannot create any.",
		"Remove spec.permissions.createBucket")
}

// withinKeyLimit calls create unless the namespace has too many keys for one with the given ID.
func withinKeyLimit(ctx context.Context, e editor, id string, create func() error) error {
	limits, err := e.Limits(ctx, e.Client)
	if err != nil {
		return err
	}
	count := func(after time.Time) (int, error) {
		all, err := e.Inventory.Keys(ctx, e.Garage, after)
		return policy.CountKeys(all, e.Identity(), id, e.key.Spec.ImportKey != nil), err
	}
	if limits.Keys == nil && e.IsTenant() { // an exact count takes a new list for each key, so it starts halfway
		if used, _ := count(time.Time{}); used >= policy.DefaultMaxKeys/2 {
			limits.Keys = new(int64(policy.DefaultMaxKeys))
		}
	}
	return e.WithinLimit(limits.Keys, count, create)
}
