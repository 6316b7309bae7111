package bucket

import (
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// read observes a bucket with its markers. If Garage reports markers only in the list of buckets, a recent list is
// enough for a bucket that needs no change. Otherwise it takes a new list, because a copy of the GarageBucket may have
// taken the bucket.
func (s *syncer) read(ctx context.Context, id string) (err error) {
	s.observed, err = s.Garage.GetBucket(ctx, id)
	if err != nil {
		return err
	}

	s.isFresh = true
	reply := s.observed
	if len(reply.Markers) == 0 && s.isSettled() {
		s.observed.Markers, err = s.Inventory.Markers(ctx, s.Garage, reply, s.Inventory.LastMarked(s.Identity()))
		if err == nil && s.hasOnlyCurrentMarker() {
			return nil
		}
	}
	s.observed.Markers, err = s.Inventory.Markers(ctx, s.Garage, reply, s.Started)
	return err
}

// agrees reports whether two reports about a bucket differ only in its usage, or in the markers of its keys.
func agrees(known, listed adminapi.Bucket) bool {
	settings := func(b adminapi.Bucket) []any {
		keys := slices.Clone(b.Keys)
		for i := range keys {
			keys[i].Name, _ = marker.SplitKey(keys[i].Name)
		}
		return []any{b.GlobalAliases, b.Website, b.Quotas, b.Lifecycle, b.CORS, keys, b.Markers}
	}
	return equality.Semantic.DeepEqual(settings(known), settings(listed))
}

// isSettled reports whether the observed bucket needs no write, apart from its marker.
func (s *syncer) isSettled() bool {
	isReady := readyReason(s.bucket) == v1beta1.ReasonSynced && s.bucket.DeletionTimestamp == nil
	hasName := slices.Contains(s.observed.GlobalAliases, s.alias())
	return isReady && hasName && s.pendingUpdate() == adminapi.BucketUpdate{}
}

// readyReason returns the reason of the Ready condition, or "" unless that describes the current spec.
func readyReason(bucket *v1beta1.GarageBucket) string {
	ready := meta.FindStatusCondition(bucket.Status.Conditions, v1beta1.ConditionReady)
	if ready == nil || ready.ObservedGeneration != bucket.Generation {
		return ""
	}
	return ready.Reason
}

func (s *syncer) hasOnlyCurrentMarker() bool {
	want := s.newMarker(s.alias(), s.bucket.Status.ManagedSettings)
	has := marker.OfBucket(s.observed)
	want.Serial = has.Serial
	return want == has && len(s.observed.Markers) == 1
}

// readNamed returns the bucket that has the GarageBucket's name. It has no markers if they cannot be read.
func (s *syncer) readNamed(ctx context.Context) (adminapi.Bucket, error) {
	named, err := s.Garage.GetBucketByAlias(ctx, s.alias())
	if err == nil && !hasBucket(s.bucket) {
		named.Markers, _ = s.Inventory.Markers(ctx, s.Garage, named, s.Started)
	}
	return named, err
}

// recordMarked keeps the result of a call that added a marker.
func (s *syncer) recordMarked(added adminapi.Alias, observed adminapi.Bucket, err error) error {
	if err := s.record(observed, err); err != nil {
		return err
	}
	added.BucketID = observed.ID
	if !slices.Contains(s.observed.Markers, added) {
		s.observed.Markers = append(slices.Clip(s.observed.Markers), added)
	}
	return nil
}

func (s *syncer) removeMarker(ctx context.Context, old adminapi.Alias) error {
	if err := s.record(s.Garage.RemoveBucketAlias(ctx, old)); err != nil {
		return err
	}
	s.observed.Markers = lists.Filter(s.observed.Markers, func(alias adminapi.Alias) bool { return alias != old })
	return nil
}
