package settled

import (
	"cmp"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
)

// Placement shows which servers take part in which Raft groups. A server's removal depends on it.
type Placement struct {
	// MetaLeader leads the meta group. If it is empty, Meta is unknown.
	MetaLeader string
	// Meta has the members of the meta group according to its leader.
	Meta PlacedGroup
	// Groups lists the streams and then the consumers, each sorted by name.
	Groups []PlacedGroup
	// Complete names the servers that responded with JetStream up, and so reported all the groups that they run.
	Complete []string
	// Unlisted has Health.DescribeUnlisted for each responding server that may store further streams.
	Unlisted map[string]string
}

// A PlacedGroup is a Raft group and its servers.
type PlacedGroup struct {
	// Name has the format of Unsettled.Group.
	Name string
	// Replicas is the configured replica count, or 0 if unknown.
	Replicas int
	// Servers lists the servers that the leader counts as members or that still store a replica.
	Servers []string
	// Offline lists the members that the group reports as offline, including those in other clusters.
	Offline []string
	// Moving is true while the group changes its members.
	Moving bool
	// MembersUnknown is true if the group has no leader and no list of members, as while it is created or deleted.
	// Servers then has only those that store a replica.
	MembersUnknown bool
}

// LacksReplica reports whether the group is known to have fewer members than it should.
func (g PlacedGroup) LacksReplica() bool { return !g.MembersUnknown && len(g.Servers) < g.Replicas }

// Includes reports whether the named server is in the group.
func (g PlacedGroup) Includes(server string) bool {
	return slices.ContainsFunc(g.Servers, func(member string) bool { return monitorapi.IsPeer(member, server) })
}

// Placement returns the placement of every group that a responding server knows.
func (o Observation) Placement() Placement {
	p := Placement{Unlisted: map[string]string{}}
	answers := responding(o.Servers)
	for _, answer := range answers {
		if answer.JetStreamUp && answer.hasMetaGroup() {
			p.Complete = append(p.Complete, answer.name)
		}
		if why := answer.Health.DescribeUnlisted(answer.name); why != "" {
			p.Unlisted[answer.name] = why
		}
	}

	for _, group := range o.groups(answers) {
		placed := PlacedGroup{Name: group.title(), Replicas: group.Replicas, Moving: group.Moving}
		for _, member := range group.Members {
			placed.Servers = append(placed.Servers, member.Name)
			if member.Offline {
				placed.Offline = append(placed.Offline, member.Name)
			}
		}

		switch {
		case !group.isMeta():
			for _, holder := range group.holders {
				placed.Servers = append(placed.Servers, holder.name)
			}
			placed.Servers = lists.Unique(placed.Servers)
			placed.MembersUnknown = group.Replicas > 1 && group.claims == 0 && len(group.Members) == 0
			p.Groups = append(p.Groups, placed)
		case group.fromFollowers: // the members are unknown
		case group.hasOneLeader(): // a server outside the meta group reports it too, so only the leader counts
			placed.Servers = append(placed.Servers, group.leader)
			p.MetaLeader = group.leader
			p.Meta = placed
		}
	}

	slices.SortFunc(p.Groups, func(a, b PlacedGroup) int {
		return cmp.Or(cmp.Compare(kind(a.Name), kind(b.Name)), cmp.Compare(a.Name, b.Name))
	})
	return p
}
