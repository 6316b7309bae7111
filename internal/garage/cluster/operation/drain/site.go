package drain

import (
	"slices"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
)

// retiringNodes returns the nodes that the retirement of a site has yet to drain. Its gateways must leave first,
// because Garage counts their zone towards the zone redundancy.
func retiringNodes(snap observe.Snapshot) observe.Nodes {
	var nodes observe.Nodes
	roles := snap.Newest().Layout.Roles
	for _, node := range snap.Nodes {
		if node.Gateway() && snap.DrainingNode() == "" && adminapi.HasRole(roles, observe.RecordedID(node.GarageNode)) {
			return nil
		}
		if slices.Contains(snap.Cluster.Status.SiteRetirement.PendingNodes, node.Name()) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// leaves reports whether the drain removes the role of a node.
func (p *proof) leaves(id adminapi.NodeID) bool {
	return id == p.journal.ID || slices.Contains(p.Retiring, id)
}

// removal returns the change that removes the source, together with the rest of a retiring site. If the nodes left one
// at a time, zone redundancy would move a replica of every object to the last one.
func (p *proof) removal() adminapi.LayoutChange {
	change := removal(p.journal.ID)
	for _, id := range p.Retiring {
		if id != p.journal.ID && adminapi.HasRole(p.latest.Roles, id) {
			change.Roles = append(change.Roles, adminapi.Remove(id))
		}
	}
	return change
}

// restoration returns the change that gives the source its role back, together with the rest of its site.
func (p *proof) restoration() adminapi.LayoutChange {
	change := adminapi.LayoutChange{Roles: []adminapi.RoleChange{adminapi.Assign(p.journal.ID, p.journal.Role)}}
	for _, node := range p.Returning {
		if node.ID != p.journal.ID && !adminapi.HasRole(p.latest.Roles, node.ID) {
			change.Roles = append(change.Roles, adminapi.Assign(node.ID, node.Role))
		}
	}
	return change
}
