//go:build integration

package garageresources

import (
	"net/http"
	"os"
	"sync/atomic"
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// Garage 2.2 omits the marker key from its reply about a bucket, because that key has no permissions.
func TestMarkersThatOnlyTheListShows(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	path := os.Getenv("HOLDFAST_GARAGE_PREBUILT")
	tier.Needs(t, path != "", "Garage 2.2 in HOLDFAST_GARAGE_PREBUILT, which needs a conda client")

	var reads, lists, writes atomic.Int32
	transport := roundTripper(func(request *http.Request) (*http.Response, error) {
		switch endpointOf(request) {
		case "GetBucketInfo":
			reads.Add(1)
		case "ListBuckets":
			lists.Add(1)
		case "AddBucketAlias", "RemoveBucketAlias", "UpdateBucket":
			writes.Add(1)
		}
		return http.DefaultTransport.RoundTrip(request)
	})

	f := newFixture(t, 0)
	stop := f.startOperator(nil, transport)
	f.useServer(realgarage.StartSingle(t, realgarage.Program{Version: "2.2.0", Path: path}, nil))
	f.applyHandle()
	f.ready(bucketKind, "photos", "")
	f.ready(keyKind, "app", readWrite)
	app := f.s3("app", "photos")
	id := f.bucket("photos").BucketID

	f.Must(app.write())
	f.Expect(f.observed("photos").Markers).To(gomega.BeEmpty())

	listed := func() adminapi.Bucket {
		all, err := f.admin.ListBuckets(t.Context())
		f.Must(err)
		f.Expect(all).To(gomega.HaveLen(1))
		return all[0]
	}

	addMarker := func(holder string) {
		marked := marker.NewBucket(f.identity("", bucketKind, "photos"), holder, "photos", nil)
		marked.Serial = marker.OfBucket(listed()).Serial + 1
		f.Expect(f.admin.AddBucketAlias(t.Context(), adminapi.Alias{
			BucketID: id, KeyID: adminapi.MarkerKeyID(0), Local: marked.String(),
		})).Error().To(gomega.Succeed())
	}

	// Both resources are lost, and the bucket has surplus markers.
	stop()
	addMarker(f.bucket("photos").OwnerUID)
	addMarker(f.bucket("photos").OwnerUID)
	f.restore(f.lose(bucketKind, "photos"))
	f.restore(f.lose(keyKind, "app"))

	stop = f.startOperator(nil, transport)
	f.Eventually(func() string { return f.Condition(bucketKind, "photos", v1beta1.ConditionReady).Reason }).
		Should(gomega.BeElementOf(v1beta1.ReasonSynced, v1beta1.ReasonBucketConflict))
	f.Expect(f.bucket("photos").BucketID).To(gomega.Equal(id), "the bucket was not reclaimed")
	f.awaitEvent(managed.EventReclaimed, id)
	f.await(keyKind, "app", v1beta1.ReasonSynced)
	f.Expect(app.Get(t.Context(), f.server, "object")).To(gomega.BeEquivalentTo("content"))
	f.Expect(listed().Markers).To(gomega.HaveLen(1))
	f.Expect(f.observed("photos").Keys).To(gomega.HaveLen(1))
	f.Expect(f.garageKey(adminapi.MarkerKeyID(0)).Buckets).To(gomega.BeEmpty())

	// A bucket that is already held loses its surplus too. After that, drift checks write nothing and share a list.
	stop()
	addMarker(f.bucket("photos").OwnerUID)
	f.startOperator(nil, transport)
	f.Eventually(listed).Should(gomega.HaveField("Markers", gomega.HaveLen(1)))

	writes.Store(0)
	lists.Store(0)
	const checks = 6
	for range checks {
		before := reads.Load()
		f.requestDriftCheck(bucketKind, "photos")
		f.Eventually(reads.Load).Should(gomega.BeNumerically(">", before))
	}

	f.Expect(writes.Load()).To(gomega.BeZero())
	f.Expect(lists.Load()).To(gomega.BeNumerically("<=", checks/2))

	// The shared list does not have the marker of this copy.
	addMarker("00000000")
	f.Patch(f.Object(bucketKind, "photos"), `{"spec":{"deletionPolicy":"Delete","quotas":{"maxObjects":9}}}`)
	f.await(bucketKind, "photos", v1beta1.ReasonDisplaced)
	f.Expect(writes.Load()).To(gomega.BeZero())

	f.annotate(bucketKind, "photos", owner.AnnotationReclaim, "00000000")
	f.await(bucketKind, "photos", v1beta1.ReasonSynced)
	f.Expect(listed().Markers).To(gomega.HaveLen(1))

	f.Must(app.Delete(t.Context(), f.server, "object"))
	addMarker("00000000")
	f.deleteAndWait(bucketKind, "photos")
	f.Expect(listed().ID).To(gomega.Equal(id))
}
