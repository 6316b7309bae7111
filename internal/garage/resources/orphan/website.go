package orphan

import (
	"context"
	"errors"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/kit/pendingrevocation"
)

// disableWebsites carries out the records of deleted GarageBuckets. A record stays if this cluster lacks its bucket,
// which may be on other servers or on retained volumes.
func (s *sweep) disableWebsites(ctx context.Context) (failed error) {
	started := time.Now()
	for _, record := range s.records {
		if record.Kind != v1beta1.KindGarageBucket || !s.isFromProvider(record) {
			continue
		}

		marked, err := s.readMarker(ctx, record.ID, started)
		if !marked.IsZero() {
			err = s.disableWebsite(ctx, record)
		}
		failed = errors.Join(failed, err)
	}
	return failed
}

// readMarker returns the bucket's marker in a list from after the given time, or zero.
func (s *sweep) readMarker(ctx context.Context, id string, after time.Time) (marker.Bucket, error) {
	all, err := s.Inventory.Buckets(ctx, s.garage, after)
	markers, _ := marker.Listed(all, id)
	return marker.OfBucket(adminapi.Bucket{Markers: markers}), adminapi.IgnoreTooLarge(err)
}

// disableWebsite reads the marker again while no GarageBucket can reclaim the bucket. A new holder decides by itself.
func (s *sweep) disableWebsite(ctx context.Context, record pendingrevocation.Credential) error {
	unlock := s.Inventory.TryLock(record.ID)
	if unlock == nil {
		return fmt.Errorf("GarageBucket %s/%s is reclaiming its bucket", record.Namespace, record.Name)
	}
	defer unlock()

	marked, err := s.readMarker(ctx, record.ID, time.Now())
	if marked.IsZero() {
		return err
	}

	identity := s.OwnerID.Of(record.Kind, &metav1.ObjectMeta{Namespace: record.Namespace, Name: record.Name})
	if marked.Identity == identity.Digest() && marked.Holder == record.Holder {
		_, err := s.garage.UpdateBucket(ctx, record.ID, adminapi.BucketUpdate{Website: &adminapi.Website{}})
		s.Buckets.Forget(s.target, record.ID)
		if adminapi.IgnoreTooLarge(err) != nil {
			return err
		}
		s.Events.Action(s.target.Cluster, nil, "WebsiteDisabled", "Revoke", fmt.Sprintf(
			"Disabled the website of bucket %s, because GarageBucket %s/%s was deleted",
			record.ID, record.Namespace, record.Name))
	}
	return s.Unrevoked.Resolve(ctx, record)
}
