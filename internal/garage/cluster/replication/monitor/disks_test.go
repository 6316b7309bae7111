package monitor

import (
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/garage/agent/diskscan"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func TestSampleIsJudgedByItsProgress(t *testing.T) {
	g := gomega.NewWithT(t)
	var s sample
	now := time.Now()
	hourLater := func(phase diskscan.Phase) error {
		now = now.Add(time.Hour)
		s.record(diskscan.State{Phase: phase, Output: strings.Repeat("a", 64) + " bb"}, now)
		return s.failure
	}

	g.Expect(hourLater(diskscan.Pending)).To(gomega.Succeed())
	g.Expect(hourLater(diskscan.Running)).To(gomega.Succeed())
	g.Expect(hourLater(diskscan.Pending)).To(gomega.Succeed(), "one reply is missing")
	g.Expect(hourLater(diskscan.Pending)).NotTo(gomega.Succeed())
	g.Expect(hourLater(diskscan.Failed)).NotTo(gomega.Succeed())

	g.Expect(hourLater(diskscan.Running)).To(gomega.Succeed())
	g.Expect(hourLater(diskscan.Failed)).NotTo(gomega.Succeed())
	g.Expect(hourLater(diskscan.Running)).NotTo(gomega.Succeed(), "it may hang every time")
	g.Expect(s.taken).To(gomega.BeFalse())

	g.Expect(hourLater(diskscan.Succeeded)).To(gomega.Succeed())
	g.Expect(s.hashes).To(gomega.HaveLen(1), "the second hash is cut off")
}

func TestFailedSampleNamesTheSetting(t *testing.T) {
	f := newFixture(1)
	f.restart("a", 100)
	f.observe()
	f.members[0].sample.record(diskscan.State{Phase: diskscan.Failed, Problem: "already mounted"}, time.Now())
	gomega.NewWithT(t).Expect(wait.Describe(f.awaitAcceptance(f.snap.Cluster))).
		To(gomega.MatchRegexp("already mounted.*diskScan to Sidecar"))
}

func TestUncheckedOutageOutlastsRestartsOfTheNodeAndTheOperator(t *testing.T) {
	g := gomega.NewWithT(t)
	f := newFixture(3)
	for _, outage := range []string{"1-2", "3-4"} {
		f.restart("a", 100)
		f.observe()
		f.members[0].recordOutage(outage)
		f.observe()
	}

	f.Memory = Memory{}
	f.observe()

	n := f.members[0]
	g.Expect(f.canRefill(f.snap)).To(gomega.BeTrue())

	for _, outage := range []string{"1-2", "3-4"} {
		g.Expect(n.sample.taken).To(gomega.BeFalse())
		g.Expect(n.needsSample(f.snap, f.canRefill(f.snap), time.Now())).To(gomega.BeTrue())
		n.recordOutage("3-4")
		g.Expect(n.UncheckedOutages[0]).To(gomega.Equal(outage))
		n.sample.record(diskscan.State{Phase: diskscan.Succeeded}, time.Now())
		n.lookUpSample(func(string) (bool, error) { return true, nil })
	}

	g.Expect(n.inDoubt()).To(gomega.BeFalse())
	g.Expect(n.UncheckedOutages).To(gomega.BeEmpty())
}
