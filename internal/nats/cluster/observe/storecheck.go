package observe

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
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

// RefusedStore returns what the Pod found on its volume, if it refuses to start on it.
func (s Server) RefusedStore() *storecheck.RefusalError {
	status := s.storeCheck()
	exit := cmp.Or(status.State.Terminated, status.LastTerminationState.Terminated)
	if exit != nil && exit.ExitCode != 0 {
		return storecheck.Parse(exit.Message)
	}
	return nil
}

// AcceptedStore reports whether the Pod has checked its volume and starts on it.
func (s Server) AcceptedStore() bool {
	exit := s.storeCheck().State.Terminated
	return exit != nil && exit.ExitCode == 0
}

// AwaitsStoreCheck reports whether the Pod checks its volume, but its status has no result. The server can answer
// before the kubelet has reported that.
func (s Server) AwaitsStoreCheck() bool {
	return s.Pod != nil && render.StoreCheckImage(s.Pod.Spec) != "" && !s.AcceptedStore()
}

// DiskID returns the ID of the disk on which the Pod has started, or "" if that is unknown.
func (s Server) DiskID() string {
	if !s.AcceptedStore() {
		return ""
	}
	return storecheck.ParseDiskID(s.storeCheck().State.Terminated.Message)
}

// FoundUsedDisk reports whether the Pod has started on a disk on which a server had run before.
func (s Server) FoundUsedDisk() bool {
	return s.AcceptedStore() && strings.Contains(s.storeCheck().State.Terminated.Message, storecheck.UsedRecord)
}

// FoundCompleteCopy reports whether the Pod has found everything that the server had stored before the user stopped it.
// known is false if it could not compare that.
func (s Server) FoundCompleteCopy() (isComplete, known bool) {
	if !s.AcceptedStore() {
		return false, false
	}

	message := s.storeCheck().State.Terminated.Message
	isComplete = strings.Contains(message, storecheck.CompleteRecord)
	return isComplete, isComplete || strings.Contains(message, storecheck.PartialRecord)
}

// RestartedSinceStoreCheck reports whether the nats container has restarted since the Pod checked its disk. The kubelet
// runs init containers again after a reboot, but not for a restart of one container, which mounts a host path anew.
func (s Server) RestartedSinceStoreCheck() bool {
	status := s.container()
	if !s.AcceptedStore() || status == nil || status.LastTerminationState.Terminated == nil {
		return false
	}
	return !status.LastTerminationState.Terminated.StartedAt.Before(&s.storeCheck().State.Terminated.FinishedAt)
}

// IsBoundToDisk reports whether the Pod's server can run only on the disk with the DiskID. Otherwise a restart of its
// container can have mounted another.
func (s Server) IsBoundToDisk() bool {
	return s.AcceptedStore() && strings.Contains(s.storeCheck().State.Terminated.Message, storecheck.BoundRecord)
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
	if !s.AcceptedStore() || status == nil || status.State.Running != nil {
		return nil
	}

	exit := cmp.Or(status.State.Terminated, status.LastTerminationState.Terminated)
	if exit == nil || !storecheck.FoundOtherDisk(exit.Message) {
		return nil
	}
	return exit
}

// RefusedRetiredDisk reports whether the Pod does not start, because it has found an earlier disk of the server.
func (s Server) RefusedRetiredDisk() bool {
	status := s.storeCheck()
	exit := cmp.Or(status.State.Terminated, status.LastTerminationState.Terminated)
	return exit != nil && exit.ExitCode != 0 && strings.Contains(exit.Message, storecheck.RetiredRecord)
}

// RepairReceipt returns the storecheck.Request.Receipt of the request that the Pod has carried out, if any, and the
// size of the files that are set aside on its volume.
func (s Server) RepairReceipt() (receipt string, bytes int64) {
	if s.AcceptedStore() {
		_, _ = fmt.Sscan(s.storeCheck().State.Terminated.Message, &bytes, &receipt) // both are optional
	}
	return receipt, bytes
}

// HasExtendedRepairs reports whether the Pod's init container can trim a replica, and rebuild one in place.
func (s Server) HasExtendedRepairs() bool {
	return s.AcceptedStore() && strings.Contains(s.storeCheck().State.Terminated.Message, storecheck.Extended)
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
