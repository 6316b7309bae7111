package verify

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/verification"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/settled"
)

// A Need is the verification that must precede an evacuation.
type Need struct {
	// Servers have the replicas that stay or may be copied.
	Servers []string
	// After is the start of the removal.
	After   time.Time
	leaving string
	status  verification.Status
	damage  []v1beta1.DamagedStream
}

// BeforeRemoval returns the need of the removal in progress. A lost server lists no streams, and so needs nothing.
func BeforeRemoval(cluster *v1beta1.NatsCluster, verdict settled.Verdict) Need {
	leaving := lists.FirstOrZero(cluster.Status.Removals, func(r v1beta1.RemovalStatus) bool {
		return r.Phase == v1beta1.RemovalEvacuating
	})

	var servers []string
	for _, stored := range verdict.Servers[leaving.Name].Streams {
		g := verdict.Replicas[settled.Group{Account: stored.Account, Stream: stored.Name}]
		if stored.Memory || g.Moving || g.On(leaving.Name).Messages.Max == 0 {
			continue
		}
		for _, r := range g.Replicas {
			servers = append(servers, r.Server)
		}
	}
	return Need{
		Servers: lists.Unique(servers),
		After:   leaving.Since.Time,
		leaving: leaving.Name,
		status:  cluster.Status.Verification,
		damage:  cluster.Status.DamagedStreams,
	}
}

// Pending returns the servers that can be verified, and have no new result yet. Damage counts as a result only
// while it is listed, because the gates of a removal read that list.
func (n Need) Pending(servers observe.Servers) []string {
	return lists.Filter(n.Servers, func(name string) bool {
		server := servers.Get(name)
		isListed := len(damagedOn(n.damage, name)) > 0 && len(n.damage) < v1beta1.MaxDamagedStreams
		hasUnlistedDamage := verification.Of(n.status, name).Result == common.Damaged && !isListed
		return (n.lacksResult(name) || hasUnlistedDamage) && server.HasScrub() && server.WithoutSidecars().IsServing()
	})
}

// IsMetFor reports whether all servers that keep a replica of a stream have been found intact.
func (n Need) IsMetFor(g replicas.Group) bool {
	return n.leaving != "" && lists.All(g.Replicas, func(r replicas.Replica) bool {
		return r.Server == n.leaving || verification.VerifiedAfter(n.status, r.Server, n.After)
	})
}

func (n Need) lacksResult(server string) bool {
	started := verification.Of(n.status, server).StartedAt
	return slices.Contains(n.Servers, server) && (started == nil || !started.After(n.After))
}
