package disruption

import (
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// GateEvictable waits for more replicas of the streams and consumers whose only replica is in an emptyDir, or for
// spec.jetstream.ephemeral to declare them volatile. It blocks evictions.
var GateEvictable = wait.Gate{Name: "EvictionKeepsData"}

// CheckEviction blocks while a Pod has the only replica of a file stream or durable consumer, on ephemeral storage that
// the spec does not ask for. The wait's members are those servers.
func CheckEviction(snap observe.Snapshot) wait.Wait {
	if snap.Cluster.Spec.JetStream == nil || render.DeclaresEphemeral(snap.Cluster.Spec) {
		return wait.Wait{}
	}

	var members, sole []string
	for _, server := range snap.Known().Running() {
		if !server.Ephemeral() {
			continue
		}

		// The status still names what a silent server has, and a stream whose new replicas are being filled.
		process := snap.Settled.Servers[server.Name]
		names := slices.Concat(process.Unreplicated.Names(), process.UnreplicatedConsumers)
		seen := observe.LastSeen(snap.Cluster, server.Name)
		if !snap.Settled.Settled && seen.VolumeUID == snap.VolumeUID(server) {
			names = slices.Concat(names, seen.UnreplicatedStreams, seen.UnreplicatedConsumers)
		}
		if len(names) > 0 {
			members = append(members, server.Name)
			sole = append(sole, names...)
		}
	}
	if len(members) == 0 {
		return wait.Wait{}
	}

	return GateEvictable.Closedf("an eviction of %s would lose the only replica of %s, which is in an emptyDir",
		msgfmt.Names(members), msgfmt.Names(lists.Unique(sole))).On(members...).With(
		wait.Do(`Add replicas to them, or see "Move from emptyDirs to PVCs" in the NATS replacement guide`),
		wait.EditSpec("Or accept that an eviction loses them by setting spec.jetstream.ephemeral to true"))
}
