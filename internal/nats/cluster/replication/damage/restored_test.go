package damage

import (
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

// createdAt sets the creation times of the replicas on a, b and c.
func createdAt(snap observe.Snapshot, seconds ...int64) observe.Snapshot {
	for i, at := range seconds {
		snap.Settled.Replicas[orders].Replicas[i].Created = time.Unix(at, 0)
	}
	return snap
}

func TestCorruptionOutlastsTheRestartOfTheServerThatReceivedARestore(t *testing.T) {
	for name, tc := range map[string]struct {
		reported, later []int64
		entries         int
	}{
		"the others have an earlier time": {reported: []int64{2, 1, 1}, later: []int64{1, 1, 1}, entries: 1},
		"the others have a later time":    {reported: []int64{2, 3, 3}, later: []int64{3, 3, 3}, entries: 1},
		"no other time was visible":       {reported: []int64{2, 2, 2}, later: []int64{1, 1, 1}, entries: 1},
		"it restarted before the report":  {reported: []int64{1, 1, 1}, later: []int64{1, 1, 1}, entries: 1},
		"the stream was recreated":        {reported: []int64{2, 1, 1}, later: []int64{3, 3, 3}, entries: 0},
	} {
		cluster := &v1beta1.NatsCluster{}
		snap, scans := examined(cluster, "!", "", "")
		found := scans["a"]
		found.Created = time.Unix(2, 0)
		report := scrub.Report{Streams: []scrub.Stream{found}}
		cluster.Status.DamagedStreams = AddReport(createdAt(snap, tc.reported...), nil, "a", report, time.Time{})

		result := new(Tracker).Observe(createdAt(snap, tc.later...), time.Time{})
		gomega.NewWithT(t).Expect(result.Streams).To(gomega.HaveLen(tc.entries), name)
	}
}

func TestLossOfARestoredStreamIsRecordedUnderBothTimes(t *testing.T) {
	cluster := &v1beta1.NatsCluster{}
	before := createdAt(snapshot(cluster, 0, 100, 80, 80), 2, 1, 1)
	d := withSource(before, entry(orders, before.Settled.Replicas[orders], time.Time{}))
	d.IntactProcesses = []string{"ended"}
	cluster.Status.DamagedStreams = []v1beta1.DamagedStream{d}

	after := createdAt(snapshot(cluster, 0, 80, 80, 80), 1, 1, 1)
	gomega.NewWithT(t).Expect(Result{}.WithLoss(after).Loss.Streams).To(gomega.ConsistOf(
		v1beta1.StreamIdentity{Name: "o", Created: "1970-01-01T00:00:01Z"},
		v1beta1.StreamIdentity{Name: "o", Created: "1970-01-01T00:00:02Z"},
	))
}
