package settled

import (
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
)

// lostContact is the silence after which a Raft leader no longer counts a follower for its quorum.
const lostContact = 10 * time.Second

// IsAbsent reports whether a leader has no contact with the member. After a crash or a partition, the servers take up
// to four minutes to mark a member as offline. Lag alone does not count, because it is normal between regions.
func IsAbsent(m Member) bool {
	neverSeen := m.Active == 0
	return m.Offline || (!m.Current && (neverSeen || m.Active > lostContact))
}

// countMeta fills MetaPeers, MetaMembers and MetaOffline. It prefers the leader's report, because followers have no
// contact with each other, and one that has just started reports the servers of other clusters as offline.
func (v *Verdict) countMeta(answers []answering, groups []merged) {
	v.MetaPeers, v.MetaOffline = metaPeers(answers)
	v.MetaMembers = v.MetaPeers

	meta := lists.FirstOrZero(groups, merged.isMeta)
	if !meta.hasOneLeader() || meta.fromFollowers {
		return
	}

	members := []string{meta.leader}
	var absent []string
	for _, member := range meta.Members {
		members = append(members, member.Name)
		if member.Name != meta.leader && IsAbsent(member) {
			absent = append(absent, member.Name)
		}
	}
	if len(v.MetaPeers) == 0 && !slices.ContainsFunc(members, v.isForeign) {
		return
	}

	known := slices.Concat(members, v.MetaPeers)
	v.MetaPeers = DistinctPeers(v.MetaPeers, known)
	v.MetaMembers = DistinctPeers(members, known)
	v.MetaOffline = DistinctPeers(absent, known)
}

// isForeign reports whether a member of the meta group is not a target. It belongs to another cluster, or was deleted.
func (v *Verdict) isForeign(member string) bool {
	_, answers := v.Servers[member]
	return !answers && !slices.Contains(v.Silent, member)
}

// ForeignOffline returns the offline members of the meta group that are not servers of this cluster.
func (v *Verdict) ForeignOffline() []string { return lists.Filter(v.MetaOffline, v.isForeign) }

// NeededForMetaQuorum reports whether the server is online, and the meta group has no quorum without it while the
// ForeignOffline members are away. It is false if there are none, because Settled covers the cluster's own servers.
func (v *Verdict) NeededForMetaQuorum(server string) bool {
	isOnline := slices.Contains(v.MetaMembers, server) && !slices.Contains(v.MetaOffline, server)
	if !isOnline || len(v.ForeignOffline()) == 0 {
		return false
	}

	members := lists.Map(v.MetaMembers, func(name string) redundancy.Member {
		return redundancy.Member{Node: name, Unavailable: slices.Contains(v.MetaOffline, name)} // each stops on its own
	})
	return !redundancy.Majority(kindMeta, members).KeepsQuorum(server)
}

// DescribeMetaQuorum returns a clause with the number of MetaMembers that are online.
func (v *Verdict) DescribeMetaQuorum() string {
	return fmt.Sprintf("%d of %d meta group servers are online", len(v.MetaMembers)-len(v.MetaOffline), len(v.MetaMembers))
}

// describeSettled returns the message for clustered servers that are Settled.
func (v *Verdict) describeSettled() string {
	if len(v.ForeignOffline()) == 0 {
		return "every Raft group has a leader and every member is current"
	}
	return "this cluster's servers are current, but only " + v.DescribeMetaQuorum()
}
