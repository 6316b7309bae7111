// Package bucket reconciles GarageBuckets. Package key applies their keyPermissions and localAliases, so that each
// permission has one writer.
//
// # Crash safety
//
// Garage chooses a bucket's ID, so the ID cannot be journalled first. A bucket is therefore created together with its
// marker. A GarageBucket without a status finds its own bucket by that marker, and never mistakes another bucket with
// the requested name for it. Aliases and settings are journalled before they are applied, and leave the journal after
// they are removed. The marker repeats that journal. Package emptying has the argument for spec.deleteContents.
package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/website"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Survey returns the drift check of all buckets.
func Survey(env managed.Env) managed.Survey[adminapi.Bucket] {
	return managed.Survey[adminapi.Bucket]{
		Observations: env.Buckets,
		Clusters:     env.Client,
		Pool:         env.Pool,
		List:         (*adminapi.Client).ListBucketsInfo,
		ID:           func(bucket adminapi.Bucket) string { return bucket.ID },
		Agrees:       agrees,
	}
}

// Setup registers the reconciler with the manager.
func Setup(mgr ctrlmanager.Manager, options controller.Options, env managed.Env) error {
	if err := mgr.Add(Survey(env)); err != nil {
		return err
	}

	list := &v1beta1.GarageBucketList{}
	heirs := handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, object client.Object) []reconcile.Request {
		if b := object.(*v1beta1.GarageBucket); b.Status.GlobalAlias != "" && b.Status.GlobalAlias != aliasOf(b) {
			return env.Requests(ctx, list, managed.DeclaringAlias(b.Status.GlobalAlias))
		}
		return nil
	})

	watches := builder.ControllerManagedBy(mgr).
		For(&v1beta1.GarageBucket{}, managed.Edits).
		Watches(&v1beta1.GarageBucket{}, heirs).
		Watches(&v1beta1.GarageKey{}, keyChanges(env)).
		Watches(&v1beta2.GarageCluster{}, env.EnqueueAll(list), managed.Moves).
		Watches(&v1beta1.GarageReferenceGrant{}, env.EnqueueAll(list), managed.SpecChanges)
	return managed.Complete(watches, options, env, managed.Kind[*v1beta1.GarageBucket]{
		Kind: resource.Kind[*v1beta1.GarageBucket]{
			Name:         v1beta1.KindGarageBucket,
			Object:       &v1beta1.GarageBucket{},
			Finalizer:    v1beta1.FinalizerBucket,
			ReadyReason:  v1beta1.ReasonSynced,
			ReadyMessage: "The bucket matches the spec.",

			PendingAnnotation: v1beta1.AnnotationDeletionPending,
		},
		Sync:     syncWithRoute,
		Finalize: finalizeWithRoute,
		Cluster:  func(bucket *v1beta1.GarageBucket) v1beta1.ObjectReference { return bucket.Spec.ClusterRef },
		Revoke:   []func(context.Context, *managed.Session, *v1beta1.GarageBucket) error{revokeWebsite},
	})
}

// A syncer is the state of one reconcile.
type syncer struct {
	*managed.Session
	bucket *v1beta1.GarageBucket
	// observed is Garage's latest report. isFresh is false if it is from an earlier reconcile.
	observed adminapi.Bucket
	isFresh  bool
	limits   policy.Limits
	// isNew is true if this reconcile created the bucket.
	isNew bool
	// isDeleted is true if this reconcile deleted the bucket.
	isDeleted bool
}

// hasBucket reports whether the status names a bucket that the GarageBucket has created, adopted or reclaimed.
func hasBucket(bucket *v1beta1.GarageBucket) bool { return bucket.Status.BucketID != "" }

// syncWithRoute withdraws the website and CORS rules, and updates the route, even if the bucket has a problem.
func syncWithRoute(ctx context.Context, session *managed.Session, bucket *v1beta1.GarageBucket) error {
	err := sync(ctx, session, bucket)
	if resource.IsSkip(err) {
		return err
	}

	var revokeErr error
	if err != nil { // the cluster's own problems are in err already
		websiteErr := revokeWebsite(ctx, session, bucket)
		corsErr := revokeCORS(ctx, session, bucket)
		revokeErr = cmp.Or(resource.IgnoreProblem(websiteErr), resource.IgnoreProblem(corsErr))
	}
	routeErr := website.Sync(ctx, session, bucket)
	return cmp.Or(revokeErr, err, routeErr)
}

// finalizeWithRoute ends the website and its route first, because the deletion may have to wait. It never waits for the
// website itself, so that Retain stays the way out of a blocked deletion.
func finalizeWithRoute(ctx context.Context, session *managed.Session, bucket *v1beta1.GarageBucket) error {
	revokeErr := session.WithFailover(func() error { return revokeWebsite(ctx, session, bucket) })
	routeErr := website.Remove(ctx, session, bucket)

	s := &syncer{Session: session, bucket: bucket}
	err := s.finalize(ctx)
	switch {
	case err != nil:
		if failed := errors.Join(revokeErr, routeErr); failed != nil { // the deletion's retry repeats both
			log.FromContext(ctx).Error(failed, "Cannot take the website of a deleted GarageBucket offline")
		}
		return err
	case revokeErr != nil && !s.isDeleted:
		return s.deferWebsite(ctx, revokeErr)
	}
	return nil // the garbage collector deletes a route that is left
}

func sync(ctx context.Context, session *managed.Session, bucket *v1beta1.GarageBucket) error {
	s := &syncer{Session: session, bucket: bucket}
	started := time.Now()
	if err := s.Authorize(ctx, v1beta2.KindGarageCluster, bucket.Spec.ClusterRef); err != nil {
		return s.evict(ctx, err)
	}
	if err := s.Connect(ctx, bucket.Spec.ClusterRef); err != nil {
		return err
	}

	limitsErr := s.enforceLimits(ctx)
	finalizerErr := s.AddFinalizer(ctx)
	if err := cmp.Or(limitsErr, finalizerErr); err != nil {
		return err
	}
	if err := s.ensureBucket(ctx); err != nil {
		return err
	}
	if err := s.stopEmptying(ctx); err != nil {
		return err
	}

	err := s.configure(ctx)
	if resource.ReasonOf(err) == v1beta1.ReasonDisplaced || resource.IgnoreProblem(err) != nil {
		s.Buckets.Forget(s.Target, s.observed.ID)
		return err
	}
	if s.isFresh {
		s.Buckets.Put(s.Target, s.observed.ID, s.Version(), s.observed, started)
	}

	isNew := bucket.Status.CreatedAt == nil
	s.fillStatus()
	if err == nil && s.observed.Website.Enabled && bucket.Spec.Website != nil {
		err = s.checkWebsiteServed()
	}

	permissionsErr := s.reportPermissions(ctx)
	quotaErr := s.checkQuotas()
	lossErr := s.resolveStoppedDeletion(ctx)
	if err := cmp.Or(permissionsErr, lossErr, err, quotaErr); err != nil {
		return err
	}
	return s.awaitKeys(ctx, isNew)
}

func (s *syncer) checkWebsiteServed() error {
	if s.Target.ServesWebsites() {
		return nil
	}
	return resource.Waiting(v1beta1.ReasonWebsiteNotServed, "The bucket is usable, but its website is not served.").
		With(wait.Do("Set spec.webApi.enabled of the GarageCluster to true, or remove spec.website"))
}

// record keeps the result of a successful Admin API call. If it has no markers, the known ones stay.
func (s *syncer) record(observed adminapi.Bucket, err error) error {
	if err != nil {
		return err
	}
	if len(observed.Markers) == 0 && observed.ID == s.observed.ID {
		observed.Markers = s.observed.Markers
	}
	s.observed = observed
	s.isFresh = true
	return nil
}

func (s *syncer) finalize(ctx context.Context) error {
	bucket := s.bucket
	id := bucket.Status.BucketID
	isRetained := bucket.Spec.DeletionPolicy != v1beta1.DeletionDelete
	if isRetained || isCancelled(bucket) {
		if err := s.release(ctx); err != nil {
			return err
		}
	}
	if isRetained {
		if id != "" {
			s.Emit("BucketRetained", "Retained bucket %s. A GarageBucket with this name reclaims it", id)
		}
		return nil
	}

	// A cancellation must be possible from before the first object is deleted.
	if bucket.Spec.DeleteContents {
		if err := s.AllowCancellation(ctx); err != nil {
			return err
		}
	}

	// It comes first, because the bucket may have become empty since the request.
	if err := s.CancelDeletion(ctx); err != nil {
		return err
	}
	return s.deleteIfHeld(ctx)
}

// deleteIfHeld deletes the bucket, unless another resource holds it or the cluster is gone.
func (s *syncer) deleteIfHeld(ctx context.Context) error {
	bucket := s.bucket
	if err := s.connect(ctx); err != nil {
		gone := s.checkClusterStays(ctx)
		if gone == nil {
			return s.skippable(err)
		}
		s.warnOfLeftover(gone)
		return nil
	}

	isHeld, err := s.observeHeld(ctx)
	if errors.Is(err, adminapi.ErrNoSuchBucket) {
		err = s.deleteEmptyingKeys(ctx)
	}
	if err != nil {
		return s.skippable(err)
	}
	if !isHeld {
		return nil
	}

	// The grant and its limits still apply, because keys can write for as long as the deletion waits.
	denied := s.Authorize(ctx, v1beta2.KindGarageCluster, bucket.Spec.ClusterRef)
	denied = s.evict(ctx, denied)
	if resource.ReasonOf(denied) == v1beta1.ReasonReferenceNotPermitted {
		if err := s.release(ctx); err != nil {
			return err
		}
		if s.isNamespaceDeleted(ctx) { // waiting for the grant would block the namespace's deletion
			s.Events.Warning(bucket, nil, "CleanupSkipped", "Finalize",
				"Retained bucket "+s.observed.ID+", because its namespace is being deleted and has no grant for the cluster")
			return nil
		}
	}

	limitsErr := s.enforceLimits(ctx)
	if err := cmp.Or(limitsErr, denied); err != nil {
		return managed.Skippable(err)
	}
	bucket.Status.BucketID = s.observed.ID
	return s.deleteBucket(ctx, s.observed.ID)
}

// checkClusterStays returns an error if the deletion must not wait for the GarageCluster. A deleted one that is kept
// for this GarageBucket's website would otherwise wait for the deletion in turn.
func (s *syncer) checkClusterStays(ctx context.Context) error {
	if policy.MayServeWebsite(s.bucket) && !needsCleanup(s.bucket) {
		name := managed.Locate(s.bucket, s.bucket.Spec.ClusterRef)
		if target, _ := connect.Find(ctx, s.Client, name); target.Deleting {
			return fmt.Errorf("GarageCluster %s %w", name, connect.ErrClusterGone)
		}
	}
	return s.CheckClusterExists(ctx, s.bucket.Spec.ClusterRef)
}

// observeHeld sets s.observed, and reports whether the GarageBucket holds that bucket. A GarageBucket that is being
// deleted reclaims nothing. It returns adminapi.ErrNoSuchBucket if there is no bucket.
func (s *syncer) observeHeld(ctx context.Context) (bool, error) {
	if err := s.record(s.readMarkers(ctx)); err != nil {
		return false, err
	}

	verdict, err := s.verdict(ctx)
	if !hasBucket(s.bucket) {
		return verdict == owner.Held && s.hasIdentity(s.observed), nil
	}
	if verdict != owner.Held && verdict != owner.Unmarked {
		s.Events.Warning(s.bucket, nil, "CleanupSkipped", "Finalize", "Nothing was deleted: the bucket has another owner")
		return false, nil
	}
	return true, err
}

// readMarkers returns the bucket that the GarageBucket may hold. It tries the list of buckets and then the single
// bucket, because tenants can make either reply too large to read.
func (s *syncer) readMarkers(ctx context.Context) (adminapi.Bucket, error) {
	after := s.MarkersAfter()
	if s.bucket.Spec.DeleteContents { // without it, Garage refuses to delete a bucket that has objects
		after = s.Started
	}

	all, err := s.Inventory.Buckets(ctx, s.Garage, after)
	id := cmp.Or(s.bucket.Status.BucketID, s.bucket.Spec.BucketID)
	if id == "" {
		id = marker.FindBucket(all, s.Identity(), s.alias())
	}
	if listed, found := lists.Lookup(all, func(bucket adminapi.Bucket) bool { return bucket.ID == id }); found {
		return listed, nil
	}

	switch {
	case adminapi.IgnoreTooLarge(err) != nil:
		return adminapi.Bucket{}, err
	case hasBucket(s.bucket):
		err := s.read(ctx, id)
		return s.observed, err
	case adminapi.IsTooLarge(err):
		return s.Garage.GetBucketByAlias(ctx, s.alias())
	}
	return adminapi.Bucket{}, adminapi.ErrNoSuchBucket
}

func (s *syncer) deleteBucket(ctx context.Context, id string) error {
	managers, err := s.ListBuckets(ctx, managed.WithBucketID(id))
	managers = slices.DeleteFunc(managers, func(other v1beta1.GarageBucket) bool { return !s.isCredible(other) })
	if err != nil {
		return err
	}
	if !policy.DeletesBucket(s.bucket, managers) {
		return nil
	}

	err = s.deleteIfEmpty(ctx, id)
	if errors.Is(err, adminapi.ErrBucketNotEmpty) {
		if err := s.record(s.Garage.GetBucket(ctx, id)); err != nil {
			return s.skippable(err)
		}
		s.fillStatus()
		err = s.deleteContents(ctx, managers)
	}
	if err != nil {
		return err
	}

	s.isDeleted = true
	s.Emit("BucketDeleted", "Deleted bucket %s and any incomplete uploads", id)
	return s.deleteEmptyingKeys(ctx)
}

// deleteIfEmpty sends no request while objects are being deleted, because Garage would read all their tombstones.
func (s *syncer) deleteIfEmpty(ctx context.Context, id string) error {
	if _, isHalfway := s.Inventory.LastDeleted(s.bucket); isHalfway {
		return adminapi.ErrBucketNotEmpty
	}
	return s.Garage.DeleteBucket(ctx, id)
}
