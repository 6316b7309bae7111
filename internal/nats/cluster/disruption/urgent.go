package disruption

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// This file has the checks for restarts that cannot wait for the gates, such as those that revoke access.

// UrgentPatience limits how long such a restart waits for the cluster to recover from the previous one.
const UrgentPatience = 5 * time.Minute

// Recovering reports whether a Pod is being replaced, or was replaced recently and the cluster is not healthy yet. If
// overdue is true, only a Pod that is shutting down counts.
func Recovering(servers observe.Servers, verdict settled.Verdict, now time.Time, overdue bool) bool {
	return slices.ContainsFunc(servers.Existing(), func(server observe.Server) bool {
		switch pod := server.Pod; {
		case pod == nil:
			return !overdue && !server.Stuck()
		case pod.DeletionTimestamp != nil:
			return now.Sub(pod.DeletionTimestamp.Time) < UrgentPatience
		default:
			recent := !overdue && now.Sub(pod.CreationTimestamp.Time) < UrgentPatience
			return recent && (!verdict.Settled || !server.IsServing())
		}
	})
}

// UrgentLoss returns what deleting the Pod may discard. Replicas in the Pod count unless the others are current. It
// omits the StartLoss, for which no revocation waits.
func UrgentLoss(cluster *v1beta1.NatsCluster, server observe.Server, verdict settled.Verdict) loss.Loss {
	lost := PodLoss(cluster, server, verdict, Ungated)
	process := verdict.Servers[server.Name]
	inPod := process.Memory.Used > 0 || (server.Ephemeral() && process.File.Used > 0)
	if len(lost) == 0 && inPod && !verdict.Settled {
		return loss.Loss{loss.Unknown("server", server.Name, "stream")}
	}
	return lost
}
