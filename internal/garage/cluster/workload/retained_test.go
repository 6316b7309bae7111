package workload

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func TestCheckRetained(t *testing.T) {
	cluster := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{UID: "current"}}
	one := new(resource.MustParse("1Gi"))

	disk := v1beta1.NodeVolume{NodeVolumeShape: v1beta1.NodeVolumeShape{Size: one}}
	node := func(change func(*v1beta1.GarageNode)) *v1beta1.GarageNode {
		out := &v1beta1.GarageNode{
			ObjectMeta: metav1.ObjectMeta{
				Name: "n", OwnerReferences: []metav1.OwnerReference{
					{Kind: v1beta2.KindGarageCluster, UID: cluster.UID, Controller: new(true)},
				},
			},
			Spec: v1beta1.GarageNodeSpec{Storage: &v1beta1.NodeStorage{Metadata: disk, Data: &disk}},
		}

		change(out)
		return out
	}

	claim := func(name, of, engine string) corev1.PersistentVolumeClaim {
		return corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{
			Name: name, Labels: map[string]string{v1beta2.LabelNode: of},
			Annotations: map[string]string{v1beta2.AnnotationDatabaseEngine: engine},
		}}
	}

	converted := claim("metadata-n-0", "n", "sqlite")
	converted.Annotations[v1beta2.AnnotationDiskSettings] = `{"engine":"lmdb"}`

	same := func(*v1beta1.GarageNode) {}
	paths := func(n *v1beta1.GarageNode) {
		n.Spec.Storage.Data = nil
		n.Spec.Storage.DataPaths = []v1beta1.NodeDataPath{
			{Path: "/data/a", Capacity: one, NodeVolumeShape: disk.NodeVolumeShape},
		}
	}

	brings := func(n *v1beta1.GarageNode) {
		n.Spec.Storage.Data = &v1beta1.NodeVolume{NodeVolumeShape: v1beta1.NodeVolumeShape{ExistingClaim: "data-n-0"}}
	}
	users := func(n *v1beta1.GarageNode) { n.OwnerReferences = nil }
	const remedy = ". Restore the previous settings in the spec. To start an empty cluster, use another name."

	for name, c := range map[string]struct {
		wanted, there *v1beta1.GarageNode
		marked        []corev1.PersistentVolumeClaim
		want          string
	}{
		"nothing retained": {wanted: node(same)},
		"PVCs are adopted": {
			wanted: node(same),
			marked: []corev1.PersistentVolumeClaim{claim("metadata-n-0", "n", "lmdb"), claim("data-n-0", "n", "")},
			want:   "",
		},
		"desired node omits a PVC": {
			wanted: node(paths),
			marked: []corev1.PersistentVolumeClaim{
				claim("metadata-n-0", "n", "lmdb"), claim("data-n-0", "n", "lmdb"),
			},
			want: "Retained PVCs data-n-0 may contain data, but spec.storage would not mount them" + remedy,
		},
		"existing node omits a PVC": {
			wanted: node(same),
			there:  node(paths),
			marked: []corev1.PersistentVolumeClaim{claim("data-n-0", "n", "")},
			want:   "Retained PVCs data-n-0 may contain data, but spec.storage would not mount them" + remedy,
		},
		"mounted with existingClaim": {
			wanted: nil,
			there:  node(brings),
			marked: []corev1.PersistentVolumeClaim{claim("data-n-0", "n", "")},
			want:   "",
		},
		"PVC of a removed node": {
			wanted: node(paths),
			marked: []corev1.PersistentVolumeClaim{claim("data-m-0", "m", "")},
			want:   "",
		},
		"different engine": {
			wanted: node(same),
			marked: []corev1.PersistentVolumeClaim{claim("metadata-n-0", "n", "sqlite")},
			want: "spec.database.engine is lmdb, which cannot read the metadata on metadata-n-0 (sqlite)" + remedy +
				" Or, if garage convert-db has succeeded, confirm the conversion: " +
				"kubectl annotate -n '' --overwrite pvc/metadata-n-0 garage.rajsingh.info/database-engine=lmdb",
		},
		"return from an unfinished conversion": {
			wanted: node(same),
			marked: []corev1.PersistentVolumeClaim{converted},
			want: "spec.database.engine is lmdb, but a conversion is confirmed on metadata-n-0 (sqlite). " +
				"Convert every node, and recreate the GarageCluster with the new engine. Or return to lmdb: " +
				"kubectl annotate -n '' --overwrite pvc/metadata-n-0 garage.rajsingh.info/database-engine=lmdb",
		},
		"confirmed conversion": {
			wanted: node(same),
			marked: []corev1.PersistentVolumeClaim{claim("metadata-n-0", "n", "lmdb"), claim("data-n-0", "n", "sqlite")},
			want:   "",
		},
		"desired node is user-managed": {
			wanted: node(same),
			there:  node(users),
			want: "GarageNodes n already exist and are user-managed. Set spec.layoutPolicy to Manual. Or hand them over: " +
				"kubectl annotate -n '' --overwrite garagenode/n holdfast.dev/adopt=GarageCluster/",
		},
		"user-managed node is not desired": {wanted: nil, there: node(users), want: ""},
	} {
		var wanted []*v1beta1.GarageNode
		var nodes observe.Nodes
		if c.wanted != nil {
			wanted = append(wanted, c.wanted)
		}

		if c.there != nil {
			nodes = append(nodes, observe.Node{GarageNode: c.there})
		}
		if got := wait.Describe(CheckRetained(cluster, wanted, nodes, c.marked)); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}

	m := node(same)
	taken := node(users)
	m.Name = "m"
	if got := wait.Describe(CheckRetained(cluster, []*v1beta1.GarageNode{m, taken},
		observe.Nodes{{GarageNode: m}, {GarageNode: taken}}, nil)); got != "" {
		t.Errorf("a user-created node next to owned nodes was rejected: %q", got)
	}

	going := claim("data-n-0", "n", "")
	going.DeletionTimestamp = &metav1.Time{}
	if got := wait.Describe(CheckRetained(cluster, []*v1beta1.GarageNode{node(paths)}, nil,
		[]corev1.PersistentVolumeClaim{going})); got != "" {
		t.Errorf("a terminating PVC was rejected: %q", got)
	}
}

func TestSuccessorOfACycledNodeKeepsItsName(t *testing.T) {
	cluster := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Name: "g"}}
	cluster.Status.LostNodes = []v1beta2.LostNode{
		{GarageNodeName: "g-storage-2", Replace: new(true)}, {GarageNodeName: "g-r1-storage-2", Replace: new(true)},
	}
	if got := occupiedSlots(observe.Snapshot{Cluster: cluster}, nil)[2]; got != "g-r1-storage-2" {
		t.Errorf("got %q", got)
	}
}
