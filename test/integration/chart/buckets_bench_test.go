//go:build integration

package chart

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
)

var bucketCount = flag.Int("buckets", 200, "number of buckets and keys in BenchmarkBuckets")

const (
	// driftPeriod replaces the default of ten minutes. It still exceeds the resync period with its jitter.
	driftPeriod = 80 * time.Second
	// surveyInterval is the time between two rounds of list calls.
	surveyInterval = driftPeriod / 4 * 3
)

// BenchmarkBuckets creates buckets with one key each on a real Garage server, and counts the Admin API calls of the
// drift checks. It compares the time with that of a client that makes only the three Admin API calls of each pair.
func BenchmarkBuckets(b *testing.B) {
	var calls atomic.Int64
	r := startBenchmarkWith(b, garageChart(), map[string]any{"driftPeriod": driftPeriod.String()},
		func() int { return int(calls.Load()) })
	programs, err := realgarage.Programs()
	r.Must(err)
	program := programs[len(programs)-1]
	server := realgarage.StartSingle(b, program, nil)

	target, err := url.Parse(server.Admin)
	r.Must(err)
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(request *httputil.ProxyRequest) {
		request.SetURL(target)
		if request.In.URL.Path != "/v2/GetClusterHealth" { // made once a minute for the GarageCluster
			calls.Add(1)
		}
	}})
	b.Cleanup(proxy.Close)

	api, err := adminapi.New(proxy.URL, realgarage.Token, nil)
	r.Must(err)
	named := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: r.namespace, Name: name} }
	ctx := b.Context()
	cluster := v1beta1.ObjectReference{Name: "garage"}
	r.Must(r.env.Client.Create(ctx, &corev1.Secret{
		ObjectMeta: named("token"), StringData: map[string]string{"admin-token": realgarage.Token},
	}))
	handle := &v1beta2.GarageCluster{ObjectMeta: named(cluster.Name)}
	handle.Spec.ConnectTo = &v1beta2.ConnectToSpec{
		AdminAPIEndpoint: proxy.URL, AdminTokenSecretRef: &v1beta2.SecretKeyRef{Name: "token"}, S3Endpoint: server.S3,
	}

	r.Must(r.env.Client.Create(ctx, handle))
	r.Eventually(func() (v1beta2.Phase, error) {
		err := r.env.Client.Get(ctx, client.ObjectKeyFromObject(handle), handle)
		return handle.Status.Phase, err
	}).Should(gomega.Equal(v1beta2.PhaseRunning))

	forEach := func(prefix string, create func(name string) error) {
		errs := make([]error, *bucketCount)
		workqueue.ParallelizeUntil(ctx, 8, len(errs), func(i int) { errs[i] = create(fmt.Sprint(prefix, i)) })
		r.Must(errors.Join(errs...))
	}

	calls.Store(0)
	started := time.Now()

	forEach("app-", func(name string) error {
		key := &v1beta1.GarageKey{ObjectMeta: named(name), Spec: v1beta1.GarageKeySpec{ClusterRef: cluster}}
		key.Spec.BucketPermissions = []v1beta1.BucketPermission{
			{BucketRef: &v1beta1.ObjectReference{Name: name}, Permissions: v1beta1.Permissions{Read: true}},
		}
		bucket := &v1beta1.GarageBucket{ObjectMeta: named(name), Spec: v1beta1.GarageBucketSpec{ClusterRef: cluster}}
		return errors.Join(r.env.Client.Create(ctx, bucket), r.env.Client.Create(ctx, key))
	})

	for i := range *bucketCount {
		r.Eventually(func() ([]v1beta1.BucketKey, error) {
			var bucket v1beta1.GarageBucket
			err := r.env.Client.Get(ctx, client.ObjectKey{Namespace: r.namespace, Name: fmt.Sprint("app-", i)}, &bucket)
			return bucket.Status.Keys, err
		}, 5*time.Minute).Should(gomega.HaveLen(1))
		r.Eventually(func() (v1beta1.ResourcePhase, error) {
			var key v1beta1.GarageKey
			err := r.env.Client.Get(ctx, client.ObjectKey{Namespace: r.namespace, Name: fmt.Sprint("app-", i)}, &key)
			return key.Status.Phase, err
		}).Should(gomega.Equal(v1beta1.PhaseReady))
	}

	took := time.Since(started).Seconds()
	b.ReportMetric(took, "until-ready-s")
	b.ReportMetric(float64(calls.Load())/float64(*bucketCount), "calls/bucket+key")
	writes := 0
	r.Eventually(func() int { // events are sent in the background
		latest := r.counted(0)["writes"]
		writes += latest
		return latest
	}).WithPolling(2 * time.Second).Should(gomega.BeZero())

	b.ReportMetric(float64(writes)/float64(*bucketCount), "writes/bucket+key")

	calls.Store(0)
	r.measure(b, 2*surveyInterval) // more than a drift period, so every bucket and key is checked
	b.ReportMetric(perDriftPeriod(calls.Load(), 2), "calls/drift-period")
	r.replica.stop(syscall.SIGTERM)

	started = time.Now()
	forEach("bare-", func(name string) error { return provisionDirectly(ctx, api, name) })
	bare := time.Since(started).Seconds()
	b.ReportMetric(bare, "bare-s")

	// The short-delay build skips the token hash, which is nearly all of the bare client's time.
	if short, _ := realgarage.ShortDelay(); program.Path != short.Path {
		b.ReportMetric(took/bare, "ready/bare")
	}
}

// perDriftPeriod converts the calls during the given number of survey intervals.
func perDriftPeriod(calls int64, intervals float64) float64 {
	return float64(calls) / intervals * driftPeriod.Seconds() / surveyInterval.Seconds()
}

func provisionDirectly(ctx context.Context, api *adminapi.Client, name string) error {
	bucket, created := api.CreateBucket(ctx, name)
	key, imported := api.ImportKey(ctx, "GK"+managed.RandomHex(12), managed.RandomHex(32), name)
	_, allowed := api.AllowBucketKey(ctx, adminapi.PermissionChange{
		BucketID: bucket.ID, KeyID: key.ID, Permissions: adminapi.Permissions{Read: true},
	})
	return errors.Join(created, imported, allowed)
}
