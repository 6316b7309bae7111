package render

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
)

// The operator subcommands that recovery Pods run. Their first argument is the metadata directory.
const (
	TaskResetDataLayout = "reset-data-layout"
	TaskCheckIdentity   = "check-identity"
)

// ResetDataLayoutPod returns the Pod that lets the Garage process in pod start on an empty data volume.
func ResetDataLayoutPod(node *v1beta1.GarageNode, pod *corev1.Pod, image string) *corev1.Pod {
	out := taskPod(node.Spec.ClusterRef.Name, pod, image, TaskResetDataLayout)
	out.Namespace, out.Name = node.Namespace, node.Name+"-"+TaskResetDataLayout
	container := &out.Spec.Containers[0]
	for i, mount := range container.VolumeMounts {
		if mount.Name == volumeMetadata {
			container.VolumeMounts[i].ReadOnly = false
		} else if storageVolume.MatchString(mount.Name) {
			container.Args = append(container.Args, mount.MountPath)
		}
	}
	return out
}

// CheckIdentityPod returns a Pod that fails if the pool's metadata directory on a Kubernetes Node belongs to one of the
// cluster's lost nodes. It returns nil if the pool is unknown, or if no node was lost on that Node.
func (p *Plan) CheckIdentityPod(pool, host, image string) *corev1.Pod {
	var ids []string
	for _, lost := range p.cluster.Status.LostNodes {
		if lost.KubernetesNodeName == host {
			ids = append(ids, lost.NodeID)
		}
	}
	rendered, known := p.pools[pool]
	if !known || len(ids) == 0 {
		return nil
	}
	out := taskPod(p.cluster.Name, &corev1.Pod{Spec: rendered.DaemonSet.Spec.Template.Spec}, image, TaskCheckIdentity)
	out.Spec.NodeName, out.Spec.Containers[0].Args = host, append(out.Spec.Containers[0].Args, ids...)
	out.Namespace, out.Name = p.cluster.Namespace, p.cluster.Name+"-"+TaskCheckIdentity+"-"+
		digest.Of(out.Spec)[:hashLength]
	return out
}

// taskPod mounts the metadata and data volumes of a Garage Pod read-only, together with their markers.
func taskPod(cluster string, pod *corev1.Pod, image, task string) *corev1.Pod {
	pod = pod.DeepCopy()
	out := helperPod(cluster, pod, image, []string{task, dirMetadata})
	out.Annotations, out.Spec.Containers[0].Name = map[string]string{v1beta2.AnnotationDiskTask: task}, task
	isDisk := func(volume string) bool { return storageVolume.MatchString(strings.TrimPrefix(volume, markerPrefix)) }
	out.Spec.Volumes = slices.DeleteFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return !isDisk(v.Name) })
	for _, container := range pod.Spec.Containers {
		for _, mount := range container.VolumeMounts {
			if container.Name == ContainerGarage && isDisk(mount.Name) {
				mount.ReadOnly = true
				out.Spec.Containers[0].VolumeMounts = append(out.Spec.Containers[0].VolumeMounts, mount)
			}
		}
	}
	return out
}
