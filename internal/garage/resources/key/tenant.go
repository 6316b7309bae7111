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
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// dropForeignPrevious removes status.previousKey unless that key was issued for this GarageKey. A rotation would copy
// its permissions and delete it.
func (e editor) dropForeignPrevious(ctx context.Context) error {
	if e.key.Status.PreviousKey == nil || !e.IsTenant() {
		return nil
	}

	key, err := e.lookUpKey(ctx, e.key.Status.PreviousKey.AccessKeyID, e.Inventory.LastMarked(e.Identity()))
	if adminapi.IgnoreTooLarge(err) != nil {
		return err
	}

	marked := marker.OfKey(key)
	if marked.Identity == e.Identity() && e.Target.Site(e.ClusterID).Admits(marked.Cluster) {
		return nil
	}

	verdict, err := e.verdict(ctx, key)
	_, suspended := policy.SuspensionOf(key)
	isForeign := verdict != owner.Displaced && resource.ReasonOf(err) != ""
	if suspended || isForeign {
		e.key.Status.PreviousKey = nil
		return nil
	}
	return err
}

// restoreJournal adds the access that the marker records and a tenant's status lacks, so that it is still revoked.
func (s *syncer) restoreJournal() {
	status := &s.key.Status
	marked := marker.OfKey(s.observed)
	// After a rollback, the marker is also the last record of what was revoked since.
	if (s.IsTenant() || !marked.Grants.IsSummary()) && marked.Grants != marker.GrantsOf(status.ManagedGrants) {
		recorded := marked.Grants.Journal(s.observed)
		status.ManagedGrants = policy.AccessOf(append(recorded, status.ManagedGrants...)...).List()
	}
}

// checkBucket returns a Problem unless the bucket's marker names each GarageBucket whose status led to it. It also
// refuses a bucket of the same owner ID in another Kubernetes cluster. Installations that share a bucket on purpose
// need different owner IDs.
func (s *syncer) checkBucket(
	ctx context.Context, id string, vouchers []*v1beta1.GarageBucket, readMarker markerReader,
) error {
	bucket := s.Buckets.Last(s.Target, id)
	marked := marker.OfBucket(bucket)
	isUnconfirmed := func(voucher *v1beta1.GarageBucket) bool {
		return !isCreated(*voucher) || !marked.Names(s.OwnerID, voucher)
	}

	isHere := s.Target.IsLocal() || marked.Cluster == s.ClusterID
	if isHere && !slices.ContainsFunc(vouchers, isUnconfirmed) {
		return nil
	}

	// The cached marker may be out of date. isUnconfirmed uses the current one from here on.
	marked, err := readMarker(ctx, id)
	if marked.IsFrom(s.OwnerID) {
		err = s.CheckSite("bucket "+id, marked.Cluster)
	}

	if err != nil {
		return err
	}
	i := slices.IndexFunc(vouchers, isUnconfirmed)
	if i < 0 {
		return nil
	}

	name := client.ObjectKeyFromObject(vouchers[i])
	return resource.Waiting(v1beta1.ReasonBucketNotReady, "GarageBucket %s does not hold the bucket in its status.", name).
		With(resource.Inspect("Check its Ready condition", v1beta1.KindGarageBucket, name))
}

// markEarly marks a tenant's key while a grant vouches for it, before any step that the tenant can make fail.
func (s *syncer) markEarly(ctx context.Context) error {
	if _, suspended := policy.SuspensionOf(s.observed); suspended || !s.keyExists() || !s.IsTenant() {
		return nil
	}

	if err := s.journalUngranted(ctx); err != nil {
		return err
	}
	s.observed.Name = s.name(neverChecked)
	return s.rename(ctx, s.observed.ID, s.observed.Name)
}

// journalUngranted adds to the journal of a key from garage-operator its permissions on the buckets that no grant
// shares with it, so that they are revoked unless a GarageBucket declares them. The spec does not decide, because the
// tenant can edit it during the takeover. A bucket that the key has created has no global alias.
func (s *syncer) journalUngranted(ctx context.Context) error {
	status := &s.key.Status
	if status.OwnerUID != "" {
		return nil
	}

	r := resolver{editor: s.editor, checkpoint: func(context.Context) error { return nil }}
	r.vouchers = map[string][]*v1beta1.GarageBucket{}
	journal := policy.AccessOf(status.ManagedGrants...)
	for _, bucket := range s.observed.Buckets {
		if len(bucket.GlobalAliases) == 0 && len(bucket.LocalAliases) > 0 {
			continue
		}

		err := r.authorizeBucketID(ctx, bucket.ID)
		if isDenied(err) {
			journal.Add(bucket.ID, v1beta1.Permissions(bucket.Permissions))
		} else if err != nil {
			return err
		}
	}

	status.ManagedGrants = journal.List()
	return nil
}

// reportUnmarked tells the cluster's owner, once, that nothing can be revoked from a key that has lost its marker.
func (e editor) reportUnmarked(ctx context.Context, id string) error {
	problem := resource.Stalled(v1beta1.ReasonKeyConflict, "Key %s has no marker, so it keeps its access.", id).
		With(wait.Do("If it was issued for this GarageKey, allow {kind: GarageKey, name: " + id +
			"} in a GarageReferenceGrant of namespace " + e.Target.Cluster.Namespace))
	ready := meta.FindStatusCondition(e.key.Status.Conditions, v1beta1.ConditionReady)
	if ready != nil && ready.Reason == problem.Reason {
		return problem
	}
	if err := e.RecordUnrevoked(ctx, id, managed.NoHolder, e.key.Spec.ClusterRef, problem.Message); err != nil {
		return err
	}
	return problem
}

// isEvicted reports whether the GarageKey has lost the grant for its cluster. Just after a reclaim, a restore may
// still create the grant. It then returns false, and schedules a reconcile for the end of restorePatience.
func (e editor) isEvicted(ctx context.Context) bool {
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
func (e editor) evict(ctx context.Context) error {
	if !e.isEvicted(ctx) {
		return nil
	}

	for _, id := range managed.KeyIDs(e.key) {
		key, err := e.lookUpKey(ctx, id, e.Inventory.LastMarked(e.Identity()))
		if err == nil && (key.ID == "" || key.Expiration.Equal(policy.LongAgo)) {
			continue
		}

		heldErr := e.confirmHeld(ctx)
		if err := cmp.Or(err, heldErr); err != nil {
			return err
		}
		if marker.OfKey(key).IsZero() {
			key.Name = e.name(neverChecked)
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
		marked.Disabled = true
		marked.Expiration = key.Expiration
	}
	_, err := garage.UpdateKey(ctx, key.ID, adminapi.KeyUpdate{Name: marked.Name(label), Expiration: policy.LongAgo})
	inventory.NoteMarked(marked.Identity, err)
	return adminapi.IgnoreTooLarge(err)
}

// checkCreateBucket returns a Problem if the key could create buckets that the grant's limits do not cover.
func (e editor) checkCreateBucket(ctx context.Context) error {
	if !e.key.Spec.Permissions.CreateBucket {
		return nil
	}
	limits, err := e.Limits(ctx, e.Client) // a limit that was read before an error still applies
	if limits.Buckets == nil && !limits.HasQuotas() {
		return err
	}
	return e.OverLimit("The buckets of this namespace are limited, so its keys cannot create any.",
		"Remove spec.permissions.createBucket")
}

// withinKeyLimit calls create unless the namespace has too many keys for one with the given ID.
func (s *syncer) withinKeyLimit(ctx context.Context, id string, create func() error) error {
	limits, err := s.Limits(ctx, s.Client)
	if err != nil {
		return err
	}

	count := func(after time.Time) (int, error) {
		all, err := s.Inventory.Keys(ctx, s.Garage, after)
		return policy.CountKeys(all, s.Identity(), id, s.key.Spec.ImportKey != nil), err
	}

	// An exact count takes a new list for each key, so the default limit applies only once half of it is used.
	if limits.Keys == nil && s.IsTenant() {
		if used, _ := count(time.Time{}); used >= policy.DefaultMaxKeys/2 {
			limits.Keys = new(int64(policy.DefaultMaxKeys))
		}
	}
	return s.WithinLimit(limits.Keys, count, create)
}
