//go:build integration

package natscluster

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
	"github.com/holdfast-dev/holdfast/test/integration/env"
)

// indexPause is longer than any pause between two reads, and shorter than that between two polls of an index.
const indexPause = 4 * time.Second

// A scanRecord describes one scan of a sidecar.
type scanRecord struct {
	server  string
	request scrub.Request
	// read is the last read before the scan waited for an index. ended is zero while it runs.
	started, read, ended time.Time
}

func (r scanRecord) isRunning() bool     { return r.ended.IsZero() }
func (r scanRecord) isExamination() bool { return len(r.request.Streams) > 0 && !r.isComparison() }
func (r scanRecord) isComparison() bool  { return r.request.OnlyOutlines || len(r.request.Outlines) > 0 }

type scanLog struct {
	mu      sync.Mutex
	records []scanRecord
}

// recording returns a ScanFunc that adds each scan to the log.
func (l *scanLog) recording(server string, scan agent.ScanFunc) agent.ScanFunc {
	return func(ctx context.Context, request scrub.Request, onProgress func(scrub.Progress)) (scrub.Report, error) {
		l.mu.Lock()
		i := len(l.records)
		l.records = append(l.records, scanRecord{server: server, request: request, started: time.Now()})
		l.mu.Unlock()

		report, err := scan(ctx, request, func(progress scrub.Progress) {
			l.mu.Lock()
			if last := l.records[i].read; last.IsZero() || time.Since(last) < indexPause {
				l.records[i].read = time.Now()
			}
			l.mu.Unlock()
			onProgress(progress)
		})

		l.mu.Lock()
		defer l.mu.Unlock()
		l.records[i].ended = time.Now()
		return report, err
	}
}

func (l *scanLog) all() []scanRecord {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.records)
}

// running returns the servers of the running scans.
func (l *scanLog) running() []string { return serversOf(lists.Filter(l.all(), scanRecord.isRunning)) }

func serversOf(scans []scanRecord) []string {
	return lists.Map(scans, func(r scanRecord) string { return r.server })
}

// untilPosition returns the first published position of a gate that has the form "DONE of TOTAL". Earlier ones
// must have no numbers.
func (l *lab) untilPosition(gate string) (done, total resource.Quantity) {
	l.Helper()
	var position string
	l.until("demo", "measured", func(c *v1beta1.NatsCluster) bool {
		for _, w := range c.Status.Waits {
			if w.Gate == gate && w.Progress != nil {
				position = w.Progress.Position
			}
		}
		l.Expect(position).To(gomega.MatchRegexp(`^(|its start|.+ of .+)$`))
		return strings.Contains(position, " of ")
	})

	first, second, _ := strings.Cut(position, " of ")
	asQuantity := strings.NewReplacer(" ", "", "B", "")
	return resource.MustParse(asQuantity.Replace(first)), resource.MustParse(asQuantity.Replace(second))
}

// The servers share one Kubernetes node, so each scan would take over five minutes.
func TestScansBeforeAReplacementRunTogetherAndCanBeCancelled(t *testing.T) {
	const count = 6000
	l := startDisksUnder(t, count, "", scrubbing)
	l.change("demo", func(spec *v1beta1.NatsClusterSpec) { spec.Verification.MebibytesPerSecond = 1 })
	l.untilSteady("demo")

	l.annotate(v1beta1.AnnotationReplaceServer, "demo-2")
	l.untilGate("Replacement", "ReplicasVerified")
	l.Eventually(l.scans.running).Should(gomega.ConsistOf(trio))
	for _, scan := range l.scans.all() {
		l.Expect(scan.request.BytesPerSecond).To(gomega.BeEquivalentTo((1 << 20) / 3))
	}
	l.Eventually(func() string {
		return env.Get(l, "demo", &policyv1.PodDisruptionBudget{}).Spec.MaxUnavailable.String()
	}).Should(gomega.Equal("1"))

	t.Log("The scans continue across a restart of the operator, and their position is true.")
	l.stopControllers()
	l.stopControllers = l.startController(scrubbing)
	done, total := l.untilPosition("ReplicasVerified")
	l.Expect(done.Value()).To(gomega.BeNumerically(">", 0))
	l.Expect(done.Value()).To(gomega.BeNumerically("<", total.Value()))
	l.Expect(total.Value()).To(gomega.BeNumerically("~", 3*count*20_000, 5<<20))
	l.Expect(serversOf(l.scans.all())).To(gomega.ConsistOf(trio))

	t.Log("A server that restarts is scanned again, and the others keep their progress.")
	from := l.mark()
	l.delete(env.Get(l, "demo-1-0", &corev1.Pod{}))
	l.Eventually(func() bool { return l.readySince(from, "demo-1") }).Should(gomega.BeTrue())
	l.Eventually(func() []string { return serversOf(l.scans.all()[3:]) }).Should(gomega.ContainElement("demo-1"))
	l.Expect(serversOf(l.scans.all()[3:])).To(gomega.HaveEach("demo-1"))

	l.untilGate("Replacement", "ReplicasVerified")
	l.Expect(l.plugin("replace demo-2 --cancel --timeout=2m")).To(gomega.HavePrefix("exit 0"))
	cancelled := l.until("demo", "cancelled", func(c *v1beta1.NatsCluster) bool {
		return len(c.Status.RemovalScans.Servers) == 0 && c.Status.Verification.Current == nil
	})
	l.Expect(cancelled.Status.Removals).To(gomega.BeEmpty())
	l.Expect(cancelled.Status.Servers).To(gomega.HaveLen(len(trio)))
	l.Eventually(l.scans.running).ShouldNot(gomega.ContainElement(gomega.BeElementOf("demo-0", "demo-2")))
}

// ageExamination makes the last examination too old for a repair to rely on.
func (l *disks) ageExamination() {
	l.stopControllers()
	cluster := l.cluster("demo")
	for i := range cluster.Status.DamagedStreams {
		cluster.Status.DamagedStreams[i].ExaminedAt.Time = time.Now().Add(-time.Hour)
	}
	l.Must(l.Client.Status().Update(l.Context(), cluster))
	l.stopControllers = l.startController(scrubbing)
}
