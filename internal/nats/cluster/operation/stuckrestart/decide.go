package stuckrestart

import (
	"slices"
	"strings"
	"time"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
)

// startTime is the uptime below which a server may still be loading its streams.
const startTime = 30 * time.Second

// Decide returns the server to restart now, or "". No other server may be down, stopping or starting.
func Decide(snap observe.Snapshot) string {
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
		if needsRestart(snap, server) && keepsData(snap, server) {
			return server.Name
		}
	}
	return ""
}

// needsRestart reports whether the server has its accounts, has not loaded a stream, and has not had its restart.
func needsRestart(snap observe.Snapshot, server observe.Server) bool {
	health := snap.Settled.Servers[server.Name].Health
	restartHelps := health.NeedsRestart() && !strings.HasSuffix(health.Problem, " corrupt") && !health.AccountMissing
	if !restartHelps || serves(server) {
		return false
	}

	uid, restarted := server.StatefulSet.Annotations[v1beta1.AnnotationRecoveryRestart]
	return !restarted || uid == string(server.Pod.UID)
}

// keepsData reports whether everything that the server stores is on a PVC, or in memory on healthy peers too.
func keepsData(snap observe.Snapshot, server observe.Server) bool {
	process := snap.Settled.Servers[server.Name]
	if len(damage.RestartLoss(snap.Cluster, server.Name)) > 0 {
		return false
	}
	if server.Ephemeral() || len(process.InMemory) > 0 {
		return false
	}

	peerIsDown := slices.ContainsFunc(snap.Known().Existing(), func(s observe.Server) bool {
		return s.Name != server.Name && !serves(s)
	})
	return process.Memory.Used == 0 || !peerIsDown
}

func serves(server observe.Server) bool { return server.WithoutSidecars().IsServing() }
