package render

import (
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// containerListing is the container that looks.
const containerListing = "listing"

// listingDeadline is after how long a look is given up, in seconds.
const listingDeadline = 900

// DataDirectories are the folders with a node's blocks: all that it has ever had, since a path can neither go nor move. The error
// says why another Pod cannot look at one of them.
func DataDirectories(node *v1beta1.GarageNode, pod *corev1.Pod, claims []corev1.PersistentVolumeClaim) ([]string, error) {
	if node.Spec.Storage == nil || pod == nil {
		return nil, fmt.Errorf("%s has no Pod whose disks could be looked at", node.Name)
	}
	disks, err := volumesOf(node)
	if err != nil {
		return nil, err
	}
	var directories []string
	for _, disk := range disks.data {
		claim := claimOf(pod, disk.name)
		if claim == "" {
			return nil, fmt.Errorf("no other Pod can look at %s of %s, which is no claim", disk.mount, node.Name)
		}
		for _, live := range claims {
			if live.Name == claim && slices.Contains(live.Spec.AccessModes, corev1.ReadWriteOncePod) {
				return nil, fmt.Errorf("no other Pod can look at %s of %s, whose claim is ReadWriteOncePod", disk.mount, node.Name)
			}
		}
		directories = append(directories, disk.mount)
	}
	return directories, nil
}

// claimOf is the claim behind a volume of the Pod; empty for none.
func claimOf(pod *corev1.Pod, volume string) string {
	for _, v := range pod.Spec.Volumes {
		if v.Name == volume && v.PersistentVolumeClaim != nil {
			return v.PersistentVolumeClaim.ClaimName
		}
	}
	return ""
}

// Listing is the Pod that looks at the data directories of a node, from beside the node's own Pod: Garage's image has nothing to look
// with. It can write nothing and reach no API server, and says what it has found in its termination message.
func Listing(cluster string, node *v1beta1.GarageNode, pod *corev1.Pod, image, token string) (*corev1.Pod, error) {
	directories, err := DataDirectories(node, pod, nil)
	if err != nil {
		return nil, err
	}
	disks, _ := volumesOf(node) // as before
	labels := Labels(cluster)
	maps.DeleteFunc(labels, func(name, _ string) bool { return name == "app.kubernetes.io/component" })
	out := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: node.Namespace, Name: node.Name + "-listing-" + token, Labels: labels,
			Annotations: map[string]string{v1beta2.AnnotationListing: token},
		},
		Spec: corev1.PodSpec{
			NodeName: pod.Spec.NodeName, Tolerations: pod.Spec.Tolerations, PriorityClassName: pod.Spec.PriorityClassName,
			RestartPolicy: corev1.RestartPolicyNever, ActiveDeadlineSeconds: ptr.To[int64](listingDeadline), TerminationGracePeriodSeconds: ptr.To[int64](1),
			ServiceAccountName: pod.Spec.ServiceAccountName, AutomountServiceAccountToken: new(false), EnableServiceLinks: new(false),
			ImagePullSecrets: pod.Spec.ImagePullSecrets, SecurityContext: pod.Spec.SecurityContext,
			Containers: []corev1.Container{{
				Name: containerListing, Image: image, Args: append([]string{"blocks"}, directories...),
				TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
				SecurityContext:          asGarage(pod),
				// A quota on these would refuse a Pod that does not say them.
				Resources: corev1.ResourceRequirements{
					Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("50m"), corev1.ResourceMemory: resource.MustParse("64Mi")},
					Limits:   corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("100m"), corev1.ResourceMemory: resource.MustParse("128Mi")},
				},
			}},
		},
	}
	for _, disk := range disks.data {
		out.Spec.Volumes = append(out.Spec.Volumes, corev1.Volume{Name: disk.name, VolumeSource: corev1.VolumeSource{
			// Read-only here, too, or a container runtime may give the disk an SELinux label of this Pod's, under which Garage cannot write to it.
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claimOf(pod, disk.name), ReadOnly: true},
		}})
		out.Spec.Containers[0].VolumeMounts = append(out.Spec.Containers[0].VolumeMounts, corev1.VolumeMount{Name: disk.name, MountPath: disk.mount, ReadOnly: true})
	}
	return out, nil
}

// asGarage may read what Garage has written, and nothing more.
func asGarage(pod *corev1.Pod) *corev1.SecurityContext {
	out := podspec.Restricted()
	for _, container := range pod.Spec.Containers {
		if own := container.SecurityContext; container.Name == ContainerGarage && own != nil {
			out.RunAsUser, out.RunAsGroup, out.RunAsNonRoot, out.SELinuxOptions = own.RunAsUser, own.RunAsGroup, own.RunAsNonRoot, own.SELinuxOptions
		}
	}
	return out
}

// Listed is how a look has ended: what it says, or why it has failed; both empty while it goes on.
func Listed(pod *corev1.Pod) (says, failed string) {
	if looker := pods.Container(pod, containerListing); looker != nil && looker.State.Terminated != nil {
		end := looker.State.Terminated
		if end.ExitCode == 0 {
			return end.Message, ""
		}
		return "", fmt.Sprintf("it has ended with %d: %s", end.ExitCode, end.Message)
	}
	if pod.Status.Phase == corev1.PodFailed {
		return "", "its Pod has failed: " + pod.Status.Reason
	}
	return "", ""
}
