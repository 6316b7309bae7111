package damage

import (
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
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
		"it copied the hole": {
			moments: []moment{
				{a: 80, b: 80, c: 0, process: "new"},
				{a: 80, b: 80, c: 80, process: "new"},
			},
			losses: 1,
		},
		"another hole remains":    {moments: []moment{{a: 80, b: 70, c: 80, process: "new"}}, losses: 1},
		"it restarted under load": {moments: []moment{{a: 70, b: 70, c: 75, process: "new"}}, losses: 0},
		"the others recovered":    {moments: []moment{{a: 100, b: 100, c: 100, process: "new"}}, losses: 0},
		"deleted by a client":     {moments: []moment{{a: 80, b: 80, c: 80, process: "old"}}, losses: 0},
		"deleted after a restart": {
			moments: []moment{
				{a: 80, b: 80, c: 100, process: "new"},
				{a: 80, b: 80, c: 80, process: "new"},
			},
			losses: 0,
		},
	} {
		g := gomega.NewWithT(t)
		cluster := &v1beta1.NatsCluster{}
		moment{a: 80, b: 80, c: 100, process: "old"}.pass(cluster)

		for _, m := range tc.moments {
			m.pass(cluster)
		}
		g.Expect(lossWaits(cluster, cluster.Status.MessageLoss)).To(gomega.HaveLen(tc.losses), name)
		g.Expect(cluster.Status.MessageLoss.Streams).To(gomega.HaveLen(tc.losses), name)

		cluster.Annotations = map[string]string{v1beta1.AnnotationDismissLostMessages: cluster.Status.MessageLoss.ID}
		tc.moments[len(tc.moments)-1].pass(cluster)
		g.Expect(cluster.Status.MessageLoss).To(gomega.BeZero(), name)
	}
}

func TestLossIsReportedIfTheHoleIsCopiedBetweenTwoReplies(t *testing.T) {
	cluster := &v1beta1.NatsCluster{}
	moment{a: 80, b: 80, c: 100, process: "old"}.pass(cluster)
	snap := snapshot(cluster, 0, 80, 80, 80)
	emptied := &snap.Settled.Replicas[orders].Replicas[2]
	emptied.Contents = emptied.Join(replicas.Sample(0, 0, 0))

	result := (&Tracker{}).Observe(snap, time.Unix(1, 0)).WithLoss(snap)

	gomega.NewWithT(t).Expect(result.Loss.Findings).To(gomega.HaveLen(1))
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
		"requested": {change: repair(0), losses: 1},
		"rebuilt":   {change: repair(1), losses: 0},
		"recreated": {change: func(s *v1beta1.NatsClusterStatus) { s.DamagedStreams[0].Created = "earlier" }, losses: 0},
	} {
		cluster := &v1beta1.NatsCluster{}
		moment{a: 80, b: 80, c: 100, process: "old"}.pass(cluster)
		tc.change(&cluster.Status)
		moment{a: 80, b: 80, c: 80, process: "new"}.pass(cluster)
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
	moment{a: 80, b: 80, c: 100, process: "old"}.pass(cluster)
	moment{a: 70, b: 70, c: 100, process: "old"}.pass(cluster)
	g.Expect(cluster.Status.DamagedStreams[0].Absent).To(gomega.BeEquivalentTo(20))
}

func TestLossMessageExplainsAFullListOfStreams(t *testing.T) {
	g := gomega.NewWithT(t)
	lost := v1beta1.MessageLoss{Streams: make([]v1beta1.StreamIdentity, v1beta1.MaxDamagedStreams)}
	g.Expect(DescribeLoss(lost)).To(gomega.HaveSuffix("incomplete while status.messageLoss.streams is full"))

	lost.Streams = lost.Streams[1:]
	g.Expect(DescribeLoss(lost)).NotTo(gomega.ContainSubstring("incomplete"))
}
