package render

import (
	"cmp"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

const containerDiskScan = "listing"

// neverReady is a readiness gate that nothing opens. It keeps a helper Pod out of a user's Service that selects the
// inherited labels.
const neverReady = "garage.rajsingh.info/helper-pod-serves-nothing"

// taskDeadline is the time limit, in seconds, of a helper Pod whose work does not grow with the data.
const taskDeadline = 900

// DataDirectories returns the directories that hold a node's blocks. Data paths cannot be removed or moved, so these
// are all that it has ever used. It returns an error if a disk-scan Pod could not mount one of them.
func DataDirectories(
	node *v1beta1.GarageNode, pod *corev1.Pod, claims []corev1.PersistentVolumeClaim,
) ([]string, error) {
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
		claim := claimOf(pod, disk.name)
		if claim == "" {
			return nil, fmt.Errorf("cannot scan %s on %s: the volume is not a PVC", disk.mount, node.Name)
		}
		for _, live := range claims {
			if live.Name == claim && slices.Contains(live.Spec.AccessModes, corev1.ReadWriteOncePod) {
				return nil, fmt.Errorf("cannot scan %s on %s: the PVC is ReadWriteOncePod", disk.mount, node.Name)
			}
		}
		directories = append(directories, disk.mount)
	}
	return directories, nil
}

// dataOf returns the data disks, except for those that were added after the Pod was created.
func (v volumes) dataOf(pod *corev1.Pod) []disk {
	return lists.Filter(v.data, func(d disk) bool {
		return !additionalVolume.MatchString(d.name) || podspec.Volume(pod.Spec, d.name).Name != ""
	})
}

// claimOf returns the name of the PVC behind a Pod volume, or "".
func claimOf(pod *corev1.Pod, volume string) string {
	return deref(podspec.Volume(pod.Spec, volume).PersistentVolumeClaim).ClaimName
}

// DiskScanPod returns a Pod that scans a node's data directories, on the same Kubernetes node as its Garage Pod. It is
// needed because the Garage image has no tools. The Pod mounts the volumes read-only, has no service account token, and
// reports its result in its termination message.
func DiskScanPod(
	cluster string, node *v1beta1.GarageNode, pod *corev1.Pod, user podspec.Metadata, image, token string,
) (*corev1.Pod, error) {
	directories, err := DataDirectories(node, pod, nil)
	if err != nil {
		return nil, err
	}

	out := helperPod(cluster, pod, user, image, append([]string{"blocks"}, directories...))
	out.Namespace = node.Namespace
	out.Name = node.Name + "-listing-" + token
	out.Spec.ActiveDeadlineSeconds = nil
	metav1.SetMetaDataAnnotation(&out.ObjectMeta, v1beta2.AnnotationListing, token)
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
		out.Spec.Volumes = append(out.Spec.Volumes, corev1.Volume{Name: disk.name, VolumeSource: corev1.VolumeSource{
			// Without ReadOnly, the container runtime may relabel the volume for SELinux and lock Garage out.
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claimOf(pod, disk.name), ReadOnly: true},
		}})
		out.Spec.Containers[0].VolumeMounts = append(out.Spec.Containers[0].VolumeMounts,
			corev1.VolumeMount{Name: disk.name, MountPath: disk.mount, ReadOnly: true})
	}
	return out, nil
}

// helperPod returns a Pod without volumes that runs an operator subcommand once, next to a Garage Pod and as its user.
func helperPod(cluster string, pod *corev1.Pod, user podspec.Metadata, image string, args []string) *corev1.Pod {
	meta := metav1.ObjectMeta{Labels: Labels(cluster)}
	user.AddTo(&meta)
	delete(meta.Labels, "app.kubernetes.io/component")
	return &corev1.Pod{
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

// DiskScanResult returns the output of a finished disk scan, or why it failed or cannot start. Both are empty while it
// runs.
func DiskScanResult(pod *corev1.Pod) (output, failed string) {
	if scanner := pods.Container(pod, containerDiskScan); scanner != nil && scanner.State.Terminated != nil {
		end := scanner.State.Terminated
		if end.ExitCode == 0 {
			return end.Message, ""
		}
		return "", fmt.Sprintf("the scan exited with code %d: %s", end.ExitCode, end.Message)
	}
	if pod.Status.Phase == corev1.PodFailed {
		return "", "the disk-scan Pod failed: " + cmp.Or(pods.TaskProblem(pod, containerDiskScan), "no reason is reported")
	}
	return "", pods.TaskProblem(pod, containerDiskScan)
}
