package observe

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
)

func TestStoppedServerAwaitsTheAdoptionOfANewPVC(t *testing.T) {
	labels := map[string]string{v1beta1.LabelCluster: "demo", v1beta1.LabelServer: "demo-0"}
	cluster := &v1beta1.NatsCluster{ObjectMeta: metav1.ObjectMeta{Name: "demo"}}
	cluster.Status.Servers = []v1beta1.ServerStatus{
		{Name: "demo-0", Version: "2.15.3", Disk: v1beta1.DiskStatus{VolumeUID: "old"}},
	}

	for name, tc := range map[string]struct {
		pvc      *metav1.ObjectMeta
		replicas int32
		blocks   bool
	}{
		"same, without labels": {pvc: &metav1.ObjectMeta{UID: "old"}},
		"adopted":              {pvc: &metav1.ObjectMeta{UID: "new", Labels: labels}},
		"started by hand":      {pvc: &metav1.ObjectMeta{UID: "new"}, replicas: 1},

		"terminating": {pvc: &metav1.ObjectMeta{UID: "old", Labels: labels, DeletionTimestamp: &metav1.Time{}}, blocks: true},
		"missing":     {blocks: true},
		"not adopted": {pvc: &metav1.ObjectMeta{UID: "new"}, blocks: true},
	} {
		server := Server{Name: "demo-0", StatefulSet: &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{
			Replicas: &tc.replicas, VolumeClaimTemplates: []corev1.PersistentVolumeClaim{{}},
		}}}
		if tc.pvc != nil {
			server.PVC = &corev1.PersistentVolumeClaim{ObjectMeta: *tc.pvc}
		}

		got := Snapshot{Cluster: cluster, Disks: JournalledDisks(cluster)}.CheckPVCProvided(server)

		if got.Blocks() != tc.blocks {
			t.Errorf("%s: blocks = %t, want %t", name, got.Blocks(), tc.blocks)
		}
	}
}
