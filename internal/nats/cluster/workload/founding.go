package workload

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

// holdBack removes from the plan the servers that could help to elect a second meta group (ADR 0035).
//
// A server with an empty Raft log wins an election with one vote for each of its routes and gateway remotes, from any
// servers. A member therefore starts with one server, which cannot win. The others follow once that server is ready,
// which proves that it has a meta leader, or when startBlocker finds that they may found the meta group.
func (in Input) holdBack(plan Plan, servers observe.Servers) Plan {
	if !in.awaitsMetaGroup(servers) {
		return plan
	}
	first := len(servers.Existing()) == 0
	plan.Create = slices.DeleteFunc(plan.Create, func(name string) bool {
		server := servers.Get(name)
		if first || server.StatefulSet != nil || server.PVC != nil && !in.NeverReady {
			first = false
			return false
		}
		why := in.startBlocker(server)
		plan.Held = cmp.Or(plan.Held, why)
		return why != ""
	})
	if plan.Held == "" {
		return plan
	}
	plan.Held += " If no other member has JetStream data, you can skip this wait with the annotation " +
		in.Supercluster.missingConsent("start", in.Supercluster.UID)
	// The rollout's gates stay closed without a meta leader, so it could not apply a corrected certificate.
	for _, server := range servers.Existing() {
		if in.NeverReady && server.TemplateRevision() != in.Rendered.Revision {
			plan.Create, plan.Discard = nil, append(plan.Discard, server.StatefulSet)
		}
	}
	return plan
}

// awaitsMetaGroup reports whether the cluster is a member of a supercluster and no server shows that it has joined.
func (in Input) awaitsMetaGroup(servers observe.Servers) bool {
	serving := func(s observe.Server) bool { return s.WithoutSidecars().NotServing() == "" }
	return in.JetStream && in.wantedMode().Gateway.open() && !slices.ContainsFunc(servers.Existing(), serving) &&
		in.Supercluster.missingConsent("start", in.Supercluster.UID) != ""
}

// startBlocker returns why the server must not start before there is a meta leader, or "".
//
// Every member must be connected, so that an existing meta group is not overlooked. Among three or more members, only
// the first by name then starts all its servers. Its election needs a vote from every other member, and a server that
// has a log refuses that vote.
func (in Input) startBlocker(server observe.Server) string {
	const (
		waiting = "Only one server runs until "
		danger  = ", because more servers could elect a second JetStream meta group. "
	)
	s := in.Supercluster
	members := s.reachable(in.wantedMode().Gateway.names())
	missing := slices.DeleteFunc(slices.Clone(members), func(name string) bool {
		return slices.Contains(s.Connected, name)
	})
	founder := slices.Min(append(slices.DeleteFunc(slices.Clone(members), s.lacksJetStream), s.Name))
	switch {
	case len(missing) > 0:
		return waiting + "it is connected to " + msgfmt.Names(missing) + danger +
			"Create those members and check their gateways, or remove them from spec.gateway.remotes."
	case len(s.Connected) == 0:
		return waiting + "another member connects to it" + danger + "Create another member."
	case len(members) > 1 && founder != s.Name && !in.retained(server):
		return fmt.Sprintf("%sit has a meta leader%sCheck the status of %s, which founds a new meta group.",
			waiting, danger, founder)
	}
	return ""
}
