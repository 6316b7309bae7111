package render

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/diskscan"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// ContainerScanner is the name of the sidecar that scans a node's data directories.
const ContainerScanner = "garage-operator-scanner"

const portScanner = "disk-scan"

// Existing has the objects of a node that decide about its scanner sidecar. Each is nil if it does not exist.
type Existing struct {
	Template *corev1.PodTemplateSpec
	Pod      *corev1.Pod
	PVCs     []corev1.PersistentVolumeClaim
}

// template returns what the node runs, or nil if it has neither a workload nor a Pod.
func (e Existing) template() *corev1.PodTemplateSpec {
	if e.Template == nil && e.Pod != nil {
		return &corev1.PodTemplateSpec{ObjectMeta: e.Pod.ObjectMeta, Spec: e.Pod.Spec}
	}
	return e.Template
}

// scannerImage returns the image of the node's sidecar, or "" if it has none.
func (e Existing) scannerImage() string {
	return podspec.Container(deref(e.template()).Spec.Containers, ContainerScanner).Image
}

func (e Existing) scannerCannotStart() bool {
	sidecar := pods.Container(e.Pod, ContainerScanner)
	return sidecar != nil && pods.CannotStart(*sidecar)
}

// mountsOnce reports whether the PVC's access mode excludes a second Pod.
func mountsOnce(pvc corev1.PersistentVolumeClaim) bool {
	return slices.Contains(pvc.Spec.AccessModes, corev1.ReadWriteOncePod)
}

// UnscannablePVC returns the name of a data PVC that needs the sidecar although the node gets none, or "".
func (n Node) UnscannablePVC(live []corev1.PersistentVolumeClaim) string {
	if pods.Has(&corev1.Pod{Spec: deref(n.StatefulSet).Spec.Template.Spec}, ContainerScanner) {
		return ""
	}

	for _, pvc := range live {
		hasBlocks := slices.ContainsFunc(n.PVCs, func(own PVC) bool { return own.Name == pvc.Name && !own.IsMetadata() })
		if hasBlocks && mountsOnce(pvc) {
			return pvc.Name
		}
	}
	return ""
}

// wantsScanner reports whether the node's Pod gets the sidecar. By default a running node does not gain it, because an
// operator upgrade must restart nothing.
func (p *Plan) wantsScanner(node *v1beta1.GarageNode, disks volumes) bool {
	existing := p.existing[node.Name]
	hasScanner := existing.scannerImage() != ""
	hasImage := hasScanner || p.operatorImage != ""
	if node.IsGateway() || !hasImage {
		return false
	}
	if chosen := p.cluster.Spec.Storage.DiskScan; chosen != "" {
		return chosen == v1beta2.DiskScanSidecar
	}

	isNew := existing.template() == nil
	pvcs := slices.Concat(existing.PVCs, templates(p.cluster.Name, node.Name, disks))
	return (isNew || hasScanner) && slices.ContainsFunc(pvcs, mountsOnce)
}

// addContainers adds the scanner sidecar, if the node needs it, and the user's extras to the Pod.
func (p *Plan) addContainers(pod *corev1.PodSpec, node *v1beta1.GarageNode, disks volumes) error {
	extras := NodeExtras(p.cluster, node)
	if !p.wantsScanner(node, disks) {
		return extras.AddTo(pod)
	}
	if listener := p.ListenerAt(diskscan.Port); listener != "" {
		return refuse("spec.storage.diskScan", "the sidecar needs port %d, which the %s listener uses",
			diskscan.Port, listener)
	}

	pod.Containers = append(pod.Containers, scannerSidecar(*pod, disks))
	extras.Ports[diskscan.Port] = portScanner
	return extras.AddTo(pod)
}

// scannerSidecar returns the sidecar without its image, which is not part of the revision. It has no probes, so that a
// hung scan does not take Garage out of service.
func scannerSidecar(pod corev1.PodSpec, disks volumes) corev1.Container {
	out := corev1.Container{
		Name:            ContainerScanner,
		ImagePullPolicy: corev1.PullIfNotPresent,
		Args:            []string{diskscan.SidecarCommand},
		Env: []corev1.EnvVar{{Name: diskscan.EnvToken, ValueFrom: &corev1.EnvVarSource{
			FieldRef: &corev1.ObjectFieldSelector{APIVersion: "v1", FieldPath: "metadata.uid"},
		}}},
		Ports: []corev1.ContainerPort{{Name: portScanner, ContainerPort: diskscan.Port, Protocol: corev1.ProtocolTCP}},
		Resources: corev1.ResourceRequirements{
			Requests: podspec.Resources("10m", "32Mi"),
			Limits:   sampleLimits(len(disks.data)),
		},
		SecurityContext:          scanSecurityContext(&corev1.Pod{Spec: pod}),
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
	}
	if isGuaranteed(podspec.Container(pod.Containers, ContainerGarage).Resources) {
		out.Resources.Limits[corev1.ResourceCPU] = resource.MustParse("100m")
		out.Resources.Requests = out.Resources.Limits.DeepCopy() // so that the Pod keeps its QoS class
	}

	for _, disk := range disks.data {
		out.Args = append(out.Args, disk.mount)
		mount := corev1.VolumeMount{Name: disk.name, MountPath: disk.mount, ReadOnly: true}
		out.VolumeMounts = append(out.VolumeMounts, mount)
	}
	return out
}

// isGuaranteed reports whether a container qualifies for the QoS class Guaranteed. A request defaults to its limit.
func isGuaranteed(resources corev1.ResourceRequirements) bool {
	for _, name := range []corev1.ResourceName{corev1.ResourceCPU, corev1.ResourceMemory} {
		limit, limited := resources.Limits[name]
		request, requested := resources.Requests[name]
		if !limited || (requested && !equality.Semantic.DeepEqual(request, limit)) {
			return false
		}
	}
	return true
}

// sampleLimits returns the limits of a container that samples block files. It sorts up to 65,536 directories per disk.
func sampleLimits(disks int) corev1.ResourceList {
	const (
		baseMemory    = 112 << 20
		memoryPerDisk = 16 << 20
	)
	return corev1.ResourceList{
		corev1.ResourceCPU:    resource.MustParse("500m"),
		corev1.ResourceMemory: *resource.NewQuantity(baseMemory+memoryPerDisk*int64(disks), resource.BinarySI),
	}
}

// setScannerImage gives the node's sidecar, if any, the operator's image. An existing sidecar keeps its image until the
// node restarts for a new revision, unless it cannot start with that image.
func (p *Plan) setScannerImage(node Node) {
	existing := p.existing[node.Name]
	annotations := deref(existing.template()).Annotations
	sameRevision := annotations[v1beta2.AnnotationConfigHash] == node.ConfigHash &&
		annotations[v1beta2.AnnotationPodSpecHash] == node.PodSpecHash

	image := cmp.Or(p.operatorImage, existing.scannerImage())
	if sameRevision && !existing.scannerCannotStart() {
		image = cmp.Or(existing.scannerImage(), image)
	}

	containers := node.StatefulSet.Spec.Template.Spec.Containers
	for i := range containers {
		if containers[i].Name == ContainerScanner {
			containers[i].Image = image
		}
	}
}
