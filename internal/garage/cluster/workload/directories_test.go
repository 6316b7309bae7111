package workload

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func TestTwoNodesOnOneDirectoryAreRefused(t *testing.T) {
	const export = "nfs: {server: nas, path: /garage}"
	on := func(host string) string {
		return ": {path: /disk}, nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: " +
			"[{key: host, operator: In, values: [" + host + "]}]}]}}"
	}
	for name, c := range map[string]struct {
		a, b, subPathOfB string
		want             bool
	}{
		"one export":         {a: export, b: export, want: true},
		"through its parent": {a: export, b: "nfs: {server: nas, path: /}", subPathOfB: "garage", want: true},
		"another subPath":    {a: export, b: export, subPathOfB: "b"},
		"another server":     {a: export, b: "nfs: {server: other, path: /garage}"},
		"one host":           {a: "hostPath" + on("k1"), b: "local" + on("k1"), want: true},
		"any host":           {a: "hostPath: {path: /disk}", b: "hostPath: {path: /disk}", want: true},
		"two hosts":          {a: "local" + on("k1"), b: "local" + on("k2")},
		"CSI":                {a: "csi: {volumeHandle: a}", b: "csi: {volumeHandle: b}"},
	} {
		live := fake.NewClientBuilder()
		snap := observe.Snapshot{Cluster: &v1beta2.GarageCluster{}, Rendered: map[string]render.Node{
			"a": {PVCs: []render.PVC{{Name: "a", Existing: true, SubPath: "data"}}},
			"b": {PVCs: []render.PVC{{Name: "b", Existing: true, SubPath: c.subPathOfB + "/data"}}},
		}}
		for node, source := range map[string]string{"a": c.a, "b": c.b} {
			meta := metav1.ObjectMeta{Name: node}
			volume := &corev1.PersistentVolume{ObjectMeta: meta}
			must.Succeed(t, yaml.UnmarshalStrict([]byte("{"+source+"}"), &volume.Spec))
			live.WithObjects(volume,
				&corev1.PersistentVolumeClaim{ObjectMeta: meta, Spec: corev1.PersistentVolumeClaimSpec{VolumeName: node}})
			snap.Nodes = append(snap.Nodes, observe.Node{GarageNode: &v1beta1.GarageNode{ObjectMeta: meta}})
		}

		all, err := readDirectories(t.Context(), live.Build(), snap)

		must.Succeed(t, err)
		for _, node := range snap.Nodes {
			if got := checkOwnDirectories(node, all); got.Blocks() != c.want {
				t.Errorf("%s: got = %+v, want a wait: %t", name, got, c.want)
			}
		}
	}
}
