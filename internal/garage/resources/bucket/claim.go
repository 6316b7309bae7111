package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// gateHandover waits for the user's consent to take a bucket from an installation with another owner ID.
var gateHandover = wait.Gate{Name: "BucketHandover", Reason: v1beta1.ReasonBucketConflict}

// gateFormerTeam waits for the cluster's owner to give a former team's bucket to the namespace that now has its name.
var gateFormerTeam = wait.Gate{Name: "FormerTeamsBucketGranted", Reason: v1beta1.ReasonFormerTeam}

// ensureBucket reads, reclaims, adopts or creates the bucket.
func (s *syncer) ensureBucket(ctx context.Context) error {
	id := s.bucket.Status.BucketID
	switch {
	case id == "" && s.bucket.Spec.BucketID != "":
		return s.adopt(ctx, s.bucket.Spec.BucketID)
	case id == "":
		found, err := s.find(ctx, s.Inventory.LastMarked(s.Identity()))
		if err != nil {
			return err
		}
		if found {
			return s.holdOrCreate(ctx)
		}
		return s.create(ctx)
	}

	// A Survey ignores changes of the object count, but that count decides whether a blocked setting is applied.
	surveyed := len(s.bucket.Status.BlockedSettings) == 0
	if cached, ok := s.Buckets.Get(s.Target, id, s.Version(), surveyed); ok && len(cached.Markers) > 0 {
		s.observed = cached
		return s.hold(ctx)
	}

	err := s.read(ctx, id)
	switch {
	case errors.Is(err, adminapi.ErrNoSuchBucket):
		return s.replaceMissing(ctx, id)
	case err != nil:
		return err
	}
	return s.hold(ctx)
}

// holdOrCreate reclaims the observed bucket. If a former team has left that under another name, it creates a new one.
func (s *syncer) holdOrCreate(ctx context.Context) error {
	err := s.hold(ctx)
	if !s.leavesFormerBucket(err) {
		return err
	}
	s.observed = adminapi.Bucket{}
	return s.create(ctx)
}

// leavesFormerBucket reports whether refusal concerns a former team's bucket whose name the GarageBucket does not want.
func (s *syncer) leavesFormerBucket(refusal error) bool {
	return resource.ReasonOf(refusal) == gateFormerTeam.Reason && !slices.Contains(s.observed.GlobalAliases, s.alias())
}

// checkFormerTeam returns a Problem if the observed bucket is from a former team, and the cluster's owner has not
// given it to this namespace.
func (s *syncer) checkFormerTeam(ctx context.Context) error {
	id := s.observed.ID
	marked := time.Unix(marker.OfBucket(s.observed).Serial, 0)
	isWithheld, err := s.IsWithheld(ctx, v1beta1.KindGarageBucket, id, marked)
	if err != nil || !isWithheld {
		return err
	}

	return resource.Blocked(gateFormerTeam.Closed(
		"The bucket belongs to a former team, whose namespace of this name was deleted while it had no grant.")).With(
		wait.Do(fmt.Sprintf("To take over its objects, have {kind: GarageBucket, name: %q} added to spec.to of the "+
			"GarageReferenceGrant in namespace %s", id, s.Target.Cluster.Namespace)),
		wait.EditSpec("For an empty bucket, set another spec.globalAlias"))
}

// find reads the bucket with the GarageBucket's identity, if a list that is newer than the given time has one. A
// tenant can make the list too large to read. create then finds the bucket by its name.
func (s *syncer) find(ctx context.Context, after time.Time) (found bool, err error) {
	all, err := s.Inventory.Buckets(ctx, s.Garage, after)
	id := marker.FindBucket(all, s.Identity(), s.alias())
	if id == "" {
		return false, adminapi.IgnoreTooLarge(err)
	}
	err = s.read(ctx, id)
	return err == nil && s.hasIdentity(s.observed), adminapi.IgnoreNotFound(err)
}

func (s *syncer) hasIdentity(bucket adminapi.Bucket) bool {
	return marker.OfBucket(bucket).Identity == s.Identity().Digest()
}

// verdict returns a Problem unless the GarageBucket may use the observed bucket. Without a marker, that takes the same
// grant as an adoption, because a tenant may be able to write any ID into its status.
func (s *syncer) verdict(ctx context.Context) (owner.Verdict, error) {
	marked := marker.OfBucket(s.observed)
	id := s.observed.ID
	if marked.IsZero() {
		if s.WasHeld(s.bucket, "bucket "+id) {
			return owner.Unmarked, nil
		}
		return owner.Unmarked, s.AuthorizeUnmanaged(ctx, v1beta1.KindGarageBucket, id)
	}
	return s.Verdict("bucket "+id, marked.Identity, marked.Holder, marked.Cluster, s.bucket.Status.OwnerUID)
}

// dropForeignID resets a status that names the bucket of another GarageBucket of this installation.
func (s *syncer) dropForeignID(ctx context.Context, verdict owner.Verdict) error {
	marked := marker.OfBucket(s.observed)
	if verdict != owner.Foreign || !marked.IsFrom(s.OwnerID) || marked.Cluster != s.ClusterID {
		return nil
	}

	s.Events.Warning(s.bucket, nil, "StatusReset", "Sync", "status.bucketId named the bucket of another GarageBucket")
	s.bucket.Status = v1beta1.GarageBucketStatus{
		ResourceStatus:  s.bucket.Status.ResourceStatus,
		WebsiteExposure: s.bucket.Status.WebsiteExposure,
	}
	if err := s.SaveStatus(ctx); err != nil {
		return err
	}
	return resource.ErrReadAgain
}

// hold checks that the GarageBucket may change the observed bucket, and reclaims it if the status has no journal.
func (s *syncer) hold(ctx context.Context) error {
	status := &s.bucket.Status
	verdict, refusal := s.verdict(ctx)
	isCurrent := verdict == owner.Held && status.OwnerUID == s.Holder() && status.BucketID == s.observed.ID
	takesBack := refusal == nil && !isCurrent && verdict != owner.Unmarked
	if !takesBack {
		if err := s.dropForeignID(ctx, verdict); err != nil {
			return err
		}
		return refusal
	}

	if err := s.checkFormerTeam(ctx); err != nil {
		return err
	}

	// Package orphan may be turning off the website of the previous holder.
	unlock := s.Inventory.TryLock(s.observed.ID)
	if unlock == nil {
		return resource.ErrReadAgain
	}
	defer unlock()

	// The marker may already name this holder, but only on the nodes that a failed write reached.
	marked := marker.OfBucket(s.observed)
	marked.Holder = s.Holder()
	marked.Cluster = s.ClusterID
	if err := s.CheckCurrent(ctx); err != nil {
		return err
	}
	if err := s.addMarker(ctx, &marked); err != nil {
		return err
	}

	s.Emit(managed.EventReclaimed, "Reclaimed bucket %s", s.observed.ID)
	if id := s.bucket.Spec.BucketID; id != "" && id != s.observed.ID {
		s.Events.Warning(s.bucket, nil, "BucketReplaced", "Reclaim", "Bucket "+id+" no longer exists, and bucket "+
			s.observed.ID+" has its name and its marker. Remove spec.bucketId, or set it to the new ID")
	}
	restoreJournal(s.bucket, s.observed)
	return nil
}

// restoreJournal copies the marker's records to the status, and blocks the settings that would discard anything.
func restoreJournal(bucket *v1beta1.GarageBucket, observed adminapi.Bucket) {
	status := &bucket.Status
	marked := marker.OfBucket(observed)
	status.ManagedSettings = marked.Settings()
	status.ManagedGlobalAliases = marked.Aliases(observed)
	status.BlockedSettings = nil
	status.NeverWritable = nil
	for _, setting := range declaredSettings(bucket.Spec) {
		status.BlockedSettings = append(status.BlockedSettings, fingerprint(bucket.Spec, setting))
	}
}

// newMarker returns the marker for the given journal of settings.
func (s *syncer) newMarker(alias string, settings []string) marker.Bucket {
	marked := marker.NewBucket(s.Identity(), s.Holder(), alias, settings)
	marked.Cluster = s.ClusterID
	return marked
}

// addMarker gives the marker a serial that supersedes the bucket's others, and writes it.
func (s *syncer) addMarker(ctx context.Context, marked *marker.Bucket) error {
	marked.Serial = max(marker.OfBucket(s.observed).Serial+1, s.Clock.Now().Unix())
	err := s.Inventory.WithMarkerKey(ctx, s.Garage, func(key string) error {
		alias := adminapi.Alias{BucketID: s.observed.ID, KeyID: key, Local: marked.String()}
		observed, err := s.Garage.AddBucketAlias(ctx, alias)
		return s.recordMarked(alias, observed, err)
	})
	s.Inventory.NoteMarked(s.Identity(), err)
	return err
}

// mark makes the given marker the bucket's only one.
func (s *syncer) mark(ctx context.Context, want marker.Bucket) error {
	has := marker.OfBucket(s.observed)
	want.Serial = has.Serial
	if want != has {
		if err := s.addMarker(ctx, &want); err != nil {
			return err
		}
	}

	for _, old := range s.observed.Markers {
		if old.Local != want.String() {
			if err := s.removeMarker(ctx, old); err != nil {
				return err
			}
		}
	}
	return nil
}

// isLeftover reports whether the observed bucket was retained before the GarageBucket existed and chose another.
func (s *syncer) isLeftover() bool {
	marked := marker.OfBucket(s.observed)
	return s.bucket.Status.OwnerUID == s.Holder() && marked.Holder != s.Holder() &&
		marked.Serial < s.bucket.CreationTimestamp.Unix()
}

// findReplacement is find for a GarageBucket whose bucket does not exist. A restored bucket has a new ID, so it can
// stand in for spec.bucketId, but only if it also has the name. Any other was retained earlier, and is not what the
// spec asks for.
func (s *syncer) findReplacement(ctx context.Context) (bool, error) {
	found, err := s.find(ctx, s.Inventory.LastMarked(s.Identity()))
	return found && (s.bucket.Spec.BucketID == "" || slices.Contains(s.observed.GlobalAliases, s.alias())), err
}

// adopt starts to manage the bucket in spec.bucketId. A bucket with the GarageBucket's own identity needs no grant.
func (s *syncer) adopt(ctx context.Context, id string) error {
	if denied := s.AuthorizeUnmanaged(ctx, v1beta1.KindGarageBucket, id); denied != nil {
		all, err := s.Inventory.Buckets(ctx, s.Garage, s.Inventory.LastMarked(s.Identity()))
		isOwn := slices.ContainsFunc(all, func(b adminapi.Bucket) bool {
			return s.hasIdentity(b) && (b.ID == id || slices.Contains(b.GlobalAliases, s.alias()))
		})
		if !isOwn {
			return cmp.Or(adminapi.IgnoreTooLarge(err), denied)
		}
	}

	err := s.read(ctx, id)
	switch {
	case errors.Is(err, adminapi.ErrNoSuchBucket):
		return s.adoptReplacement(ctx, id)
	case err != nil:
		return err
	case s.hasIdentity(s.observed):
		return s.hold(ctx)
	}

	if err := s.checkAdoptable(ctx); err != nil {
		return err
	}

	marked := s.newMarker(s.alias(), declaredSettings(s.bucket.Spec))
	if err := s.mark(ctx, marked); err != nil {
		return err
	}
	s.Emit("BucketAdopted", "Adopted bucket %s", id)
	return nil
}

// checkAdoptable returns a Problem unless the GarageBucket may adopt the observed bucket.
func (s *syncer) checkAdoptable(ctx context.Context) error {
	denied := s.AuthorizeUnmanaged(ctx, v1beta1.KindGarageBucket, s.observed.ID)
	conflict := s.checkUnmanaged(ctx)
	return cmp.Or(denied, conflict, checkAdoption(s.bucket, s.observed))
}

func (s *syncer) adoptReplacement(ctx context.Context, id string) error {
	found, err := s.findReplacement(ctx)
	if found {
		return s.hold(ctx)
	}
	if err != nil {
		return err
	}
	return noSuchID(id)
}

func noSuchID(id string) error {
	return resource.Stalled(v1beta1.ReasonBucketMissing, "Garage has no bucket with ID %s.", id).
		With(wait.Do("Correct spec.bucketId, or restore the bucket from a backup"))
}

// isCredible reports whether another GarageBucket's claim to the observed bucket rests on more than a tenant's status.
func (s *syncer) isCredible(other v1beta1.GarageBucket) bool {
	return other.Namespace == s.Target.Cluster.Namespace || s.WasHeld(&other, "bucket "+s.observed.ID)
}

// checkUnmanaged returns a Problem if adopting the observed bucket would take it from a living GarageBucket.
func (s *syncer) checkUnmanaged(ctx context.Context) error {
	var others v1beta1.GarageBucketList
	if err := s.Client.List(ctx, &others, managed.WithBucketID(s.observed.ID)); err != nil {
		return err
	}

	marked := marker.OfBucket(s.observed)
	for _, other := range others.Items {
		isHolder := marker.Holder(&other) == marked.Holder
		if isHolder || (s.isCredible(other) && s.InCluster(ctx, &other, other.Spec.ClusterRef)) {
			return resource.Blocked(gateReleased.Closedf("GarageBucket %s already manages this bucket.",
				client.ObjectKeyFromObject(&other))).With(wait.Do("Delete it with deletionPolicy Retain first"))
		}
	}

	if err := s.CheckSite("bucket "+s.observed.ID, marked.Cluster); err != nil {
		return err
	}
	if !marked.IsZero() && !marked.IsFrom(s.OwnerID) {
		return s.CheckHandover(gateHandover, "bucket "+s.observed.ID, marked.Holder)
	}
	return nil
}

// recheckRejectedAlias keeps a GarageBucket whose name Garage has rejected from sending a write on every retry.
func (s *syncer) recheckRejectedAlias(ctx context.Context) error {
	switch readyReason(s.bucket) {
	case v1beta1.ReasonInvalidSpec:
		return s.invalidAlias()
	case v1beta1.ReasonBucketConflict:
		if err := s.checkAliasIsFree(ctx); resource.ReasonOf(err) != "" {
			return err
		}
	}
	return nil
}

func (s *syncer) create(ctx context.Context) error {
	reserved := s.checkReserved(ctx, s.alias())
	rejected := s.recheckRejectedAlias(ctx)
	if err := cmp.Or(reserved, rejected); err != nil {
		return err
	}

	if err := s.checkNotHidden(ctx); err != nil {
		return err
	}

	count := func(after time.Time) (int, error) {
		all, err := s.Inventory.Buckets(ctx, s.Garage, after)
		return marker.CountBuckets(all, s.Identity()), err
	}
	return s.WithinLimit(s.limits.Buckets, count, func() error { return s.createMarked(ctx) })
}

// createMarked creates the bucket together with its name and its marker.
func (s *syncer) createMarked(ctx context.Context) error {
	marked := s.newMarker(s.alias(), declaredSettings(s.bucket.Spec))
	marked.Serial = s.Clock.Now().Unix()
	err := s.Inventory.WithMarkerKey(ctx, s.Garage, func(key string) error {
		alias := adminapi.Alias{KeyID: key, Local: marked.String()}
		observed, err := s.Garage.CreateBucket(ctx, s.alias(), alias)
		return s.recordMarked(alias, observed, err)
	})

	s.Inventory.NoteMarked(s.Identity(), err)
	if errors.Is(err, adminapi.ErrBucketExists) { // the list may have been out of date, or incomplete
		if named, unread := s.readNamed(ctx); unread == nil && s.hasIdentity(named) {
			s.observed = named
			s.isFresh = true
			return s.hold(ctx)
		}
	}
	if err != nil {
		return s.explainAlias(ctx, err)
	}

	s.isNew = true
	s.Emit("BucketCreated", "Created bucket %s with ID %s", s.alias(), s.observed.ID)
	return nil
}
