// Package bucket reconciles GarageBuckets. Package key applies their keyPermissions and localAliases, so that each
// permission has one writer.
//
// # Crash safety
//
// Garage chooses a bucket's ID, so the ID cannot be journalled first. A bucket is therefore created under a reservation
// alias that contains the GarageBucket's UID, which is removed only after the ID is in the status. A retry finds its
// own bucket by that alias, and never mistakes another bucket with the requested name for it. Aliases and settings are
// journalled before they are applied, and leave the journal after they are removed.
package bucket

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	kitstatus "github.com/holdfast-dev/holdfast/internal/kit/status"
)

// Setup registers the reconciler with the manager.
func Setup(mgr ctrlmanager.Manager, options controller.Options, env managed.Env) error {
	list := &v1beta1.GarageBucketList{}
	watches := builder.ControllerManagedBy(mgr).
		For(&v1beta1.GarageBucket{}, managed.SpecChanges).
		Watches(&v1beta1.GarageKey{}, env.EnqueueLinked(list)).
		Watches(&v1beta1.GarageReferenceGrant{}, env.EnqueueAll(list), managed.SpecChanges)
	return managed.Complete(watches, options, env, managed.Kind[*v1beta1.GarageBucket]{
		Kind: resource.Kind[*v1beta1.GarageBucket]{
			Name: v1beta1.KindGarageBucket, Object: &v1beta1.GarageBucket{}, Finalizer: v1beta1.FinalizerBucket,
			ReadyReason: v1beta1.ReasonBucketReady, ReadyMessage: "The bucket matches the spec.",
		},
		Sync: sync, Finalize: finalize,
		Cluster: func(bucket *v1beta1.GarageBucket) v1beta1.ObjectReference { return bucket.Spec.ClusterRef },
	})
}

// A syncer is the state of one reconcile.
type syncer struct {
	*managed.Session
	bucket *v1beta1.GarageBucket
	// observed is Garage's latest report. isFresh is false if it is from an earlier reconcile.
	observed adminapi.Bucket
	isFresh  bool
}

func sync(ctx context.Context, session *managed.Session, bucket *v1beta1.GarageBucket) error {
	s, started := &syncer{Session: session, bucket: bucket}, time.Now()
	if err := s.Authorize(ctx, v1beta2.KindGarageCluster, bucket.Spec.ClusterRef); err != nil {
		return err
	}
	if err := s.Connect(ctx, bucket.Spec.ClusterRef); err != nil {
		return err
	}
	if err := s.AddFinalizer(ctx); err != nil {
		return err
	}
	if err := s.ensureBucket(ctx); err != nil {
		return err
	}
	err := s.configure(ctx)
	if resource.IgnoreProblem(err) != nil {
		s.Buckets.Forget(s.Target, s.observed.ID)
		return err
	}
	if s.isFresh {
		s.Buckets.Put(s.Target, s.observed.ID, s.Version(), s.observed, started)
	}
	s.fillStatus()
	return cmp.Or(s.reportPermissions(ctx), err)
}

// record keeps the result of a successful Admin API call.
func (s *syncer) record(observed adminapi.Bucket, err error) error {
	if err == nil {
		s.observed, s.isFresh = observed, true
	}
	return err
}

func aliasOf(bucket *v1beta1.GarageBucket) string {
	return cmp.Or(bucket.Spec.GlobalAlias, bucket.Name)
}

func (s *syncer) alias() string { return aliasOf(s.bucket) }

func (s *syncer) reservation() string { return "garage-rsv-" + string(s.bucket.UID) }

// ensureBucket reads, adopts or creates the bucket.
func (s *syncer) ensureBucket(ctx context.Context) error {
	id := s.bucket.Status.BucketID
	switch {
	case id == "" && s.bucket.Spec.BucketID != "":
		return s.adopt(ctx, s.bucket.Spec.BucketID)
	case id == "":
		return s.create(ctx)
	}
	if cached, ok := s.Buckets.Get(s.Target, id, s.Version()); ok {
		s.observed = cached
		return nil
	}
	if err := s.record(s.Garage.GetBucket(ctx, id)); !errors.Is(err, adminapi.ErrNoSuchBucket) {
		return err
	}
	if !policy.RecreatesBucket(s.bucket) {
		return resource.Stalled(v1beta1.ReasonBucketMissing, "Bucket %s no longer exists in Garage. "+
			"For a new, empty bucket, delete this GarageBucket and create it again without spec.bucketId.", id)
	}
	s.bucket.Status = v1beta1.GarageBucketStatus{ResourceStatus: s.bucket.Status.ResourceStatus}
	if err := s.SaveStatus(ctx); err != nil {
		return err
	}
	s.Events.Warning(s.bucket, nil, v1beta1.ReasonBucketMissing, "Recreate",
		"Bucket "+id+" no longer exists in Garage. It was empty at the last check, so it is created again.")
	return s.create(ctx)
}

func (s *syncer) adopt(ctx context.Context, id string) error {
	if err := s.AuthorizeUnmanaged(ctx, v1beta1.KindGarageBucket, id); err != nil {
		return err
	}
	managers, err := s.ListBuckets(ctx, managed.WithBucketID(id))
	if err != nil {
		return err
	}
	if len(managers) > 0 {
		return resource.Waiting(v1beta1.ReasonBucketConflict,
			"GarageBucket %s already manages this bucket. Delete it with deletionPolicy Retain first.",
			client.ObjectKeyFromObject(&managers[0]))
	}
	if err := s.discardReservation(ctx); err != nil {
		return err
	}
	err = s.record(s.Garage.GetBucket(ctx, id))
	if errors.Is(err, adminapi.ErrNoSuchBucket) {
		return resource.Stalled(v1beta1.ReasonBucketMissing, "Garage has no bucket with ID %s. Correct spec.bucketId.", id)
	}
	if err = cmp.Or(err, checkAdoption(s.bucket, s.observed)); err == nil {
		s.Emit("BucketAdopted", "Adopted bucket %s", id)
	}
	return err
}

func (s *syncer) create(ctx context.Context) error {
	if err := s.recheckRejectedAlias(ctx); err != nil {
		return err
	}
	err := s.record(s.Garage.CreateBucket(ctx, s.reservation()))
	if errors.Is(err, adminapi.ErrBucketExists) {
		err = s.record(s.Garage.GetBucketByAlias(ctx, s.reservation()))
	}
	if err != nil {
		return err
	}
	switch err := s.addAlias(ctx); {
	case resource.IgnoreProblem(err) != nil:
		return err
	case err != nil:
		return cmp.Or(s.discardReservation(ctx), err)
	}
	s.bucket.Status.ManagedGlobalAliases = slices.Clone(s.observed.GlobalAliases)
	s.Emit("BucketCreated", "Created bucket %s with ID %s", s.alias(), s.observed.ID)
	return nil
}

// recheckRejectedAlias keeps a blocked GarageBucket from creating and deleting a reservation on every retry.
func (s *syncer) recheckRejectedAlias(ctx context.Context) error {
	reported := func(reason string) string {
		return kitstatus.CurrentMessage(s.bucket.Status.Conditions, s.bucket.Generation, v1beta1.ConditionReady, reason)
	}
	if message := reported(v1beta1.ReasonInvalidSpec); message != "" {
		return resource.Stalled(v1beta1.ReasonInvalidSpec, "%s", message)
	}
	if reported(v1beta1.ReasonBucketConflict) != "" {
		return s.checkAliasIsFree(ctx)
	}
	return nil
}

func (s *syncer) checkAliasIsFree(ctx context.Context) error {
	other, err := s.Garage.GetBucketByAlias(ctx, s.alias())
	if err != nil || slices.Contains(other.GlobalAliases, s.reservation()) {
		return adminapi.IgnoreNotFound(err)
	}
	remedy := "Choose another spec.globalAlias"
	if s.bucket.Status.BucketID == "" {
		remedy += ", or adopt that bucket by setting spec.bucketId to " + other.ID
	}
	return resource.Stalled(v1beta1.ReasonBucketConflict, "Another bucket is named %s. %s.", s.alias(), remedy)
}

// discardReservation deletes the bucket of an unfinished creation. If it has objects after all, it is kept.
func (s *syncer) discardReservation(ctx context.Context) error {
	reserved, err := s.Garage.GetBucketByAlias(ctx, s.reservation())
	if err != nil || reserved.ID == s.bucket.Spec.BucketID {
		return adminapi.IgnoreNotFound(err)
	}
	// With a stale cache, the creation may have finished.
	var live v1beta1.GarageBucket
	err = s.Live.Get(ctx, client.ObjectKeyFromObject(s.bucket), &live)
	if err != nil || live.Status.BucketID == reserved.ID {
		return err
	}
	if err := s.Garage.DeleteBucket(ctx, reserved.ID); !errors.Is(err, adminapi.ErrBucketNotEmpty) {
		return err
	}
	return nil
}

func finalize(ctx context.Context, session *managed.Session, bucket *v1beta1.GarageBucket) error {
	s, id := &syncer{Session: session, bucket: bucket}, bucket.Status.BucketID
	if id != "" && !policy.DeletesBucket(bucket, nil) {
		s.Emit("BucketRetained", "Retained the bucket. To manage it again, set spec.bucketId to %s", id)
		return nil
	}
	if err := s.Connect(ctx, bucket.Spec.ClusterRef); err != nil {
		gone := s.ClusterGone(ctx, bucket.Spec.ClusterRef)
		if gone == nil && bucket.Spec.DeletionPolicy == v1beta1.DeletionDelete {
			return managed.Skippable(err)
		}
		s.Events.Warning(bucket, nil, "CleanupSkipped", "Finalize",
			"Nothing was deleted in Garage: "+cmp.Or(gone, err).Error())
		return nil
	}
	if id == "" {
		return s.discardReservation(ctx)
	}
	if err := s.Authorize(ctx, v1beta2.KindGarageCluster, bucket.Spec.ClusterRef); err != nil {
		return err
	}
	return s.deleteBucket(ctx, id)
}

func (s *syncer) deleteBucket(ctx context.Context, id string) error {
	managers, err := s.ListBuckets(ctx, managed.WithBucketID(id))
	if err != nil || !policy.DeletesBucket(s.bucket, managers) {
		return err
	}
	err = s.Garage.DeleteBucket(ctx, id)
	if err == nil {
		s.Emit("BucketDeleted", "Deleted bucket %s and any incomplete uploads", id)
	}
	if !errors.Is(err, adminapi.ErrBucketNotEmpty) {
		return err
	}
	if err := s.record(s.Garage.GetBucket(ctx, id)); err != nil {
		return err
	}
	s.fillStatus()
	return resource.Waiting(v1beta1.ReasonBucketNotEmpty, "The bucket is not empty (objects: %d, size: %s). "+
		"Delete its contents, or set spec.deletionPolicy to Retain.", s.observed.Objects, s.bucket.Status.Size)
}
