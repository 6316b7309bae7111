package bucket

import (
	"context"
	"fmt"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
)

// revokeWebsite turns off the website that an edit or the deletion has withdrawn. It depends on no grant, no write to
// the GarageBucket and no other setting.
func revokeWebsite(ctx context.Context, session *managed.Session, bucket *v1beta1.GarageBucket) error {
	if !hasBucket(bucket) || !policy.WithdrawsWebsite(bucket) {
		return nil
	}
	if err := session.ConnectToRevoke(ctx, bucket.Spec.ClusterRef); err != nil {
		return err
	}

	cause := "the spec no longer enables it"
	if bucket.DeletionTimestamp != nil {
		cause = "the GarageBucket is deleted"
	}
	s := &syncer{Session: session, bucket: bucket}
	return s.disableWebsite(ctx, cause)
}

// disableWebsite asks Garage instead of the status, because an owner key can also enable a website through S3.
func (s *syncer) disableWebsite(ctx context.Context, cause string) error {
	id := s.bucket.Status.BucketID
	version := s.Version("without website")
	cached, ok := s.Buckets.Get(s.Target, id, version, managed.TrustSurvey)
	if ok && !cached.Website.Enabled {
		s.noteWebsiteOff()
		return nil
	}

	observed, err := s.Garage.GetBucket(ctx, id)
	if err == nil && !observed.Website.Enabled {
		s.Buckets.Put(s.Target, observed.ID, version, observed, s.Started)
		s.noteWebsiteOff()
		return nil
	}

	listed, err := s.readMarkers(ctx) // a tenant can make the reply above unreadable
	if err != nil {
		return adminapi.IgnoreNotFound(err)
	}

	marked := marker.OfBucket(listed)
	isOwnUnmarked := marked.IsZero() && !s.IsTenant() // a tenant's status proves nothing
	if !marked.Names(s.OwnerID, s.bucket) && !isOwnUnmarked {
		return nil
	}

	_, err = s.Garage.UpdateBucket(ctx, listed.ID, adminapi.BucketUpdate{Website: &adminapi.Website{}})
	s.Buckets.Forget(s.Target, listed.ID)
	if adminapi.IgnoreTooLarge(err) != nil {
		return adminapi.IgnoreNotFound(err)
	}

	s.noteWebsiteOff()
	s.Emit("BucketUpdated", "Disabled the website, because %s", cause)
	return nil
}

func (s *syncer) noteWebsiteOff() {
	s.bucket.Status.WebsiteEnabled = new(false)
	s.bucket.Status.WebsiteURL = ""
}

// deferWebsite records a website that the deletion could not turn off. Package orphan does that once Garage answers.
func (s *syncer) deferWebsite(ctx context.Context, cause error) error {
	record := s.Unrevocable(s.bucket.Status.BucketID, s.Holder(), s.bucket.Spec.ClusterRef, cause.Error())
	record.Consequence = fmt.Sprintf("The website of GarageBucket %s/%s may still be public on %s",
		record.Namespace, record.Name, record.Server)
	if err := s.Unrevoked.Record(ctx, record); err != nil {
		return err
	}

	s.Events.Warning(s.bucket, nil, "WebsiteNotDisabled", "Finalize",
		"The website stays public until the operator reaches the cluster again: "+cause.Error())
	return nil
}
