package bucket

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/s3api"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/emptying"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/canceldeletion"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

var (
	// gateEmptied waits while the operator deletes the objects of a bucket.
	gateEmptied = wait.Gate{Name: "BucketEmptied", Patience: wait.Measured, Reason: v1beta1.ReasonDeletingContents}
	// gateS3 waits for the S3 endpoint through which the operator deletes objects.
	gateS3 = wait.Gate{Name: "BucketS3Access", Patience: wait.Brief, Reason: v1beta1.ReasonBucketNotEmpty}
	// gateRemainder waits for the removal of what is left in a bucket after its objects were deleted.
	gateRemainder = wait.Gate{Name: "BucketRemainderRemoved", Patience: wait.Brief, Reason: v1beta1.ReasonBucketNotEmpty}
	// gateUnfenced waits for Garage to accept uploads again in a bucket whose deletion was stopped.
	gateUnfenced = wait.Gate{Name: "BucketQuotaRestored", Patience: wait.Brief, Reason: v1beta1.ReasonReconcileFailed}
)

const (
	// emptyingTurn is how long one reconcile deletes objects. The next one checks the marker and the grant again.
	emptyingTurn  = 10 * time.Second
	emptyingPause = time.Second
	// turnTimeout bounds a turn whose last page is slow.
	turnTimeout = time.Minute
	// emptyingKeyLifetime is how long the key stays valid after the last turn.
	emptyingKeyLifetime = time.Hour

	emptyingCause = "the GarageBucket is deleted with spec.deleteContents"
	partlyDeleted = "The bucket may lack objects, because the deletion of its contents was stopped halfway."
	// withoutCancellation is the part of a merge patch that makes a deletion start over.
	withoutCancellation = `"metadata":{"annotations":{"` + v1beta1.AnnotationDeletionPending + `":""}}`
)

var keepRest = wait.EditSpec("To keep what is not deleted yet, set spec.deletionPolicy to Retain")

func contentsOf(bucket *v1beta1.GarageBucket) loss.Loss {
	return loss.Loss{loss.Whole("the objects of bucket", aliasOf(bucket))}
}

// isCancellable reports whether applying the manifest would cancel the GarageBucket's deletion.
func isCancellable(bucket *v1beta1.GarageBucket) bool {
	return bucket.Annotations[v1beta1.AnnotationDeletionPending] == string(bucket.UID)
}

func isCancelled(bucket *v1beta1.GarageBucket) bool {
	return canceldeletion.Canceller{Annotation: v1beta1.AnnotationDeletionPending}.IsRequested(bucket)
}

// deleteContents takes the next step for the observed bucket, which is not empty. It returns a Problem until the bucket
// is deleted.
func (s *syncer) deleteContents(ctx context.Context, managers []v1beta1.GarageBucket) error {
	input := emptying.Input{Holder: s.bucket, Managers: managers, IsCancelled: isCancelled(s.bucket), Observed: s.observed}
	step := emptying.Decide(input)
	if step == emptying.Keep {
		if err := s.stopEmptying(ctx); err != nil {
			return s.skippable(err)
		}
		return s.notEmpty(ctx)
	}

	region := s.Pool.RegionAt(ctx, s.Garage, s.Target.S3)
	if region == "" {
		return s.s3Failed(nil)
	}

	var err error
	switch step {
	case emptying.Start:
		err = s.startEmptying(ctx)
	case emptying.Fence:
		err = s.setQuotas(ctx, adminapi.Quotas{MaxSize: s.observed.Quotas.MaxSize, MaxObjects: new(int64(0))})
	default:
		return s.deleteObjectsAndBucket(ctx, region)
	}
	if err != nil {
		return s.skippable(err)
	}

	s.fillStatus()
	return s.stillEmptying(false /* hasDeleted */)
}

// stillEmptying returns the Problem between two turns. Garage's count can be wrong, so a turn that has deleted objects
// counts as progress by itself.
func (s *syncer) stillEmptying(hasDeleted bool) error {
	w := gateEmptied.Closed("The operator is deleting the bucket's objects.").Measuring(wait.Measure{
		Item:     "the bucket",
		Position: fmt.Sprintf("%d objects left", s.observed.Objects),
		Active:   hasDeleted,
	})
	return resource.Blocked(w).With(keepRest).After(emptyingPause)
}

// s3Failed returns the Problem of a failed S3 request. err is nil if the endpoint has not named its region.
func (s *syncer) s3Failed(err error) *resource.Problem {
	cause := fmt.Sprintf("The operator cannot delete the bucket's objects at %s", s.Target.S3)
	remedy := "Check the GarageCluster, and that NetworkPolicies let the operator reach this endpoint"
	if refusal, isRefused := errors.AsType[*s3api.RefusalError](err); isRefused {
		cause += ": " + refusal.Error()
		remedy = "Check the GarageCluster, and any proxy in front of this endpoint"
	}
	return resource.Blocked(gateS3.Closed(cause+".")).With(wait.Do(remedy), keepRest).Because(err)
}

// notEmpty returns the Problem of a deletion that has no consent to delete objects.
func (s *syncer) notEmpty(ctx context.Context) error {
	cause := "The bucket is not empty."
	if emptying.JournalOf(s.observed).Phase != emptying.NotStarted {
		cause += " " + partlyDeleted
	}

	remedies := []wait.Remedy{wait.EditSpec("To keep it, set spec.deletionPolicy to Retain")}
	patch := `{"spec":{"deleteContents":true}}`
	if isCancelled(s.bucket) {
		cause += " The deletion is cancelled, but the GarageBucket cannot be created again."
		patch = `{` + withoutCancellation + `,"spec":{"deleteContents":true}}`
	} else if !s.isNamespaceDeleted(ctx) {
		remedies = append(remedies, canceldeletion.Remedy)
	}

	discard := wait.Do("To delete its contents, run", wait.Kubectl("patch", s.bucket, "--type=merge", "-p", patch)...)
	remedies = append(remedies, discard.Discarding(contentsOf(s.bucket)...))
	return resource.Stalled(v1beta1.ReasonBucketNotEmpty, "%s", cause).With(remedies...).After(s.RetryPeriod)
}

// isNamespaceDeleted reports whether the GarageBucket's namespace is known to accept no new objects.
func (s *syncer) isNamespaceDeleted(ctx context.Context) bool {
	var namespace corev1.Namespace
	err := s.Live.Get(ctx, client.ObjectKey{Name: s.bucket.Namespace}, &namespace)
	return err == nil && namespace.DeletionTimestamp != nil
}

func (s *syncer) setQuotas(ctx context.Context, quotas adminapi.Quotas) error {
	return s.record(s.Garage.UpdateBucket(ctx, s.observed.ID, adminapi.BucketUpdate{Quotas: &quotas}))
}

// listEmptyingKeys also finds the keys that the bucket does not list. They have no permissions, so it is harmless to
// miss them when a tenant has made the list too large.
func (s *syncer) listEmptyingKeys(ctx context.Context, bucketID string) ([]adminapi.Key, error) {
	all, err := s.Inventory.Keys(ctx, s.Garage, s.Started)
	own := lists.Filter(all, func(key adminapi.Key) bool { return emptying.IsKeyOf(bucketID, key.Name) })
	return own, adminapi.IgnoreTooLarge(err)
}

// ensureEmptyingKey returns the ID of the key that deletes the objects. Its secret is stored only in Garage.
func (s *syncer) ensureEmptyingKey(ctx context.Context) (string, error) {
	if journal := emptying.JournalOf(s.observed); journal.Phase != emptying.NotStarted {
		return journal.KeyID, nil
	}

	unused, err := s.listEmptyingKeys(ctx, s.observed.ID)
	if err != nil {
		return "", err
	}
	if len(unused) > 0 {
		return unused[0].ID, nil
	}

	id := managed.NewKeyID()
	_, err = s.Garage.ImportKey(ctx, id, managed.NewSecretKey(), emptying.KeyName(s.observed))
	return id, err
}

// deleteEmptyingKeys cleans up after a bucket that no longer exists.
func (s *syncer) deleteEmptyingKeys(ctx context.Context) error {
	isListed := slices.ContainsFunc(s.bucket.Status.Keys, func(key v1beta1.BucketKey) bool {
		return emptying.IsKeyOf(s.bucket.Status.BucketID, key.Name)
	})
	if !s.bucket.Spec.DeleteContents && !isListed {
		return nil
	}

	keys, err := s.listEmptyingKeys(ctx, s.bucket.Status.BucketID)
	for _, key := range keys {
		if err := s.Garage.DeleteKey(ctx, key.ID); err != nil {
			return err
		}
	}
	return err
}

func (s *syncer) startEmptying(ctx context.Context) error {
	id, err := s.ensureEmptyingKey(ctx)
	if err != nil {
		return err
	}

	// The key is expired until the first turn.
	update := adminapi.KeyUpdate{Name: emptying.KeyName(s.observed), Expiration: policy.LongAgo}
	if _, err := s.Garage.UpdateKey(ctx, id, update); err != nil {
		return err
	}

	s.Events.Discard(s.bucket, nil, emptyingCause, contentsOf(s.bucket))
	return s.record(s.Garage.AllowBucketKey(ctx, adminapi.PermissionChange{
		BucketID: s.observed.ID, KeyID: id, Permissions: adminapi.Permissions{Read: true, Write: true},
	}))
}

// deleteObjectsAndBucket deletes objects for one turn, and the bucket after the last of them.
func (s *syncer) deleteObjectsAndBucket(ctx context.Context, region string) error {
	key, err := s.Garage.GetKey(ctx, emptying.JournalOf(s.observed).KeyID)
	if err == nil && time.Until(key.Expiration) < emptyingKeyLifetime/2 {
		_, err = s.Garage.UpdateKey(ctx, key.ID, adminapi.KeyUpdate{Expiration: time.Now().Add(emptyingKeyLifetime)})
	}
	if err != nil {
		return s.skippable(err)
	}

	transport := &http.Transport{MaxResponseHeaderBytes: memlimit.MaxHeaderBytes, MaxIdleConnsPerHost: s3api.Connections}
	defer transport.CloseIdleConnections()
	objects := s3api.Bucket{
		Transport: s.Pool.TransportOr(transport),
		Endpoint:  s.Target.S3,
		Region:    region,
		ID:        s.observed.ID,
		KeyID:     key.ID,
		Secret:    key.Secret,
	}
	if err := s.deleteObjects(ctx, objects); err != nil {
		return err
	}

	err = s.Garage.DeleteBucket(ctx, s.observed.ID)
	if errors.Is(err, adminapi.ErrBucketNotEmpty) {
		s.Inventory.ForgetDeleted(s.bucket)
		return resource.Blocked(gateRemainder.Closed("The bucket is not empty, although its objects were deleted.")).
			With(wait.Do("Stop the clients that copy objects into it, and delete any K2V items"), keepRest)
	}
	return s.skippable(err)
}

// deleteObjects returns nil at the end of the bucket's listing, and a Problem if the turn ends first.
func (s *syncer) deleteObjects(ctx context.Context, objects s3api.Bucket) error {
	ctx, cancel := context.WithTimeout(ctx, turnTimeout)
	defer cancel()

	started := time.Now()
	for time.Since(started) < emptyingTurn {
		after, _ := s.Inventory.LastDeleted(s.bucket)
		keys, err := objects.List(ctx, after)
		if err != nil {
			return s.s3Failed(err)
		}
		if err := s.CheckCurrent(ctx); err != nil { // the user may have stopped the deletion
			return err
		}
		if len(keys) == 0 {
			return nil
		}

		if err := objects.Delete(ctx, keys); err != nil {
			return s.s3Failed(err)
		}
		s.Inventory.NoteDeleted(s.bucket, keys[len(keys)-1])
	}
	return s.stillEmptying(true /* hasDeleted */)
}

// stopEmptying makes the observed bucket usable again, if the deletion of its objects is running. The expired key keeps
// its read permission, because a bucket lists only keys that have one.
func (s *syncer) stopEmptying(ctx context.Context) error {
	s.Inventory.ForgetDeleted(s.bucket)
	journal := emptying.JournalOf(s.observed)
	if journal.Phase != emptying.Running {
		return nil
	}

	s.Events.Warning(s.bucket, nil, v1beta1.ReasonPartlyDeleted, "Stop", partlyDeleted)
	if _, err := s.Garage.UpdateKey(ctx, journal.KeyID, adminapi.KeyUpdate{Expiration: policy.LongAgo}); err != nil {
		return err
	}
	if err := s.setQuotas(ctx, s.limits.Cap(journal.Quotas)); err != nil {
		return err
	}
	return s.record(s.Garage.DenyBucketKey(ctx, adminapi.PermissionChange{
		BucketID: s.observed.ID, KeyID: journal.KeyID, Permissions: adminapi.Permissions{Write: true},
	}))
}

// mayBeFenced also relies on the spec, because the status cannot be written in a watched namespace that is deleted.
func mayBeFenced(bucket *v1beta1.GarageBucket) bool {
	wasRunning := slices.ContainsFunc(bucket.Status.Keys, func(key v1beta1.BucketKey) bool {
		return key.Permissions.Write && emptying.IsKeyOf(bucket.Status.BucketID, key.Name)
	})
	return isCancellable(bucket) && (wasRunning || bucket.Spec.DeleteContents)
}

// needsCleanup reports whether the GarageBucket's deletion must go on when its management handle is deleted too.
func needsCleanup(bucket *v1beta1.GarageBucket) bool {
	return emptying.IsDeclared(bucket) || mayBeFenced(bucket)
}

// NeedsDeletedCluster reports whether a deleted management handle must stay for the GarageBucket's deletion.
func NeedsDeletedCluster(bucket *v1beta1.GarageBucket) bool {
	return needsCleanup(bucket) || policy.MayServeWebsite(bucket)
}

func (s *syncer) connect(ctx context.Context) error {
	if s.bucket.DeletionTimestamp != nil && needsCleanup(s.bucket) {
		return s.ConnectToRevoke(ctx, s.bucket.Spec.ClusterRef)
	}
	return s.Connect(ctx, s.bucket.Spec.ClusterRef)
}

// warnOfLeftover reports what a deletion leaves behind because its GarageCluster is gone.
func (s *syncer) warnOfLeftover(gone error) {
	left := "Nothing was deleted in Garage"
	if mayBeFenced(s.bucket) {
		left = "The bucket stays in Garage. It may lack objects, and refuse uploads until a GarageBucket reclaims it"
	}
	s.Events.Warning(s.bucket, nil, "CleanupSkipped", "Finalize", left+": "+gone.Error())
}

// abandon returns the way out for a bucket that may be fenced, while Garage does not answer.
func (s *syncer) abandon() wait.Remedy {
	patch := `{` + withoutCancellation + `,"spec":{"deletionPolicy":"Retain"}}`
	return wait.Do("To leave a bucket that may refuse uploads until a GarageBucket reclaims it, run",
		wait.Kubectl("patch", s.bucket, "--type=merge", "-p", patch)...)
}

// skippable is managed.Skippable, with the way out that works for this bucket.
func (s *syncer) skippable(err error) error {
	if mayBeFenced(s.bucket) {
		return resource.WithRemedies(managed.Explain(err), s.abandon())
	}
	return managed.Skippable(err)
}

// release is stopEmptying for a deleted GarageBucket that must not go on, and has not read its bucket yet.
func (s *syncer) release(ctx context.Context) error {
	if !mayBeFenced(s.bucket) {
		return nil
	}

	err := s.stopIfHeld(ctx)
	if err == nil {
		return nil
	}
	if gone := s.CheckClusterExists(ctx, s.bucket.Spec.ClusterRef); gone != nil {
		s.warnOfLeftover(gone)
		return nil
	}
	return resource.Blocked(gateUnfenced.Closed("The deletion has stopped, but the bucket's quota cannot be restored.")).
		With(wait.Do("Check the GarageCluster"), s.abandon()).Because(err)
}

func (s *syncer) stopIfHeld(ctx context.Context) error {
	if err := s.connect(ctx); err != nil {
		return err
	}
	isHeld, err := s.observeHeld(ctx)
	if err != nil || !isHeld {
		return adminapi.IgnoreNotFound(err)
	}

	s.limits, err = s.Limits(ctx, s.Client)
	if err != nil {
		return err
	}
	if err := s.record(s.Garage.GetBucket(ctx, s.observed.ID)); err != nil {
		return err
	}
	return s.stopEmptying(ctx)
}

// resolveStoppedDeletion returns a Problem until the user has accepted the loss from a stopped deletion. It then
// deletes the record of that deletion.
func (s *syncer) resolveStoppedDeletion(ctx context.Context) error {
	journal := emptying.JournalOf(s.observed)
	if journal.Phase == emptying.NotStarted {
		return nil
	}

	accept := consent.Consent{On: s.bucket, Key: v1beta1.AnnotationDismissLostObjects, Token: journal.KeyID}
	if !accept.Given() {
		return resource.Stalled(v1beta1.ReasonPartlyDeleted, partlyDeleted).
			With(accept.Remedy("Restore what you need from a backup that is older than the deletion, and then run"))
	}

	s.Buckets.Forget(s.Target, s.observed.ID)
	if err := s.Garage.DeleteKey(ctx, journal.KeyID); err != nil {
		return err
	}
	s.Emit("LostObjectsDismissed", "Deleted key %s, which recorded the stopped deletion", journal.KeyID)
	return resource.ErrReadAgain // the observation still has that key
}
