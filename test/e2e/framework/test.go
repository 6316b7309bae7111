//go:build linux

package framework

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// Test is a running e2e test with its own namespace, on a cluster where the operator is installed.
type Test struct {
	*testing.T
	*Env
	System    System
	Namespace string
	ctx       context.Context
}

// Context is canceled when the test ends or is interrupted.
func (f *Test) Context() context.Context { return f.ctx }

// In returns a copy of the test that operates in another namespace.
func (f *Test) In(namespace string) *Test {
	there := *f
	there.Namespace = namespace
	return &there
}

// Beside returns a test of a second system, in a namespace of its own. The caller installs that system.
func (f *Test) Beside(system System) *Test {
	f.Helper()
	return f.newTest(runCtx, f.T, system, false)
}

// newTest creates the test's namespace. After the test, it logs diagnostics on failure and deletes the namespace.
func (e *Env) newTest(ctx context.Context, t *testing.T, system System, concurrent bool) *Test {
	t.Helper()
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{GenerateName: system.Name + "-"}}
	if err := e.CreateNamespace(ctx, namespace); err != nil {
		t.Fatal(err)
	}
	testCtx, cancel := context.WithCancel(ctx)
	t.Cleanup(func() {
		cancel()
		if ctx.Err() != nil {
			return // interrupted: the cluster is about to be removed
		}
		ctx, stop := context.WithTimeout(ctx, 8*time.Minute)
		defer stop()
		if t.Failed() {
			e.logDiagnostics(ctx, t, system, namespace.Name)
		}

		// The short tier runs one test per cluster. After a failure a node may be down, which would block deletion.
		// A concurrent test leaves the nodes running, and its load would slow down the tests that follow.
		if !tier.Full() || t.Failed() && !concurrent || e.disposable {
			return
		}
		if err := e.removeNamespace(ctx, system, namespace); err != nil {
			t.Error(err)
		}
	})
	return &Test{T: t, Env: e, System: system, Namespace: namespace.Name, ctx: testCtx}
}

// ApplyManifest applies a file from the package's testdata directory. replace is passed to Env.Apply.
func (f *Test) ApplyManifest(name string, replace ...string) {
	f.Helper()
	f.Must(f.Apply(f.Context(), f.Namespace, os.DirFS("testdata"), name, replace...))
}

// removeNamespace deletes the servers first. If Pods remain, the namespace controller waits half of their grace period
// before it checks again, which takes minutes.
func (e *Env) removeNamespace(ctx context.Context, system System, namespace *corev1.Namespace) error {
	if err := e.DeleteClusters(ctx, system, namespace.Name); err != nil {
		return err
	}
	if err := e.DeleteNamespace(ctx, namespace.Name); client.IgnoreNotFound(err) != nil { // the test may have deleted it
		return err
	}
	return Until(ctx, 7*time.Minute, "namespace "+namespace.Name+" to be gone", func(ctx context.Context) (bool, string) {
		err := e.Client.Get(ctx, client.ObjectKeyFromObject(namespace), namespace)
		return apierrors.IsNotFound(err), fmt.Sprint(namespace.Status.Conditions)
	})
}

func (e *Env) logDiagnostics(ctx context.Context, t *testing.T, system System, namespace string) {
	t.Helper()
	for _, args := range []string{
		"get " + system.kinds + ",statefulsets,pods,pvc,events -n " + namespace + " -o wide",
		"describe " + system.kinds + " -n " + namespace,
		"logs -n " + Namespace + " -l app.kubernetes.io/instance=" + system.Release + " -c controller --tail=60 --prefix",
		"get nodes,pods -A -o wide",
	} {
		out, err := e.Kubectl(ctx, strings.Fields(args)...)
		t.Logf("kubectl %s\n%s%v", args, out, err)
	}
}

// Must fails the test immediately if err is not nil.
func (f *Test) Must(err error) {
	f.Helper()
	must.Succeed(f, err)
}

// Create applies a manifest from testdata and waits until the NatsCluster "demo" is up to date.
func (f *Test) Create(manifest string) *v1beta1.NatsCluster {
	f.Helper()
	f.ApplyManifest(manifest)
	return f.UpToDate(3 * time.Minute)
}

// UpToDate waits until the NatsCluster demo is up to date.
func (f *Test) UpToDate(within time.Duration) *v1beta1.NatsCluster {
	f.Helper()
	cluster, err := f.UntilCluster(f.Context(), within, f.Namespace, "demo", "up to date", UpToDate)
	f.Must(err)
	return cluster
}

// StartLoad starts the load generator. The rate is lower than in the demo, because tests run in parallel.
func (f *Test) StartLoad(cluster *v1beta1.NatsCluster) *ledger.Client {
	f.Helper()
	load, err := f.StartLedger(f.Context(), f.Namespace, cluster.Status.Endpoints.Client, "--rate=3")
	f.Must(err)
	return load
}

// ExpectLoadIntact stops the load generator and fails the test if it found any fault other than the tolerated kinds.
func (f *Test) ExpectLoadIntact(load *ledger.Client, tolerated ...ledger.Kind) ledger.Report {
	f.Helper()
	report, err := load.Finish(f.Context())
	f.Must(err)
	judged := report
	judged.Faults = maps.Clone(report.Faults)

	for _, kind := range tolerated {
		f.Logf("%d %s, which this test tolerates", report.Faults[kind], kind)
		delete(judged.Faults, kind)
	}
	if reasons := ledger.Judge(judged); len(reasons) > 0 {
		f.Errorf("data verification failed: %v\n%+v", reasons, report.Findings)
	}

	for _, change := range report.Changes {
		f.Logf("%s: %d acknowledged in %.0f s, longest gap %d ms, p99 %d ms; %d lost and %d duplicated in total",
			change.Name, change.Acknowledged,
			change.Seconds, change.Gaps.LongestMillis, change.Gaps.P99Millis, report.Faults[ledger.Lost],
			report.Faults[ledger.Doubled]+report.Faults[ledger.Repeated])
	}

	for _, name := range []string{ledger.AbortedOverwrites, ledger.LostToOverwrites} {
		if count := report.Count(name); count > 0 {
			f.Logf("%s: %d", name, count)
		}
	}
	return report
}

// Running returns the processes of the NatsCluster "demo" by server name.
func (f *Test) Running() map[string]Process {
	f.Helper()
	processes, err := f.Processes(f.Context(), f.Namespace, "demo")
	f.Must(err)
	return processes
}

// ExpectRestarted checks that exactly the named servers have restarted since before was recorded.
func (f *Test) ExpectRestarted(before map[string]Process, servers ...string) {
	f.Helper()
	now := f.Running()
	for name, old := range before {
		renewed := now[name].ID != old.ID && now[name].Start.After(old.Start)
		if renewed != slices.Contains(servers, name) {
			f.Errorf("%s: process %s since %s, before %s since %s", name, now[name].ID, now[name].Start, old.ID, old.Start)
		}
	}
}
