package verify

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/verification"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// A Need is the verification that must precede an evacuation.
type Need struct {
	// Servers have the replicas that stay or may be copied.
	Servers []string
	leaving string
	// scans are the removal's requests. For a server without one, a verification counts if it has started after
	// evacuation, the start of that phase. That is zero in any other phase.
	scans      []v1beta1.RemovalScan
	evacuation time.Time
	status     verification.Status
	partial    []v1beta1.PartialScan
	damage     []v1beta1.DamagedStream
}

// BeforeRemoval returns the need of a server's removal. A lost server lists no streams, and so needs nothing.
func BeforeRemoval(status v1beta1.NatsClusterStatus, verdict settled.Verdict, leaving string) Need {
	n := Need{
		leaving: leaving, status: status.Verification, partial: currentPartialScans(status), damage: status.DamagedStreams,
	}
	if status.RemovalScans.Leaving == leaving {
		n.scans = status.RemovalScans.Servers
	}
	if entry := evacuating(status); entry.Name == leaving {
		n.evacuation = entry.Since.Time
	}

	var servers []string
	for _, stored := range verdict.Servers[leaving].Streams {
		g := verdict.Replicas[settled.Group{Account: stored.Account, Stream: stored.Name}]
		if stored.Memory || g.Moving || g.On(leaving).Messages.Max == 0 {
			continue
		}
		for _, r := range g.Replicas {
			servers = append(servers, r.Server)
		}
	}
	n.Servers = lists.Unique(servers)
	return n
}

// DuringEvacuation returns the need of the server that is being evacuated. Without one, no server is intact.
func DuringEvacuation(status v1beta1.NatsClusterStatus, verdict settled.Verdict) Need {
	if leaving := evacuating(status).Name; leaving != "" {
		return BeforeRemoval(status, verdict, leaving)
	}
	return Need{}
}

func evacuating(status v1beta1.NatsClusterStatus) v1beta1.RemovalStatus {
	return lists.FirstOrZero(status.Removals, func(r v1beta1.RemovalStatus) bool {
		return r.Phase == v1beta1.RemovalEvacuating
	})
}

// Pending returns the servers that can be verified, and have no new result yet. Damage counts as a result only
// while it is listed, because the gates of a removal read that list.
func (n Need) Pending(servers observe.Servers) []string {
	return lists.Filter(n.Servers, func(name string) bool {
		server := servers.Get(name)
		isListed := len(damagedOn(n.damage, name)) > 0 && len(n.damage) < v1beta1.MaxDamagedStreams
		hasUnlistedDamage := verification.Of(n.status, name).Result == common.Damaged && !isListed
		return (n.LacksResult(name) || hasUnlistedDamage) && server.HasScrub() && server.WithoutSidecars().IsServing()
	})
}

// IsMetFor reports whether all replicas of a stream that stay have been found intact.
func (n Need) IsMetFor(stream settled.Group, g replicas.Group) bool {
	return lists.All(g.Replicas, func(r replicas.Replica) bool {
		return r.Server == n.leaving || n.IsIntact(r.Server, stream)
	})
}

// IsIntact reports whether a verification that counts for the removal has found the server's replica of a stream
// intact. For a consumer, it judges the consumer's stream.
func (n Need) IsIntact(server string, group settled.Group) bool {
	if n.LacksResult(server) {
		return false
	}

	scan, isPartial := lists.Lookup(n.partial, func(s v1beta1.PartialScan) bool { return s.Name == server })
	if isPartial {
		return !slices.Contains(scan.Unverified, settled.Group{Account: group.Account, Stream: group.Stream})
	}
	return verification.HasIntactFiles(verification.Of(n.status, server))
}

// LacksResult reports whether the server has no verification that counts for the removal.
func (n Need) LacksResult(server string) bool {
	scan, isRequested := lists.Lookup(n.scans, func(s v1beta1.RemovalScan) bool { return s.Name == server })
	if isRequested {
		return !HasResult(n.status, scan)
	}
	return n.evacuation.IsZero() || !hasStartedAfter(n.status, server, n.evacuation)
}

// HasResult reports whether a verification has answered the request.
func HasResult(status verification.Status, scan v1beta1.RemovalScan) bool {
	return hasStartedAfter(status, scan.Name, scan.Since.Time)
}

func hasStartedAfter(status verification.Status, server string, event time.Time) bool {
	started := verification.Of(status, server).StartedAt
	return started != nil && started.After(event)
}
