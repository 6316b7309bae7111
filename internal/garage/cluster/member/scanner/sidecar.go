package scanner

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/diskscan"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Kubernetes neither restarts nor removes an ephemeral container, so each sidecar that ends needs another.
const (
	// maxSidecars limits the size of the Pod object.
	maxSidecars = 50
	// sidecarBackoff is the pause after a crash, for each sidecar that the Pod already has. Sidecars that always crash
	// thus reach the limit after five hours.
	sidecarBackoff = 15 * time.Second
)

// UsesSidecar reports whether the node's scans run inside its own Pod.
func UsesSidecar(cluster *v1beta2.GarageCluster, node observe.Node) bool {
	if node.Pod == nil || node.GarageNode.InPool() {
		return false
	}
	mountsOnce := render.ExclusivePVC(node.Pod, node.PVCs) != "" || len(render.Scanners(node.Pod)) > 0
	return render.ScansInSidecar(cluster, mountsOnce)
}

// Warnings names the Pods that have a sidecar which the spec has not asked for, because it affects their restore.
func Warnings(snap observe.Snapshot) []string {
	names := snap.Nodes.NamesWhere(func(node observe.Node) bool {
		return node.Pod != nil && len(render.Scanners(node.Pod)) > 0
	})
	if len(names) == 0 || snap.Cluster.Spec.Storage.DiskScan == v1beta2.DiskScanSidecar {
		return nil
	}
	return []string{"The Pod of " + msgfmt.Names(names) + " has the scanner sidecar, so Velero restores its files only " +
		"with a resource modifier. To dismiss this, set spec.storage.diskScan to Sidecar"}
}

// A secondMount is what a scan's Pod shows about the need for the sidecar.
type secondMount int

const (
	// mountUnremarkable also applies if the operator has no choice to make.
	mountUnremarkable secondMount = iota
	mountFailing
	mountRefused
)

// secondMountOf reports whether the Pod of a scan is refused the volumes that Garage uses. No API object shows in
// advance that a CSI driver mounts a volume only once, or that SELinux reserves it for one Pod.
func secondMountOf(
	ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster, node observe.Node, scan render.Scan,
) secondMount {
	pod := podOf(node, scan)
	hasChoice := cluster.Spec.Storage.DiskScan == "" && !node.GarageNode.InPool() && !UsesSidecar(cluster, node)
	if pod == nil || node.Pod == nil || !hasChoice || scan.Routine {
		return mountUnremarkable
	}

	fails, lasts := pods.MountFailure(ctx, env.Live, pod)
	switch {
	case lasts || wasDeniedAVolume(pod, scan.Pod.Spec.Containers[0]):
		return mountRefused
	case fails:
		return mountFailing
	}
	return mountUnremarkable
}

// wasDeniedAVolume reports whether the scan could not even open a data directory, although it runs as Garage's user.
func wasDeniedAVolume(pod *corev1.Pod, scan corev1.Container) bool {
	problem := pods.TaskProblem(pod, scan.Name)
	return slices.ContainsFunc(scan.VolumeMounts, func(mount corev1.VolumeMount) bool {
		return strings.Contains(problem, " "+mount.MountPath+": permission denied")
	})
}

// sidecarRemedy returns what the user can do about a scan in the Pod that does not succeed.
func sidecarRemedy(pod *corev1.Pod) wait.Remedy {
	names := render.Scanners(pod)
	if len(names) >= maxSidecars && !hasRunningSidecar(pod) {
		return wait.Do("Once the cause is fixed and the other nodes are healthy, replace the Pod, which restarts Garage",
			"kubectl", "delete", "pod", pod.Name, "-n", pod.Namespace)
	}

	if len(names) > 0 && pods.AwaitsImage(sidecarStatus(pod, names[len(names)-1])) {
		return wait.Do("Make the operator's image available. A running Pod cannot get a new pull Secret, so if it lacks "+
			"one, set podDefaults.imagePullSecrets in the chart, cancel any drain, and restart the nodes",
			"kubectl", "rollout", "restart", "statefulsets", "-n", pod.Namespace,
			"-l", v1beta2.LabelCluster+"="+pod.Labels[v1beta2.LabelCluster])
	}

	text := fmt.Sprintf("Let the Pod's ephemeral container run, allow the operator to reach its port %d, and check "+
		"the disks", diskscan.Port)
	return wait.Do(text, "kubectl", "describe", "pod", pod.Name, "-n", pod.Namespace)
}

// sidecarState does not count a missing reply as a failure, because the scan may have been running for hours.
func sidecarState(ctx context.Context, env step.Env, node observe.Node, scan render.Scan) diskscan.State {
	if node.Address() == "" {
		return diskscan.State{Phase: diskscan.Pending}
	}
	if !hasRunningSidecar(node.Pod) {
		return stateWithoutSidecar(node.Pod, env.OperatorImage, time.Now())
	}

	state, err := sidecarClient(env, node).State(ctx, scan.Request)
	if err != nil {
		return diskscan.State{Phase: diskscan.Pending, Problem: err.Error()}
	}
	return state
}

func hasRunningSidecar(pod *corev1.Pod) bool {
	return slices.ContainsFunc(render.Scanners(pod), func(name string) bool {
		return sidecarStatus(pod, name).State.Running != nil
	})
}

func sidecarStatus(pod *corev1.Pod, name string) corev1.ContainerStatus {
	return lists.FirstOrZero(pod.Status.EphemeralContainerStatuses, func(status corev1.ContainerStatus) bool {
		return status.Name == name
	})
}

// stateWithoutSidecar returns NotStarted if the Pod should get a sidecar now, and Pending otherwise.
func stateWithoutSidecar(pod *corev1.Pod, image string, now time.Time) diskscan.State {
	names := render.Scanners(pod)
	if len(names) == 0 {
		return diskscan.State{Phase: diskscan.NotStarted}
	}

	latest := sidecarStatus(pod, names[len(names)-1])
	exit := cmp.Or(latest.State.Terminated, latest.LastTerminationState.Terminated)
	mayStart := exit == nil && render.IsScannerOf(names[len(names)-1], image)
	crashed := exit != nil && !ranLong(*exit)
	backsOff := crashed && now.Sub(exit.FinishedAt.Time) < time.Duration(len(names))*sidecarBackoff
	problem := pods.ContainerProblem(latest)
	if exit != nil && exit.Reason == "OOMKilled" {
		problem = "OOMKilled; raise the memory limit of Garage, which the sidecar shares"
	}

	switch {
	case mayStart && problem == "":
		return diskscan.State{Phase: diskscan.Pending}
	case mayStart || backsOff:
		problem = msgfmt.Because("the sidecar is not running", problem)
	case len(names) >= maxSidecars:
		problem = msgfmt.Because(fmt.Sprintf("the Pod has had %d sidecars, and only a new Pod gets more", maxSidecars),
			problem)
	default:
		return diskscan.State{Phase: diskscan.NotStarted}
	}
	return diskscan.State{Phase: diskscan.Pending, Problem: problem}
}

// ranLong reports whether a sidecar worked until something else, such as a reboot, ended it.
func ranLong(exit corev1.ContainerStateTerminated) bool {
	const longRun = 10 * time.Minute
	hasStarted := exit.StartedAt.Unix() > 0
	return hasStarted && exit.FinishedAt.Sub(exit.StartedAt.Time) > longRun
}

// startInSidecar starts the scan, or adds the sidecar. The scan is then Pending, and NotStarted once the sidecar runs.
func startInSidecar(ctx context.Context, env step.Env, node observe.Node, scan render.Scan) error {
	if hasRunningSidecar(node.Pod) {
		return sidecarClient(env, node).Start(ctx, scan.Request)
	}
	if stateWithoutSidecar(node.Pod, env.OperatorImage, time.Now()).Phase != diskscan.NotStarted {
		return nil
	}

	sidecar, err := render.ScannerSidecar(node.GarageNode, node.Pod, env.OperatorImage)
	if err != nil {
		return err
	}

	// The lock keeps the sidecar out of a newer Pod, which may have more disks.
	pod := node.Pod.DeepCopy()
	pod.Spec.EphemeralContainers = append(pod.Spec.EphemeralContainers, sidecar)
	patch := client.StrategicMergeFrom(node.Pod, client.MergeFromWithOptimisticLock{})
	err = env.Client.SubResource("ephemeralcontainers").Patch(ctx, pod, patch)
	if apierrors.IsConflict(err) {
		return nil // the change of the Pod causes another reconcile
	}
	if err != nil {
		return fmt.Errorf("adding the sidecar to Pod %s: %w", pod.Name, err)
	}

	env.Events.Action(node.GarageNode, pod, "ScannerAdded", "Add",
		"Added the ephemeral container "+sidecar.Name+" to Pod "+pod.Name+", to list block files. "+
			"Velero can restore this Pod only with a resource modifier that removes it")
	return nil
}

func sidecarClient(env step.Env, node observe.Node) diskscan.Client {
	sidecar := clientAt(env, node.Address())
	sidecar.Token = string(node.Pod.UID)
	return sidecar
}
