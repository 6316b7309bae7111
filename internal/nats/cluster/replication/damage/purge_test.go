package damage

import (
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/repairplan"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
)

// unlimited returns a timeline of a stream without limits, whose replicas have been seen to agree.
func unlimited() *timeline {
	l := newTimeline()
	l.rules = replicas.Rules{}
	l.hasSidecars = true
	l.settle()
	return l
}

func (l *timeline) crash(servers ...string) {
	for _, server := range servers {
		l.servers[server].process += "+"
	}
}

// passComparisons ends each open comparison of sequences without a finding.
func (l *timeline) passComparisons() {
	l.settle()
	for server := range l.servers {
		for _, id := range l.tracker.Doubted(server) {
			l.tracker.Resolve(id, server, scrub.Surplus{})
		}
	}
	l.settle()
}

func TestPurgedMessagesThatACrashBringsBackAreReported(t *testing.T) {
	for name, tc := range map[string]struct {
		events func(*timeline)
		// want has the servers that are reported for a missed purge.
		want []string
	}{
		"the purge was observed": {want: []string{"b"}, events: func(l *timeline) {
			l.trim(900, 900, 900)
			l.settle()
			l.crash("b")
			l.trim(900, 1, 900)
		}},
		"the crash follows at once": {want: []string{"b"}, events: func(l *timeline) {
			l.crash("b")
			l.trim(900, 1, 900)
		}},
		"the stream is first observed after the crash": {want: []string{"b"}, events: func(l *timeline) {
			l.created = l.now
			l.crash("b")
			l.servers["b"].exitCode = 137
			l.servers["a"].uptime = time.Hour
			l.servers["c"].uptime = time.Hour
			l.trim(900, 1, 900)
		}},
		"the Pod of a dead Node is deleted": {want: []string{"b"}, events: func(l *timeline) {
			l.servers["b"].isDown = true
			l.poll(time.Minute)
			l.cluster.Status.Rollout = &v1beta1.RolloutStatus{Current: "b"}
			l.poll(time.Second)
			l.cluster.Status.Rollout = nil
			l.servers["b"].isDown = false
			l.crash("b")
			l.trim(900, 1, 900)
		}},
		"a purge of one subject": {want: []string{"b"}, events: func(l *timeline) {
			l.crash("b")
			l.leaveGaps(50, 0, 50)
		}},
		"two servers crash": {want: []string{"b", "c"}, events: func(l *timeline) {
			l.crash("b", "c")
			l.trim(900, 1, 1)
		}},
		"a limit that removed nothing has changed": {want: []string{"b"}, events: func(l *timeline) {
			l.rules.MaxMessages = 1e6
			l.settle()
			l.crash("b")
			l.trim(900, 1, 900)
		}},
		"a limit removed messages long ago": {want: []string{"b"}, events: func(l *timeline) {
			l.lowerAndLiftLimit()
			l.poll(2 * replayWindow)
			l.crash("b")
			l.trim(900, 501, 900)
		}},
		"the crash undoes a former limit": {events: func(l *timeline) {
			l.lowerAndLiftLimit()
			l.crash("b")
			l.trim(501, 1, 501)
		}},
		"a running server has missed a brief limit": {events: func(l *timeline) { l.trim(900, 1, 900) }},
		"a rollout's server has missed a brief limit": {events: func(l *timeline) {
			l.cluster.Status.Rollout = &v1beta1.RolloutStatus{Current: "b"}
			l.poll(time.Second)
			l.crash("b")
			l.trim(900, 1, 900)
		}},
		"the crash was long ago": {events: func(l *timeline) {
			l.crash("b")
			l.settle()
			l.trim(900, 1, 900)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			g := gomega.NewWithT(t)
			l := unlimited()

			tc.events(l)
			l.passComparisons()

			if tc.want == nil {
				g.Expect(l.verdict()).To(gomega.Equal(healthy))
				return
			}
			g.Expect(l.verdict()).To(gomega.Equal(suspected))
			g.Expect(l.cluster.Status.SuspectedStreams).To(gomega.HaveExactElements(gomega.And(
				gomega.HaveField("Reason", v1beta1.ReasonPurgeMissed),
				gomega.HaveField("Damaged", gomega.BeEquivalentTo(tc.want)))))
		})
	}
}

func (l *timeline) lowerAndLiftLimit() {
	l.rules.MaxMessages = 500
	l.trim(501, 501, 501)
	l.settle()
	l.rules.MaxMessages = 0
	l.settle()
}

func TestLostBlockIsNoMissedPurgeOfTheOthers(t *testing.T) {
	for name, crashed := range map[string][]string{"all crash": {"a", "b", "c"}, "the others crash": {"b", "c"}} {
		l := unlimited()
		l.hasSidecars = false
		l.crash(crashed...)
		l.trim(300, 1, 1)

		l.settle()

		gomega.NewWithT(t).Expect(l.cluster.Status.SuspectedStreams).To(gomega.HaveExactElements(
			gomega.HaveField("Reason", v1beta1.ReasonMessagesMissing)), name)
	}
}

func TestCrashOfTheOnlyCompleteReplicaIsNoMissedPurge(t *testing.T) {
	l := unlimited()
	l.hasSidecars = false
	l.trim(1, 300, 300)
	l.settle()
	l.tracker = &Tracker{}
	l.settle()

	l.crash("a")
	l.settle()

	gomega.NewWithT(t).Expect(replicas.Entries(l.cluster.Status)).To(gomega.HaveExactElements(
		gomega.HaveField("Intact", gomega.ConsistOf("a"))))
}

func TestReplicaWithPurgedMessagesNeverLeadsAndOutlastsTheTracker(t *testing.T) {
	g := gomega.NewWithT(t)
	l := unlimited()
	l.leader = "b"
	l.crash("b")
	l.trim(900, 1, 900)
	l.settle()

	l.tracker = &Tracker{}
	l.passComparisons()

	g.Expect(l.cluster.Status.SuspectedStreams).To(gomega.HaveLen(1))
	to, _ := repairplan.LeaderMoves(l.cluster.Status.SuspectedStreams[0], l.snapshot().Settled.Replicas[orders], nil)
	g.Expect(to).To(gomega.Equal("a"))

	l.trim(900, 900, 900)
	l.settle()
	g.Expect(l.verdict()).To(gomega.Equal(healthy))
}

func TestAcceptedPurgedMessagesStayUnreported(t *testing.T) {
	l := unlimited()
	l.crash("b")
	l.trim(900, 1, 900)
	l.settle()

	l.cluster.Annotations = map[string]string{v1beta1.AnnotationAcceptDifference: l.cluster.Status.SuspectedStreams[0].ID}
	l.settle()
	l.cluster.Annotations = nil
	l.settle()

	gomega.NewWithT(t).Expect(l.verdict()).To(gomega.Equal(healthy))
}
