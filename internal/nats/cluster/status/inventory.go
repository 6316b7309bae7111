package status

import (
	"slices"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

// withInventory records what exists only on the server. The record counts as complete only if the server can have
// received nothing since: its volume is new, or the meta leader has listed its streams during the present outage.
func withInventory(r Report, server observe.Server, entry v1beta1.ServerStatus) v1beta1.ServerStatus {
	if r.Cluster.Spec.JetStream == nil {
		return entry
	}

	if _, answers := r.Settled.Servers[server.Name]; answers {
		entry = withReported(r, server, entry)
		entry.InventoryVolumeUID = ""
	}

	if r.Cluster.Spec.Replicas == 1 { // no meta leader can complete its record
		return entry
	}

	isEmpty := r.snapshot().HasNewVolume(server) || awaitsReadmission(r, server.Name)
	if isEmpty && !server.CheckDowngrade().Blocks() {
		entry.UnreplicatedStreams = nil
		entry.UnreplicatedConsumers = nil
		entry.InventoryVolumeUID = r.snapshot().VolumeUID(server)
	}
	return r.snapshot().WithStranded(server, entry)
}

// withReported records the streams and consumers of which a responding server has the only replica.
func withReported(r Report, server observe.Server, entry v1beta1.ServerStatus) v1beta1.ServerStatus {
	reported := r.Settled.Servers[server.Name]
	streams := reported.Unreplicated.Names()
	consumers := reported.UnreplicatedConsumers

	isComplete := r.snapshot().Reports(server.Name) && reported.Health.Unlisted == "" && server.IsServing()
	// A stream that was given more replicas exists only here until they have caught up.
	hasSameVolume := observe.LastSeen(r.Cluster, server.Name).VolumeUID == r.snapshot().VolumeUID(server)
	mayBeCopying := !r.Settled.Settled && hasSameVolume
	if !isComplete || mayBeCopying {
		streams = slices.Concat(streams, entry.UnreplicatedStreams)
	}
	if !isComplete {
		consumers = slices.Concat(consumers, entry.UnreplicatedConsumers)
	}

	entry.UnreplicatedStreams = observe.BoundInventory(streams)
	entry.UnreplicatedConsumers = observe.BoundInventory(consumers)
	return entry
}

// awaitsReadmission reports whether a replaced server runs, but NATS cannot have placed anything on it yet.
func awaitsReadmission(r Report, server string) bool {
	return r.snapshot().ServerInPhase(v1beta1.RemovalRejoining) == server && slices.Contains(r.Settled.OutsideMeta, server)
}
