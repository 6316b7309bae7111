//go:build integration

package chart

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	utilwait "k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/bucket"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/key"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
)

var driftCount = flag.Int("drift-buckets", 10_000, "number of buckets and keys in BenchmarkDrift")

const (
	// driftPeriod replaces the default of ten minutes.
	driftPeriod = 80 * time.Second
	// surveyInterval is the time between two rounds of list calls.
	surveyInterval = driftPeriod / 4 * 3
)

// BenchmarkDrift counts the Admin API calls of the drift checks of 10,000 buckets and 10,000 keys on a real Garage
// server. The server is the short-delay build, because hashing the token would make their creation take half an hour.
//
// As many resources and Secrets would take the API server too long, so the operator's surveys and observations run
// without its reconcilers.
func BenchmarkDrift(b *testing.B) {
	d := startDriftBenchmark(b)
	buckets := make([]adminapi.Bucket, *driftCount)
	keys := make([]adminapi.Key, *driftCount)
	started := time.Now()
	errs := make([]error, *driftCount)
	workqueue.ParallelizeUntil(b.Context(), 8, len(errs), func(i int) {
		buckets[i], keys[i], errs[i] = d.provision(b.Context(), i)
	})
	d.Expect(errors.Join(errs...)).To(gomega.Succeed())
	b.ReportMetric(time.Since(started).Seconds(), "seeding-s")
	for i := range buckets {
		d.env.Buckets.Put(d.target, buckets[i].ID, observedVersion, buckets[i], time.Now())
		d.env.Keys.Put(d.target, keys[i].ID, observedVersion, keys[i], time.Now())
	}

	// This is one round of each survey, and a resync after every observation that it did not renew has expired.
	ctx, cancel := context.WithTimeout(b.Context(), driftPeriod+surveyInterval/4)
	defer cancel()
	d.calls.Store(0)
	started = time.Now()
	var group sync.WaitGroup
	group.Go(func() { _ = bucket.Survey(d.env).Start(ctx) })
	group.Go(func() { _ = key.Survey(d.env).Start(ctx) })

	var reads int64
	_ = utilwait.PollUntilContextCancel(ctx, driftPeriod/10, false, func(context.Context) (bool, error) {
		for i := range buckets {
			reads += resync(d.env.Buckets, d.target, buckets[i].ID, buckets[i])
			reads += resync(d.env.Keys, d.target, keys[i].ID, keys[i])
		}
		return false, nil
	})

	group.Wait()
	listCalls := float64(d.calls.Load()) * driftPeriod.Seconds() / surveyInterval.Seconds()
	b.ReportMetric(listCalls+float64(reads), "calls/drift-period")
	b.ReportMetric(float64(reads), "single-reads")
	b.ReportMetric((d.lastCall.Load().Sub(started) - surveyInterval).Seconds(), "round-s")
}

const observedVersion = "unchanged"

// resync returns the number of calls that a reconcile of an unchanged object would make.
func resync[V any](observations *managed.Observations[V], target connect.Target, id string, value V) int64 {
	if _, isCurrent := observations.Get(target, id, observedVersion, true); isCurrent {
		return 0
	}
	observations.Put(target, id, observedVersion, value, time.Now())
	return 1
}

type driftBenchmark struct {
	*gomega.WithT
	env    managed.Env
	target connect.Target
	garage connect.Connection

	transport http.Transport
	calls     atomic.Int64
	lastCall  atomic.Pointer[time.Time]
}

// RoundTrip counts the Admin API calls.
func (d *driftBenchmark) RoundTrip(request *http.Request) (*http.Response, error) {
	d.calls.Add(1)
	defer func() { d.lastCall.Store(new(time.Now())) }()
	return d.transport.RoundTrip(request)
}

func startDriftBenchmark(b *testing.B) *driftBenchmark {
	b.Helper()
	d := &driftBenchmark{WithT: gomega.NewWithT(b), transport: http.Transport{MaxIdleConnsPerHost: 8}}
	program, err := realgarage.Default()
	d.Expect(err).NotTo(gomega.HaveOccurred())
	handle := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "garage"}}
	handle.Spec.ConnectTo = &v1beta2.ConnectToSpec{
		AdminAPIEndpoint:    realgarage.StartSingle(b, program, nil).Admin,
		AdminTokenSecretRef: &v1beta2.SecretKeyRef{Name: "token"},
	}
	b.Cleanup(d.transport.CloseIdleConnections)
	handle.Status.Conditions = []metav1.Condition{{Type: v1beta2.ConditionManagementHandleReady, Status: "True"}}
	scheme := runtime.NewScheme()
	d.Expect(errors.Join(corev1.AddToScheme(scheme), v1beta2.AddToScheme(scheme))).To(gomega.Succeed())
	d.env.Client = fake.NewClientBuilder().WithScheme(scheme).WithObjects(handle, &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: handle.Namespace, Name: "token"},
		Data:       map[string][]byte{"admin-token": []byte(realgarage.Token)},
	}).Build()
	d.env.Services = managed.Services{
		Pool: connect.NewPool(d.env.Client, d.env.Client, d), Inventory: managed.NewInventory(),
		Buckets: managed.NewObservations[adminapi.Bucket](driftPeriod),
		Keys:    managed.NewObservations[adminapi.Key](driftPeriod),
	}
	d.target.Cluster = handle
	d.garage, err = d.env.Pool.Connect(b.Context(), handle)
	d.Expect(err).NotTo(gomega.HaveOccurred())
	return d
}

// provision creates a bucket with a marker and a key that can read it, and returns Garage's reports about them.
func (d *driftBenchmark) provision(ctx context.Context, i int) (adminapi.Bucket, adminapi.Key, error) {
	var created adminapi.Bucket
	name := fmt.Sprint("app-", i)
	id := "GK" + managed.RandomHex(12)
	marked := d.env.Inventory.WithMarkerKey(ctx, d.garage, func(markerKey string) (err error) {
		created, err = d.garage.CreateBucket(ctx, name, adminapi.Alias{KeyID: markerKey, Local: managed.RandomHex(31)})
		return err
	})
	_, imported := d.garage.ImportKey(ctx, id, managed.RandomHex(32), name)
	created, allowed := d.garage.AllowBucketKey(ctx, adminapi.PermissionChange{
		BucketID: created.ID, KeyID: id, Permissions: adminapi.Permissions{Read: true},
	})
	reported, read := d.garage.GetKey(ctx, id)
	return created, reported, errors.Join(marked, imported, allowed, read)
}
