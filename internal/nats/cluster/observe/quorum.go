package observe

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// A Quorum is the meta group as one NatsCluster sees it.
type Quorum struct {
	Cluster, Namespace string
	Verdict            settled.Verdict
}

// Quorum returns the observed meta group.
func (s Snapshot) Quorum() Quorum {
	return Quorum{Cluster: s.Cluster.Name, Namespace: s.Cluster.Namespace, Verdict: s.Settled}
}

// Check blocks if offline servers outside this cluster make any of the given ones necessary for the quorum.
func (q Quorum) Check(servers ...string) wait.Wait {
	if !slices.ContainsFunc(servers, q.Verdict.NeededForMetaQuorum) {
		return wait.Wait{}
	}
	return GateQuorum.Closedf("only %s, so the JetStream API cannot spare another", q.Verdict.DescribeMetaQuorum()).
		With(q.Remedies()...)
}

// Remedies returns the ways to deal with the offline members. It names them only from the leader's report, because a
// follower also lists running servers as offline.
func (q Quorum) Remedies() []wait.Remedy {
	unnamed := fmt.Sprintf(". If a member is gone for good, run kubectl holdfast remove-peers %s -n %s with the names "+
		"of its servers", q.Cluster, q.Namespace)
	if q.Verdict.MetaLeader == "" || q.Verdict.FromFollowers {
		return []wait.Remedy{wait.Do("Check the other members, and restore their offline servers" + unnamed)}
	}

	restore := "Restore the offline servers: " + DescribePeers(q.Verdict.MetaOffline)
	foreign := q.Verdict.ForeignOffline()
	if slices.ContainsFunc(foreign, monitorapi.IsUnnamed) {
		restore += unnamed
	}

	remedies := []wait.Remedy{wait.Do(restore)}
	foreign = slices.DeleteFunc(foreign, monitorapi.IsUnnamed)
	for _, member := range lists.Unique(lists.Map(foreign, MemberOf)) {
		if member != q.Cluster && q.hasOnlineServer(member) { // that member restores or replaces its own servers
			continue
		}

		servers := lists.Filter(foreign, func(server string) bool { return MemberOf(server) == member })
		command := slices.Concat([]string{"kubectl", "holdfast", "remove-peers", q.Cluster}, servers)
		remove := wait.Do("If these servers of "+member+" were deleted for good, remove them from the meta group",
			append(command, "-n", q.Namespace)...)
		remedies = append(remedies, remove.Discarding(loss.Whole("any stream that is only on", msgfmt.Names(servers))))
	}
	return remedies
}

func (q Quorum) hasOnlineServer(member string) bool {
	return slices.ContainsFunc(q.Verdict.MetaMembers, func(server string) bool {
		return MemberOf(server) == member && !slices.Contains(q.Verdict.MetaOffline, server)
	})
}

// MemberOf returns the name of a server without its ordinal, which is the name of its NatsCluster.
func MemberOf(server string) string {
	return strings.TrimSuffix(strings.TrimRight(server, "0123456789"), "-")
}

// maxServers is the highest spec.replicas, and a spare server.
const maxServers = 65

// NamePeers replaces the placeholders for servers of the cluster and of its gateway remotes with their names.
func NamePeers(cluster *v1beta1.NatsCluster, peers []string) []string {
	if !slices.ContainsFunc(peers, monitorapi.IsUnnamed) {
		return peers
	}

	var candidates []string
	for ordinal := range maxServers {
		candidates = append(candidates, render.ServerName(cluster.Name, ordinal))
		for _, remote := range render.RemoteGateways(cluster) {
			candidates = append(candidates, render.ServerName(remote.Name, ordinal))
		}
	}
	return settled.DistinctPeers(peers, candidates)
}

// DescribePeers lists the names of the peers, and counts the placeholders.
func DescribePeers(peers []string) string {
	names := slices.DeleteFunc(slices.Clone(peers), monitorapi.IsUnnamed)
	if unnamed := lists.Count(peers, monitorapi.IsUnnamed); unnamed > 0 {
		names = append(names, fmt.Sprintf("%d of unknown name", unnamed))
	}
	return msgfmt.Names(names)
}
