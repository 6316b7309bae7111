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
			"storage: {migration: {confirmation: yes-really-migrate-osds}}",
			"storage: {store: {updateStore: yes-really-update-store}}",
			"placement: {all: {tolerations: [{operator: Exists}]}}",
			"placement: {osd: {tolerations: [{operator: Exists, effect: PreferNoSchedule}]}}",
			"placement: {osd: {tolerations: [{operator: Exists, key: osd.rook.io/replace-wait}]}}",
		},
		false: {
			"",
			"cleanupPolicy: {wipeDevicesFromOtherClusters: true}",
			"healthCheck: {daemonHealth: {osd: {disabled: true}}}",
			"placement: {mon: {tolerations: [{operator: Exists}]}}",
			"placement: {all: {tolerations: [{operator: Exists, effect: NoSchedule}, {operator: Exists, key: storage}]}}",
		},
	} {
		for _, spec := range specs {
			if hazard := cluster(t, spec).Hazard(disks.Layout{LVM: true}); (hazard != "") != unsafe {
				t.Errorf("%s: hazard = %q, want a value: %t", spec, hazard, unsafe)
			}
		}
	}
}

func TestWipePolicyEndangersOnlyADBVolume(t *testing.T) {
	g := gomega.NewWithT(t)
	c := cluster(t, "cleanupPolicy: {wipeDevicesFromOtherClusters: true}")
	for _, hazard := range []func(disks.Layout) string{c.Hazard, c.NativeHazard} {
		g.Expect(hazard(disks.Layout{})).To(gomega.BeEmpty())
		g.Expect(hazard(disks.Layout{LVM: true, DB: "db"})).To(gomega.ContainSubstring("wipeDevicesFromOtherClusters"))
	}
}

func TestNativeFlowNeedsTheHealthCheckButNoTaint(t *testing.T) {
	for spec, unsafe := range map[string]bool{
		"healthCheck: {daemonHealth: {osd: {disabled: true}}}": true, "removeOSDsIfOutAndSafeToRemove: true": true,
		"placement: {all: {tolerations: [{operator: Exists}]}}":    false,
		"storage: {storageClassDeviceSets: [{name: a, count: 1}]}": false,
	} {
		if hazard := cluster(t, spec).NativeHazard(disks.Layout{}); (hazard != "") != unsafe {
			t.Errorf("%s: hazard = %q, want a value: %t", spec, hazard, unsafe)
		}
	}
}

func TestSelectorNamesTheSettingThatApplies(t *testing.T) {
	for storage, want := range map[string]string{
		"devices: [{name: x}], nodes: [{name: a, deviceFilter: z}]":                   "devices",
		"useAllNodes: true, devicePathFilter: x, nodes: [{name: a, deviceFilter: z}]": "devicePathFilter",
		"devicePathFilter: x, nodes: [{name: a, devicePathFilter: z}]":                "nodes[name=a].devicePathFilter",
		"deviceFilter: x, nodes: [{name: a, deviceFilter: z}]":                        "nodes[name=a].deviceFilter",
		"useAllNodes: true": "devices",
	} {
		if got := cluster(t, "storage: {"+storage+"}").Selector("a").Field; got != "spec.storage."+want {
			t.Errorf("%s: got %s", storage, got)
		}
	}
}

func TestDeviceEntryCanSplitADisk(t *testing.T) {
	selector := cluster(t, `storage: {useAllNodes: true,
  devices: [{name: nvme1n1, config: {osdsPerDevice: "2"}}, {name: nvme2n1}]}`).Selector("a")
	if !selector.Splits(disks.Disk{Name: "nvme1n1"}) || selector.Splits(disks.Disk{Name: "nvme2n1"}) {
		t.Errorf("got %+v", selector)
	}
}

func TestNodeSettingsOverrideClusterSettings(t *testing.T) {
	g := gomega.NewWithT(t)
	c := cluster(t, `storage: {useAllDevices: true, deviceFilter: sd, config: {metadataDevice: m0}, nodes: [
  {name: a},
  {name: b, useAllDevices: false, deviceFilter: vd, config: {osdsPerDevice: "2"},
   devices: [{name: x, fullpath: /dev/y, config: {metadataDevice: m1, deviceClass: fast}}]}]}`)

	inherited := disks.Selector{
		All: true, NameFilter: "sd", MetadataDevices: []string{"m0"},
		Field: "spec.storage.deviceFilter",
	}
	g.Expect(c.Selector("a.example.com", "a")).To(gomega.Equal(inherited))
	g.Expect(c.Selector("b")).To(gomega.Equal(disks.Selector{
		NameFilter: "vd", Split: true, MetadataDevices: []string{"m0", "m1"},
		Devices: []disks.Device{{Reference: "/dev/y", Class: "fast", Split: true}},
		Field:   "spec.storage.nodes[name=b].devices",
	}))
	g.Expect(c.Selector("c")).To(gomega.Equal(disks.Selector{Field: "spec.storage.nodes[name=c].devices"}))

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
		{image: "rook/ceph:latest", want: rookapi.Unknown},
		{image: "rook/ceph:local", label: "v0.0.0", want: rookapi.Unknown},
		{image: "rook/ceph:master", label: "v1.20.6", want: rookapi.Native},
		{image: "mirror/ceph", label: "v1.20.0-alpha.0.803.gd0c3b9ce6", want: rookapi.Native},
		{image: "rook/ceph:v1.20.0-alpha.0.803.gd0c3b9ce6", label: "v1.20.6", want: rookapi.Native},
		{image: "rook/ceph:v1.20.0-alpha.0", label: "v1.20.0-beta.0.12.gabc", want: rookapi.Supported},
		{image: "rook/ceph:v1.18.0", label: "v1.17.9", want: rookapi.Supported},
		{image: "rook/ceph:v1.17.9", label: "v1.17.9", want: rookapi.Unsupported},
		{image: "mirror:5000/ceph", label: "v1.18.0", want: rookapi.Supported},
		{image: "rook/ceph:v1.20.6", label: "v1.20.6", want: rookapi.Supported},
		{image: "rook/ceph:v1.21.0@sha256:00", label: "v1.20.6", want: rookapi.Native},
		{image: "rook/ceph:master", label: "v1.21.0-alpha.0.5", want: rookapi.Native},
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

func TestRookIsCaughtUpWhenIdleOrEarlyInAReconcile(t *testing.T) {
	for condition, want := range map[metav1.Condition]bool{
		{Type: "Ready", Status: "True"}:                                            true,
		{Type: "Progressing", Status: "False", Message: "failed"}:                  true,
		{Type: "Progressing", Status: "True", Message: "Detecting Ceph version"}:   true,
		{Type: "Progressing", Status: "True", Message: "Configuring Ceph Mons"}:    true,
		{Type: "Progressing", Status: "True", Message: "Configuring Ceph Mgr(s)"}:  false,
		{Type: "Progressing", Status: "True", Message: "Configuring Ceph OSDs"}:    false,
		{Type: "Progressing", Status: "True", Message: "Processing OSD 0 on node"}: false,
	} {
		var c rookapi.Cluster
		c.Status.Conditions = []metav1.Condition{condition}
		if c.IsCaughtUp() != want {
			t.Errorf("%+v: want %t", condition, want)
		}
	}
}
