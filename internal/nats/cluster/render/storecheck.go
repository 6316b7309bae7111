package render

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
)

// AddStoreCheck adds the init container that runs package storecheck from the controller's image. It comes last,
// because the user's own may fill the volume. It is not part of the revision.
func AddStoreCheck(pod *corev1.PodSpec, image string) {
	nats := containerNamed(*pod, containerNATS).DeepCopy()
	pod.InitContainers = append(slices.Clone(pod.InitContainers), corev1.Container{
		Name:  storecheck.Command,
		Image: image,
		Args:  []string{storecheck.Command, dirConfig + "/" + ConfigKey},
		VolumeMounts: []corev1.VolumeMount{
			{Name: volumeConfig, MountPath: dirConfig, ReadOnly: true},
			{Name: volumeData, MountPath: dirData},
		},
		// The same resources satisfy quotas, and change neither the Pod's total nor its QoS class.
		Resources:                nats.Resources,
		SecurityContext:          nats.SecurityContext,
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
	})
}

// MountPIDFile lets the init container of AddStoreCheck bind the Pod to the disk that it has checked.
func MountPIDFile(pod *corev1.PodSpec) {
	check := &pod.InitContainers[len(pod.InitContainers)-1]
	check.VolumeMounts = append(check.VolumeMounts, corev1.VolumeMount{Name: volumePID, MountPath: dirPID})
}

// MountKeys lets the init container of AddStoreCheck read the streams of an encrypted server.
func MountKeys(pod *corev1.PodSpec) {
	check := &pod.InitContainers[len(pod.InitContainers)-1]
	mount := corev1.VolumeMount{Name: volumeExtra, MountPath: dirExtra, ReadOnly: true}
	check.VolumeMounts = append(check.VolumeMounts, mount)
}

// reportsLastOutput reports whether the Pod's status quotes the output of a server that has failed.
func reportsLastOutput(pod corev1.PodSpec) bool {
	return containerNamed(pod, containerNATS).TerminationMessagePolicy == corev1.TerminationMessageFallbackToLogsOnError
}

// MountChartResolver lets the init container of AddStoreCheck copy the account JWTs from the Helm chart's PVC.
func MountChartResolver(pod *corev1.PodSpec, claim string) {
	const volume = "chart-resolver"
	source := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim}}
	pod.Volumes = append(slices.Clone(pod.Volumes), corev1.Volume{Name: volume, VolumeSource: source})

	check := &pod.InitContainers[len(pod.InitContainers)-1]
	check.VolumeMounts = append(check.VolumeMounts,
		corev1.VolumeMount{Name: volume, MountPath: storecheck.ChartResolverDir, ReadOnly: true})
}

// StoreCheckImage returns the image of the init container, or "" if the Pod has none.
func StoreCheckImage(pod corev1.PodSpec) string {
	return podspec.Container(pod.InitContainers, storecheck.Command).Image
}

// SetStoreCheckFile gives the init container a file through the server's ConfigMap, or removes the file if it is empty.
// The file is binary data, so that it is no part of the configuration, and restarts nothing.
func SetStoreCheckFile(config *corev1.ConfigMap, key string, content []byte) {
	if len(content) == 0 {
		delete(config.BinaryData, key)
		return
	}

	if config.BinaryData == nil {
		config.BinaryData = map[string][]byte{}
	}
	config.BinaryData[key] = content
}
