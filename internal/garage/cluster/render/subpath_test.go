package render_test

import (
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/diskscan"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// onOnePVC renders a node whose metadata and two data directories are on one PVC.
func onOnePVC(t *testing.T, secondDisk string) (*v1beta1.GarageNode, render.Node, error) {
	t.Helper()
	plan, err := render.NewPlan(paths())
	must.Succeed(t, err)
	node, err := plan.AutoNode(0)
	must.Succeed(t, err)

	at := func(subPath string) v1beta1.NodeVolumeShape {
		return v1beta1.NodeVolumeShape{ExistingClaim: "old", SubPath: subPath}
	}
	node.Spec.Storage = &v1beta1.NodeStorage{
		Metadata: v1beta1.NodeVolume{NodeVolumeShape: at("meta")},
		DataPaths: []v1beta1.NodeDataPath{
			{Path: "/data/hdd1", Capacity: node.Spec.Capacity, NodeVolumeShape: at("a")},
			{Path: "/data/hdd2", Capacity: node.Spec.Capacity, NodeVolumeShape: at(secondDisk)},
		},
	}
	rendered, err := plan.Node(node)
	return node, rendered, err
}

func TestOverlappingSubPathsAreRefused(t *testing.T) {
	for _, subPath := range []string{"", "a", "a/b", "meta/b"} {
		_, _, err := onOnePVC(t, subPath)
		gomega.NewWithT(t).Expect(err).To(gomega.MatchError(gomega.ContainSubstring("overlaps")), subPath)
	}
}

func TestEveryPodUsesTheSubPathsOfOneVolume(t *testing.T) {
	g := gomega.NewWithT(t)
	node, rendered, err := onOnePVC(t, "ab")
	must.Succeed(t, err)
	garage := podWithPVCs(rendered)
	scan, err := render.DiskScanPod("demo", node, garage, podspec.Metadata{}, "own", diskscan.Request{})
	must.Succeed(t, err)
	sample := render.BlockSample(node, garage, podspec.Metadata{}, "own", "0-1").Pod
	reset := render.ResetDataLayoutPod(node, garage, podspec.Metadata{}, "own")

	for name, c := range map[string]struct {
		pod  *corev1.Pod
		want []string
	}{
		"garage": {pod: garage, want: []string{"meta", "a", "ab"}},
		"scan":   {pod: scan, want: []string{"a", "ab"}},
		"sample": {pod: sample, want: []string{"a", "ab"}},
		"reset":  {pod: reset, want: []string{"meta", "a", "ab"}},
		"repair": {pod: render.RepairPod(node, rendered, "own"), want: []string{"meta", "a", "ab"}},
		"purge":  {pod: render.MetadataTaskPod(paths().Cluster, rendered, "own", "purge"), want: []string{"meta"}},
	} {
		volumes := lists.Filter(c.pod.Spec.Volumes, func(v corev1.Volume) bool { return v.PersistentVolumeClaim != nil })
		g.Expect(volumes).To(gomega.HaveLen(1), name)
		mounts := lists.Filter(c.pod.Spec.Containers[0].VolumeMounts, func(m corev1.VolumeMount) bool {
			return m.Name == volumes[0].Name
		})
		g.Expect(lists.Map(mounts, func(m corev1.VolumeMount) string { return m.SubPath })).To(gomega.Equal(c.want), name)
	}

	for _, pod := range []*corev1.Pod{scan, sample, reset} {
		g.Expect(pod.Spec.Containers[0].Args).To(gomega.ContainElements("/data/hdd1", "/data/hdd2"), pod.Name)
	}
	sidecar, err := render.ScannerSidecar(node, garage, "own")
	g.Expect(sidecar.Args, err).To(gomega.HaveExactElements("serve-scans", "/data/hdd1/a", "/data/hdd2/ab"))
}
