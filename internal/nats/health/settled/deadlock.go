package settled

import (
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
)

// nats-server deletes a block as soon as its messages are removed, but flushes the next one only with a Raft snapshot.
// After a power cut, a replica can therefore end before its snapshot. It then waits to copy the rest from a leader, and
// is no candidate itself. If that happens to half of the replicas, the stream may never elect one.

// Deadlocked returns the file streams, sorted, in which the server and at least half of the replicas wait to copy from
// a leader that does not exist, although every replica is up.
func (v *Verdict) Deadlocked(server string) (streams []Group) {
	for id := range v.Servers[server].Health.Groups {
		waits := func(r replicas.Replica) bool {
			return strings.HasSuffix(v.Servers[r.Server].Health.Groups[id], "stream catching up")
		}
		g := v.Replicas[id]
		own := g.On(server)
		mayLackReplica := len(g.Replicas) < g.Size || len(v.Down) > 0 || (g.Moving && len(v.Silent) > 0)
		if g.Leader == "" && !mayLackReplica && waits(own) && !own.InMemory && 2*lists.Count(g.Replicas, waits) >= g.Size {
			streams = append(streams, id)
		}
	}

	slices.SortFunc(streams, replicas.CompareGroups)
	return streams
}
