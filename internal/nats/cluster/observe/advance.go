package observe

import (
	"encoding/json"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// Advances returns the requests in the server's ConfigMap to advance a deadlocked stream.
func (s Server) Advances() (requests []storecheck.Advance) {
	if s.ConfigMap != nil {
		_ = json.Unmarshal(s.ConfigMap.BinaryData[storecheck.AdvanceKey], &requests) // the key is usually absent
	}
	return requests
}

// Advanceable returns the deadlocked streams that the server's next Pod is asked to advance.
func (s Snapshot) Advanceable(server Server) []settled.Group {
	if s.UntestedFormat(server.Name) != "" {
		return nil
	}

	requests := server.Advances()
	return lists.Filter(s.Settled.Deadlocked(server.Name), func(id settled.Group) bool {
		g := s.Settled.Replicas[id]
		return slices.ContainsFunc(requests, func(a storecheck.Advance) bool {
			return a.RaftGroup == g.RaftGroup && a.Last == g.On(server.Name).Last.Max
		})
	})
}

// RevertVersion returns the remedy for a server that runs a tested version, while the spec has an untested one.
func (s Snapshot) RevertVersion(server string) []wait.Remedy {
	running := s.Settled.Servers[server].Version
	if !scrub.KnowsFormat(running) || scrub.KnowsFormat(s.Cluster.Spec.Version) {
		return nil
	}
	return []wait.Remedy{wait.EditSpec("Set spec.version back to " + running + " until this has ended")}
}

// UntestedFormat returns the version that the server runs, or that the spec gives it next, if the format of its files
// was not tested. Otherwise it returns "", and the init container may write message blocks.
func (s Snapshot) UntestedFormat(server string) string {
	for _, version := range []string{s.Settled.Servers[server].Version, s.Cluster.Spec.Version} {
		if version != "" && !scrub.KnowsFormat(version) {
			return version
		}
	}
	return ""
}
