package operate

import (
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// A metaGroup is the result of one roll call. Its lists have server names.
type metaGroup struct {
	// leader is "" unless a server confirms that it leads.
	leader string
	// members are those that the leader lists, or else those that any server of the cluster lists.
	members []string
	// replied has every server that answered, and voters the members among them that have joined the group.
	replied, voters []string
	// heard has the members with which the leader has contact.
	heard []string
	// running has the other NATS clusters from which a server answered.
	running []string
}

// newMetaGroup returns the meta group of the cluster's servers. names resolves the placeholders of offline servers.
func newMetaGroup(cluster *v1beta1.NatsCluster, replies []sysapi.Description, names []string) metaGroup {
	var g metaGroup
	var leaders, joined []string
	views := map[string]monitorapi.Meta{}
	for _, reply := range replies {
		name := reply.Server.Name
		g.replied = append(g.replied, name)
		if reply.Server.Cluster != cluster.Name {
			g.running = append(g.running, reply.Server.Cluster)
		}

		meta := reply.Jsz.Meta
		if meta == nil {
			continue
		}

		listed := lists.Map(meta.Replicas, func(peer monitorapi.Peer) string { return peer.Name })
		listed = lists.Unique(append(listed, name))
		if meta.Leader == "" && len(listed) == 1 { // it has started with an empty volume
			continue
		}

		views[name] = *meta
		joined = append(joined, name)
		if reply.Server.Cluster == cluster.Name {
			g.members = append(g.members, listed...)
			leaders = append(leaders, meta.Leader)
		}
	}

	known := slices.Concat(names, g.replied, g.members)
	g.leader = lists.FirstOrZero(leaders, func(name string) bool { return name != "" && views[name].Leader == name })
	if g.leader != "" {
		g.members = []string{g.leader}
		for _, peer := range views[g.leader].Replicas {
			g.members = append(g.members, peer.Name)
			if !settled.IsAbsent(peer) {
				g.heard = append(g.heard, peer.Name)
			}
		}
	}

	g.members = observe.NamePeers(cluster, settled.DistinctPeers(g.members, known))
	g.voters = among(g.members, joined)
	return g
}

func among(names, others []string) []string {
	return lists.Filter(names, func(name string) bool { return slices.Contains(others, name) })
}

func except(names, others []string) []string {
	return lists.Filter(names, func(name string) bool { return !slices.Contains(others, name) })
}

// hasQuorum reports whether the voters are a majority of the members.
func (g metaGroup) hasQuorum() bool { return 2*len(g.voters) > len(g.members) }

// errUnsettled marks a state that normally passes within seconds.
var errUnsettled = errors.New("the meta group has not settled")

// checkRemoval returns an error unless the servers can be removed now, or are no members.
func (g metaGroup) checkRemoval(servers []string, mayRescue bool) error {
	online := among(servers, g.replied)
	heard := among(servers, g.heard)
	running := among(lists.Map(among(servers, g.members), observe.MemberOf), g.running)
	meant := lists.Filter(except(g.members, servers), func(name string) bool {
		return slices.Contains(servers, observe.MemberOf(name))
	})
	staying := except(g.members, servers)
	switch {
	case len(online) > 0:
		return fmt.Errorf("%w: a server that is online cannot be removed: %s; scale its NatsCluster down, or delete that",
			ErrRefused, msgfmt.Names(online))
	case len(running) > 0:
		return fmt.Errorf("%w: NATS cluster %s still runs; let it restore or replace its servers. For one that it no "+
			"longer has, run this command on that NatsCluster", ErrRefused, running[0])
	case len(meant) > 0:
		return fmt.Errorf("%w: name the servers instead of their cluster: %s", ErrRefused, msgfmt.Names(meant))
	case len(g.members) == 0:
		return fmt.Errorf("%w: no server of the cluster reports its members", errUnsettled)
	case len(heard) > 0:
		return fmt.Errorf("%w: its leader still has contact with %s", errUnsettled, msgfmt.Names(heard))
	case g.hasQuorum() && g.leader == "":
		return fmt.Errorf("%w: a majority is online, but has not elected a leader", errUnsettled)
	case g.hasQuorum():
		return nil
	case 2*len(g.voters) <= len(staying):
		return fmt.Errorf("%w: the meta group would still have no quorum; restore these servers, or name them too if "+
			"they are lost: %s", ErrRefused, observe.DescribePeers(except(staying, g.voters)))
	case !mayRescue:
		return fmt.Errorf("%w: the meta group has no quorum, with %d of %d servers online; restore the others, or add "+
			"--rescue if they can never run again", ErrRefused, len(g.voters), len(g.members))
	}
	return nil
}

// describe returns sentences that name the members, and those that are offline.
func (g metaGroup) describe() string {
	text := "The meta group has the servers " + observe.DescribePeers(g.members) + "."
	if offline := except(g.members, g.replied); len(offline) > 0 {
		text += " Still offline: " + observe.DescribePeers(offline) + "."
	}
	return text
}
