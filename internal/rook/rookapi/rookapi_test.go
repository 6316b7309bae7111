package rookapi_test

import (
	"testing"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/internal/rook/disks"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
	"github.com/holdfast-dev/holdfast/test/support/rookfixture"
)

func cluster(t *testing.T, spec string) *rookapi.Cluster {
	t.Helper()
	var c rookapi.Cluster
	if err := yaml.Unmarshal([]byte("spec: {"+spec+"}"), &c); err != nil {
		t.Fatal(err)
	}
	return &c
}

func TestHazard(t *testing.T) {
	for unsafe, specs := range map[bool][]string{
		true: {
			"external: {enable: true}",
			"removeOSDsIfOutAndSafeToRemove: true",
			"cleanupPolicy: {wipeDevicesFromOtherClusters: true}",
			"storage: {migration: {confirmation: yes-really-migrate-osds}}",
			"storage: {store: {updateStore: yes-really-update-store}}",
			"placement: {all: {tolerations: [{operator: Exists}]}}",
			"placement: {osd: {tolerations: [{operator: Exists, effect: PreferNoSchedule}]}}",
			"placement: {osd: {tolerations: [{operator: Exists, key: osd.rook.io/replace-wait}]}}",
		},
		false: {
			"",
			"placement: {mon: {tolerations: [{operator: Exists}]}}",
			"placement: {all: {tolerations: [{operator: Exists, effect: NoSchedule}, {operator: Exists, key: storage}]}}",
		},
	} {
		for _, spec := range specs {
			if hazard := cluster(t, spec).Hazard(); (hazard != "") != unsafe {
				t.Errorf("%s: %q", spec, hazard)
			}
		}
	}
}

func TestNodeSettingsOverrideClusterSettings(t *testing.T) {
	g := gomega.NewWithT(t)
	c := cluster(t, `storage: {useAllDevices: true, deviceFilter: sd, config: {metadataDevice: m0}, nodes: [
  {name: a},
  {name: b, useAllDevices: false, deviceFilter: vd, config: {osdsPerDevice: "2"},
   devices: [{name: x, fullpath: /dev/y, config: {metadataDevice: m1, deviceClass: fast}}]}]}`)
	inherited := disks.Selector{All: true, NameFilter: "sd", MetadataDevices: []string{"m0"}}
	g.Expect(c.Selector("a.example.com", "a")).To(gomega.Equal(inherited))
	g.Expect(c.Selector("b")).To(gomega.Equal(disks.Selector{
		NameFilter: "vd", Split: true, MetadataDevices: []string{"m0", "m1"},
		Devices: []disks.Device{{Reference: "/dev/y", Class: "fast"}},
	}))
	g.Expect(c.Selector("c")).To(gomega.BeZero())
	c.Spec.Storage.UseAllNodes = true
	g.Expect(c.Selector("b")).To(gomega.Equal(inherited))
}

func deployment(uuid, path string) *appsv1.Deployment {
	osd := rookfixture.OSD{ID: 5, Namespace: "ns", Node: "a", Image: "ceph", Mode: "raw", UUID: uuid, BlockPath: path}
	return osd.Deployment(&metav1.ObjectMeta{})
}

func TestSetDiskRewritesEveryReference(t *testing.T) {
	d := deployment("old-uuid", "/dev/sdb")
	rookapi.SetDisk(d, "new-uuid", "/dev/sdc")
	gomega.NewWithT(t).Expect(d).To(gomega.BeComparableTo(deployment("new-uuid", "/dev/sdc")))
}

func TestMaintenanceCopyIsNotTheOSD(t *testing.T) {
	d := deployment("uuid", "/dev/sdb")
	d.Name += "-maintenance"
	if _, ok := rookapi.IDOf(d); ok {
		t.Error("the copy was accepted")
	}
}

func TestNewestVersionDecidesSupport(t *testing.T) {
	for _, tc := range []struct {
		image, label string
		want         rookapi.Support
	}{
		{"rook/ceph:master", "", rookapi.Unsupported},
		{"rook/ceph:v1.17.9", "v1.17.9", rookapi.Unsupported},
		{"mirror:5000/ceph", "v1.18.0", rookapi.Supported},
		{"rook/ceph:v1.20.6", "v1.20.6", rookapi.Supported},
		{"rook/ceph:v1.21.0@sha256:00", "v1.20.6", rookapi.Native},
		{"rook/ceph:master", "v1.21.0-alpha.0.5", rookapi.Native},
	} {
		operator := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Name: "rook-ceph-operator"}}
		operator.Spec.Template.Spec.Containers = []corev1.Container{
			{Name: operator.Name, Image: tc.image}, {Name: "sidecar", Image: "proxy:v2.0.0"},
		}
		daemons := []appsv1.Deployment{{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"rook-version": tc.label}}}}
		if got := rookapi.SupportOf(rookapi.Versions(operator, daemons)); got != tc.want {
			t.Errorf("%+v: got %d", tc, got)
		}
	}
}
