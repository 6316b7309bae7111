package settled

import (
	"context"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
)

// RemoteAPI is an optional extension of MonitorAPI that reaches the other clusters of a supercluster.
type RemoteAPI interface {
	// RemoteMeta returns the meta group as the named server sees it.
	RemoteMeta(ctx context.Context, server string) (monitorapi.Meta, error)
}

// remoteLeader returns the meta leader if all responding servers name the same one, a gateway is enabled, and the
// leader is not a target. Otherwise it returns "".
func (o Observation) remoteLeader() string {
	var named []string
	gateway := false
	for _, server := range o.Servers {
		answer, _ := server.Answer.Get()
		gateway = gateway || answer.Gateway
		if i := slices.IndexFunc(answer.Reports, Report.isMeta); i >= 0 {
			named = append(named, answer.Reports[i].Leader)
		}
	}

	named = slices.Compact(named)
	if !gateway || len(named) != 1 || slices.ContainsFunc(o.Servers, func(s Server) bool { return s.Name == named[0] }) {
		return ""
	}
	return named[0]
}

// readRemoteMeta returns the report of a remote meta leader, or nil if there is none or it does not respond.
func (r reader) readRemoteMeta(ctx context.Context, o Observation) *Report {
	api, reaches := r.api.(RemoteAPI)
	leader := o.remoteLeader()
	if !reaches || leader == "" {
		return nil
	}
	meta, err := api.RemoteMeta(ctx, leader)
	if err != nil {
		return nil
	}
	return &Report{Raft: true, Leader: meta.Leader, Members: meta.Replicas}
}

// groups merges the answers, and names the members that their leader knows only by ID.
func (o Observation) groups(answers []answering) []merged {
	groups := o.mergeWithRemote(answers)
	order := newRoster(o.Servers)
	for i := range groups {
		groups[i].Members = order.identify(groups[i].Members)
	}
	return groups
}

// mergeWithRemote merges the answers, and completes a meta group that is led from another cluster. Without the leader's
// report, every responding server counts as a current member.
func (o Observation) mergeWithRemote(answers []answering) []merged {
	groups := merge(answers)
	leader := o.remoteLeader()
	if leader == "" || (o.RemoteMeta != nil && o.RemoteMeta.Leader != leader) {
		return groups
	}

	meta := &groups[slices.IndexFunc(groups, merged.isMeta)]
	meta.leader = leader
	meta.claims = 1
	if o.RemoteMeta != nil {
		meta.Report = *o.RemoteMeta
		return groups
	}

	meta.fromFollowers = true
	meta.Members = nil
	for _, answer := range answers {
		meta.Members = append(meta.Members, Member{Name: answer.name, Current: true})
	}
	return groups
}

// metaPeers returns Verdict.MetaPeers, and those that any server reports as offline. It needs no leader, because
// followers also list the members.
func metaPeers(answers []answering) (names, offline []string) {
	for _, answer := range answers {
		i := slices.IndexFunc(answer.Reports, Report.isMeta)
		if i < 0 || !answer.Gateway {
			continue
		}

		names = append(names, answer.name)
		if leader := answer.Reports[i].Leader; leader != "" {
			names = append(names, leader)
		}
		for _, member := range answer.Reports[i].Members {
			names = append(names, member.Name)
			if member.Offline {
				offline = append(offline, member.Name)
			}
		}
	}
	return DistinctPeers(names, names), DistinctPeers(offline, names)
}

// DistinctPeers returns each peer once, sorted. It replaces a placeholder if known has that server's name.
func DistinctPeers(peers, known []string) []string {
	peers = lists.Unique(peers)
	for i, peer := range peers {
		for _, name := range known {
			if name != peer && monitorapi.IsPeer(peer, name) {
				peers[i] = name
			}
		}
	}
	return lists.Unique(peers)
}

// MetaPeersExcept counts the MetaMembers other than the given servers, and how many of those are online.
func (v *Verdict) MetaPeersExcept(servers ...string) (others, online int) {
	for _, peer := range v.MetaMembers {
		if slices.ContainsFunc(servers, func(server string) bool { return monitorapi.IsPeer(peer, server) }) {
			continue
		}
		others++
		if !slices.Contains(v.MetaOffline, peer) {
			online++
		}
	}
	return others, online
}
