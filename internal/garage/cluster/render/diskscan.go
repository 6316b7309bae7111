package render

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/diskscan"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

const containerDiskScan = "listing"

// neverReady is a readiness gate that nothing opens. It keeps a helper Pod out of a user's Service that selects the
// inherited labels.
const neverReady = "garage.rajsingh.info/helper-pod-serves-nothing"

// taskDeadline is the time limit, in seconds, of a helper Pod whose work does not grow with the data.
const taskDeadline = 900

// DataDirectories returns the directories that hold a node's blocks. Data paths cannot be removed or moved, so these
// are all that it has ever used. It returns an error if one of them cannot be scanned.
func DataDirectories(node *v1beta1.GarageNode, pod *corev1.Pod) ([]string, error) {
	if node.InPool() && pod != nil {
		return hostDataDisks(pod).Paths(), nil
	}
	if node.Spec.Storage == nil || pod == nil {
		return nil, fmt.Errorf("cannot scan the volumes of %s: it has no Pod", node.Name)
	}

	disks, err := volumesOf(node)
	if err != nil {
		return nil, err
	}

	var directories []string
	for _, disk := range disks.dataOf(pod) {
		if claimOf(pod, disks.mountOf(disk).Name) == "" {
			return nil, fmt.Errorf("cannot scan %s on %s: the volume is not a PVC", disk.mount, node.Name)
		}
		directories = append(directories, disk.mount)
	}
	return directories, nil
}

// dataOf returns the data disks, except for those that were added after the Pod was created.
func (v volumes) dataOf(pod *corev1.Pod) []disk {
	return lists.Filter(v.data, func(d disk) bool {
		inPod := podspec.Volume(pod.Spec, d.name).Name != "" || mountAt(pod, d.mount).Name != ""
		return inPod || !additionalVolume.MatchString(d.name)
	})
}

// mountAt returns the Garage container's mount at a directory, or the zero value.
func mountAt(pod *corev1.Pod, directory string) corev1.VolumeMount {
	all := podspec.Container(pod.Spec.Containers, ContainerGarage).VolumeMounts
	return lists.FirstOrZero(all, func(mount corev1.VolumeMount) bool { return mount.MountPath == directory })
}

// claimOf returns the name of the PVC behind a Pod volume, or "".
func claimOf(pod *corev1.Pod, volume string) string {
	return deref(podspec.Volume(pod.Spec, volume).PersistentVolumeClaim).ClaimName
}

// A Scan is a scan of a node's data directories in both of its forms.
type Scan struct {
	// Request is for the sidecar of the node's Pod.
	Request diskscan.Request
	// Pod runs the scan if there is no sidecar.
	Pod *corev1.Pod
	// Routine is true if no operation waits for the scan. It then never falls back to the sidecar.
	Routine bool
}

// DiskScanPod returns a Pod that scans a node's data directories, on the same Kubernetes node as its Garage Pod. The
// Pod mounts the volumes read-only, has no service account token, and reports its result in its termination message.
func DiskScanPod(
	cluster string, node *v1beta1.GarageNode, pod *corev1.Pod, user podspec.Metadata, image string, scan diskscan.Request,
) (*corev1.Pod, error) {
	directories, err := DataDirectories(node, pod)
	if err != nil {
		return nil, err
	}

	out := helperPod(cluster, pod, user, image, scan.Args(directories))
	out.Namespace = node.Namespace
	out.Name = node.Name + "-listing-" + scan.ID
	replaceDeadlineWithProbe(out)
	metav1.SetMetaDataAnnotation(&out.ObjectMeta, v1beta2.AnnotationListing, scan.ID)
	if node.InPool() {
		for i, host := range hostDataDisks(pod) {
			name := numberedDataVolume(i)
			addHostVolume(&out.Spec, name, host) // with its marker, so that an unmounted disk cannot appear drained
			out.Spec.Containers[0].VolumeMounts = append(out.Spec.Containers[0].VolumeMounts,
				corev1.VolumeMount{Name: name, MountPath: host.Path, ReadOnly: true})
		}
		return out, nil
	}

	disks, _ := volumesOf(node) // validated by DataDirectories
	for _, disk := range disks.dataOf(pod) {
		mount := disks.mountOf(disk)
		mount.ReadOnly = true
		out.Spec.Containers[0].VolumeMounts = append(out.Spec.Containers[0].VolumeMounts, mount)
		if claimOf(out, mount.Name) == "" {
			// Without ReadOnly, the container runtime may relabel the volume for SELinux and lock Garage out.
			volume := pvcVolume(mount.Name, claimOf(pod, mount.Name))
			volume.PersistentVolumeClaim.ReadOnly = true
			out.Spec.Volumes = append(out.Spec.Volumes, volume)
		}
	}
	return out, nil
}

// helperPod returns a Pod without volumes that runs an operator subcommand once, next to a Garage Pod and as its user.
func helperPod(cluster string, pod *corev1.Pod, user podspec.Metadata, image string, args []string) *corev1.Pod {
	meta := metav1.ObjectMeta{Labels: Labels(cluster)}
	user.AddTo(&meta)
	delete(meta.Labels, "app.kubernetes.io/component")
	out := &corev1.Pod{
		ObjectMeta: meta,
		Spec: corev1.PodSpec{
			ReadinessGates:                []corev1.PodReadinessGate{{ConditionType: neverReady}},
			NodeName:                      pod.Spec.NodeName,
			Tolerations:                   pod.Spec.Tolerations,
			PriorityClassName:             pod.Spec.PriorityClassName,
			RestartPolicy:                 corev1.RestartPolicyNever,
			ActiveDeadlineSeconds:         ptr.To[int64](taskDeadline),
			TerminationGracePeriodSeconds: ptr.To[int64](1),
			ServiceAccountName:            pod.Spec.ServiceAccountName,
			AutomountServiceAccountToken:  new(false),
			EnableServiceLinks:            new(false),
			ImagePullSecrets:              pod.Spec.ImagePullSecrets,
			HostUsers:                     pod.Spec.HostUsers,
			SecurityContext:               pod.Spec.SecurityContext,
			Containers: []corev1.Container{{
				Name:                     containerDiskScan,
				Image:                    image,
				Args:                     args,
				TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
				SecurityContext:          scanSecurityContext(pod),
				// A ResourceQuota would reject a Pod without requests and limits.
				Resources: corev1.ResourceRequirements{
					Requests: podspec.Resources("50m", "64Mi"),
					Limits:   podspec.Resources("100m", "128Mi"),
				},
			}},
		},
	}
	user.Defaults.Complete(&out.Spec)
	return out
}

// scanSecurityContext returns a restricted security context with the Garage container's user, group and SELinux
// options.
func scanSecurityContext(pod *corev1.Pod) *corev1.SecurityContext {
	out := podspec.Restricted()
	if own := podspec.Container(pod.Spec.Containers, ContainerGarage).SecurityContext; own != nil {
		out.RunAsUser = own.RunAsUser
		out.RunAsGroup = own.RunAsGroup
		out.RunAsNonRoot = own.RunAsNonRoot
		out.SELinuxOptions = own.SELinuxOptions
	}
	return out
}

// replaceDeadlineWithProbe lets a scan take any time, and makes its container unready if the process hangs.
func replaceDeadlineWithProbe(pod *corev1.Pod) {
	pod.Spec.ActiveDeadlineSeconds = nil
	pod.Spec.Containers[0].ReadinessProbe = &corev1.Probe{
		ProbeHandler:   corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Port: intstr.FromInt32(diskscan.Port)}},
		TimeoutSeconds: 5,
	}
}
