package status

import (
	"cmp"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
)

// NATS refills an empty disk at once, and creates the streams that had no other replica again, without their messages.
// This file notices that, and names those streams. Two sources complete each other: the status has listed them while
// the old disk was in use, and the new process reports those that are older than it, however briefly they had existed.
//
// The ID of the disk decides whether it has changed. The marker is also compared if the disk has no ID, or if the
// container has restarted since the init container ran; see marker.go. The same ID on another PVC is a copy, which is
// the same disk unless it lacks something that the controller has recorded.

// withDisk records the disk that the server has now. If that is another one, it forgets what was on the old disk.
func withDisk(r Report, server observe.Server, entry v1beta1.ServerStatus, now time.Time) v1beta1.ServerStatus {
	if damage.IsLossAccepted(r.Cluster) || hasJoined(r, entry) {
		entry.Disk.Refilling = nil
	}

	found, known := observeDisk(r, server)
	if !known {
		return entry
	}

	previous := entry.Disk
	if previous.ID == "" && previous.ChangedAt == nil {
		previous.ID = server.History().Disk // which outlives the status
	}

	if mayBeLoadingCopy(r, server, previous, found) {
		return entry
	}

	process := r.Settled.Servers[server.Name]
	if isSameDisk(r, server, previous, found) {
		entry.Disk.ID = cmp.Or(found.ID, previous.ID)
		entry.Disk.VolumeUID = found.VolumeUID
		if server.PVC != nil && r.snapshot().Reports(server.Name) {
			entry.Disk.Marker = nextMarker(r.Cluster, process, previous.Marker)
		}
		return entry
	}

	entry.Disk = found
	entry.UnreplicatedStreams = nil
	entry.UnreplicatedConsumers = nil
	if !isNewDiskPlanned(r, server, previous, found) {
		entry.Disk.ChangedAt = new(metav1.NewTime(now.Truncate(time.Second)))
		entry.Disk.Refilling = trueOrNil(r.Cluster.Spec.Replicas > 1 && wasEmpty(server, found))
	}
	return entry
}

func isRefilling(entry v1beta1.ServerStatus) bool { return entry.Disk.Refilling != nil }

// wasEmpty reports whether a disk that has taken the place of another was empty, as opposed to one that has returned.
func wasEmpty(server observe.Server, disk v1beta1.DiskStatus) bool {
	return disk.ID == "" || !server.FoundUsedDisk() || hasOutdatedCheck(server)
}

// hasOutdatedCheck reports whether the container has restarted since the Pod found the disk that the PVC records.
func hasOutdatedCheck(server observe.Server) bool {
	return server.RestartedSinceStoreCheck() && server.DiskID() == server.History().Disk
}

// observeDisk returns the server's disk once JetStream runs on it, or if its PVC was provisioned empty.
func observeDisk(r Report, server observe.Server) (disk v1beta1.DiskStatus, known bool) {
	disk.VolumeUID = volumeUID(r, server)
	switch {
	case disk.VolumeUID == "":
		return disk, false
	case r.snapshot().Reports(server.Name):
		if server.IsBoundToDisk() || !hasOutdatedCheck(server) {
			disk.ID = server.DiskID()
		}
		return disk, true
	}
	return disk, r.snapshot().HasNewVolume(server)
}

// isSameDisk compares the IDs, and without those the volumes and the marker. A disk that is seen for the first time is
// not new.
func isSameDisk(r Report, server observe.Server, previous, found v1beta1.DiskStatus) bool {
	isMarkerLost := hasLostMarker(r.Cluster, r.Settled.Servers[server.Name], previous.Marker)
	switch {
	case found.ID == "":
	case previous.ID != "":
		// The store can be erased around the ID. On a standalone server, that looks like the deletion of its streams.
		isErased := isMarkerLost && hasOutdatedCheck(server) && r.Cluster.Spec.Replicas > 1
		isPartialCopy := isOtherVolume(previous, found) && lacksRecordedData(r, server, previous.Marker)
		return previous.ID == found.ID && !isErased && !isPartialCopy
	case previous.ChangedAt != nil && found.ID == server.History().Disk: // it is back before its successor has got an ID
		return false
	}
	return previous.VolumeUID == "" || (previous.VolumeUID == found.VolumeUID && !isMarkerLost)
}

func isOtherVolume(previous, found v1beta1.DiskStatus) bool {
	return previous.VolumeUID != "" && previous.VolumeUID != found.VolumeUID
}

// mayBeLoadingCopy reports whether a server runs on another PVC, but has yet to show whether that is a complete copy.
func mayBeLoadingCopy(r Report, server observe.Server, previous, found v1beta1.DiskStatus) bool {
	if previous.ID == "" || !isOtherVolume(previous, found) || !r.snapshot().Reports(server.Name) {
		return false
	}
	if found.ID != previous.ID {
		return server.AwaitsStoreCheck() && !isNewDiskPlanned(r, server, previous, found)
	}
	if _, isCompared := server.FoundCompleteCopy(); isCompared {
		return false
	}

	process := r.Settled.Servers[server.Name]
	isLoading := process.Health.Unlisted != "" || !server.WithoutSidecars().IsServing()
	return isLoading && !isBehindMarker(process, previous.Marker) // new messages would soon hide that
}

// lacksRecordedData returns the result of the init container. Without one, it reports whether the marked stream has
// gone back, or a standalone server has lost a stream. In a cluster, clients can delete a stopped server's streams.
func lacksRecordedData(r Report, server observe.Server, marker v1beta1.DiskMarker) bool {
	if isComplete, isCompared := server.FoundCompleteCopy(); isCompared {
		return !isComplete
	}

	process := r.Settled.Servers[server.Name]
	if isBehindMarker(process, marker) || hasLostMarker(r.Cluster, process, marker) {
		return true
	}

	// The status has only the first names of a long list, so any that are missing would change those.
	present := process.Unreplicated.Names()
	all := slices.Concat(present, observe.LastSeen(r.Cluster, server.Name).UnreplicatedStreams)
	return r.Cluster.Spec.Replicas == 1 && !slices.Equal(observe.BoundInventory(present), observe.BoundInventory(all))
}

// isNewDiskPlanned reports whether the server has never run, was replaced, or has no PVC and was restarted by a
// rollout. Those operations have their own checks and consents.
func isNewDiskPlanned(r Report, server observe.Server, previous, found v1beta1.DiskStatus) bool {
	if !isOtherVolume(previous, found) {
		return false
	}

	rollout := r.Cluster.Status.Rollout
	isRestarted := server.Ephemeral() && rollout != nil && rollout.Current == server.Name
	isReplaced := r.snapshot().ServerInPhase(v1beta1.RemovalDeleting, v1beta1.RemovalRejoining) == server.Name
	return isRestarted || isReplaced || !wasSeenRunning(observe.LastSeen(r.Cluster, server.Name))
}

// HasChangedDisk reports whether a server's entry in the next status has another disk than that in the cluster's,
// although no operation has given it one.
func HasChangedDisk(cluster *v1beta1.NatsCluster, next v1beta1.ServerStatus) bool {
	previous := observe.LastSeen(cluster, next.Name).Disk
	return next.Disk.ChangedAt != nil && !next.Disk.ChangedAt.Equal(previous.ChangedAt)
}

// OnlyOn returns what the cluster's status lists as existing only on the server.
func OnlyOn(cluster *v1beta1.NatsCluster, server string) v1beta1.LostDisk {
	seen := observe.LastSeen(cluster, server)
	return v1beta1.LostDisk{
		Server:     server,
		Streams:    seen.UnreplicatedStreams,
		Consumers:  seen.UnreplicatedConsumers,
		Incomplete: trueOrNil(cluster.Spec.Replicas == 1), // no peer remembers what it had
	}
}

// withLostDisks returns the loss with what existed only on the disks that have changed, and on those that automatic
// recovery has replaced. It omits servers without a PVC, because their storage is ephemeral by design.
func withLostDisks(r Report, next v1beta1.NatsClusterStatus, now time.Time) v1beta1.MessageLoss {
	lost := r.Damage.Loss
	occasion := now.UTC().Format(time.RFC3339)
	for _, entry := range next.Servers {
		server := r.snapshot().Known().Get(entry.Name)
		if server.PVC == nil {
			continue
		}

		hasChanged := HasChangedDisk(r.Cluster, entry)
		if hasChanged {
			lost = damage.WithLostDisk(lost, OnlyOn(r.Cluster, entry.Name), occasion)
		}

		wasRefilling := isRefilling(observe.LastSeen(r.Cluster, entry.Name))
		isEmptied := hasChanged && wasEmpty(server, entry.Disk)
		if isEmptied || (!hasChanged && wasRefilling && !damage.IsLossAccepted(r.Cluster)) {
			process := r.Settled.Servers[entry.Name]
			recreated := v1beta1.LostDisk{
				Server: entry.Name, Streams: process.PredatingStreams, Consumers: process.PredatingConsumers,
			}
			lost = damage.WithLostDisk(lost, recreated, occasion)
		}
	}

	for _, entry := range next.Removals {
		wasDeleting := r.snapshot().ServerInPhase(v1beta1.RemovalDeleting) == entry.Name
		if entry.Scope == removal.ScopeAutomatic && entry.Phase == v1beta1.RemovalDeleting && !wasDeleting {
			lost = damage.WithLostDisk(lost, OnlyOn(r.Cluster, entry.Name), occasion)
		}
	}
	return lost
}

// retiredDiskRemedies returns the ways to start a server that has found its earlier disk. If most servers have, those
// disks were only mounted late and have the only copy of the data, so none is offered for erasing.
func retiredDiskRemedies(r Report, server observe.Server) []wait.Remedy {
	permit := func(condition string) wait.Remedy {
		return consent.Consent{On: server.PVC, Key: v1beta1.AnnotationRetiredDisks}.Withdraw(condition).
			Discarding(loss.Whole("what was written since the change of disk to server", server.Name))
	}

	refusing := lists.Filter(r.snapshot().Known(), observe.Server.RefusedRetiredDisk)
	if 2*len(refusing) > int(r.Cluster.Spec.Replicas) {
		return []wait.Remedy{permit("Most servers have found their earlier disks. Permit them, one server after another")}
	}

	restart := wait.Kubectl("delete", server.Pod)
	remedies := []wait.Remedy{wait.Do("If the other servers have the data, mount the newer disk and restart the Pod",
		restart...)}
	remedies = append(remedies, lostDiskRemedies(r, server, "To keep this disk as it is")...)
	return append(remedies,
		permit("If most servers have started on empty disks, and this one has the data, permit it"),
		wait.Do("Or copy any streams that you need from this disk, erase it, and restart the Pod", restart...).
			Discarding(loss.Whole("the earlier disk of server", server.Name)))
}
