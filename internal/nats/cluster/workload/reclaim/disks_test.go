package reclaim

import (
	"testing"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

func snapshotOf(cluster *v1beta1.NatsCluster) observe.Snapshot {
	return observe.Snapshot{Cluster: cluster, Disks: observe.JournalledDisks(cluster)}
}

func TestOnlyTheEarlierDiskOfAClusteredServerIsRetired(t *testing.T) {
	for name, tc := range map[string]struct {
		history  string
		disk     v1beta1.DiskStatus
		replicas int32
		want     string
	}{
		"another disk": {history: `{"disk":"A"}`, disk: v1beta1.DiskStatus{ID: "B", VolumeUID: "pvc"}, want: "Z,A"},
		"same disk":    {history: `{"disk":"A"}`, disk: v1beta1.DiskStatus{ID: "A", VolumeUID: "pvc"}},
		"first ID":     {history: `{}`, disk: v1beta1.DiskStatus{ID: "B", VolumeUID: "pvc"}},
		"no status":    {history: `{"disk":"A"}`},
		"another PVC":  {history: `{"disk":"A"}`, disk: v1beta1.DiskStatus{ID: "B", VolumeUID: "earlier"}},
		"standalone":   {history: `{"disk":"A"}`, disk: v1beta1.DiskStatus{ID: "B", VolumeUID: "pvc"}, replicas: 1},
	} {
		server := retained(tc.history)
		server.PVC.UID = "pvc"
		server.PVC.Annotations[v1beta1.AnnotationRetiredDisks] = "Z"
		cluster := &v1beta1.NatsCluster{Spec: v1beta1.NatsClusterSpec{Replicas: tc.replicas}}
		cluster.Status.Servers = []v1beta1.ServerStatus{{Name: server.Name, Disk: tc.disk}}

		got := retireDisk(snapshotOf(cluster), server)[v1beta1.AnnotationRetiredDisks]

		gomega.NewWithT(t).Expect(got).To(gomega.Equal(tc.want), name)
	}
}

func TestLossThatWasNotAcceptedOutlivesTheStatus(t *testing.T) {
	server := retained(`{"writer":"earlier","lost":{"server":"demo-0","streams":["A/ONE"]}}`)
	isInherited := func(client.Object) bool { return true }

	status := restored(&v1beta1.NatsCluster{}, observe.Servers{server}, isInherited)

	g := gomega.NewWithT(t)
	g.Expect(status.MessageLoss.ID).NotTo(gomega.BeEmpty())
	g.Expect(status.MessageLoss.Disks).To(gomega.ConsistOf(gomega.HaveField("Streams", gomega.ConsistOf("A/ONE"))))
}

func TestPVCThatTheStatefulSetDidNotCreateMayBeACopy(t *testing.T) {
	for name, tc := range map[string]struct {
		previousPVC string
		replicas    int32
		unlabelled  bool
		want        bool
	}{
		"created while stopped":      {previousPVC: "old", replicas: 0, want: true},
		"started by hand":            {previousPVC: "old", replicas: 1, unlabelled: true, want: true},
		"created by the StatefulSet": {previousPVC: "old", replicas: 1},
		"only stopped":               {previousPVC: "pvc", replicas: 0},
		"never ran":                  {replicas: 0},
	} {
		server := retained("")
		server.PVC.UID = "pvc"
		server.PVC.Labels = map[string]string{v1beta1.LabelCluster: "demo", v1beta1.LabelServer: server.Name}
		if tc.unlabelled {
			server.PVC.Labels = nil
		}
		server.StatefulSet = &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Replicas: &tc.replicas}}
		server.ConfigMap = &corev1.ConfigMap{BinaryData: map[string][]byte{storecheck.RetiredKey: []byte("A")}}
		cluster := &v1beta1.NatsCluster{}
		cluster.Name = "demo"
		cluster.Status.Servers = []v1beta1.ServerStatus{
			{Name: server.Name, Disk: v1beta1.DiskStatus{VolumeUID: tc.previousPVC}},
		}

		if got := hasUnknownContent(snapshotOf(cluster), server); got != tc.want {
			t.Errorf("%s: hasUnknownContent = %t, want %t", name, got, tc.want)
		}
		if got := inheritRetiredDisks(snapshotOf(cluster), server); (got != nil) != tc.want {
			t.Errorf("%s: inherited annotations = %v, want some: %t", name, got, tc.want)
		}
	}
}
