//go:build integration

package natscluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	poll "k8s.io/apimachinery/pkg/util/wait"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/ledgerproc"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

// These benchmarks time operations beside clients with the habits of real applications. They log each change of what
// the cluster waits for.

const (
	// readmission is how long NATS keeps a removed server from joining again.
	readmission = 5 * time.Minute
	// operationTimeout is far beyond every goal.
	operationTimeout = 25 * time.Minute
	// warmUpEdits is the number of edits that the clients make first, however long they rest.
	warmUpEdits = 3
)

// startInUse returns three servers, each on its own Node, whose clients are running.
func startInUse(b *testing.B, ledgerFlags ...string) (*disks, *ledgerproc.Ledger) {
	b.Helper()
	program := ledgerproc.Build(b)
	l := &disks{lab: startOnThreeNodes(b, scrubbing, withJetStream("demo", 3))}
	l.SetDefaultEventuallyTimeout(operationTimeout)

	load := l.startHabits(program, ledgerFlags...)
	l.Eventually(load.Count).WithArguments("edits").Should(gomega.BeNumerically(">=", warmUpEdits))
	return l, load
}

// timeUntil returns when the cluster first satisfies isDone, and prints its waits until then.
func (l *lab) timeUntil(what string, isDone func(*v1beta1.NatsCluster) bool) time.Time {
	l.Helper()
	begin := time.Now()
	var last []string
	l.until("demo", what, func(c *v1beta1.NatsCluster) bool {
		waits := lists.Map(c.Status.Waits, func(w common.Wait) string { return w.Operation + "/" + w.Step + "/" + w.Gate })
		if !slices.Equal(waits, last) {
			l.Logf("%4.0f s %v", time.Since(begin).Seconds(), waits)
		}
		last = waits

		for _, w := range c.Status.Waits {
			if w.NeedsUser && w.Operation != damage.Operation {
				l.Fatalf("%s needs the user at %s: %s", w.Operation, w.Gate, w.Cause)
			}
		}
		return isDone(c)
	})
	return time.Now()
}

// BenchmarkNATSReplace replaces one of three servers with about 70 MiB each, which needs a spare. The clients keep
// their streams' settings, because ten minutes of random edits run into the defects in docs/reference/nats-limits.md.
func BenchmarkNATSReplace(b *testing.B) {
	l, load := startInUse(b, "--rest=240h")
	const count = 3500
	l.addStream("archive", 3, count)

	begin := time.Now()
	l.annotate(v1beta1.AnnotationReplaceServer, "demo-1")
	l.timeUntil("spared", func(c *v1beta1.NatsCluster) bool { return c.Status.SpareServer != "" })
	end := l.timeUntil("replaced", func(c *v1beta1.NatsCluster) bool {
		return len(c.Status.Removals) == 0 && c.Status.SpareServer == "" && len(c.Status.Servers) == len(trio)
	})

	b.ReportMetric(end.Sub(begin).Seconds(), "replace-s")
	b.ReportMetric(float64(end.Sub(begin))/float64(readmission), "replace/readmission")
	b.ReportMetric(float64(len(slices.DeleteFunc(l.scans.all(), scanRecord.isComparison))), "scans")
	b.ReportMetric(float64(lists.Count(l.scans.all(), scanRecord.isComparison)), "searches")

	load.ExpectIntact()
	l.use(func(js jetstream.JetStream) error {
		return realnats.ReadReplicas(b.Context(), js, "archive", count, trio...)
	})
}

// BenchmarkNATSRemovalScans compares the scans before a replacement with that of one server, with 2 GB on each, or
// 100 MB with -short. The ratio leaves out the time in which the scans only wait for an index. It includes the
// comparisons that follow them, which after-s shows.
func BenchmarkNATSRemovalScans(b *testing.B) {
	l, load := startInUse(b)
	count := 100_000
	if testing.Short() {
		count = 5000
	}
	l.addLargeStream("archive", count)
	alone := l.timeOneScan("demo-0")

	begin := time.Now()
	l.annotate(v1beta1.AnnotationReplaceServer, "demo-1")
	end := l.timeUntil("spared", func(c *v1beta1.NatsCluster) bool { return c.Status.SpareServer != "" })

	scans := slices.DeleteFunc(l.scans.all()[1:], scanRecord.isComparison)
	l.Expect(serversOf(scans)).To(gomega.ContainElements(trio))
	lastRead := slices.MaxFunc(scans, func(x, y scanRecord) int { return x.read.Compare(y.read) }).read
	lastEnd := slices.MaxFunc(scans, func(x, y scanRecord) int { return x.ended.Compare(y.ended) }).ended
	indexWait := lastEnd.Sub(lastRead)

	b.ReportMetric(alone.Seconds(), "one-s")
	b.ReportMetric(indexWait.Seconds(), "index-s")
	b.ReportMetric(end.Sub(lastEnd).Seconds(), "after-s")
	b.ReportMetric(float64(end.Sub(begin)-indexWait)/float64(alone), "all/one")
	load.ExpectIntact()
}

// addLargeStream is like addStream with three replicas, but is faster, and stores the messages in any order.
func (l *disks) addLargeStream(name string, count int) {
	const publishers = 50
	l.addStream(name, 3, 0)
	l.use(func(js jetstream.JetStream) error {
		errs := make([]error, publishers)
		var all sync.WaitGroup
		for i := range errs {
			all.Go(func() { errs[i] = realnats.Publish(l.Context(), js, name, 1, count/publishers) })
		}
		all.Wait()
		return errors.Join(errs...)
	})
}

// timeOneScan returns how long the server's sidecar reads its files at the default rate.
func (l *lab) timeOneScan(server string) time.Duration {
	pod := env.Get(l, server+"-0", &corev1.Pod{})
	sidecar := agent.Client{Transport: sidecars{l}, URL: "http://" + pod.Status.PodIP, Token: string(pod.UID)}
	_, err := sidecar.Ensure(l.Context(), agent.Move,
		scrub.Request{ID: "alone", BytesPerSecond: v1beta1.DefaultVerificationRate << 20})
	l.Must(err)

	hasRead := func(r scanRecord) bool { return !r.read.IsZero() && time.Since(r.read) > indexPause }
	l.Eventually(l.scans.all).Should(gomega.HaveExactElements(gomega.Satisfy(hasRead)))
	l.Must(sidecar.Stop(l.Context(), agent.Move))

	scan := l.scans.all()[0]
	return scan.read.Sub(scan.started)
}

// BenchmarkNATSRepair repairs a changed bit in a busy stream of 24 MiB with one message per subject, as in a bucket.
// The user requests the repair as soon as the status names it.
func BenchmarkNATSRepair(b *testing.B) {
	l, load := startInUse(b)
	const keys = 1250
	js, disconnect := connect(b, l.clientURL(trio...))
	defer disconnect()
	l.ok(realnats.CreateStream(b.Context(), js,
		jetstream.StreamConfig{Name: "orders", Subjects: []string{"orders.>"}, Replicas: 3, MaxMsgsPerSubject: 1}))
	for i := 1; i <= keys; i++ {
		l.ok(js.Publish(b.Context(), fmt.Sprint("orders.", i), realnats.Payload(i)))
	}

	ctx, stopWriter := context.WithCancel(b.Context())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stopWriter()
	writer.Go(func() {
		poll.UntilWithContext(ctx, func(ctx context.Context) {
			_, _ = js.Publish(ctx, "orders.busy", realnats.Payload(0)) // it fails during an election
		}, 50*time.Millisecond)
	})

	l.flipAndVerify("demo-0", "1")
	found := l.timeUntil("damaged", func(c *v1beta1.NatsCluster) bool { return len(c.Status.DamagedStreams) > 0 })
	l.timeUntil("examined", func(c *v1beta1.NatsCluster) bool {
		return slices.ContainsFunc(c.Status.Waits, func(w common.Wait) bool { return w.Gate == "ReplicasRepaired" })
	})
	l.follow("")
	l.timeUntil("repaired", isRepaired)
	l.Eventually(l.plugin).WithArguments("status demo").WithPolling(time.Second).
		Should(gomega.MatchRegexp(`(?m)^\s+Healthy\s`))

	b.ReportMetric(time.Since(found).Seconds(), "healthy-s")
	examinations := lists.Count(l.scans.all(), scanRecord.isExamination) / len(trio)
	b.ReportMetric(float64(examinations), "examinations")

	load.ExpectIntact()
	stopWriter()
	l.use(func(js jetstream.JetStream) error {
		stream, err := realnats.Lead(b.Context(), js, "orders", "demo-0")
		l.ok(nil, err)
		for i := 1; i <= keys; i++ {
			l.Expect(stream.GetMsg(b.Context(), uint64(i))).To(gomega.HaveField("Data", realnats.Payload(i)))
		}
		return nil
	})
}
