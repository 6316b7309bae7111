package render_test

import (
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

func withDiskScan(mode v1beta2.DiskScanMode, access corev1.PersistentVolumeAccessMode) render.Input {
	in := paths()
	in.OperatorImage = "operator:1"
	in.Cluster.Spec.Storage.DiskScan = mode
	in.Cluster.Spec.Storage.Data.Paths[1].Volume.AccessModes = []corev1.PersistentVolumeAccessMode{access}
	return in
}

func renderOver(g gomega.Gomega, in render.Input, existing render.Existing) render.Node {
	in.Existing = map[string]render.Existing{"demo-storage-0": existing}
	plan, err := render.NewPlan(in)
	g.Expect(err).NotTo(gomega.HaveOccurred())
	node, err := plan.AutoNode(0)
	g.Expect(err).NotTo(gomega.HaveOccurred())
	rendered, err := plan.Node(node)
	g.Expect(err).NotTo(gomega.HaveOccurred())
	return rendered
}

func scannerOf(node render.Node) corev1.Container {
	return podspec.Container(node.StatefulSet.Spec.Template.Spec.Containers, render.ContainerScanner)
}

func TestScannerSidecarFollowsTheSettingAndTheAccessMode(t *testing.T) {
	g := gomega.NewWithT(t)
	for _, c := range []struct {
		mode               v1beta2.DiskScanMode
		access             corev1.PersistentVolumeAccessMode
		image, unscannable string
	}{
		{access: corev1.ReadWriteOnce},
		{access: corev1.ReadWriteOncePod, image: "operator:1"},
		{mode: v1beta2.DiskScanSidecar, access: corev1.ReadWriteOnce, image: "operator:1"},
		{mode: v1beta2.DiskScanPod, access: corev1.ReadWriteOncePod, unscannable: "data-1-demo-storage-0-0"},
	} {
		node := renderOver(g, withDiskScan(c.mode, c.access), render.Existing{})
		g.Expect(scannerOf(node).Image).To(gomega.Equal(c.image), "%+v", c)
		g.Expect(node.UnscannablePVC(node.ManagedClaims())).To(gomega.Equal(c.unscannable), "%+v", c)
	}
}

func TestScannerSidecarOnlyReadsEveryDataDirectory(t *testing.T) {
	g := gomega.NewWithT(t)
	in := withDiskScan("", corev1.ReadWriteOncePod)
	in.Cluster.Spec.Storage.Resources = &corev1.ResourceRequirements{Limits: podspec.Resources("1", "4Gi")}
	sidecar := scannerOf(renderOver(g, in, render.Existing{}))

	g.Expect(sidecar.Args).To(gomega.HaveExactElements("serve-scans", "/data/hdd1", "/data/hdd2", "/mnt/old"))
	g.Expect(sidecar.VolumeMounts).To(gomega.And(gomega.HaveLen(3), gomega.HaveEach(gomega.HaveField("ReadOnly", true))))
	g.Expect(sidecar.Resources.Requests).To(gomega.Equal(sidecar.Resources.Limits))
	g.Expect(sidecar.Resources.Limits.Memory().String()).To(gomega.Equal("160Mi"))
}

func TestOperatorUpgradeNeitherAddsNorChangesAScannerSidecar(t *testing.T) {
	g := gomega.NewWithT(t)
	upgraded := withDiskScan("", corev1.ReadWriteOncePod)
	upgraded.OperatorImage = "operator:2"
	for _, mode := range []v1beta2.DiskScanMode{v1beta2.DiskScanPod, v1beta2.DiskScanSidecar} {
		before := renderOver(g, withDiskScan(mode, corev1.ReadWriteOncePod), render.Existing{}).StatefulSet
		template := before.Spec.Template
		orphan := &corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}
		for _, existing := range []render.Existing{{Template: &template}, {Pod: orphan}} {
			g.Expect(renderOver(g, upgraded, existing).StatefulSet).To(gomega.Equal(before))
		}
	}
}

func TestScannerSidecarGetsTheNewImageWithARestartOrIfItCannotStart(t *testing.T) {
	g := gomega.NewWithT(t)
	in := withDiskScan("", corev1.ReadWriteOncePod)
	template := &renderOver(g, in, render.Existing{}).StatefulSet.Spec.Template
	in.OperatorImage = "operator:2"

	stuck := &corev1.Pod{Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{
		Name:  render.ContainerScanner,
		State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff"}},
	}}}}
	corrected := renderOver(g, in, render.Existing{Template: template, Pod: stuck})
	g.Expect(scannerOf(corrected).Image).To(gomega.Equal("operator:2"))

	in.Cluster.Spec.Storage.DataFsync = new(false)
	restarted := renderOver(g, in, render.Existing{Template: template})
	g.Expect(scannerOf(restarted).Image).To(gomega.Equal("operator:2"))
}
