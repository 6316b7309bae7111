//go:build integration

package backup

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"k8s.io/client-go/util/workqueue"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/agent"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/garageenv"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
)

// BenchmarkRestoreBuckets brings back 500 buckets, each with a key and one object, in the order of a recovery: the
// operator creates the buckets and keys of the manifests, and a HoldfastRestore follows. The bare client makes the
// three Admin API calls for each bucket and copies its object, eight buckets at a time. Each has an empty server.
func BenchmarkRestoreBuckets(b *testing.B) {
	count := max(500*must.Get(strconv.Atoi(cmp.Or(os.Getenv("HOLDFAST_BENCH_PERCENT"), "100")))/100, 1)
	ctx := b.Context()
	f := &fixture{Fixture: env.NewFixture(b, 20*time.Minute), clock: &skewedClock{}}
	f.SetDefaultEventuallyPollingInterval(100 * time.Millisecond)
	f.home = f.Namespace

	// The test build of Garage skips the hash of the token, which is nearly all of the bare client's time.
	programs := must.Return(realgarage.Programs())(f)
	program := programs[len(programs)-1]
	f.garage = realgarage.StartSingle(b, program, nil)
	f.vault = must.Return(realgarage.NewBucket(ctx, f.garage, "vault"))(f)
	other := realgarage.StartSingle(b, program, nil)

	forEach := func(work func(i int, name string) error) (seconds float64) {
		started := time.Now()
		errs := make([]error, count)
		workqueue.ParallelizeUntil(ctx, 8, count, func(i int) { errs[i] = work(i, fmt.Sprint("app-", i)) })
		f.Must(errors.Join(errs...))
		return time.Since(started).Seconds()
	}
	forEach(func(_ int, name string) error { return f.vault.Put(ctx, f.garage, "bare/"+name, make([]byte, 1<<10)) })

	created := make([]realgarage.Bucket, count)
	bare := forEach(func(i int, name string) (err error) {
		created[i], err = realgarage.NewBucket(ctx, other, name)
		content, readErr := f.vault.Get(ctx, f.garage, "bare/"+name)
		return errors.Join(err, readErr, created[i].Put(ctx, other, "a", content))
	})
	folder := f.backUpDirectly(other, created)
	f.Must(other.Kill())

	takeCalls := f.startCountedControllers()
	destination := f.destination(f.home)
	takeCalls()
	started := time.Now()
	forEach(func(_ int, name string) error {
		const cluster = "clusterRef: {name: demo}"
		access := "bucketPermissions: [{bucketRef: {name: " + name + "}, read: true, write: true, owner: true}]"
		bucketErr := f.Client.Create(ctx, f.Build("GarageBucket", name, cluster))
		return errors.Join(bucketErr, f.Client.Create(ctx, f.Build("GarageKey", name, cluster, access)))
	})
	for _, bucket := range created {
		f.await(f.home, "GarageBucket", bucket.Name, "True")
		f.await(f.home, "GarageKey", bucket.Name, "True")
	}
	applied := time.Since(started).Seconds()
	operatorCalls := takeCalls()

	f.create(f.home, restore, "all", "%s, path: %s", destination, folder)
	f.await(f.home, restore, "all", v1alpha1.ReasonCompleted)
	ours := time.Since(started).Seconds()
	restoreCalls := takeCalls()
	f.Expect(f.restore(f.home, "all").Total).To(gomega.HaveField("Entries", int64(count)))

	b.ReportMetric(bare, "bare-s")
	b.ReportMetric(applied, "manifests-s")
	b.ReportMetric(ours-applied, "restore-s")
	b.ReportMetric(float64(operatorCalls)/float64(count), "manifest-calls/bucket")
	b.ReportMetric(float64(restoreCalls)/float64(count), "restore-calls/bucket")
	b.ReportMetric(ours/bare, "time/bare")
}

// backUpDirectly runs the agent with the buckets' own keys, which saves the benchmark a call for each bucket. It
// returns the folder in the vault.
func (f *fixture) backUpDirectly(server *realgarage.Server, buckets []realgarage.Bucket) string {
	login := func(server *realgarage.Server, bucket realgarage.Bucket) task.S3 {
		return task.S3{
			Endpoint: server.S3, Region: realgarage.Region, AccessKeyID: bucket.AccessKey, SecretAccessKey: bucket.SecretKey,
		}
	}
	work := task.Task{
		Run: "21000101T000000Z-bench", SamplePercent: 100, ScratchDir: f.TempDir(),
		Destination: task.Destination{S3: new(login(f.garage, f.vault)), Bucket: f.vault.Name, Path: "default/shop/nightly"},
	}
	for _, bucket := range buckets {
		work.Garage = append(work.Garage,
			task.Garage{Source: "demo", S3: login(server, bucket), Buckets: []task.Target{{Name: bucket.Name}}})
	}

	for _, work.Operation = range []task.Operation{task.Backup, task.Verify} {
		f.Must(agent.Run(f.Context(), work, io.Discard))
	}
	return work.Destination.Path
}

// startCountedControllers runs the Garage operator and the backup controller. takeCalls logs their Admin API calls
// since it was last called, and returns their number.
func (f *fixture) startCountedControllers() (takeCalls func() int) {
	var mutex sync.Mutex
	calls := map[string]int{}
	admin := must.Return(url.Parse(f.garage.Admin))(f)
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(request *httputil.ProxyRequest) {
		request.SetURL(admin)
		mutex.Lock()
		defer mutex.Unlock()
		calls[path.Base(request.In.URL.Path)]++
	}})
	f.Cleanup(proxy.Close)

	f.CreateSecret("token", map[string]string{"admin-token": realgarage.Token})
	f.create(f.home, "GarageCluster", "demo", "connectTo: {adminApiEndpoint: %q, s3Endpoint: %q, "+
		"adminTokenSecretRef: {name: token}}", proxy.URL, f.garage.S3)
	garageenv.Run(f.TB, f.ChartUser("holdfast-garage", ""), garageenv.Operator{
		Clusters: &garagecontroller.Reconciler{}, DriftPeriod: 10 * time.Minute,
	})
	f.kubelet = startKubelet(f.TB, f.Client)
	f.runController(f.controllerUser(), nil)
	f.await(f.home, "GarageCluster", "demo", "True")

	return func() (sum int) {
		mutex.Lock()
		defer mutex.Unlock()
		f.Logf("calls: %v", calls)
		for _, count := range calls {
			sum += count
		}
		clear(calls)
		return sum
	}
}
