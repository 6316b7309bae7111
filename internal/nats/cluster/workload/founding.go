package workload

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// gateMembers waits for the first server of a new member to find the meta group of its supercluster.
var gateMembers = wait.Gate{
	Name: "SuperclusterJoined", Patience: 30 * time.Minute, Reason: v1beta1.ReasonWaitingForMembers,
}

// holdBack removes from the plan the servers that could help to elect a second meta group (ADR 0035).
//
// A server with an empty Raft log wins an election with one vote for each of its routes and gateway remotes, from any
// servers. A member therefore starts with one server, which act keeps from winning. The others follow once that server
// is ready, which proves that it has a meta leader, or when checkStart finds that they may found the meta group.
func (in Input) holdBack(plan Plan, servers observe.Servers) Plan {
	if !in.awaitsMetaGroup(servers) {
		return plan
	}

	first := len(servers.Existing()) == 0
	plan.Create = slices.DeleteFunc(plan.Create, func(name string) bool {
		server := servers.Get(name)
		hadStarted := server.StatefulSet != nil || (server.PVC != nil && !in.NeverReady)
		if first || hadStarted {
			first = false
			return false
		}
		blocker := in.checkStart(server)
		plan.Held = step.First(plan.Held, blocker)
		return blocker.Blocks()
	})
	if !plan.Held.Blocks() {
		return plan
	}

	plan.Held = plan.Held.With(in.Supercluster.allow("start", in.Supercluster.UID).
		Remedy("If no other member has JetStream data, skip this wait"))
	// The rollout's gates stay closed without a meta leader, so it could not apply a corrected certificate.
	for _, server := range servers.Existing() {
		if in.NeverReady && server.TemplateRevision() != in.Rendered.Revision {
			plan.Create = nil
			plan.Discard = append(plan.Discard, server.StatefulSet)
		}
	}
	return plan
}

// awaitsMetaGroup reports whether the cluster is a member of a supercluster and no server shows that it has joined.
func (in Input) awaitsMetaGroup(servers observe.Servers) bool {
	if !in.JetStream || !in.wantedMode().Gateway.open() {
		return false
	}

	joined := func(s observe.Server) bool {
		// Only the default startup probe waits for a meta leader. A server that has never had one lists only itself.
		return s.WithoutSidecars().IsServing() &&
			(len(in.MetaPeers) > 1 || !render.ReplacesStartupProbe(s.StatefulSet.Spec.Template.Spec))
	}

	skipped := in.Supercluster.allow("start", in.Supercluster.UID).Given()
	return !skipped && !slices.ContainsFunc(servers.Existing(), joined)
}

// checkStart blocks if the server must not start before there is a meta leader.
func (in Input) checkStart(server observe.Server) wait.Wait {
	const danger = ", because more servers could elect a second JetStream meta group"
	s := in.Supercluster
	gateway := in.wantedMode().Gateway
	members := s.reachable(slices.Concat(gateway.names(), s.Connected))
	missing := slices.DeleteFunc(slices.Clone(members), func(name string) bool {
		return slices.Contains(s.Connected, name)
	})
	switch {
	case len(missing) > 0:
		return gateMembers.Closed("Only one server runs until it is connected to " + msgfmt.Names(missing) + danger).With(
			wait.Do("Create those members and check their gateways, or remove them from spec.gateway.remotes"))
	case len(members) == 0:
		return gateMembers.Closed("Only one server runs until another member connects to it" + danger).With(
			wait.Do("Create another member"))
	case in.retained(server): // its log may be needed for the quorum
		return wait.Wait{}
	}

	why := s.whyNotFounder(members, !gateway.RejectUnknown)
	return gateMembers.If(why != "", "Only one server runs until it has a meta leader"+danger+". "+why).With(
		wait.Do("Check the status of the other members. If their meta group has no leader, recover its quorum"))
}

// whyNotFounder returns why this cluster must not found the meta group of the connected members, or "". A server
// that has a log cannot veto an election, so every member must be known to have none. The first by name then founds.
func (s Supercluster) whyNotFounder(members []string, gossip bool) string {
	byState := map[memberState][]string{}
	for _, name := range members {
		state := s.stateOf(name)
		byState[state] = append(byState[state], name)
	}

	founder := slices.Min(append(byState[memberNew], s.Name))
	switch {
	case len(byState[memberEstablished]) > 0:
		return "There is a meta group on " + msgfmt.Names(byState[memberEstablished]) + "."
	case len(byState[memberUnknown]) > 0:
		return "The controller cannot tell whether " + msgfmt.Names(byState[memberUnknown]) +
			" has one, which needs a system user or a NatsCluster in this namespace."
	case gossip && len(byState[memberCore]) > 0:
		return msgfmt.Names(byState[memberCore]) + " has no JetStream, and can lead to members that are not connected yet."
	case founder != s.Name:
		return founder + " founds a new meta group."
	}
	return ""
}
