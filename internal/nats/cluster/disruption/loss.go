// Package disruption computes what stopping servers would discard, and when an urgent restart may follow another. It
// changes nothing. Restarts, evictions, revocations and deletions all use it.
package disruption

import (
	"cmp"
	"slices"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// The values of the argument ungated of Loss, PodLoss and TotalLoss.
const (
	// Gated is a restart that waits for the gates.
	Gated = false
	// Ungated is a Pod deletion that no gate holds back, such as a forced restart or an eviction.
	Ungated = true
)

// Loss returns what a restart of the server discards: the PodLoss, and the part of the StartLoss that the user has
// accepted. If ungated is true, it includes the rest, for which CheckStart would block the restart.
func Loss(cluster *v1beta1.NatsCluster, server observe.Server, verdict settled.Verdict, ungated bool) loss.Loss {
	hazards := hazardsOn(server, verdict)
	if !ungated {
		hazards, _ = split(cluster, hazards)
	}
	return append(PodLoss(cluster, server, verdict, ungated), lossOf(hazards)...)
}

// PodLoss returns what deleting the server's Pod discards: the memory streams that have no other replica. If ungated is
// true, it includes the file streams on ephemeral storage, for which the Evacuated gate would block a restart.
func PodLoss(cluster *v1beta1.NatsCluster, server observe.Server, verdict settled.Verdict, ungated bool) loss.Loss {
	if cluster.Spec.JetStream == nil || server.Pod == nil {
		return nil
	}

	losesFiles := ungated && server.HasRun() && server.Ephemeral()
	process, answers := verdict.Servers[server.Name]
	lost := slices.Clone(process.InMemory)
	incomplete := !answers && !server.Stopped()
	if losesFiles {
		lost = append(lost, process.Unreplicated...)
		incomplete = !answers || process.Health.Unlisted != "" || slices.Contains(verdict.Down, server.Name)
	}
	if cluster.Spec.Replicas == 1 {
		lost = lists.Map(lost, wholeIfEmpty)
	}
	if incomplete {
		lost = append(lost, loss.Unknown("server", server.Name, "stream"))
	}
	return lost
}

// IsUnread reports whether the item stands for whatever a server stores, because the server has not reported that.
func IsUnread(item loss.Item) bool { return item.Kind == "server" && item.Count == nil }

// wholeIfEmpty names an empty stream itself. A single server has no meta group that would create the stream again.
func wholeIfEmpty(stream loss.Item) loss.Item {
	if stream.Count != nil && *stream.Count == 0 {
		return loss.Whole(stream.Kind, stream.Name)
	}
	return stream
}

// TotalLoss returns the Loss of the named servers, or of all servers. It names each stream once.
func TotalLoss(snap observe.Snapshot, ungated bool, names ...string) loss.Loss {
	var lost loss.Loss
	for _, server := range snap.Known() {
		if len(names) == 0 || slices.Contains(names, server.Name) {
			lost = append(lost, Loss(snap.Cluster, server, snap.Settled, ungated).Without(lost)...)
		}
	}
	return lost
}

// ShutdownLoss returns what stopping all servers at once discards, sorted by name: every memory stream, and the
// streams whose replicas are all on ephemeral storage. What the servers lose when they start again follows.
func ShutdownLoss(snap observe.Snapshot) loss.Loss {
	if snap.Cluster.Spec.JetStream == nil {
		return nil
	}

	var lost loss.Loss
	var kept loss.Loss
	for _, server := range snap.Known() {
		if !server.Stopped() && !snap.Reports(server.Name) {
			lost = append(lost, loss.Unknown("server", server.Name, "memory stream"))
		}

		for _, stream := range snap.Settled.Servers[server.Name].Streams {
			name := stream.Account + "/" + stream.Name
			switch {
			case stream.Memory:
				lost = append(lost, loss.Whole("memory stream", name))
			case server.Ephemeral():
				lost = append(lost, loss.Whole("stream", name))
			default:
				kept = append(kept, loss.Whole("stream", name))
			}
		}
	}

	slices.SortFunc(lost, func(a, b loss.Item) int { return cmp.Compare(a.Name, b.Name) })
	return append(slices.Compact(lost.Without(kept)), lossOf(allHazards(snap))...)
}
