// Package disk decides whether a NATS server has the same disk as before. NATS itself shows nothing: it refills an
// empty disk at once, and creates the streams that had no other replica again, without their messages.
//
// The ID that the init container keeps on the disk decides. The marker is also compared if the disk has no ID, or if
// the container has restarted since the init container ran; see marker.go. The same ID on another PVC is a copy, which
// is the same disk unless it lacks something that the controller has recorded.
//
// # Safety
//
// A verdict is journalled in the same write as the loss that it reveals. The steps receive it in observe.Snapshot only
// afterwards, so none can retire a disk or restart its server, and thereby erase the evidence of an unreported loss.
package disk

import (
	"cmp"
	"slices"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// A Finding is the result of comparing a server's disk with its previous one.
type Finding int

const (
	// Undecided means that the server has yet to show what is on its disk.
	Undecided Finding = iota
	// Same is the previous disk, a complete copy of it, or a server's first disk.
	Same
	// Planned is a new disk from an operation that has its own checks and consents.
	Planned
	// Empty is an empty disk that has taken the place of the previous one.
	Empty
	// Other is a disk with other data, such as an earlier disk or an incomplete copy.
	Other
)

// A Verdict is the decision on one server's disk.
type Verdict struct {
	Finding Finding
	// Disk has the ID, the volume and the marker for the next comparison.
	Disk v1beta1.DiskStatus
}

// Decide returns the verdict on each server by name. Call it after package reclaim has marked the PVCs that may be
// copies, because those would otherwise count as provisioned empty.
func Decide(snap observe.Snapshot) map[string]Verdict {
	verdicts := map[string]Verdict{}
	for _, server := range snap.Known() {
		verdicts[server.Name] = gather(snap, server).decide()
	}
	return verdicts
}

// evidence is what is known about one server's disk.
type evidence struct {
	observe.Snapshot
	server  observe.Server
	check   storecheck.Report
	process settled.ServerFacts
	// seen is the server's journal, previous is its disk at the last verdict, and found is its disk now.
	seen            v1beta1.ServerStatus
	previous, found v1beta1.DiskStatus
}

func gather(snap observe.Snapshot, server observe.Server) evidence {
	e := evidence{
		Snapshot: snap, server: server, check: server.StoreReport(),
		process: snap.Settled.Servers[server.Name], seen: observe.LastSeen(snap.Cluster, server.Name),
	}

	e.previous = e.seen.Disk
	if e.previous.ID == "" && e.previous.ChangedAt == nil {
		e.previous.ID = server.History().Disk // which outlives the status
	}

	e.found.VolumeUID = snap.VolumeUID(server)
	if snap.Reports(server.Name) && (e.check.IsBound || !e.hasOutdatedCheck()) {
		e.found.ID = e.check.DiskID
	}
	return e
}

func (e evidence) decide() Verdict {
	isRunning := e.Reports(e.server.Name)
	isVisible := e.found.VolumeUID != "" && (isRunning || e.HasNewVolume(e.server))
	switch {
	case !isVisible || (isRunning && e.mayBeLoadingCopy()):
		return Verdict{}
	case e.isSame():
		same := e.previous
		same.ID = cmp.Or(e.found.ID, same.ID)
		same.VolumeUID = e.found.VolumeUID
		if e.server.PVC != nil && isRunning {
			same.Marker = nextMarker(e.Cluster, e.process, same.Marker)
		}
		return Verdict{Finding: Same, Disk: same}
	case e.isPlanned():
		return Verdict{Finding: Planned, Disk: e.found}
	case e.found.ID == "" || !e.check.IsUsed || e.hasOutdatedCheck():
		return Verdict{Finding: Empty, Disk: e.found}
	}
	return Verdict{Finding: Other, Disk: e.found}
}

// hasOutdatedCheck reports whether the container has restarted since the Pod found the disk that the PVC records.
func (e evidence) hasOutdatedCheck() bool {
	return e.server.RestartedSinceStoreCheck() && e.check.DiskID == e.server.History().Disk
}

// isSame compares the IDs, and without those the volumes and the marker.
func (e evidence) isSame() bool {
	isMarkerLost := hasLostMarker(e.Cluster, e.process, e.previous.Marker)
	switch {
	case e.found.ID == "":
	case e.previous.ID != "":
		// The store can be erased around the ID. On a standalone server, that looks like the deletion of its streams.
		isErased := isMarkerLost && e.hasOutdatedCheck() && e.Cluster.Spec.Replicas > 1
		isPartialCopy := e.isOtherVolume() && e.lacksRecordedData()
		return e.previous.ID == e.found.ID && !isErased && !isPartialCopy
	case e.previous.ChangedAt != nil && e.found.ID == e.server.History().Disk: // it is back before its successor has an ID
		return false
	}
	return e.previous.VolumeUID == "" || (e.previous.VolumeUID == e.found.VolumeUID && !isMarkerLost)
}

func (e evidence) isOtherVolume() bool {
	return e.previous.VolumeUID != "" && e.previous.VolumeUID != e.found.VolumeUID
}

// mayBeLoadingCopy reports whether a running server has another PVC, but has yet to show that it is a complete copy.
func (e evidence) mayBeLoadingCopy() bool {
	switch {
	case e.previous.ID == "" || !e.isOtherVolume():
		return false
	case e.found.ID != e.previous.ID:
		return e.server.AwaitsStoreCheck() && !e.isPlanned()
	case e.check.Comparison != "":
		return false
	}

	isLoading := e.process.Health.Unlisted != "" || !e.server.WithoutSidecars().IsServing()
	return isLoading && !isBehindMarker(e.process, e.previous.Marker) // new messages would soon hide that
}

// lacksRecordedData returns the result of the init container. Without one, it reports whether the marked stream has
// gone back, or a standalone server has lost a stream. In a cluster, clients can delete a stopped server's streams.
func (e evidence) lacksRecordedData() bool {
	if e.check.Comparison != "" {
		return e.check.Comparison == storecheck.PartialRecord
	}
	if isBehindMarker(e.process, e.previous.Marker) || hasLostMarker(e.Cluster, e.process, e.previous.Marker) {
		return true
	}

	// The status has only the first names of a long list, so any that are missing would change those.
	present := e.process.Unreplicated.Names()
	all := slices.Concat(present, e.seen.UnreplicatedStreams)
	return e.Cluster.Spec.Replicas == 1 && !slices.Equal(observe.BoundInventory(present), observe.BoundInventory(all))
}

// isPlanned reports whether a server with another volume has never run, was replaced, or has no PVC and was restarted
// by a rollout.
func (e evidence) isPlanned() bool {
	rollout := e.Cluster.Status.Rollout
	isRestarted := e.server.Ephemeral() && rollout != nil && rollout.Current == e.server.Name
	isReplaced := e.ServerInPhase(v1beta1.RemovalDeleting, v1beta1.RemovalRejoining) == e.server.Name
	return e.isOtherVolume() && (isRestarted || isReplaced || e.seen.Version == "")
}
