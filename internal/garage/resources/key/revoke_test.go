package key

import (
	"context"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
)

func TestLateReplyDoesNotBringBackAnOldMarker(t *testing.T) {
	for replyMarker, wantsCached := range map[string]bool{"current": true, "replaced": false} {
		t.Run(replyMarker, func(t *testing.T) {
			g := gomega.NewWithT(t)
			e := editor{Session: &managed.Session{}}
			e.Target.Cluster = &v1beta2.GarageCluster{}
			e.Buckets = managed.NewObservations[adminapi.Bucket](time.Hour)
			marked := func(name string) adminapi.Bucket {
				return adminapi.Bucket{ID: "bucket", Markers: []adminapi.Alias{{Local: name}}}
			}
			// The GarageBucket stores its observation while the key's request is running.
			request := func(context.Context, adminapi.PermissionChange) (adminapi.Bucket, error) {
				e.Buckets.Put(e.Target, "bucket", "version", marked("current"), time.Now())
				return marked(replyMarker), nil
			}
			entry := v1beta1.BucketAccess{BucketID: "bucket", Permissions: v1beta1.Permissions{Read: true}}

			g.Expect(e.change(t.Context(), "key", entry, request, nil)).Error().To(gomega.Succeed())

			_, isCached := e.Buckets.Get(e.Target, "bucket", "version", managed.TrustSurvey)
			g.Expect(isCached).To(gomega.Equal(wantsCached))
		})
	}
}
