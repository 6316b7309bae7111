package neighbours

import (
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/imageref"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// GateVolumes waits for another Pod or member to stop using a volume on which a member is about to start. Neither
// server detects a second process on its files, and ReadWriteOnce allows two Pods on one Kubernetes Node.
var GateVolumes = wait.Gate{Name: "VolumesUnshared", Reason: "ReconcileFailed"}

// A Volume is a directory of a PVC. An empty SubPath is its root.
type Volume struct{ PVC, SubPath string }

// Overlaps reports whether one of the directories contains the other.
func (v Volume) Overlaps(other Volume) bool {
	a := path.Join(v.PVC, v.SubPath) + "/"
	b := path.Join(other.PVC, other.SubPath) + "/"
	return strings.HasPrefix(a, b) || strings.HasPrefix(b, a)
}

// AwaitUser returns the wait of a member whose PVC has another user, such as "Pod old-0".
func AwaitUser(member, pvc, user string) wait.Wait {
	return GateVolumes.Closedf("PVC %s of %s is also used by %s: two processes would corrupt its data",
		pvc, member, user).On(member)
}

// CheckWriters blocks if one of the Pods can write to the member's volume. A terminating Pod still can. The Pods must
// not come from a cache, which has only our own.
func CheckWriters(member string, volume Volume, others []corev1.Pod) wait.Wait {
	writer := lists.Find(others, volume.isWritableBy)
	if writer == nil {
		return wait.Wait{}
	}
	return AwaitUser(member, volume.PVC, "Pod "+writer.Name).With(
		wait.Do("Remove that Pod and the workload that recreates it, but keep the PVC", wait.Kubectl("describe", writer)...),
		wait.Do("If it is no server, a read-only mount or another subPath is enough"))
}

// Running returns the Pods with a container whose name, image or executable is that of a server program. Only those
// keep a member down that has run before, because a backup agent or a shell on its volume must not cause an outage.
func Running(all []corev1.Pod, programs ...string) []corev1.Pod {
	isServer := func(c corev1.Container) bool {
		names := []string{c.Name, path.Base(imageref.Parse(c.Image).Repository)}
		if len(c.Command) > 0 {
			names = append(names, path.Base(c.Command[0]))
		}
		return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(programs, name) })
	}
	return lists.Filter(all, func(pod corev1.Pod) bool { return slices.ContainsFunc(pod.Spec.Containers, isServer) })
}

func (v Volume) isWritableBy(pod corev1.Pod) bool {
	if pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed {
		return false
	}

	for _, container := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		for _, mount := range container.VolumeMounts {
			source := podspec.Volume(pod.Spec, mount.Name).PersistentVolumeClaim
			isWritable := source != nil && !source.ReadOnly && !mount.ReadOnly
			if isWritable && v.Overlaps(Volume{PVC: source.ClaimName, SubPath: mount.SubPath}) {
				return true
			}
		}
	}
	return false
}
