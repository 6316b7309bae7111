package leafrevocation

import (
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/disruption"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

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

// decide finds the marked servers that may still be connected, and chooses at most one of them for a restart. Only a
// lost grant justifies that. A remote that the cluster's owner has removed waits for a reload or the rollout.
func decide(
	cluster *v1beta1.NatsCluster, servers, marked observe.Servers, verdict settled.Verdict, now time.Time,
	lostGrant func(observe.Server) bool,
) plan {
	var p plan
	for _, server := range marked {
		since, _ := parseMark(server.ConfigMap)
		if isClosed(server, verdict, since) {
			p.closed = append(p.closed, server)
			continue
		}

		p.open = append(p.open, server)
		mayReload := reload.HasSystemUser(cluster, server) && now.Sub(since) <= reload.Window
		if mayReload || server.Stopped() || !lostGrant(server) {
			continue
		}

		// The owner of the NatsCluster must not keep a connection by keeping the cluster unhealthy.
		overdue := now.Sub(since) > reload.Window+time.Duration(len(servers))*disruption.UrgentPatience
		if overdue {
			p.overdue = &server
		}
		if disruption.Recovering(servers, verdict, now, overdue) {
			continue
		}
		if lost := disruption.UrgentLoss(cluster, server, verdict); len(lost) > 0 {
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
