package health

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
)

// Replicas returns the storage nodes of the newest layout with their Kubernetes Nodes. The Admin API does not report
// which partitions a node stores, so the group stands for every placement that the layout's zones allow.
func Replicas(snap observe.Snapshot) redundancy.Group {
	view := bestView(snap)
	factor := int(render.Factor(snap.Cluster))
	group := redundancy.Group{Name: "object data", Replicas: factor, Quorum: factor/2 + 1}
	if render.Consistency(snap.Cluster) == v1beta2.ConsistencyDangerous {
		group.Quorum = 1
	}
	if !layout.Settled(view.History) {
		group.Unknown = fmt.Sprintf("layout version %d is still syncing", view.Layout.Version)
	}

	group.Members = membersWithRoles(snap, view, view.Layout.StorageRoles())

	zones := map[string]bool{}
	for _, member := range group.Members {
		zones[member.Zone] = true
	}

	group.MinZones = min(factor, cmp.Or(int(view.Layout.Redundancy.AtLeast), len(zones)))
	return group
}

// Roles returns all nodes of the newest layout, including gateways. Each has a replica of every bucket and access key,
// and a change to those needs a majority, whatever the replication factor.
// A managed node counts only while it is ready and responds, because its peers see it as up for minutes after its end.
func Roles(snap observe.Snapshot) redundancy.Group {
	group := RolesSeenBy(snap, bestView(snap))
	for i, member := range group.Members {
		if node, exists := snap.Nodes.WithID(adminapi.NodeID(member.ID)); exists && !node.External() {
			_, responds := snap.Processes.Verified(node).Get()
			group.Members[i].Unavailable = member.Unavailable || !responds || !node.Ready()
		}
	}
	return group
}

// bestView returns the member with the newest layout that sees the most roles. One that is isolated or has just
// started sees all others as down.
func bestView(snap observe.Snapshot) observe.Process {
	best := snap.Newest()
	most := 0
	for _, node := range snap.Nodes {
		view, _ := snap.Processes.Verified(node).Get()
		if up := view.RolesUp(); view.Layout.Version == best.Layout.Version && up > most {
			best = view
			most = up
		}
		if most == len(best.Layout.Roles) {
			break
		}
	}
	return best
}

// RolesSeenBy is like Roles, with the layout and the connections of one member.
func RolesSeenBy(snap observe.Snapshot, view observe.Process) redundancy.Group {
	group := redundancy.Majority("buckets and access keys", membersWithRoles(snap, view, view.Layout.Roles))
	if render.Consistency(snap.Cluster) == v1beta2.ConsistencyDangerous {
		group.Quorum = 1
	}
	return group
}

// membersWithRoles returns the nodes with the given roles as view sees them, sorted by name.
func membersWithRoles(snap observe.Snapshot, view observe.Process, roles []adminapi.NodeRole) []redundancy.Member {
	var members []redundancy.Member
	for _, role := range roles {
		member := redundancy.Member{
			Name:        fmt.Sprintf("node %.16s", role.ID),
			ID:          string(role.ID),
			Zone:        role.Zone,
			Unavailable: !view.SeesUp(role.ID),
		}
		if node, exists := snap.Nodes.WithID(role.ID); exists {
			member.Name = node.Name()
			member.Node = pods.NodeName(node.Pod)
		}
		members = append(members, member)
	}

	slices.SortFunc(members, func(a, b redundancy.Member) int { return cmp.Compare(a.Name, b.Name) })
	return members
}
