package render

import (
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
)

// VerifiesFiles reports whether the spec asks for the sidecar of SetScrub.
func VerifiesFiles(cluster *v1beta1.NatsCluster) bool {
	return cluster.Spec.JetStream != nil && defaultTrue(cluster.Spec.Verification.Enabled)
}

// scrubImage returns the image for the servers that start from now on, or "" if they get no sidecar.
func (in Input) scrubImage() string {
	if !VerifiesFiles(in.Cluster) || in.Cluster.Spec.JetStream.VolumeClaimTemplate == nil {
		return ""
	}
	return in.ScrubImage
}

// ScrubImage returns the image of the sidecar, or "" if the Pod has none.
func ScrubImage(pod corev1.PodSpec) string {
	return podspec.Container(pod.Containers, agent.Command).Image
}

// SetScrub gives a server the sidecar that runs package scrub, or removes it if image is "". It is not part
// of the revision.
func SetScrub(set *appsv1.StatefulSet, cluster *v1beta1.NatsCluster, image string) {
	pod := &set.Spec.Template.Spec
	pod.Containers = lists.Filter(pod.Containers, func(c corev1.Container) bool { return c.Name != agent.Command })
	if image == "" || !VerifiesFiles(cluster) {
		return
	}

	nats := containerNamed(*pod, containerNATS).DeepCopy()
	podUID := &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{APIVersion: "v1", FieldPath: "metadata.uid"}}
	resources := ptr.Deref(cluster.Spec.Verification.Resources, scrubResources(*pod))
	hasPredecessor := set.Spec.Template.Annotations[v1beta1.AnnotationPredecessor] != ""
	sidecar := corev1.Container{
		Name:  agent.Command,
		Image: image,
		Args:  []string{agent.Command},
		Env: []corev1.EnvVar{
			{Name: agent.EnvToken, ValueFrom: podUID},
			{Name: agent.EnvDir, Value: storeDir(hasPredecessor) + "/jetstream"},
			{Name: agent.EnvMonitor, Value: fmt.Sprintf("http://localhost:%d", PortMonitor)},
		},
		Ports:           []corev1.ContainerPort{containerPort(agent.Command, agent.Port)},
		Resources:       podspec.RuntimeOf(set.Spec.Template.ObjectMeta).Fill(resources),
		SecurityContext: nats.SecurityContext, // only the server's user can read its files
	}

	volumes := []string{volumeData}
	if set.Spec.Template.Annotations[v1beta1.AnnotationEncryptionKey] != "" {
		volumes = append(volumes, volumeExtra)
		sidecar.Env = append(sidecar.Env, corev1.EnvVar{Name: agent.EnvKeyFile, Value: dirExtra + "/" + fileExtra})
	}
	for _, mount := range nats.VolumeMounts {
		if slices.Contains(volumes, mount.Name) {
			mount.ReadOnly = true
			sidecar.VolumeMounts = append(sidecar.VolumeMounts, mount)
		}
	}
	pod.Containers = append(pod.Containers, sidecar)
}

// scrubResources returns the sidecar's default resources. They suffice for three scans, and keep a Pod Guaranteed.
func scrubResources(pod corev1.PodSpec) corev1.ResourceRequirements {
	limits := podspec.Resources("250m", "256Mi")
	if lists.All(pod.Containers, isGuaranteed) {
		return corev1.ResourceRequirements{Requests: limits, Limits: limits}
	}
	return corev1.ResourceRequirements{Requests: podspec.Resources("10m", "32Mi"), Limits: limits}
}

func isGuaranteed(c corev1.Container) bool {
	return lists.All([]corev1.ResourceName{corev1.ResourceCPU, corev1.ResourceMemory}, func(n corev1.ResourceName) bool {
		limit, hasLimit := c.Resources.Limits[n]
		request, hasRequest := c.Resources.Requests[n]
		return hasLimit && (!hasRequest || request.Equal(limit))
	})
}
