package render_test

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/diskscan"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// drainedNode returns a node with two data paths, and its Pod.
func drainedNode() (*v1beta1.GarageNode, *corev1.Pod) {
	size := resource.MustParse("1Gi")
	path := func(at string) v1beta1.NodeDataPath {
		path := v1beta1.NodeDataPath{Path: at, Capacity: &size}
		path.Size = &size
		return path
	}
	node := &v1beta1.GarageNode{
		ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "n"}, Spec: v1beta1.GarageNodeSpec{Storage: &v1beta1.NodeStorage{
			DataPaths: []v1beta1.NodeDataPath{path("/a"), path("/b")},
		}},
	}
	node.Spec.Storage.Metadata.Size = &size

	pod := &corev1.Pod{
		Spec: corev1.PodSpec{NodeName: "k", SecurityContext: &corev1.PodSecurityContext{RunAsUser: new(int64(7))}},
	}
	pod.Spec.Containers = []corev1.Container{
		{Name: "sidecar", SecurityContext: &corev1.SecurityContext{RunAsUser: new(int64(8))}}, {
			Name: render.ContainerGarage, SecurityContext: &corev1.SecurityContext{
				RunAsUser: new(int64(9)), RunAsGroup: new(int64(10)), AllowPrivilegeEscalation: new(true),
			},
		},
	}

	for _, volume := range []string{"metadata", "data-0", "data-1"} {
		pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: volume, VolumeSource: corev1.VolumeSource{
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: volume + "-n-0"},
		}})
	}
	return node, pod
}

// The disk-scan Pod mounts only data volumes, read-only, and does not have the labels of a Garage Pod.
func TestDiskScanPod(t *testing.T) {
	node, pod := drainedNode()
	request := diskscan.Request{Kind: diskscan.Count, ID: "token"}
	scanner, err := render.DiskScanPod("garage", node, pod, podspec.Metadata{}, "own", request)
	if err != nil {
		t.Fatal(err)
	}
	container := scanner.Spec.Containers[0]
	as := container.SecurityContext

	if !slices.Equal(container.Args, []string{"blocks", "/a", "/b"}) {
		t.Errorf("container.Args = %q, want %q", container.Args, []string{"blocks", "/a", "/b"})
	}
	if len(container.VolumeMounts) != 2 {
		t.Errorf("len(container.VolumeMounts) = %v, want 2: %+v", len(container.VolumeMounts), container.VolumeMounts)
	}
	if scanner.Spec.NodeName != "k" {
		t.Errorf(`scanner.Spec.NodeName = %q, want "k"`, scanner.Spec.NodeName)
	}

	if diff := cmp.Diff([]int64{7, 9, 10}, []int64{
		*scanner.Spec.SecurityContext.RunAsUser, *as.RunAsUser, *as.RunAsGroup,
	}); diff != "" {
		t.Errorf("user and group (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]int{2, 2}, []int{
		len(container.Resources.Requests), len(container.Resources.Limits),
	}); diff != "" {
		t.Errorf("number of requests and limits (-want +got):\n%s", diff)
	}
	for _, mount := range container.VolumeMounts {
		if !mount.ReadOnly {
			t.Errorf("%s is writable", mount.MountPath)
		}
	}
	if diff := cmp.Diff([]bool{false, false, true}, []bool{
		*scanner.Spec.AutomountServiceAccountToken, *as.AllowPrivilegeEscalation, *as.ReadOnlyRootFilesystem,
	}); diff != "" {
		t.Errorf("privileges (-want +got):\n%s", diff)
	}
	for _, label := range []string{v1beta2.LabelNode, v1beta2.LabelTier, v1beta2.LabelS3Member} {
		if scanner.Labels[label] != "" {
			t.Errorf("unexpected label %s", label)
		}
	}
}

func TestDataDirectoriesRejectsUnscannableVolumes(t *testing.T) {
	node, pod := drainedNode()
	found, err := render.DataDirectories(node, pod)
	if err != nil {
		t.Fatalf("render.DataDirectories() error = %v, want nil", err)
	}
	if !slices.Equal(found, []string{"/a", "/b"}) {
		t.Errorf("found = %q, want %q", found, []string{"/a", "/b"})
	}
	if _, err := render.DataDirectories(node, nil); err == nil {
		t.Error("want an error for a node without a Pod")
	}

	pod.Spec.Volumes[2].VolumeSource = corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}
	if _, err := render.DataDirectories(node, pod); err == nil {
		t.Error("want an error for an emptyDir")
	}
}
