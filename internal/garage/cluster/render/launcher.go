package render

import (
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/launcher"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

const (
	// AnnotationLauncher names, on a Pod and its template, the operator image that raises Garage's limit of open files.
	AnnotationLauncher = "garage.rajsingh.info/launcher"
	// AnnotationLauncherFailed is set instead on a Pod that starts Garage directly, because that image did not run in
	// an earlier Pod. Its value is a digest of the settings that failed.
	AnnotationLauncherFailed = "garage.rajsingh.info/launcher-failed"
)

const (
	// launcherName is the name of the init container and of its volume.
	launcherName = "garage-operator-launcher"
	// LauncherPath is the program that starts Garage.
	LauncherPath = "/" + launcherName + "/launcher"

	restartedAt      = "kubectl.kubernetes.io/restartedAt"
	defaultContainer = "kubectl.kubernetes.io/default-container"
	// evictableVolumes lists the emptyDirs that do not keep the Cluster Autoscaler from removing a Kubernetes Node.
	evictableVolumes = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes"
)

// pullPatience covers four attempts of the kubelet. On a new Kubernetes Node, the first one often meets a rate limit.
const pullPatience = 2 * time.Minute

// launcherRoom is the limit of ephemeral storage below which the copy of the binary could get the Pod evicted.
var launcherRoom = resource.MustParse("256Mi")

// Deployed is what a node runs. The zero value stands for a node without a workload.
type Deployed struct {
	// Template has the annotations of the workload's Pod template.
	Template map[string]string
	// Pool is the name of the node's pool, or "".
	Pool string
	// Pod is nil if the node has none.
	Pod *corev1.Pod
	// Unchanged is the time since a condition of the Pod has last changed.
	Unchanged time.Duration
	// Restarts is true if the operator is about to replace the Pod although it is up to date.
	Restarts bool
	// IsRefused is true if a policy does not admit the Pod.
	IsRefused bool
}

// isRestartDue reports whether the Pod is replaced anyway, so that a new launcher costs no restart.
func (d Deployed) isRestartDue() bool {
	if d.Pod == nil || EphemeralVolume(d.Pod.Spec) != "" {
		return false
	}
	return d.Restarts || d.Template[restartedAt] != d.Pod.Annotations[restartedAt]
}

// install returns the status of the launcher's init container, or the zero value.
func (d Deployed) install() corev1.ContainerStatus {
	return lists.FirstOrZero(deref(d.Pod).Status.InitContainerStatuses, func(c corev1.ContainerStatus) bool {
		return c.Name == launcherName
	})
}

// runsLauncher reports whether the Pod is ready, and was started by that image.
func (d Deployed) runsLauncher(image string) bool {
	return d.Pod != nil && pods.Ready(d.Pod) && d.Pod.Annotations[AnnotationLauncher] == image
}

// lacksRoom reports whether the Pod has a launcher, and a limit from a LimitRange that is too low for it.
func (d Deployed) lacksRoom() bool {
	return d.Pod != nil && d.Pod.Annotations[AnnotationLauncher] != "" && lacksRoomForLauncher(d.Pod.Spec)
}

// failedLauncher returns the image of a launcher that keeps the Pod from starting, or "".
func (d Deployed) failedLauncher() string {
	if d.Pod == nil || pods.Ready(d.Pod) {
		return ""
	}

	install := d.install()
	if pods.AwaitsImage(install) && d.Unchanged < pullPatience {
		return ""
	}

	garage := deref(pods.Container(d.Pod, ContainerGarage))
	// The runtime names the file that it cannot execute, as on a noexec file system.
	runtimeErrors := deref(garage.State.Waiting).Message + deref(garage.LastTerminationState.Terminated).Message
	if pods.CannotStart(install) || strings.Contains(runtimeErrors, LauncherPath) {
		return d.Pod.Annotations[AnnotationLauncher]
	}
	return ""
}

// A launch is how a Pod starts Garage. Its fields are the values of the two annotations, of which at most one is set.
type launch struct{ image, failed string }

func launchOf(annotations map[string]string) launch {
	return launch{image: annotations[AnnotationLauncher], failed: annotations[AnnotationLauncherFailed]}
}

// chooseLaunch returns how the members of one workload start. The launcher is not part of the revision: a workload
// keeps the one that it has until its Pod is replaced for another reason. A launcher that does not run is left out
// until the operator's image changes or the user requests a restart. One Kubernetes Node that cannot pull the current
// image is no reason to restart a pool whose other members run it.
func (p *Plan) chooseLaunch(out *Node, members []Deployed) launch {
	first := deref(lists.Find(members, func(d Deployed) bool { return d.Template != nil }))
	attempt := digest.Of([]any{p.operatorImage, p.defaults.ImageSource, first.Template[restartedAt]})[:hashLength]

	// A refusal can have another cause in the spec, so it counts only until the next edit.
	refusedAttempt := digest.Of([]any{attempt, out.PodSpecHash})[:hashLength]

	fails := func(d Deployed) bool { return d.failedLauncher() != "" }
	isAvailable := slices.ContainsFunc(members, func(d Deployed) bool { return d.runsLauncher(p.operatorImage) })
	failsWithCurrent := func(d Deployed) bool {
		isFaultOfNode := isAvailable && pods.AwaitsImage(d.install())
		return d.lacksRoom() || (fails(d) && d.failedLauncher() == p.operatorImage && !isFaultOfNode)
	}
	isRefused := func(d Deployed) bool { return d.IsRefused && d.Pod == nil && launchOf(d.Template).image != "" }
	failed := launchOf(first.Template).failed
	switch {
	case slices.ContainsFunc(members, failsWithCurrent) || failed == attempt:
		return launch{failed: attempt}
	case (slices.ContainsFunc(members, isRefused) && !isAvailable) || failed == refusedAttempt:
		return launch{failed: refusedAttempt}
	case slices.ContainsFunc(members, fails) || slices.ContainsFunc(members, Deployed.isRestartDue):
		return launch{image: p.operatorImage}
	case hasRevision(first.Template, out.ConfigHash, out.PodSpecHash):
		return launchOf(first.Template)
	}

	// An edit was reverted before it reached this Pod.
	for _, member := range members {
		if member.Pod != nil && hasRevision(member.Pod.Annotations, out.ConfigHash, out.PodSpecHash) {
			return launchOf(member.Pod.Annotations)
		}
	}
	return launch{image: p.operatorImage}
}

func hasRevision(annotations map[string]string, configHash, podSpecHash string) bool {
	return annotations[v1beta2.AnnotationConfigHash] == configHash &&
		annotations[v1beta2.AnnotationPodSpecHash] == podSpecHash
}

// applyTo adds the launcher to a Pod template that has its resources and security contexts.
func (l launch) applyTo(template *corev1.PodTemplateSpec) {
	if l.failed != "" {
		template.Annotations[AnnotationLauncherFailed] = l.failed
	}
	if l.image == "" || lacksRoomForLauncher(template.Spec) {
		return
	}

	pod := &template.Spec
	garage := &pod.Containers[0]
	mount := corev1.VolumeMount{Name: launcherName, MountPath: "/" + launcherName}
	pod.Volumes = append(pod.Volumes, corev1.Volume{
		Name: launcherName, VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}},
	})
	pod.InitContainers = append(pod.InitContainers, corev1.Container{
		Name:                     launcherName,
		Image:                    l.image,
		ImagePullPolicy:          corev1.PullIfNotPresent,
		Args:                     []string{launcher.InstallCommand, LauncherPath},
		VolumeMounts:             []corev1.VolumeMount{mount},
		SecurityContext:          scanSecurityContext(&corev1.Pod{Spec: *pod}),
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
		// Equal resources leave the Pod's QoS class and its share of a quota as they are.
		Resources: *garage.Resources.DeepCopy(),
	})

	mount.ReadOnly = true
	garage.VolumeMounts = append(garage.VolumeMounts, mount)
	garage.Command = append([]string{LauncherPath, launcher.LaunchCommand}, garage.Command...)

	template.Annotations = podspec.Overlay(map[string]string{defaultContainer: ContainerGarage}, template.Annotations)
	template.Annotations[AnnotationLauncher] = l.image
	evictable := template.Annotations[evictableVolumes] + "," + launcherName
	template.Annotations[evictableVolumes] = strings.TrimPrefix(evictable, ",")
}

func lacksRoomForLauncher(pod corev1.PodSpec) bool {
	var total resource.Quantity
	for _, container := range pod.Containers {
		total.Add(container.Resources.Limits[corev1.ResourceEphemeralStorage])
	}
	return !total.IsZero() && total.Cmp(launcherRoom) < 0
}

// deployedPool returns the members of a pool, which share their template, ordered by name.
func (p *Plan) deployedPool(name string) (members []Deployed) {
	for _, node := range slices.Sorted(maps.Keys(p.deployed)) {
		if member := p.deployed[node]; member.Pool == name {
			members = append(members, member)
		}
	}
	return members
}
