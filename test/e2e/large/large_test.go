//go:build linux && e2e

// Package large_test measures what Holdfast costs servers of the sizes that users report. It needs root.
package large_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/cluster"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

const (
	// namespace is the one that the samples name, and members is the size of their clusters.
	namespace = metav1.NamespaceDefault
	members   = 3
	// patience limits each operation.
	patience = 90 * time.Minute
)

// BenchmarkLarge takes each system through its routine operations, with the default sidecars and limits.
func BenchmarkLarge(b *testing.B) {
	b.Run("nats", measureNATS)
	b.Run("garage", measureGarage)
}

// scaled applies HOLDFAST_BENCH_PERCENT.
func scaled(count int) int {
	percent := must.Get(strconv.Atoi(cmp.Or(os.Getenv("HOLDFAST_BENCH_PERCENT"), "100")))
	return max(count*percent/100, 1)
}

// A subject describes the cluster under test.
type subject struct {
	// cluster has its type and name, which is also that of its client Service.
	cluster client.Object
	// label has that name on its Pods, and container runs the server.
	label, container string
	// A scrape of metricsPort fails unless it has that series. An exporter omits what it could not read.
	metricsPort, series string
}

// A fixture is a Kubernetes cluster with one system and the backup controller.
type fixture struct {
	*testing.B
	subject

	ctx    context.Context
	env    *framework.Env
	web    *http.Client
	plugin func(context.Context, ...string) *exec.Cmd
}

func start(b *testing.B, system framework.System, s subject) *fixture {
	b.Helper()
	ctx, stop := signal.NotifyContext(b.Context(), os.Interrupt, syscall.SIGTERM)
	b.Cleanup(stop)
	name := "bench-large-" + system.Name
	b.Cleanup(func() { must.Succeed(b, framework.Down(name)) })

	env := must.Return(framework.Up(ctx, cluster.Config{Name: name, Nodes: 1, Progress: os.Stdout}, system))(b)
	must.Succeed(b, env.Use(ctx, system))
	must.Succeed(b, env.Use(ctx, framework.Backup()))
	return &fixture{
		B: b, subject: s, ctx: ctx, env: env,
		web:    &http.Client{Transport: &http.Transport{DialContext: env.Cluster.Dial, MaxIdleConnsPerHost: fillers}},
		plugin: must.Return(env.BuildPlugin(ctx, b.TempDir()))(b),
	}
}

func newToolbox(b *testing.B) *toolbox.Box {
	b.Helper()
	return must.Return(toolbox.New(".", os.Stdout))(b)
}

// report also prints the metric, because a benchmark that fails later reports none.
func (f *fixture) report(value float64, unit string) {
	fmt.Fprintf(os.Stdout, "%s %s: %.4g\n", time.Now().Format(time.TimeOnly), unit, value)
	f.ReportMetric(value, unit)
}

// stage reports the duration of one part of the run. After a failure the next still runs, to reuse the filled servers.
func (f *fixture) stage(name string, run func() error) {
	f.Helper()
	begun := time.Now()
	if err := run(); err != nil {
		f.Errorf("%s: %v", name, err)
		return
	}
	f.report(time.Since(begun).Seconds(), name+"-s")
}

// every calls step periodically until the returned function is called, or the benchmark ends.
func (f *fixture) every(period time.Duration, step func()) (stop func()) {
	ctx, cancel := context.WithCancel(f.ctx)
	var running sync.WaitGroup
	running.Go(func() { wait.NonSlidingUntil(step, period, ctx.Done()) })

	stop = func() {
		cancel()
		running.Wait()
	}
	f.Cleanup(stop)
	return stop
}

// fillers is the number of concurrent requests that fill a cluster.
const fillers = 8

// forEach calls do concurrently with the numbers below count, until a call fails.
func forEach(ctx context.Context, count int, do func(i int) error) error {
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(fillers)
	for i := 0; i < count && running.Err() == nil; i++ {
		group.Go(func() error { return do(i) })
	}
	return errors.Join(group.Wait(), ctx.Err())
}

func (f *fixture) applySample(name string) {
	f.Helper()
	must.Succeed(f, f.env.Apply(f.ctx, namespace, os.DirFS(f.env.Box.Root), "config/samples/"+name))
}

func (f *fixture) kubectl(line string) error {
	_, err := f.env.Kubectl(f.ctx, strings.Fields(line)...)
	return err
}

func (f *fixture) holdfast(args ...string) error {
	ctx, cancel := context.WithTimeout(f.ctx, patience)
	defer cancel()
	command := f.plugin(ctx, args...)
	command.Stdout = os.Stdout
	command.Stderr = os.Stdout
	return command.Run()
}

func (f *fixture) serviceAddress(port string) string {
	return f.cluster.GetName() + "." + namespace + ".svc.cluster.local:" + port
}

// backUp creates a schedule with the source, and takes its first backup.
func (f *fixture) backUp(schedule, source string) error {
	err := f.env.Apply(f.ctx, namespace, os.DirFS("testdata"), "schedule.yaml", "$NAME", schedule, "$SOURCE", source)
	if err != nil {
		return err
	}
	return f.holdfast("backup", schedule)
}

// rollOut compares a rolling restart with the time in which a server was not ready.
func (f *fixture) rollOut() error {
	begun := time.Now()
	stop := f.timeWhile(func() bool { return len(f.readyServers()) < members })
	err := f.holdfast("restart", f.cluster.GetName(), "--yes")
	own := stop()
	f.report(time.Since(begun).Seconds()/own.Seconds(), "rollout/servers")
	return err
}

// compareSteadyState compares the servers' CPU time with the operators running and stopped.
func (f *fixture) compareSteadyState() error {
	const (
		fullWindow = 6 * time.Minute // several of the slowest polls
		operators  = " deployments --all -n " + framework.Namespace
	)
	window := max(time.Duration(scaled(int(fullWindow))), time.Minute)

	managed := f.serverCPUOver(window)
	if err := f.kubectl("scale --replicas=0" + operators); err != nil {
		return err
	}
	bare := f.serverCPUOver(window)
	f.report(bare.Seconds()/window.Seconds(), "bare-cores")
	f.report(managed.Seconds()/bare.Seconds(), "cpu/bare")

	if err := f.kubectl("scale --replicas=1" + operators); err != nil {
		return err
	}
	return f.kubectl("wait --for=jsonpath={.status.readyReplicas}=1 --timeout=10m" + operators)
}

func (f *fixture) expectLoadIntact(load *ledger.Client) {
	f.Helper()
	report := must.Return(load.Finish(f.ctx))(f)
	f.report(float64(report.Acknowledged), "acknowledged")
	f.report(float64(report.Faults[ledger.Lost]), "lost")
	if reasons := ledger.Judge(report); len(reasons) > 0 {
		f.Errorf("data verification failed: %v\n%+v", reasons, report.Findings)
	}
}
