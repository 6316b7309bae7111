package damage

import (
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// Suppose that a user raises a stream's limit while a server is down, however briefly. The server starts with the old
// limit, and can apply it to all the messages that it has missed. Clients expect those messages to be stored, so a
// change during a server's absence never excuses a message that the server lacks.

// noteOutdated records the absent servers whose rules keep less than those of a current replica. A server that replies
// receives the change too, even if it is not current.
func (h *history) noteOutdated(g replicas.Group) {
	earlier := h.outdated
	h.outdated = nil
	for server, seen := range h.sightings {
		isAbsent := g.On(server).Samples == 0
		if (isAbsent || slices.Contains(earlier, server)) && seen.keepsLess(g) {
			h.outdated = append(h.outdated, server)
		}
	}
}

// keepsLess reports whether the sighting has rules that may keep less than those of a current replica.
func (s sighting) keepsLess(g replicas.Group) bool {
	return slices.ContainsFunc(g.Current(), func(r replicas.Replica) bool { return s.rules.MayKeepLess(r.Rules) })
}

// noteLate records the servers that have returned with their files, and may have missed a change.
func (h *history) noteLate(g replicas.Group, snap observe.Snapshot) {
	for _, r := range g.Current() {
		before := h.sightings[r.Server]
		hasRestarted := before.process != snap.Settled.Servers[r.Server].ID // also between two observations
		wasAway := slices.Contains(h.outdated, r.Server) || (hasRestarted && before.keepsLess(g))
		hasMissedChange := wasAway && before.store == storeOf(r, snap)

		neverAgreed := h.processes == nil // so the difference can be older than the Tracker
		if hasMissedChange || (neverAgreed && lacksSinceItsStart(g, r, snap)) {
			h.late = lists.Unique(append(h.late, r.Server))
		}
	}
}

// lacksSinceItsStart reports whether a file replica is suspected to lack messages, and a fuller one ran and stored
// messages while its server started.
func lacksSinceItsStart(g replicas.Group, r replicas.Replica, snap observe.Snapshot) bool {
	if r.InMemory || !g.IsSuspicion() || !slices.Contains(g.Damaged, r.Server) {
		return false
	}

	uptime := snap.Settled.Servers[r.Server].Uptime
	return slices.ContainsFunc(g.Intact, func(fuller string) bool {
		return snap.Settled.Servers[fuller].Uptime > uptime && g.On(fuller).Age > uptime
	})
}

// IsLate reports whether the server returns with rules that keep less than the stream's. Its files look as if those
// rules had been in force, so only the counts show what it has deleted.
func (t *Tracker) IsLate(id settled.Group, server string) bool {
	h := t.histories[id]
	return h != nil && (slices.Contains(h.late, server) || slices.Contains(h.outdated, server))
}
