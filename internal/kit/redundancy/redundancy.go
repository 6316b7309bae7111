// Package redundancy works out what the loss of one Kubernetes Node does to replicated data. The operators use it for
// their ReplicasColocated condition, and the kubectl plugin for check-node.
package redundancy

import (
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// A Member is a server that stores replicas.
type Member struct {
	Name string
	// ID identifies the member among all clusters that share its data.
	ID string
	// Node is the member's Kubernetes Node. It is empty if the member is unscheduled or managed elsewhere.
	Node string
	// Zone is the failure domain that Group.MinZones counts.
	Zone string
	// Unavailable is true if the member is down or behind, so that it cannot stand in for another.
	Unavailable bool
	// Serving is true if the member counts towards a quorum even while it is Unavailable, because it only lacks data.
	Serving bool
}

// A Group is data whose items each have a replica on Replicas of the Members. If there are more members than that, the
// methods assume the worst placement that MinZones allows.
type Group struct {
	Name    string
	Members []Member
	// Quorum is how many of the Replicas a write needs.
	Replicas, Quorum int
	// MinZones is the minimum number of zones that the replicas of an item span.
	MinZones int
	// Unknown, if set, explains why the replicas on these members cannot be counted.
	Unknown string
	// MayClearSoon is true if the group lacks a replica, or is Unknown, for a reason that usually ends within seconds,
	// such as an election. That is a reason to observe it again, and changes no count.
	MayClearSoon bool
	// Refusal, if set, explains why none of these members may stop, whatever the count.
	Refusal string
	// Loss is what deleting a member's Pod discards, because it has no replica on a persistent volume or elsewhere.
	Loss loss.Loss
}

// Majority returns a group with a replica on every member and a majority quorum, as in Raft.
func Majority(name string, members []Member) Group {
	return Group{Name: name, Members: members, Replicas: len(members), Quorum: len(members)/2 + 1}
}

// Names returns the names of the members that match.
func (g Group) Names(matches func(Member) bool) []string {
	var names []string
	for _, member := range g.Members {
		if matches(member) {
			names = append(names, member.Name)
		}
	}
	return names
}

// Down returns the names of the unavailable members.
func (g Group) Down() []string {
	return g.Names(func(member Member) bool { return member.Unavailable })
}

// On returns a predicate for the members on a Node.
func On(node string) func(Member) bool {
	return func(member Member) bool { return member.Node == node }
}

// Remaining returns the fewest available replicas that any item has without the Node.
func (g Group) Remaining(node string) int {
	return g.Replicas - g.mostReplicas(func(member Member) bool { return member.Node == node || member.Unavailable })
}

// KeepsQuorum reports whether every item has a quorum without the Node, including members that may lack some data.
func (g Group) KeepsQuorum(node string) bool {
	absent := func(member Member) bool { return member.Node == node || (member.Unavailable && !member.Serving) }
	return g.Replicas-g.mostReplicas(absent) >= g.Quorum
}

// mostReplicas returns the most replicas of one item that the matching members can have.
func (g Group) mostReplicas(matches func(Member) bool) int {
	count := 0
	zones := map[string]bool{}
	for _, member := range g.Members {
		if matches(member) {
			count++
			zones[member.Zone] = true
		}
	}
	inOtherZones := max(0, g.MinZones-len(zones))
	return min(count, g.Replicas-inOtherZones)
}

// Warning describes the Nodes that can have several replicas of one item, or returns "". It ignores member health.
func (g Group) Warning() string {
	nodes := map[string]bool{}
	for _, member := range g.Members {
		nodes[member.Node] = true
	}

	delete(nodes, "")
	var shared []string
	worst := 0
	for _, node := range slices.Sorted(maps.Keys(nodes)) {
		if most := g.mostReplicas(On(node)); most > 1 {
			shared = append(shared, msgfmt.Names(g.Names(On(node)))+" share Node "+node)
			worst = max(worst, most)
		}
	}

	if len(shared) == 0 {
		return ""
	}

	return fmt.Sprintf("%s. One Node failure can take down %d replicas of the same data. Move them to separate Nodes.",
		msgfmt.Reasons(shared), worst)
}
