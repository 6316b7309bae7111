package damage

import (
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
)

// A moment has the message counts of the servers a, b and c, and the ID of the process of c.
type moment struct {
	a, b, c uint64
	process string
}

func (m moment) pass(cluster *v1beta1.NatsCluster) {
	snap := snapshot(cluster, 0, m.a, m.b, m.c)
	if facts, responds := snap.Settled.Servers["c"]; responds {
		facts.ID = m.process
		snap.Settled.Servers["c"] = facts
	}
	tracker := &Tracker{}
	for i := range int64(3) {
		result := tracker.Observe(snap, time.Unix(1+60*i, 0)).WithLoss(snap)
		cluster.Status.DamagedStreams = result.Streams
		cluster.Status.MessageLoss = result.Loss
	}
}

func TestLossOfTheLastGoodReplicaIsReportedUntilAccepted(t *testing.T) {
	for name, tc := range map[string]struct {
		moments []moment
		losses  int
	}{
		"it copied the hole":      {[]moment{{80, 80, 0, "new"}, {80, 80, 80, "new"}}, 1},
		"another hole remains":    {[]moment{{80, 70, 80, "new"}}, 1},
		"it restarted under load": {[]moment{{70, 70, 75, "new"}}, 0},
		"the others recovered":    {[]moment{{100, 100, 100, "new"}}, 0},
		"deleted by a client":     {[]moment{{80, 80, 80, "old"}}, 0},
		"deleted after a restart": {[]moment{{80, 80, 100, "new"}, {80, 80, 80, "new"}}, 0},
	} {
		g, cluster := gomega.NewWithT(t), &v1beta1.NatsCluster{}
		moment{80, 80, 100, "old"}.pass(cluster)
		for _, m := range tc.moments {
			m.pass(cluster)
		}
		g.Expect(lossWaits(cluster, cluster.Status.MessageLoss)).To(gomega.HaveLen(tc.losses), name)
		g.Expect(cluster.Status.MessageLoss.Streams).To(gomega.HaveLen(tc.losses), name)

		cluster.Annotations = map[string]string{v1beta1.AnnotationAcceptLostMessages: cluster.Status.MessageLoss.ID}
		tc.moments[len(tc.moments)-1].pass(cluster)
		g.Expect(cluster.Status.MessageLoss).To(gomega.BeZero(), name)
	}
}

func TestRepairedOrRecreatedStreamIsNoLoss(t *testing.T) {
	repair := func(restarts int32) func(*v1beta1.NatsClusterStatus) {
		return func(s *v1beta1.NatsClusterStatus) {
			s.Repair = &v1beta1.RepairStatus{Restarts: restarts, Groups: []v1beta1.RepairedGroup{
				{GroupReference: orders, Rebuild: []string{"c"}, Messages: &v1beta1.KeptMessages{}},
			}}
		}
	}
	for name, tc := range map[string]struct {
		change func(*v1beta1.NatsClusterStatus)
		losses int
	}{
		"requested": {repair(0), 1},
		"rebuilt":   {repair(1), 0},
		"recreated": {func(s *v1beta1.NatsClusterStatus) { s.DamagedStreams[0].Created = "earlier" }, 0},
	} {
		cluster := &v1beta1.NatsCluster{}
		moment{80, 80, 100, "old"}.pass(cluster)
		tc.change(&cluster.Status)
		moment{80, 80, 80, "new"}.pass(cluster)
		gomega.NewWithT(t).Expect(cluster.Status.MessageLoss.Findings).To(gomega.HaveLen(tc.losses), name)
	}
}

func TestAbsentIncludesACorruptMessageAndIgnoresLaterDeletions(t *testing.T) {
	g := gomega.NewWithT(t)
	snap, d := withCorruptLeader()
	d = withSource(snap, d)
	g.Expect(d.Absent).To(gomega.BeEquivalentTo(1))
	g.Expect(d.IntactProcesses).NotTo(gomega.ContainElement(""))

	cluster := &v1beta1.NatsCluster{}
	moment{80, 80, 100, "old"}.pass(cluster)
	moment{70, 70, 100, "old"}.pass(cluster)
	g.Expect(cluster.Status.DamagedStreams[0].Absent).To(gomega.BeEquivalentTo(20))
}

func TestLossMessageExplainsAFullListOfStreams(t *testing.T) {
	g := gomega.NewWithT(t)
	lost := v1beta1.MessageLoss{Streams: make([]v1beta1.StreamIdentity, v1beta1.MaxDamagedStreams)}
	g.Expect(DescribeLoss(lost)).To(gomega.HaveSuffix("incomplete while status.messageLoss.streams is full"))

	lost.Streams = lost.Streams[1:]
	g.Expect(DescribeLoss(lost)).NotTo(gomega.ContainSubstring("incomplete"))
}
