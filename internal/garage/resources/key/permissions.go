package key

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// resolveAccess computes the declared access, and revokes what the revocations could not decide.
func (s *syncer) resolveAccess(ctx context.Context) error {
	r := resolver{editor: s.editor, observed: s.observed, isFresh: s.isFresh, checkpoint: s.checkpoint}
	s.declared = r.declare(ctx)
	obsolete := s.declared.obsolete(s.key)
	if len(obsolete) == 0 {
		return nil
	}
	revokeErr := s.revoke(ctx, obsolete)
	refreshErr := s.refresh(ctx, s.key.Status.AccessKeyID)
	return cmp.Or(revokeErr, refreshErr)
}

// checkpointInterval is how often a long reconcile looks for withdrawn access.
const checkpointInterval = time.Second

// checkpoint ends a long reconcile when access is withdrawn, so that a tenant cannot delay the revocation by having
// many or slow buckets.
func (s *syncer) checkpoint(ctx context.Context) error {
	if !s.isInterrupted && time.Since(s.checkedAt) > checkpointInterval {
		s.isInterrupted = len(s.withdrawnPermissions(ctx)) > 0
		s.checkedAt = time.Now()
	}
	if s.isInterrupted {
		return resource.ErrReadAgain
	}
	return nil
}

// grant adds the declared access that the key lacks. ensureKey has journalled it. An unconfirmed bucket delays only the
// first Secret, never a rotation.
func (s *syncer) grant(ctx context.Context) error {
	missing := s.declared.access.Without(accessOf(s.observed))
	readMarker := s.markerReader(len(missing))
	check := func(id string) error { return s.checkBucket(ctx, id, s.declared.vouchers[id], readMarker) }

	var unconfirmed error
	err := s.addAll(ctx, "Granting access", missing, len(s.declared.access), check, func(id string, err error) error {
		switch {
		case errors.Is(err, adminapi.ErrNoSuchBucket):
			if slices.Contains(s.declared.required, id) {
				s.declared.note(resource.Waiting(v1beta1.ReasonBucketNotReady, "Bucket %s no longer exists in Garage.", id).
					With(wait.Do("Restore the bucket, or remove it from spec.bucketPermissions")))
			}
		case isRejected(err):
			s.declared.note(resource.Stalled(v1beta1.ReasonInvalidSpec, "Garage rejected a local alias: %v.", err).
				With(wait.Do("Correct the GarageBucket")))
		case s.declared.skips(id, err): // the bucket is not meant for this key
		case resource.ReasonOf(err) != "":
			unconfirmed = err
		default:
			return err
		}
		return nil
	})
	if err != nil {
		return err
	}

	s.declared.note(unconfirmed)
	if s.key.Status.SecretRef == nil {
		return unconfirmed
	}
	return nil
}

// checkNotHidden returns a Problem if the key's clients reach another bucket under the name of one that is declared for
// it, because of a local alias that nothing declares.
func (s *syncer) checkNotHidden() error {
	named := map[string]string{}
	for _, bucket := range s.observed.Buckets {
		if !slices.Contains(s.declared.required, bucket.ID) && !slices.Contains(s.declared.listedBy, bucket.ID) {
			continue
		}
		for _, name := range bucket.GlobalAliases {
			named[name] = bucket.ID
		}
	}

	for _, other := range s.observed.Buckets {
		for _, alias := range other.LocalAliases {
			hidden, isNamed := named[alias]
			if !isNamed || hidden == other.ID || slices.Contains(s.declared.access[other.ID].LocalAliases, alias) {
				continue
			}
			return resource.Stalled(v1beta1.ReasonBucketConflict,
				"The key has a bucket of its own named %s, so its clients do not reach bucket %s by that name.", alias, hidden).
				With(wait.Do("Change spec.globalAlias of the GarageBucket that is named " + alias + ". To manage the key's " +
					"own bucket under that name, then create a GarageBucket with spec.bucketId " + other.ID))
		}
	}
	return nil
}

// skips reports whether the error is about another Kubernetes cluster's bucket that the spec does not name.
func (d declaration) skips(id string, err error) bool {
	return resource.ReasonOf(err) == owner.ReasonOwnedByOtherCluster && !slices.Contains(d.required, id)
}

func isRejected(err error) bool {
	return errors.Is(err, adminapi.ErrInvalidRequest) || errors.Is(err, adminapi.ErrInvalidBucketName)
}

// addAll gives the current key the missing part of its access to a total number of buckets, for one turn. check runs
// before each bucket. If that or the request fails, triage returns nil to go on with the other buckets.
func (s *syncer) addAll(
	ctx context.Context, work string, missing policy.Access, total int,
	check func(id string) error, triage func(id string, err error) error,
) (failed error) {
	progress := resource.Progress{Work: work, Unit: "buckets", Done: total - len(missing), Total: total}
	keyID := s.observed.ID
	s.observed.Buckets = slices.Clip(s.observed.Buckets) // the cache may share them
	calls := s.Grants()

	var interrupted error
	for _, entry := range missing.List() {
		calls.Reserve()
		if failed != nil {
			break
		}
		interrupted = s.checkMayContinue(ctx)
		if interrupted != nil {
			break
		}
		if err := check(entry.BucketID); err != nil {
			failed = triage(entry.BucketID, err)
			continue
		}

		calls.Go(func() func() {
			bucket, err := s.change(ctx, keyID, entry, s.Garage.AllowBucketKey, s.Garage.AddBucketAlias)
			return func() {
				if !s.isFresh {
					s.Keys.Forget(s.Target, keyID)
				}
				if err != nil {
					failed = cmp.Or(failed, triage(entry.BucketID, err))
					return
				}
				s.noteGranted(entry, bucket)
				progress.Done++
				s.Advance(progress)
			}
		})
	}

	calls.Wait()
	if resource.ReasonOf(interrupted) == resource.ReasonInProgress {
		interrupted = s.Unfinished() // with the requests that were still running
	}
	return cmp.Or(failed, interrupted)
}

// checkMayContinue returns an error if long work must pause, because access was withdrawn or its turn is over.
func (s *syncer) checkMayContinue(ctx context.Context) error {
	if err := s.checkpoint(ctx); err != nil {
		return err
	}
	return s.CheckTurn()
}

// noteGranted adds an entry to the observed key. accessOf merges entries for the same bucket, so the key need not be
// read again.
func (s *syncer) noteGranted(entry v1beta1.BucketAccess, bucket adminapi.Bucket) {
	s.observed.Buckets = append(s.observed.Buckets, adminapi.KeyBucket{
		ID:            entry.BucketID,
		GlobalAliases: bucket.GlobalAliases,
		LocalAliases:  entry.LocalAliases,
		Permissions:   adminapi.Permissions(entry.Permissions),
	})
	s.Emit("PermissionsGranted", "Granted %s to key %s", describe(entry), s.observed.ID)
}

// reportAllBuckets sets PermissionsConfigured. It is separate from Ready, because allBuckets covers future buckets.
func (s *syncer) reportAllBuckets(mayUseCluster bool) {
	const condition = v1beta1.ConditionPermissionsConfigured
	scope := "It covers every bucket of the cluster."
	if !s.coversCluster {
		scope = "It covers only the GarageBuckets in namespace " + s.key.Namespace +
			". List the shared buckets of other namespaces in spec.bucketPermissions."
	}

	switch {
	case s.key.Spec.AllBuckets == nil || !mayUseCluster:
		s.RemoveConditions(condition)
	case s.declared.matched == 0:
		s.SetCondition(condition, false, v1beta1.ReasonNoBucketMatched, "spec.allBuckets matches no bucket. "+scope)
	default:
		s.SetCondition(condition, true, v1beta1.ReasonBucketsMatched, "spec.allBuckets matches at least one bucket. "+scope)
	}
}
