package damage

import (
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
)

// The files of b would pass a comparison, so the tracker must not ask for one.
func TestHeadThatAServerLacksSinceItsStartIsSuspectedByANewTracker(t *testing.T) {
	for name, tc := range map[string]struct {
		uptime time.Duration
		want   string
	}{
		"it started after the missing messages": {uptime: time.Minute, want: suspected},
		"it has run since before them":          {uptime: 2 * time.Hour, want: healthy},
	} {
		l := newTimeline()
		l.hasSidecars = true
		l.servers["a"].uptime = 24 * time.Hour
		l.servers["b"].uptime = tc.uptime
		l.trim(1, 500, 1)

		l.settle()

		if got := l.verdict(); got != tc.want {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}

func TestAgeLimitDoesNotExplainTheLossOfAMessageThatOutlivesIt(t *testing.T) {
	for isOverdue, want := range map[bool]string{true: suspected, false: healthy} {
		l := newTimeline()
		l.hasSidecars = true
		l.isExpiring = true
		l.settle()
		l.servers["a"].isOverdue = isOverdue
		l.servers["c"].isOverdue = isOverdue

		l.servers["b"].process = "restarted"
		l.trim(1, 1001, 1)
		l.settle()

		if got := l.verdict(); got != want {
			t.Errorf("overdue = %t: got %s, want %s", isOverdue, got, want)
		}
	}
}

func TestShortCopyOfAnInterestStreamIsKnownBeforeItIsReported(t *testing.T) {
	g := gomega.NewWithT(t)
	l := newTimeline()
	l.rules = replicas.Rules{FollowConsumers: true, LeaveGaps: true}
	l.settle()

	l.cluster.Status.Servers = []v1beta1.ServerStatus{{Name: "c", Disk: v1beta1.DiskStatus{VolumeUID: "new"}}}
	l.leaveGaps(0, 0, 23)
	l.poll(time.Second)
	g.Expect(l.result.Streams).To(gomega.BeEmpty())
	g.Expect(l.result.ShortCopies).To(gomega.ConsistOf(gomega.HaveField("Intact", gomega.ConsistOf("a", "b"))))

	l.settle()
	g.Expect(l.verdict()).To(gomega.Equal(suspected))
	g.Expect(l.result.ShortCopies).To(gomega.BeEmpty())
}

func TestShortCopyOfAnInterestStreamInMemoryIsSuspected(t *testing.T) {
	l := newTimeline()
	l.inMemory = true
	l.isSingle = true
	l.rules = replicas.Rules{FollowConsumers: true, LeaveGaps: true}
	l.settle()

	l.isSingle = false
	l.leaveGaps(0, 23, 23)
	l.settle()

	if got := l.verdict(); got != suspected {
		t.Errorf("got %s, want %s", got, suspected)
	}
}
