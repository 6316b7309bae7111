package reclaim

import (
	"testing"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

func TestContentsAreExpectedFromTheStopUntilTheCopyIsJudged(t *testing.T) {
	const want = `{"A":{"ONE":6,"TWO":0}}`
	g := gomega.NewWithT(t)
	server := retained("")
	server.PVC.UID = "old"
	server.StatefulSet = &appsv1.StatefulSet{}
	server.ConfigMap = &corev1.ConfigMap{}
	cluster := &v1beta1.NatsCluster{}
	cluster.Status.Servers = []v1beta1.ServerStatus{{Name: server.Name, Disk: v1beta1.DiskStatus{VolumeUID: "old"}}}

	var memory Memory
	var health settled.Health
	poll := func(streams ...settled.StoredStream) string {
		snap := observe.Snapshot{Cluster: cluster, Servers: fact.Known(observe.Servers{server})}
		snap.Disks = observe.JournalledDisks(cluster)
		if len(streams) > 0 {
			snap.Settled.Servers = map[string]settled.ServerFacts{server.Name: {Streams: streams, Health: health}}
		}
		memory.remember(snap)
		contents := memory.expectedContents(snap, server)
		render.SetStoreCheckFile(server.ConfigMap, storecheck.ContentsKey, contents)
		return string(contents)
	}
	stream := func(name string, last uint64) settled.StoredStream {
		return settled.StoredStream{Account: "A", Name: name, LastSeq: last, Memory: name == "CACHE"}
	}

	cluster.Spec.Maintenance.Suspended = new(true)
	g.Expect(poll(stream("ONE", 5), stream("TWO", 0), stream("CACHE", 1))).To(gomega.BeEmpty(), "running")

	server.StatefulSet.Spec.Replicas = new(int32(0))
	health.Unlisted = "it has no meta leader"
	g.Expect(poll(stream("ONE", 6))).To(gomega.Equal(want), "stopping")

	cluster.Spec.Maintenance.Suspended = nil
	g.Expect(poll()).To(gomega.BeEmpty(), "resumed on the same PVC")

	server.PVC.UID = "new"
	g.Expect(poll()).To(gomega.Equal(want), "resumed on another")

	memory = Memory{}
	g.Expect(poll()).To(gomega.Equal(want), "the controller has restarted")

	server.StatefulSet.Spec.Replicas = nil
	g.Expect(poll(stream("ONE", 9))).To(gomega.Equal(want), "running on the copy")

	cluster.Status.Servers[0].Disk.VolumeUID = "new"
	g.Expect(poll(stream("ONE", 9))).To(gomega.BeEmpty(), "judged")

	server.Pod = &corev1.Pod{}
	server.PVC.DeletionTimestamp = new(metav1.Now())
	g.Expect(poll(stream("ONE", 10))).To(gomega.BeEmpty(), "running on a deleted PVC")

	server = observe.Server{Name: server.Name, ConfigMap: server.ConfigMap}
	g.Expect(poll()).To(gomega.Equal(`{"A":{"ONE":10}}`), "the StatefulSet and the PVC are gone")
}
