//go:build integration

package backup

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"path"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/keyplan"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// A slowGarage counts the controller's requests, and advances its clock during each.
type slowGarage struct {
	clock *skewedClock
	delay time.Duration
	// lacksPages makes ListBucketsInfo an unknown endpoint, as it is before Garage 2.5.
	lacksPages bool

	// deleting is locked during DeleteKey.
	deleting                sync.Mutex
	hasOverlappingDeletions atomic.Bool

	mu    sync.Mutex
	calls map[string]int
	// streak counts the requests since the last list of buckets, with which each reconcile begins.
	streak, longestStreak int
	// updatesAtRevocation is the number of UpdateBucket requests before the last UpdateKey, which expires a Job's key.
	updatesAtRevocation int
}

func (g *slowGarage) RoundTrip(r *http.Request) (*http.Response, error) {
	endpoint := path.Base(r.URL.Path)
	g.clock.skew.Add(int64(g.delay))
	g.mu.Lock()
	g.calls[endpoint]++
	g.streak++
	if endpoint == "ListBuckets" {
		g.streak = 0
	}
	if endpoint == "UpdateKey" {
		g.updatesAtRevocation = g.calls["UpdateBucket"]
	}
	g.longestStreak = max(g.longestStreak, g.streak)
	g.mu.Unlock()

	if endpoint == "DeleteKey" {
		if isFirst := g.deleting.TryLock(); isFirst {
			defer g.deleting.Unlock()
		} else {
			g.hasOverlappingDeletions.Store(true)
		}
	}
	if endpoint == "ListBucketsInfo" && g.lacksPages {
		r = r.Clone(r.Context())
		r.URL.Path += "Unknown"
	}
	return http.DefaultTransport.RoundTrip(r)
}

// take returns the number of requests to each endpoint since the last call, and the time of the longest reconcile.
func (g *slowGarage) take() (calls map[string]int, longest time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	calls = g.calls
	g.calls = map[string]int{}
	return calls, time.Duration(g.longestStreak) * g.delay
}

func (f *fixture) createBuckets(count int) (ids []string) {
	for i := range count {
		ids = append(ids, must.Return(f.admin.CreateBucket(f.Context(), fmt.Sprint("bucket-", i)))(f).ID)
	}
	return ids
}

// Reading, granting, creating and configuring the buckets each take longer than the minute that a reconcile has.
func TestSlowPreparationContinuesInTheNextReconcile(t *testing.T) {
	tier.FullOnly(t)
	const count = 16
	ctx := t.Context()
	f := startWithBuckets(t)
	ids := f.createBuckets(count)
	for i, id := range ids {
		quotas := &adminapi.Quotas{MaxObjects: new(int64(i))}
		must.Return(f.admin.UpdateBucket(ctx, id, adminapi.BucketUpdate{Quotas: quotas}))(f)
	}
	garage := &slowGarage{clock: f.clock, delay: 4 * time.Second, lacksPages: true, calls: map[string]int{}}
	f.runController(f.controllerUser(), garage)

	f.create(f.home, backup, "all", "scheduleName: nightly")
	f.finishBackup("all")

	calls, _ := garage.take()
	f.Expect(calls["AllowBucketKey"]).To(gomega.Equal(count))
	f.Expect(calls["GetBucketInfo"]).To(gomega.BeNumerically("<=", count+2), "also the destination, and the region")

	for _, id := range ids {
		f.Must(f.admin.DeleteBucket(ctx, id))
	}
	f.create(f.home, restore, "all", "scheduleName: nightly")
	f.await(f.home, restore, "all", v1alpha1.ReasonCompleted)

	f.Eventually(f.backupKeys).Should(gomega.HaveLen(1), "only the schedule's")
	calls, longest := garage.take()
	f.Expect(garage.updatesAtRevocation).To(gomega.And(gomega.BeNumerically(">", 0), gomega.BeNumerically("<", count)),
		"the Job's key outlived it")
	f.Expect(longest).To(gomega.BeNumerically("<", time.Minute))
	f.Expect(calls["AllowBucketKey"]).To(gomega.Equal(count))
	for i := range count {
		restored := must.Return(f.admin.GetBucketByAlias(ctx, fmt.Sprint("bucket-", i)))(f)
		f.Expect(restored.Quotas.MaxObjects).To(gomega.HaveValue(gomega.BeEquivalentTo(i)))
	}
}

// The keys were made by hand, and all but the first are lost with their buckets.
func TestRestoreSendsOneRequestForEachBucket(t *testing.T) {
	tier.FullOnly(t)
	const count = 12
	ctx := t.Context()
	f := startWithBuckets(t)
	var lost []realgarage.Bucket
	for i := range count {
		lost = append(lost, must.Return(realgarage.NewBucket(ctx, f.garage, fmt.Sprint("bucket-", i)))(f))
	}
	garage := &slowGarage{clock: f.clock, calls: map[string]int{}}
	f.runController(f.controllerUser(), garage)
	f.backUp("all", v1alpha1.ReasonCompleted)
	for _, bucket := range lost {
		f.Must(f.admin.DeleteBucket(ctx, must.Return(f.admin.GetBucketByAlias(ctx, bucket.Name))(f).ID))
	}
	for _, bucket := range lost[1:] {
		f.Must(f.admin.DeleteKey(ctx, bucket.AccessKey))
	}
	must.Return(f.admin.AllowBucketKey(ctx, adminapi.PermissionChange{
		BucketID: f.createBuckets(count)[0], KeyID: lost[0].AccessKey,
		Permissions: adminapi.Permissions{Read: true, Write: true, Owner: true},
	}))(f)
	garage.take()

	f.create(f.home, restore, "all", "scheduleName: nightly")
	f.await(f.home, restore, "all", v1alpha1.ReasonCompleted)

	calls, _ := garage.take()
	f.Expect(calls).To(gomega.HaveKeyWithValue("AllowBucketKey", count))
	delete(calls, "AllowBucketKey")
	f.Expect(calls).To(gomega.HaveEach(gomega.BeNumerically("<", count)))
	withheld := lists.Filter(f.restore(f.home, "all").Items, func(item v1alpha1.Item) bool { return item.Problem != "" })
	f.Expect(names(withheld)).To(gomega.And(gomega.HaveLen(count-1), gomega.Not(gomega.ContainElement(lost[0].Name))))
}

func TestLaterBackupSendsNoRequestForEachBucket(t *testing.T) {
	tier.FullOnly(t)
	const count = keyplan.BucketsPerKey + 20
	f := startWithBuckets(t)
	f.createBuckets(count)
	garage := &slowGarage{clock: f.clock, calls: map[string]int{}}
	f.runController(f.controllerUser(), garage)
	f.create(f.home, backup, "first", "scheduleName: nightly")
	f.finishBackup("first")
	garage.take()

	work := f.holdBackup("second")
	f.finishBackup("second")

	calls, _ := garage.take()
	t.Logf("requests: %v", calls)
	f.Expect(calls).To(gomega.HaveEach(gomega.BeNumerically("<", 10)))
	f.Expect(f.backup(f.home, "second").Total.Items).To(gomega.BeEquivalentTo(count))
	f.Expect(work.Garage).To(gomega.HaveLen(2))
	f.awaitKeysRefused(work)

	f.create(f.home, restore, "all", "scheduleName: nightly")
	f.await(f.home, restore, "all", v1alpha1.ReasonCompleted)
	f.Expect(f.restore(f.home, "all").Total.Items).To(gomega.BeEquivalentTo(count))
	f.Eventually(f.backupKeys).Should(gomega.HaveLen(2))
	f.Expect(garage.hasOverlappingDeletions.Load()).To(gomega.BeFalse())
}

// Garage itself would stop the deletion as soon as the connection closes.
func TestKeyDeletionOutlastsItsCaller(t *testing.T) {
	tier.FullOnly(t)
	f := startWithBuckets(t)
	for _, id := range f.createBuckets(3) {
		must.Return(f.admin.AllowBucketKey(t.Context(), adminapi.PermissionChange{
			BucketID: id, KeyID: f.vault.AccessKey, Permissions: adminapi.Permissions{Read: true},
		}))(f)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		WroteRequest: func(httptrace.WroteRequestInfo) { cancel() },
	})

	f.Expect(f.admin.DeleteKey(ctx, f.vault.AccessKey)).To(gomega.MatchError(context.Canceled))

	f.Eventually(f.admin.ListKeys).WithArguments(t.Context()).Should(gomega.BeEmpty())
}
