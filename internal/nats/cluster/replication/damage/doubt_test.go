package damage

import (
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/excuse"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/seqset"
)

func podWithSidecar() *corev1.Pod {
	pod := &corev1.Pod{}
	pod.OwnerReferences = []metav1.OwnerReference{{Controller: new(true)}}
	pod.Spec.Containers = []corev1.Container{{Name: agent.Command, Image: "i"}}
	pod.Status.PodIP = "127.0.0.1"
	return pod
}

func (l *timeline) tolerance() replicas.Tolerance {
	return replicas.Tolerances(l.result.Tolerated)[orders]
}

func TestComparisonDecidesADifferenceWithoutAKnownCause(t *testing.T) {
	for name, tc := range map[string]struct {
		events func(*timeline)
		want   string
	}{
		"it passes": {want: healthy, events: func(l *timeline) { l.tracker.Resolve(orders, "b", scrub.Surplus{}) }},
		"it fails": {want: suspected, events: func(l *timeline) {
			l.tracker.Resolve(orders, "b", scrub.Surplus{Unknown: "no reply"})
		}},
		"it never ends": {want: suspected, events: func(*timeline) {}},
		"it passes late": {want: healthy, events: func(l *timeline) {
			l.poll(maxDoubt)
			l.settle()
			l.tracker.Resolve(orders, "b", scrub.Surplus{})
		}},
		"a block is dropped meanwhile": {want: suspected, events: func(l *timeline) {
			l.trim(1, 500, 1)
			l.settle()
			l.tracker.Resolve(orders, "b", scrub.Surplus{})
		}},
	} {
		g := gomega.NewWithT(t)
		l := newTimeline()
		l.hasSidecars = true
		l.trim(1, 200, 1)
		l.settle()
		g.Expect(l.verdict()).To(gomega.Equal(healthy))
		g.Expect(l.tracker.Doubted("b")).To(gomega.ConsistOf(orders))
		g.Expect(l.checkRemoval("a")).To(gomega.Equal(GateCompared))

		tc.events(l)
		l.settle()
		l.poll(maxDoubt)
		l.settle()

		g.Expect(l.verdict()).To(gomega.Equal(tc.want), name)
	}
}

func TestHoleInMostReplicasIsDamageUnlessTheirComparisonsPass(t *testing.T) {
	lost := scrub.Surplus{Messages: 200}
	for name, tc := range map[string]struct {
		results map[string]scrub.Surplus
		want    string
	}{
		"both pass":                {results: map[string]scrub.Surplus{"a": {}, "b": {}}, want: healthy},
		"one has copied the other": {results: map[string]scrub.Surplus{"a": lost, "b": {}}, want: damaged},
		"one cannot be compared":   {results: map[string]scrub.Surplus{"a": {Unknown: "no reply"}, "b": {}}, want: damaged},
		"one never ends":           {results: map[string]scrub.Surplus{"b": {}}, want: damaged},
	} {
		g := gomega.NewWithT(t)
		l := newTimeline()
		l.hasSidecars = true
		l.leaveGaps(200, 200, 0)
		l.settle()
		g.Expect(l.verdict()).To(gomega.Equal(healthy))
		g.Expect(l.checkRemoval("c")).To(gomega.Equal(GateCompared))

		for server, result := range tc.results {
			l.tracker.Resolve(orders, server, result)
		}
		l.settle()
		l.poll(maxDoubt)
		l.settle()

		g.Expect(l.verdict()).To(gomega.Equal(tc.want), name)
		g.Expect(l.tolerance().Former.Until == l.last).To(gomega.Equal(tc.want == healthy), name)
	}
}

func TestHoleInOneReplicaWaitsForNoComparison(t *testing.T) {
	l := newTimeline()
	l.hasSidecars = true
	l.leaveGaps(0, 200, 0)

	l.settle()

	gomega.NewWithT(t).Expect(l.verdict()).To(gomega.Equal(damaged))
}

func TestLossThatTheCountsHideStaysUntilItIsAccepted(t *testing.T) {
	g := gomega.NewWithT(t)
	l := newTimeline()
	l.rules = bucket(1)
	l.leaveGaps(100, 100, 100)
	lost := scrub.Surplus{StreamID: scrub.StreamID{Name: orders.Stream}, Messages: 30, Sequences: "1-30"}
	lost.Span = seqset.Range{First: 1, Last: 30}

	l.cluster.Status.SuspectedStreams = AddMissing(l.snapshot(), nil, "b", lost, l.now)
	l.settle()
	g.Expect(l.verdict()).To(gomega.Equal(suspected))
	g.Expect(l.result.Streams[0].Damaged).To(gomega.ConsistOf("b"))

	l.cluster.Annotations = map[string]string{v1beta1.AnnotationAcceptDifference: l.result.Streams[0].ID}
	l.settle()
	g.Expect(l.verdict()).To(gomega.Equal(healthy))
	g.Expect(l.tolerance().Accepted).To(gomega.Equal(lost.Span))
}

func TestFormerRulesAreRecordedUntilTheirMessagesAreGone(t *testing.T) {
	interest := replicas.Rules{Digest: 1, LeaveGaps: true, FollowConsumers: true}
	for name, tc := range map[string]struct {
		before, after replicas.Rules
		want          excuse.Former
	}{
		"raised history":  {before: bucket(1), after: bucket(5), want: excuse.Former{Until: 1000, PerSubject: 1}},
		"lowered history": {before: bucket(5), after: bucket(1)},
		"from Interest":   {before: interest, want: excuse.Former{Until: 1000, Interest: true}},
		"to Interest":     {after: interest},
	} {
		g := gomega.NewWithT(t)
		l := newTimeline()
		l.leaveGaps(100, 100, 100)
		l.rules = tc.before
		l.settle()
		l.rules = tc.after
		l.settle()

		l.tracker = &Tracker{}
		l.last = 2000
		l.settle()
		g.Expect(l.tolerance().Former).To(gomega.Equal(tc.want), name)

		l.trim(1001, 1001, 1001)
		l.settle()
		g.Expect(l.result.Tolerated).To(gomega.BeEmpty(), name)
	}
}

func TestLostBeginningIsOutdatedOnlyOnceNoReplicaHasIt(t *testing.T) {
	g := gomega.NewWithT(t)
	l, d := suspect(1, 200, 1)
	d.Scans = []v1beta1.ReplicaScan{{Server: "b", Damage: "lost sequence 1-199", LastSequence: 199}}
	g.Expect(outdatedScans(l.snapshot(), d)).To(gomega.BeEmpty())

	l.trim(200, 200, 200)
	g.Expect(outdatedScans(l.snapshot(), d)).To(gomega.HaveLen(1))
}
