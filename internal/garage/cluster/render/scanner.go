package render

import (
	"fmt"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/diskscan"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// scannerPrefix starts the name of each sidecar that scans a node's data directories. The name continues with a number
// and a hash of the image, because admission may change the image itself.
const scannerPrefix = "garage-operator-scanner-"

// The soft limit of a sidecar's heap, in MiB. The sidecar shares the memory limit of Garage's Pod. A sample keeps 4 MiB
// of files, and 4 MiB of directories for each disk.
const (
	scannerHeap        = 24
	scannerHeapPerDisk = 8
)

func scannerSuffix(image string) string { return fmt.Sprintf("-%.6s", hashOf([]byte(image))) }

// Scanners returns the names of the Pod's scanner sidecars, the oldest first. Kubernetes never removes one.
func Scanners(pod *corev1.Pod) []string {
	names := lists.Map(pod.Spec.EphemeralContainers, func(c corev1.EphemeralContainer) string { return c.Name })
	return lists.Filter(names, func(name string) bool { return strings.HasPrefix(name, scannerPrefix) })
}

// IsScannerOf reports whether the named sidecar was added with the image.
func IsScannerOf(name, image string) bool { return strings.HasSuffix(name, scannerSuffix(image)) }

// ScannerSidecar returns the next sidecar for a node's running Pod. It is an ephemeral container, so it needs no
// restart and has no effect on the Pod's readiness. Kubernetes allows it no resources, ports, probes or subPaths.
func ScannerSidecar(node *v1beta1.GarageNode, pod *corev1.Pod, image string) (corev1.EphemeralContainer, error) {
	disks, err := volumesOf(node)
	if err != nil {
		return corev1.EphemeralContainer{}, err
	}

	out := corev1.EphemeralContainerCommon{
		Name:            fmt.Sprintf("%s%d%s", scannerPrefix, len(Scanners(pod)), scannerSuffix(image)),
		Image:           image,
		ImagePullPolicy: corev1.PullIfNotPresent,
		Args:            []string{diskscan.SidecarCommand},
		Env: []corev1.EnvVar{
			{Name: diskscan.EnvToken, ValueFrom: &corev1.EnvVarSource{
				FieldRef: &corev1.ObjectFieldSelector{APIVersion: "v1", FieldPath: "metadata.uid"},
			}},
			{Name: "GOMEMLIMIT", Value: fmt.Sprintf("%dMiB", scannerHeap+scannerHeapPerDisk*len(disks.data))},
		},
		SecurityContext:          scanSecurityContext(pod),
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
	}
	for _, disk := range disks.dataOf(pod) {
		out.Args = append(out.Args, path.Join(disk.mount, disk.shape.SubPath))
		mount := corev1.VolumeMount{Name: disks.mountOf(disk).Name, MountPath: disk.mount, ReadOnly: true}
		out.VolumeMounts = append(out.VolumeMounts, mount)
	}
	return corev1.EphemeralContainer{EphemeralContainerCommon: out}, nil
}

// ExclusivePVC returns the name of one of the Pod's data PVCs whose access mode excludes a second Pod, or "".
func ExclusivePVC(pod *corev1.Pod, pvcs []corev1.PersistentVolumeClaim) string {
	for _, volume := range deref(pod).Spec.Volumes {
		hasBlocks := storageVolume.MatchString(volume.Name) && volume.Name != volumeMetadata
		claim := deref(volume.PersistentVolumeClaim).ClaimName
		pvc := lists.FirstOrZero(pvcs, func(pvc corev1.PersistentVolumeClaim) bool { return pvc.Name == claim })
		if hasBlocks && slices.Contains(pvc.Spec.AccessModes, corev1.ReadWriteOncePod) {
			return claim
		}
	}
	return ""
}

// ScansInSidecar applies the default of storage.diskScan, which depends on whether a second Pod can mount the data.
func ScansInSidecar(cluster *v1beta2.GarageCluster, mountsOnce bool) bool {
	if chosen := cluster.Spec.Storage.DiskScan; chosen != "" {
		return chosen == v1beta2.DiskScanSidecar
	}
	return mountsOnce
}

// addExtras adds the user's extras to the Pod, and keeps a port free if the node will get the scanner sidecar.
func (p *Plan) addExtras(pod *corev1.PodSpec, node *v1beta1.GarageNode, disks volumes) error {
	extras := NodeExtras(p.cluster, node)
	mountsOnce := slices.ContainsFunc(disks.data, func(d disk) bool {
		return slices.Contains(d.shape.AccessModes, corev1.ReadWriteOncePod)
	})
	if node.IsGateway() || !ScansInSidecar(p.cluster, mountsOnce) {
		return extras.AddTo(pod)
	}
	if listener := p.ListenerAt(diskscan.Port); listener != "" {
		return refuse("spec.storage.diskScan", "the sidecar needs port %d, which the %s listener uses",
			diskscan.Port, listener)
	}

	extras.Ports[diskscan.Port] = "disk-scan"
	return extras.AddTo(pod)
}
