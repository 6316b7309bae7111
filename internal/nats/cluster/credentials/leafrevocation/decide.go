package leafrevocation

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/settled"
)

// patience limits how long a restart waits for the cluster to recover from the previous one. All restarts
// together wait that long per server, so that the owner of the NatsCluster cannot keep a connection by keeping the
// cluster unhealthy.
const patience = 5 * time.Minute

// plan groups the servers whose ConfigMap is marked by what they still need.
type plan struct {
	// closed no longer have a withdrawn remote, and open may.
	closed, open observe.Servers
	// restart is the server whose Pod to delete now, or nil.
	restart *observe.Server
	// overdue is a running server that should have been closed by now, or nil.
	overdue *observe.Server
	// blocked is a server that needs a restart, which would discard lost. It can be nil.
	blocked *observe.Server
	lost    loss.Loss
}

// decide finds the marked servers that may still be connected, and chooses at most one of them for a restart.
func decide(
	cluster *v1beta1.NatsCluster, servers, marked observe.Servers, verdict settled.Verdict, now time.Time,
) plan {
	var p plan
	for _, server := range marked {
		since, _ := parseMark(server.ConfigMap)
		if isClosed(server, verdict, since) {
			p.closed = append(p.closed, server)
			continue
		}

		p.open = append(p.open, server)
		mayReload := hasSystemUser(cluster, server) && now.Sub(since) <= reload.Window
		if mayReload || server.Stopped() {
			continue
		}

		overdue := now.Sub(since) > reload.Window+time.Duration(len(servers))*patience
		if overdue {
			p.overdue = &server
		}
		if recovering(servers, verdict, now, overdue) {
			continue
		}
		if lost := restartLoss(cluster, server, verdict); len(lost) > 0 {
			p.blocked = &server
			p.lost = lost
		} else if server.Pod.DeletionTimestamp == nil {
			p.restart = &server
		}
	}
	return p
}

// isClosed reports whether the server has no Pod from before the withdrawal, or has loaded its ConfigMap.
func isClosed(server observe.Server, verdict settled.Verdict, since time.Time) bool {
	if server.Pod == nil || server.Pod.CreationTimestamp.After(since) {
		return true
	}
	process, answers := verdict.Servers[server.Name]
	return answers && process.ConfigRevision == server.ConfigMap.Annotations[v1beta1.AnnotationConfigRevision]
}

// recovering reports whether a Pod is being replaced, or was replaced recently and the cluster is not healthy yet. If
// overdue is true, only a Pod that is shutting down counts.
func recovering(servers observe.Servers, verdict settled.Verdict, now time.Time, overdue bool) bool {
	return slices.ContainsFunc(servers.Existing(), func(server observe.Server) bool {
		switch pod := server.Pod; {
		case pod == nil:
			return !overdue && !server.Stuck()
		case pod.DeletionTimestamp != nil:
			return now.Sub(pod.DeletionTimestamp.Time) < patience
		default:
			recent := !overdue && now.Sub(pod.CreationTimestamp.Time) < patience
			return recent && (!verdict.Settled || !server.IsServing())
		}
	})
}

// restartLoss returns what deleting the Pod may discard. Replicas in the Pod count unless the others are current.
func restartLoss(cluster *v1beta1.NatsCluster, server observe.Server, verdict settled.Verdict) loss.Loss {
	lost := rollout.Loss(cluster, server, verdict, rollout.Ungated)
	process := verdict.Servers[server.Name]
	inPod := process.Memory.Used > 0 || (server.Ephemeral() && process.File.Used > 0)
	if len(lost) == 0 && inPod && !verdict.Settled {
		return loss.Loss{loss.Unknown("server", server.Name, "stream")}
	}
	return lost
}
