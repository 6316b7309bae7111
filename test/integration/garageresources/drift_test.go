//go:build integration

package garageresources

import (
	"fmt"
	"net/http"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// adminCalls counts the operator's requests by endpoint.
type adminCalls struct {
	mu     sync.Mutex
	counts map[string]int
}

func (c *adminCalls) RoundTrip(request *http.Request) (*http.Response, error) {
	c.mu.Lock()
	c.counts[endpointOf(request)]++
	c.mu.Unlock()
	return http.DefaultTransport.RoundTrip(request)
}

func (c *adminCalls) count(endpoints ...string) (sum int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, endpoint := range endpoints {
		sum += c.counts[endpoint]
	}
	return sum
}

func TestDriftChecksUseLists(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const count = 10
	f := newFixture(t, 0)
	calls := &adminCalls{counts: map[string]int{}}
	f.driftPeriod = 12 * time.Second
	f.startOperator(nil, calls)
	f.startServer()
	for i := range count {
		f.apply(bucketKind, fmt.Sprint("app-", i), "quotas: {maxObjects: 5}, localAliases: [{keyRef: app-%d, alias: own}]", i)
		f.apply(keyKind, fmt.Sprint("app-", i), "bucketPermissions: [{bucketRef: {name: app-%d}, write: true}]", i)
	}
	for i := range count {
		f.await(keyKind, fmt.Sprint("app-", i), v1beta1.ReasonSynced)
		f.Await(bucketKind, fmt.Sprint("app-", i), v1beta1.ConditionPermissionsConfigured, v1beta1.ReasonSynced)
	}

	awaitRounds := func(n int) {
		want := calls.count("ListBucketsInfo") + n
		f.Eventually(func() int { return calls.count("ListBucketsInfo") }).Should(gomega.BeNumerically(">=", want))
	}
	awaitRounds(1)

	reads := calls.count("GetBucketInfo", "GetKeyInfo")
	f.Must(f.s3("app-0", "own").write())
	awaitRounds(2) // more than a drift period
	f.Expect(calls.count("GetBucketInfo", "GetKeyInfo")).To(gomega.Equal(reads))
	f.Expect(f.bucket("app-0").QuotaUsage.ObjectCount).To(gomega.HaveValue(gomega.BeEquivalentTo(1)))

	f.Expect(f.admin.UpdateBucket(t.Context(), f.bucket("app-1").BucketID,
		adminapi.BucketUpdate{Quotas: &adminapi.Quotas{}})).Error().To(gomega.Succeed())
	f.Expect(f.admin.DenyBucketKey(t.Context(), adminapi.PermissionChange{
		BucketID: f.bucket("app-2").BucketID, KeyID: f.key("app-2").AccessKeyID,
		Permissions: adminapi.Permissions{Write: true},
	})).Error().To(gomega.Succeed())

	f.Eventually(f.observed).WithArguments("app-1").
		Should(gomega.HaveField("Quotas.MaxObjects", gomega.Not(gomega.BeNil())))
	f.Eventually(f.s3("app-2", "own").write).Should(gomega.Succeed())
}

func TestMarkersAreSpreadOverKeys(t *testing.T) {
	realgarage.NeedsTestBuild(t) // Garage 2.2 does not report the markers of a key
	t.Parallel()
	g := gomega.NewWithT(t)

	program, err := realgarage.Default()
	g.Expect(err).NotTo(gomega.HaveOccurred())

	api, err := adminapi.New(realgarage.StartSingle(t, program, nil).Admin, realgarage.Token, nil)
	g.Expect(err).NotTo(gomega.HaveOccurred())
	inventory := managed.NewInventory()
	markers := map[string]int{}

	for i := range 202 {
		if i == 201 { // the operator restarts
			inventory = managed.NewInventory()
		}
		name := fmt.Sprint("app-", i)
		g.Expect(inventory.WithMarkerKey(t.Context(), connect.Connection{Client: api}, func(key string) error {
			markers[key]++
			_, err := api.CreateBucket(t.Context(), name, adminapi.Alias{KeyID: key, Local: name})
			return err
		})).To(gomega.Succeed())
	}

	g.Expect(markers).To(gomega.Equal(map[string]int{adminapi.MarkerKeyID(0): 200, adminapi.MarkerKeyID(1): 2}))
}

// Garage 2.2 omits a key without permissions from its replies about the bucket and the key.
func TestLocalAliasThatOnlyTheListShows(t *testing.T) {
	t.Parallel()
	path := os.Getenv("HOLDFAST_GARAGE_PREBUILT")
	tier.Needs(t, path != "", "Garage 2.2 in HOLDFAST_GARAGE_PREBUILT, which needs a conda client")

	f := newFixture(t, 0)
	calls := &adminCalls{counts: map[string]int{}}
	f.startOperator(nil, calls)
	f.useServer(realgarage.StartSingle(t, realgarage.Program{Version: "2.2.0", Path: path}, nil))
	f.applyHandle()
	f.ready(bucketKind, "photos", "localAliases: [{keyRef: app, alias: own}]")

	f.ready(keyKind, "app", "")
	f.Await(bucketKind, "photos", v1beta1.ConditionPermissionsConfigured, v1beta1.ReasonSynced)
	f.Expect(f.garageKey(f.key("app").AccessKeyID).Buckets).To(gomega.BeEmpty())
	f.Expect(f.admin.ListBucketsInfo(t.Context(), f.bucket("photos").BucketID, 1)).Error().
		To(gomega.MatchError(adminapi.ErrInvalidRequest))

	writes := calls.count("AddBucketAlias")
	f.ready(keyKind, "app", "name: renamed") // reads the key again, as a drift check does
	f.Expect(calls.count("AddBucketAlias")).To(gomega.Equal(writes))

	f.ready(bucketKind, "photos", "")
	f.Eventually(f.admin.ListBuckets).WithArguments(t.Context()).
		Should(gomega.ConsistOf(gomega.HaveField("Keys", gomega.BeEmpty())))
}
