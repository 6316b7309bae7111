package render

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/volumecheck"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// A VolumeCheck describes the check of a node's existing volumes before its first start.
type VolumeCheck struct {
	Cluster  *v1beta2.GarageCluster
	Node     *v1beta1.GarageNode
	Rendered Node
	// Image is that of the operator.
	Image string
	// PVCs has the UIDs of the node's PVCs that can have contents, by name.
	PVCs map[string]types.UID
	// Partial and Converted are those of volumecheck.Request.
	Partial, Converted bool
}

// Pods returns the two Pods of the check, whose names change with everything that their result depends on. The first
// leaves the volumes as they are. The second has Garage's access, for which the kubelet applies the fsGroup.
func (c VolumeCheck) Pods() (contents, access *corev1.Pod) {
	return c.pod(false /* writable */), c.pod(true /* writable */)
}

func (c VolumeCheck) pod(writable bool) *corev1.Pod {
	garage := &corev1.Pod{Spec: *c.Rendered.StatefulSet.Spec.Template.Spec.DeepCopy()}
	out := helperPod(c.Cluster.Name, garage, c.Rendered.PodMetadata, c.Image, nil)
	setTask(out, volumecheck.Task)
	out.Spec.NodeSelector = garage.Spec.NodeSelector
	out.Spec.Affinity = apartFromCluster(c.Cluster.Name, garage.Spec.Affinity)
	if writable {
		out.Spec.ActiveDeadlineSeconds = nil // applying the fsGroup to every block can take hours
	}
	if security := out.Spec.SecurityContext; !writable && deref(security).FSGroup != nil {
		security.SupplementalGroups = append(security.SupplementalGroups, *security.FSGroup)
		security.FSGroup = nil
	}

	request := volumecheck.Request{
		Engine: string(Engine(c.Cluster)), Factor: Factor(c.Cluster), Gateway: c.Node.IsGateway(),
		HasLayout: c.Cluster.Status.HasLayout(), Partial: c.Partial, Converted: c.Converted, Writable: writable,
	}
	container := &out.Spec.Containers[0]
	container.SecurityContext = podspec.Container(garage.Spec.Containers, ContainerGarage).SecurityContext
	disks, _ := volumesOf(c.Node) // the node was rendered
	for _, disk := range disks.all() {
		pvc := lists.FirstOrZero(c.Rendered.PVCs, func(pvc PVC) bool { return pvc.Volume == disk.name })
		if _, hasContents := c.PVCs[pvc.Name]; !hasContents {
			request.Disks = append(request.Disks, volumecheck.Disk{Field: disk.field})
			continue
		}

		// The Pod mounts the root, because the kubelet would create a wrong subPath. The volume itself is not read-only,
		// because a CSI driver could then neither format a new one nor replay its journal.
		volume := disks.mountOf(disk).Name
		mount := corev1.VolumeMount{Name: volume, MountPath: "/volumes/" + volume, ReadOnly: !writable}
		request.Disks = append(request.Disks,
			volumecheck.Disk{Field: disk.field, PVC: pvc.Name, SubPath: pvc.SubPath, Root: mount.MountPath})
		if claimOf(out, volume) == "" {
			out.Spec.Volumes = append(out.Spec.Volumes, pvcVolume(volume, pvc.Name))
			container.VolumeMounts = append(container.VolumeMounts, mount)
		}
	}

	container.Args = request.Args()
	out.Namespace = c.Node.Namespace
	revision := digest.Of([]any{out, garage.Spec.SecurityContext, c.PVCs, c.Node.UID})
	out.Name = MetadataTaskName(c.Node.Name, volumecheck.Task, revision[:hashLength/2])
	return out
}

// apartFromCluster adds to Garage's affinity a preference for hosts and zones without a Pod of the cluster, including
// helper Pods. The first Pod on an unbound PVC decides where its node runs.
func apartFromCluster(cluster string, garage *corev1.Affinity) *corev1.Affinity {
	apart := deref(deref(garage).PodAntiAffinity)
	selector := &metav1.LabelSelector{MatchLabels: map[string]string{v1beta2.LabelCluster: cluster}}
	for _, key := range []string{corev1.LabelHostname, corev1.LabelTopologyZone} {
		apart.PreferredDuringSchedulingIgnoredDuringExecution = append(
			apart.PreferredDuringSchedulingIgnoredDuringExecution, corev1.WeightedPodAffinityTerm{
				Weight: 100, PodAffinityTerm: corev1.PodAffinityTerm{LabelSelector: selector, TopologyKey: key},
			})
	}
	return &corev1.Affinity{NodeAffinity: deref(garage).NodeAffinity, PodAntiAffinity: &apart}
}
