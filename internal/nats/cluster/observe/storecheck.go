package observe

import (
	"cmp"
	"regexp"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// storeCheck returns the status of the init container that checks the volume, or the zero value.
func (s Server) storeCheck() corev1.ContainerStatus {
	if s.Pod != nil && s.Pod.DeletionTimestamp == nil {
		for _, status := range s.Pod.Status.InitContainerStatuses {
			if status.Name == storecheck.Command {
				return status
			}
		}
	}
	return corev1.ContainerStatus{}
}

// StoreCheckStuck reports whether the check of the volume keeps the server from starting.
func (s Server) StoreCheckStuck() bool { return pods.CannotStart(s.storeCheck()) }

// StoreReport returns what the Pod has found on its volume. A refusal stays while the check runs again.
func (s Server) StoreReport() storecheck.Report {
	status := s.storeCheck()
	exit := cmp.Or(status.State.Terminated, status.LastTerminationState.Terminated)
	if exit == nil || (exit.ExitCode == 0 && status.State.Terminated == nil) {
		return storecheck.Report{}
	}
	return storecheck.ParseReport(exit.ExitCode, exit.Message)
}

// AwaitsStoreCheck reports whether the Pod checks its volume, but its status has no result. The server can answer
// before the kubelet has reported that.
func (s Server) AwaitsStoreCheck() bool {
	return s.Pod != nil && render.StoreCheckImage(s.Pod.Spec) != "" && !s.StoreReport().IsAccepted
}

// RestartedSinceStoreCheck reports whether the nats container has restarted since the Pod checked its disk. The kubelet
// runs init containers again after a reboot, but not for a restart of one container, which mounts a host path anew.
func (s Server) RestartedSinceStoreCheck() bool {
	status := s.container()
	if !s.StoreReport().IsAccepted || status == nil || status.LastTerminationState.Terminated == nil {
		return false
	}
	return !status.LastTerminationState.Terminated.StartedAt.Before(&s.storeCheck().State.Terminated.FinishedAt)
}

// FoundOtherDisk reports whether the nats container does not start, because its disk is not the one that the Pod has
// checked. Only a new Pod checks it.
func (s Server) FoundOtherDisk() bool { return s.lastExitOnOtherDisk() != nil }

// FoundOtherDiskAfter is like FoundOtherDisk, but the container must have exited at least that long after the check.
func (s Server) FoundOtherDiskAfter(delay time.Duration) bool {
	exit := s.lastExitOnOtherDisk()
	return exit != nil && exit.FinishedAt.Sub(s.storeCheck().State.Terminated.FinishedAt.Time) >= delay
}

func (s Server) lastExitOnOtherDisk() *corev1.ContainerStateTerminated {
	status := s.container()
	if !s.StoreReport().IsAccepted || status == nil || status.State.Running != nil {
		return nil
	}

	exit := cmp.Or(status.State.Terminated, status.LastTerminationState.Terminated)
	if exit == nil || !storecheck.FoundOtherDisk(exit.Message) {
		return nil
	}
	return exit
}

var corruptMeta = regexp.MustCompile(`\[FTL\] Can't start JetStream: raft: .*(corrupt|could not load)`)

// MetaStateCorrupt reports whether the server last exited because it could not load the state of the meta group.
func (s Server) MetaStateCorrupt() bool {
	status := s.container()
	if status == nil || status.Ready {
		return false
	}
	exit := cmp.Or(status.State.Terminated, status.LastTerminationState.Terminated)
	return exit != nil && corruptMeta.MatchString(exit.Message)
}
