package health

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
)

// Replicas returns the storage nodes of the newest layout with their Kubernetes Nodes. The Admin API does not report
// which partitions a node stores, so the group stands for every placement that the layout's zones allow.
func Replicas(snap observe.Snapshot) redundancy.Group {
	view, factor := snap.Newest(), int(render.Factor(snap.Cluster))
	group := redundancy.Group{Name: "object data", Replicas: factor, Quorum: factor/2 + 1}
	if render.Consistency(snap.Cluster) == "dangerous" {
		group.Quorum = 1
	}
	if !layout.Settled(view.History) {
		group.Unknown = fmt.Sprintf("layout version %d is still syncing", view.Layout.Version)
	}
	zones := map[string]bool{}
	for _, role := range view.Layout.Roles {
		if _, stores := role.Capacity.Storage(); !stores {
			continue
		}
		member := redundancy.Member{
			Name: fmt.Sprintf("node %.16s", role.ID), ID: string(role.ID), Zone: role.Zone,
			Unavailable: !view.SeesUp(role.ID),
		}
		if node, exists := snap.Nodes.WithID(role.ID); exists {
			member.Name, member.Node = node.Name(), pods.NodeName(node.Pod)
		}
		group.Members, zones[role.Zone] = append(group.Members, member), true
	}
	slices.SortFunc(group.Members, func(a, b redundancy.Member) int { return cmp.Compare(a.Name, b.Name) })
	group.MinZones = min(factor, cmp.Or(int(view.Layout.Redundancy.AtLeast), len(zones)))
	return group
}
