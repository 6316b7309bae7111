package status

import (
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// gateElectable waits for a restart, because half of a stream's replicas must copy from a leader before they can lead.
var gateElectable = wait.Gate{Name: "StreamsElectable", Patience: wait.Startup}

// checkElectable blocks if a stream is deadlocked, whichever operation that holds up.
func checkElectable(r Report) (w wait.Wait) {
	closed := func(id settled.Group, server string, restart ...wait.Remedy) wait.Wait {
		deletion := wait.Do(`If nothing else ends this, follow "Read the files of a replica" in the repair guide. Then `+
			"delete the stream as a user of its account, through kubectl port-forward if no Pod is ready",
			"nats", "stream", "rm", "--", id.Stream).
			Discarding(loss.Whole("the messages and consumers of stream", id.Stream))
		return gateElectable.Closed(r.Settled.Replicas[id].Title + " has no leader, and its replicas wait for one").
			On(server).With(restart...).With(deletion)
	}

	// The oldest process comes first, so that each server is named in turn.
	servers := slices.SortedStableFunc(slices.Values(r.snapshot().Known().Running()), func(a, b observe.Server) int {
		return r.Settled.Servers[a.Name].Start.Compare(r.Settled.Servers[b.Name].Start)
	})
	for _, server := range servers {
		if streams := r.snapshot().Advanceable(server); len(streams) > 0 {
			return closed(streams[0], server.Name, deletePod(r, server.Name,
				"Unless the operator restarts the server, delete the Pod. The next one skips the messages that no replica has"))
		}
		if streams := r.Settled.Deadlocked(server.Name); len(streams) > 0 {
			w = closed(streams[0], server.Name, r.snapshot().RevertVersion(server.Name)...)
			if version := r.snapshot().UntestedFormat(server.Name); version != "" {
				w.Cause += ". The operator cannot end that, because it writes no files of the untested nats-server " + version
			}
		}
	}
	return w
}
