package stuckrestart

import (
	"slices"
	"strings"
	"time"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/disruption"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
)

const (
	// startTime is the uptime below which a server may still be loading its streams.
	startTime = 30 * time.Second
	// probation is the uptime after which a restart has helped. A disk that is still too full fails again sooner.
	probation = 10 * time.Minute

	// A volume has room if a tenth of it is free, or a gibibyte. A restart writes snapshots and what the server missed.
	roomDivisor = 10
	roomBytes   = 1 << 30
)

// Volumes has the space of the servers that may have run out of it. It is zero if the sidecar did not answer, and
// missing if the server has no sidecar that can tell.
type Volumes map[string]agent.Space

// hasRoom reports whether the server can be expected to write again.
func (v Volumes) hasRoom(server string) bool {
	space := v[server]
	return space.Free > 0 && space.Free >= min(space.Size/roomDivisor, roomBytes)
}

// awaitsRoom reports whether the server's sidecar has yet to report room.
func (v Volumes) awaitsRoom(server string) bool {
	_, isMeasured := v[server]
	return isMeasured && !v.hasRoom(server)
}

// DecideUnchecked returns a server that needs a new Pod to check its disk, or "". Nothing can block that, because the
// server does not run. A Pod that fails from the start has some time, so that it is not replaced in a tight loop.
func DecideUnchecked(snap observe.Snapshot) string {
	return lists.FirstOrZero(snap.Known().Existing(), func(server observe.Server) bool {
		return server.FoundOtherDiskAfter(startTime)
	}).Name
}

// Decide returns the running server to restart now, or "". No other server may be down, stopping or starting.
func Decide(snap observe.Snapshot, volumes Volumes) string {
	paused := ptr.Deref(snap.Cluster.Spec.Rollout.Paused, false)
	repairing := snap.Cluster.Status.Repair != nil
	removing := snap.ServerInPhase(v1beta1.RemovalRemoved, v1beta1.RemovalDeleting) != ""
	if paused || repairing || removing {
		return ""
	}

	servers := snap.Known().Existing()
	isDisrupted := func(s observe.Server) bool {
		starting := snap.Settled.Servers[s.Name].Uptime < startTime
		return s.Stopped() || s.Pod.DeletionTimestamp != nil || s.MarkedForRestart() || starting
	}
	if slices.ContainsFunc(servers, isDisrupted) {
		return ""
	}

	for _, server := range servers {
		helps := mayLoadStreams(snap, server, volumes) || mayWriteAgain(snap, server, volumes) ||
			awaitsDiskID(snap, server) || len(snap.Advanceable(server)) > 0
		if helps && !hadRestart(server) && keepsData(snap, server) {
			return server.Name
		}
	}
	return ""
}

// mayLoadStreams reports whether the server has not loaded a stream, although it now has its accounts and space.
func mayLoadStreams(snap observe.Snapshot, server observe.Server, volumes Volumes) bool {
	health := snap.Settled.Servers[server.Name].Health
	restartHelps := health.NeedsRestart() && !strings.HasSuffix(health.Problem, " corrupt") && !health.AccountMissing
	return restartHelps && !serves(server) && !volumes.awaitsRoom(server.Name)
}

// mayWriteAgain reports whether the server has room again after its disk was full. It still counts for the quorum of
// its other groups, so every other server must be healthy.
func mayWriteAgain(snap observe.Snapshot, server observe.Server, volumes Volumes) bool {
	ranOutOfSpace := snap.Settled.Servers[server.Name].Health.RanOutOfSpace()
	return ranOutOfSpace && volumes.hasRoom(server.Name) && arePeersHealthy(snap, server)
}

// awaitsDiskID reports whether a server that is not bound to its disk has started on an empty one. The earlier disk is
// retired only once a new Pod has given that one an ID.
func awaitsDiskID(snap observe.Snapshot, server observe.Server) bool {
	disk := snap.Disks[server.Name]
	lacksID := disk.ChangedAt != nil && disk.ID == "" && server.StoreReport().DiskID != ""
	return lacksID && snap.Cluster.Spec.Replicas > 1 && server.RestartedSinceStoreCheck() && arePeersHealthy(snap, server)
}

func arePeersHealthy(snap observe.Snapshot, server observe.Server) bool {
	isSelf := func(name string) bool { return name == server.Name }
	peersAreHealthy := snap.Settled.SettledExcept(isSelf) && lists.All(snap.Settled.OutsideMeta, isSelf)
	return peersAreHealthy && !snap.Settled.NeededForMetaQuorum(server.Name)
}

// hadRestart reports whether the server's Pod is the result of a restart by this package.
func hadRestart(server observe.Server) bool {
	uid, restarted := server.StatefulSet.Annotations[v1beta1.AnnotationRecoveryRestart]
	return restarted && uid != string(server.Pod.UID)
}

// hasRecovered reports whether the record of the server's restart is no longer needed.
func hasRecovered(snap observe.Snapshot, server observe.Server) bool {
	process := snap.Settled.Servers[server.Name]
	return serves(server) && process.Uptime >= probation && !process.Health.WriteFailed && !process.Health.Unknown
}

// keepsData reports whether everything that the server stores is on a PVC, or in memory on healthy peers too, and
// whether neither a damaged replica nor the next start can remove any of it.
func keepsData(snap observe.Snapshot, server observe.Server) bool {
	process := snap.Settled.Servers[server.Name]
	if len(damage.RestartLoss(snap.Cluster, server.Name)) > 0 || damage.CheckStop(snap, server).Blocks() {
		return false
	}
	if server.Ephemeral() || len(process.InMemory) > 0 || disruption.CheckStart(snap, server.Name).Blocks() {
		return false
	}

	peerIsDown := slices.ContainsFunc(snap.Known().Existing(), func(s observe.Server) bool {
		return s.Name != server.Name && !serves(s)
	})
	return process.Memory.Used == 0 || !peerIsDown
}

func serves(server observe.Server) bool { return server.WithoutSidecars().IsServing() }
