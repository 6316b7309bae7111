//go:build integration

package garageresources

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// delaying returns a transport that counts all requests, and delays those to the endpoints.
func delaying(calls *adminCalls, delay time.Duration, endpoints ...string) http.RoundTripper {
	return roundTripper(func(request *http.Request) (*http.Response, error) {
		if slices.Contains(endpoints, endpointOf(request)) {
			select {
			case <-time.After(delay):
			case <-request.Context().Done():
				return nil, request.Context().Err()
			}
		}
		return calls.RoundTrip(request)
	})
}

// The delay makes the grants take longer than a turn with eight at a time, and longer than a reconcile one by one.
func TestKeyForManyBucketsReportsItsProgressAndResumes(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	const buckets = 24
	f := newFixture(t, 0)
	f.reconcileTimeout = 12 * time.Second
	calls := &adminCalls{counts: map[string]int{}}
	f.startOperator(nil, delaying(calls, 2*time.Second, "AllowBucketKey", "DenyBucketKey"))
	f.startServer()
	errs := make([]error, buckets)
	workqueue.ParallelizeUntil(t.Context(), 8, buckets, func(i int) {
		_, errs[i] = f.admin.CreateBucket(t.Context(), fmt.Sprint("app-", i))
	})
	f.Must(errors.Join(errs...))

	f.apply(keyKind, "all", "allBuckets: {read: true}")
	f.Expect(f.await(keyKind, "all", resource.ReasonInProgress)).
		To(gomega.MatchRegexp(`^Granting access: \d+ of 24 buckets are done`))
	f.await(keyKind, "all", v1beta1.ReasonSynced)

	first := f.secret("all")["access-key-id"]
	f.Expect(f.garageKey(first).Buckets).To(gomega.HaveLen(buckets))
	f.Expect(f.key("all").Waits).To(gomega.BeEmpty())
	f.Expect(calls.count("AllowBucketKey")).To(gomega.Equal(buckets), "no turn repeats a grant")
	f.Expect(calls.count("GetBucketInfo")).To(gomega.BeNumerically("<", buckets/2), "a list has the markers")

	// The Secret changes only once the new key has all of its access.
	f.apply(keyKind, "all", "allBuckets: {read: true}, rotation: {revision: a, overlap: 0s}")
	f.Eventually(f.secret).WithArguments("all").ShouldNot(gomega.HaveKeyWithValue("access-key-id", first))
	second := f.secret("all")["access-key-id"]
	f.Expect(f.garageKey(second).Buckets).To(gomega.HaveLen(buckets))
	f.await(keyKind, "all", v1beta1.ReasonSynced)

	f.ready(keyKind, "all", "rotation: {revision: a, overlap: 0s}")
	f.Expect(f.garageKey(second).Buckets).To(gomega.BeEmpty())
	f.Expect(calls.count("DenyBucketKey")).To(gomega.Equal(buckets), "no turn repeats a revocation")
}

func TestKeyReportsARequestThatOutlastsItsReconcile(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	f := newFixture(t, 0)
	f.reconcileTimeout = 6 * time.Second
	f.startOperator(nil, delaying(&adminCalls{counts: map[string]int{}}, time.Hour, "ImportKey"))
	f.startServer()

	f.apply(keyKind, "app", "")

	f.await(keyKind, "app", v1beta1.ReasonReconcileFailed)
}

func TestNewBucketsAndKeysReportTheirSettingsAndGrants(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	f := startHandle(t, 0)

	f.ready(bucketKind, "photos", "quotas: {maxObjects: 9}")
	f.awaitEvent("BucketUpdated", "quotas")

	f.ready(keyKind, "app", readWrite)
	f.awaitEvent("PermissionsGranted", f.key("app").AccessKeyID)
}

// There are more objects than workers, so some wait for their deletion.
func TestManyBucketsAndKeysCostAFewRequestsEach(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	const count = 24
	f := newFixture(t, 0)
	calls := &adminCalls{counts: map[string]int{}}
	var requests env.Requests
	f.startOperator(requests.Through, calls)
	f.startServer()
	name := func(i int) string { return fmt.Sprint("app-", i) }
	for i := range count {
		f.apply(bucketKind, name(i), "deletionPolicy: Delete")
		f.apply(keyKind, name(i), "bucketPermissions: [{bucketRef: {name: %s}, read: true}]", name(i))
	}
	awaitKeys := func(bucket string, want int) {
		f.Eventually(func() []v1beta1.BucketKey { return f.bucket(bucket).Keys }).Should(gomega.HaveLen(want))
	}
	for i := range count {
		awaitKeys(name(i), 1)
	}

	sent := requests.Take()
	f.Expect(sent[env.Request{Verb: "patch", Resource: "secrets"}]).
		To(gomega.BeNumerically("<", count/2), "a new Secret takes one write")
	f.Expect(sent[env.Request{Verb: "create", Resource: "events"}]).
		To(gomega.BeNumerically("<", 4*count), "two creations and a grant have one event each")
	reads := calls.count("GetBucketInfo")
	f.Expect(reads).To(gomega.BeNumerically("<", count/2), "a grant's reply updates the bucket")
	updates := calls.count("UpdateKey")
	f.Must(f.Client.DeleteAllOf(t.Context(), &v1beta1.GarageKey{}, client.InNamespace(f.Namespace)))
	for i := range count {
		f.AwaitGone(keyKind, name(i))
		awaitKeys(name(i), 0)
	}
	f.Expect(calls.count("UpdateKey")-updates).To(gomega.Equal(count), "each key is expired once")
	f.Expect(calls.count("GetBucketInfo")).To(gomega.Equal(reads), "a deleted key leaves its buckets without a read")

	f.Must(f.Client.DeleteAllOf(t.Context(), &v1beta1.GarageBucket{}, client.InNamespace(f.Namespace)))
	for i := range count {
		f.AwaitGone(bucketKind, name(i))
	}
	f.Expect(f.admin.ListBucketIDs(t.Context())).To(gomega.BeEmpty())
}
