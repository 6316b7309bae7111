package damage

import (
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/repairplan"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/seqset"
)

// suspect returns a timeline whose replicas have begun at the given sequences for long enough to be reported.
func suspect(a, b, c uint64) (*timeline, v1beta1.DamagedStream) {
	l := newTimeline()
	l.trim(a, b, c)
	l.settle()
	return l, l.cluster.Status.SuspectedStreams[0]
}

func (l *timeline) checkRemoval(server string) wait.Gate {
	return CheckRemoval(l.cluster, l.snapshot().Settled, server).Gate
}

func TestSuspicionBlocksNoRestartAndHasNoWait(t *testing.T) {
	g := gomega.NewWithT(t)
	l := newTimeline()
	l.trim(200, 1, 200)

	for range 6 { // before and after its confirmation
		l.poll(10 * time.Second)
		snap := l.snapshot()
		for _, server := range snap.Known() {
			server.StatefulSet.Spec.VolumeClaimTemplates = make([]corev1.PersistentVolumeClaim, 1)
			g.Expect(CheckStop(snap, server).Blocks()).To(gomega.BeFalse())
			g.Expect(RestartLoss(l.cluster, server.Name)).To(gomega.BeEmpty())
		}

		g.Expect(l.result.Waits(snap, nil)).To(gomega.BeEmpty())
		g.Expect(Unlisted(snap)).To(gomega.BeEmpty())
	}
	g.Expect(l.verdict()).To(gomega.Equal(suspected))
}

func TestOnlyFullerReplicaIsDestroyedOnlyWithConsent(t *testing.T) {
	g := gomega.NewWithT(t)
	l := newTimeline()
	l.trim(1, 200, 200)
	g.Expect(l.checkRemoval("a")).To(gomega.Equal(GateCompared))

	l.settle()
	snap := l.snapshot()
	g.Expect(l.checkRemoval("a")).To(gomega.Equal(GateRepaired))
	g.Expect(CheckStop(snap, snap.Known().Get("a")).Gate).To(gomega.Equal(GateRepaired), "it has no PVC")
	g.Expect(l.checkRemoval("b")).To(gomega.BeZero())

	id := l.cluster.Status.SuspectedStreams[0].ID
	l.cluster.Annotations = map[string]string{v1beta1.AnnotationAcceptKeptReplica: id + ":a"}
	g.Expect(l.checkRemoval("a")).To(gomega.Equal(GateRepaired))
	l.cluster.Annotations[v1beta1.AnnotationAcceptKeptReplica] = id + ":b"
	g.Expect(l.checkRemoval("a")).To(gomega.BeZero())
}

func TestSuspicionBlocksNoReplacementOfALostServer(t *testing.T) {
	l, _ := suspect(200, 1, 200)

	l.servers["b"].isDown = true
	l.settle()

	gomega.NewWithT(t).Expect(l.checkRemoval("b")).To(gomega.BeZero())
}

func TestFullerReplicaLeadsBeforeACopy(t *testing.T) {
	g := gomega.NewWithT(t)
	l, _ := suspect(200, 1, 1)
	g.Expect(l.checkRemoval("b")).To(gomega.Equal(repairplan.GateLeader))

	l.leader = "c"
	g.Expect(l.checkRemoval("b")).To(gomega.BeZero())
}

func TestAcknowledgementEndsASuspicionUntilItGrows(t *testing.T) {
	g := gomega.NewWithT(t)
	l, d := suspect(1, 200, 1)
	accept := SuspicionRemedies(l.cluster, d)[1].Command
	g.Expect(accept).To(gomega.ContainElement(v1beta1.AnnotationAcceptDifference + "=" + d.ID))
	l.cluster.Annotations = map[string]string{v1beta1.AnnotationAcceptDifference: d.ID}

	l.servers["b"].isDown = true
	l.settle()
	g.Expect(l.verdict()).To(gomega.Equal(suspected), "the difference cannot be measured")

	l.servers["b"].isDown = false
	l.settle()
	g.Expect(l.verdict()).To(gomega.Equal(healthy))

	l.trim(1, 201+inFlight, 1)
	l.settle()
	g.Expect(l.verdict()).To(gomega.Equal(suspected))
}

func TestAcknowledgementCoversGapsOnlyIfTheStreamHasThem(t *testing.T) {
	for gaps, want := range map[uint64]string{0: damaged, 10: healthy} {
		l := newTimeline()
		l.trim(1, 200, 1)
		l.leaveGaps(gaps, gaps, gaps)
		l.settle()
		l.cluster.Annotations = map[string]string{v1beta1.AnnotationAcceptDifference: l.result.Streams[0].ID}
		l.settle()

		l.leaveGaps(gaps, gaps+1, gaps)
		l.settle()

		if got := l.verdict(); got != want {
			t.Errorf("with %d gaps: got %s, want %s", gaps, got, want)
		}
	}
}

func TestProofEndsASuspicionAndCannotBeAcknowledged(t *testing.T) {
	for name, prove := range map[string]func(*timeline){
		"a hole": func(l *timeline) { l.leaveGaps(0, 1, 0) },
		"a checksum": func(l *timeline) {
			found := scrub.Stream{StreamID: scrub.StreamID{Name: orders.Stream}, Created: l.created, Damage: "corrupt data"}
			report := scrub.Report{Streams: []scrub.Stream{found}}
			l.cluster.Status.DamagedStreams = AddReport(l.snapshot(), l.result.Streams, "b", report, l.now)
			l.cluster.Status.SuspectedStreams = nil
		},
	} {
		g := gomega.NewWithT(t)
		l, _ := suspect(1, 200, 1)

		prove(l)
		l.settle()
		g.Expect(l.verdict()).To(gomega.Equal(damaged), name)

		l.cluster.Annotations = map[string]string{v1beta1.AnnotationAcceptDifference: l.result.Streams[0].ID}
		l.leaveGaps(0, 0, 0)
		l.settle()
		g.Expect(l.verdict()).To(gomega.Equal(damaged), name)
	}
}

func TestScansProveASuspectedHole(t *testing.T) {
	for letters, isSuspected := range map[string]bool{"t--": false, "t.!": false, "ttt": true} {
		snap, scans := examined(&v1beta1.NatsCluster{}, "t", letters, "t")

		d, _ := Conclude(snap, v1beta1.DamagedStream{GroupReference: orders, Suspected: new(true)}, scans)

		gomega.NewWithT(t).Expect(replicas.IsSuspected(d)).To(gomega.Equal(isSuspected), letters)
	}
}

func TestSuspicionOutlastsItsFullerReplicaUntilAccepted(t *testing.T) {
	g := gomega.NewWithT(t)
	l, d := suspect(200, 1, 200)

	l.servers["b"].process = "new"
	l.trim(200, 200, 200)
	l.settle()
	g.Expect(l.cluster.Status.MessageLoss).To(gomega.BeZero())
	g.Expect(l.cluster.Status.SuspectedStreams).To(gomega.ConsistOf(
		gomega.HaveField("Message", d.Message+"; no replica has the additional messages any more")))
	g.Expect(l.checkRemoval("a")).To(gomega.BeZero())

	l.cluster.Annotations = map[string]string{v1beta1.AnnotationAcceptDifference: d.ID}
	l.settle()
	g.Expect(l.verdict()).To(gomega.Equal(healthy))
}

func TestSuspicionEndsWhenItsMessagesExpire(t *testing.T) {
	l, _ := suspect(200, 1, 200)

	l.trim(300, 300, 300)
	l.settle()

	gomega.NewWithT(t).Expect(l.verdict()).To(gomega.Equal(healthy))
}

func TestSuspicionsCrowdOutNoDamage(t *testing.T) {
	all := make([]v1beta1.DamagedStream, 2*v1beta1.MaxDamagedStreams)
	for i := range all[1:] {
		all[i].Suspected = new(true)
	}

	got := listed(newTimeline().snapshot(), all)

	g := gomega.NewWithT(t)
	g.Expect(replicas.Proven(got)).To(gomega.HaveLen(1))
	g.Expect(got).To(gomega.HaveLen(1 + v1beta1.MaxDamagedStreams))
}

func TestReplicaIsScannedAgainOnceItsDamagedMessagesAreGone(t *testing.T) {
	for first, isOutdated := range map[uint64]bool{10: false, 11: true} {
		g := gomega.NewWithT(t)
		snap, scans := examined(&v1beta1.NatsCluster{}, "!", "", "")
		scans["a"].Sequences.Lost = seqset.Between(10, 10)
		for i := range snap.Settled.Replicas[orders].Replicas { // a purge has overtaken the scans
			snap.Settled.Replicas[orders].Replicas[i].Contents = replicas.Sample(first, 100, 101-first)
		}

		d, _ := Conclude(snap, v1beta1.DamagedStream{GroupReference: orders}, scans)

		g.Expect(NeedsExamination(snap, d)).To(gomega.Equal(isOutdated), "first sequence %d", first)
	}
}

func TestCorruptRecordsOfAnEmptyStreamAreNotScannedForEver(t *testing.T) {
	g := gomega.NewWithT(t)
	snap, scans := examined(&v1beta1.NatsCluster{}, "!", "", "")
	for i := range snap.Settled.Replicas[orders].Replicas {
		snap.Settled.Replicas[orders].Replicas[i].Contents = replicas.Sample(101, 100, 0)
	}

	d, _ := Conclude(snap, v1beta1.DamagedStream{GroupReference: orders}, scans)
	g.Expect(NeedsExamination(snap, d)).To(gomega.BeTrue())

	d, remains := Conclude(snap, d, scans)
	g.Expect(remains).To(gomega.BeTrue())
	g.Expect(NeedsExamination(snap, d)).To(gomega.BeFalse())
}

func TestReplicaIsProtectedAsSoonAsItIsTheOnlyFullerOne(t *testing.T) {
	g := gomega.NewWithT(t)
	l, _ := suspect(1, 1, 200)
	l.leader = "b"
	g.Expect(l.checkRemoval("b")).To(gomega.BeZero())

	l.trim(200, 1, 200)

	snap := l.snapshot()
	g.Expect(l.checkRemoval("b")).To(gomega.Equal(GateCompared))
	g.Expect(CheckStop(snap, snap.Known().Get("b")).Gate).To(gomega.Equal(GateCompared), "it has no PVC")
}

func TestGapInTheOlderMessagesCanBeAccepted(t *testing.T) {
	l, _ := suspect(1, 200, 200)
	l.leaveGaps(1, 0, 0)
	l.settle()

	l.cluster.Annotations = map[string]string{v1beta1.AnnotationAcceptDifference: l.result.Streams[0].ID}
	l.settle()

	gomega.NewWithT(t).Expect(l.verdict()).To(gomega.Equal(healthy))
}

func TestSuspicionWithoutAFullerReplicaEndsWithAPurge(t *testing.T) {
	l, _ := suspect(200, 1, 200)
	l.cluster.Status.SuspectedStreams[0].IntactProcesses = nil

	l.trim(1001, 1001, 1001)
	l.settle()

	gomega.NewWithT(t).Expect(l.verdict()).To(gomega.Equal(healthy))
}

func TestRestartEmptiesTheOnlyFullerMemoryReplicaOnlyWithConsent(t *testing.T) {
	g := gomega.NewWithT(t)
	l := newTimeline()
	l.inMemory = true
	l.trim(1, 200, 200)
	gate := func(check func(observe.Snapshot, observe.Server) wait.Wait, name string) wait.Gate {
		snap := l.snapshot()
		server := snap.Known().Get(name)
		server.StatefulSet.Spec.VolumeClaimTemplates = make([]corev1.PersistentVolumeClaim, 1)
		return check(snap, server).Gate
	}
	g.Expect(gate(CheckStop, "a")).To(gomega.Equal(GateCompared))
	g.Expect(gate(CheckStop, "b")).To(gomega.BeZero())

	l.settle()
	g.Expect(gate(CheckStop, "a")).To(gomega.Equal(GateRepaired))
	g.Expect(MemoryLoss(l.snapshot(), "a")).To(gomega.HaveLen(1))
	g.Expect(gate(CheckStop, "b")).To(gomega.BeZero())
	g.Expect(MemoryLoss(l.snapshot(), "b")).To(gomega.BeEmpty())
	g.Expect(gate(CheckUrgentStop, "a")).To(gomega.BeZero(), "a revocation")
	g.Expect(RestartLoss(l.cluster, "a")).To(gomega.BeEmpty(), "an eviction")

	l.cluster.Annotations = map[string]string{v1beta1.AnnotationAcceptKeptReplica: l.result.Streams[0].ID + ":b"}
	g.Expect(gate(CheckStop, "a")).To(gomega.BeZero())
}
