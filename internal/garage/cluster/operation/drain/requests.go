package drain

import (
	"fmt"
	"slices"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
)

// Requests returns the part of the drain input that needs no I/O: the settings, the journal, and the nodes to drain
// or restore. lostRoles names the nodes that lost their role without a drain. See layout.DesiredRole for shares.
func Requests(snap observe.Snapshot, lostRoles []string, shares map[string]float64) Input {
	policy := ptr.Deref(snap.Cluster.Spec.LayoutManagement.Drain, v1beta2.DrainSpec{}).UnverifiedPeersPolicy
	in := Input{
		Advisor:          layout.NewAdvisor(snap),
		Reported:         snap.Cluster.Status.Waits,
		Mode:             string(render.Consistency(snap.Cluster)),
		Factor:           int(render.Factor(snap.Cluster)),
		MinHealthy:       int(ptr.Deref(snap.Cluster.Spec.LayoutManagement.MinNodesHealthy, 0)),
		BlockSize:        snap.Plan.BlockSize(),
		AssumeConsistent: policy == v1beta2.UnverifiedPeersAssumeConsistent,
		SiteProblem:      layout.SiteProblem(snap),
		ReadOnly:         snap.Cluster.Spec.LayoutManagement.IsReadOnly(),
		Journal:          JournalFromStatus(snap.Cluster.Status.StorageDrain),
	}

	in.Growing = slices.ContainsFunc(slices.Concat(snap.DesiredNodes(), snap.Pools.Expected), func(name string) bool {
		_, exists := snap.Nodes.Get(name)
		return !exists
	})
	in.Gone = isSourceGone(snap.Nodes, in.Journal)
	in.Roleless = rolelessNodes(snap)

	for i, node := range nodesToDrain(snap, in.Journal) {
		role, _ := layout.DesiredRole(snap, node, shares) // a drain does not start without a valid role
		request := Request{Name: node.Name(), ID: observe.RecordedID(node.GarageNode), Role: role}
		if i == 0 {
			in.Request = &request
		} else {
			in.Others = append(in.Others, QueuedRequest{Request: request})
		}
	}

	var lost []Request
	for _, name := range lostRoles {
		node, _ := snap.Nodes.Get(name)
		role, err := layout.DesiredRole(snap, node, shares)
		if id := observe.RecordedID(node.GarageNode); err == nil && id != "" {
			lost = append(lost, Request{Name: name, ID: id, Role: role})
		}
	}

	if len(lost) > 0 {
		in.Lost = &lost[0]
	}
	if snap.Cluster.IsFederated() {
		in.Returning = lost
	}

	if snap.Cluster.IsRetiring() {
		for _, node := range retiringNodes(snap) {
			in.Retiring = append(in.Retiring, observe.RecordedID(node.GarageNode))
		}
	}

	in.NeedsScrub = leavesOneReplica(health.Replicas(snap), in.Retiring)
	return in
}

// nodesToDrain returns the annotated nodes, followed by the surplus nodes. During a drain it returns only that
// drain's source, or nothing if the user has withdrawn the request.
func nodesToDrain(snap observe.Snapshot, journal *Journal) observe.Nodes {
	nodes := slices.DeleteFunc(slices.Clone(snap.Nodes), func(node observe.Node) bool { return !node.DrainRequested() })
	// Neither a lost node nor a further scale-down cancels a running drain.
	if journal != nil || ScaleDownBlocker(snap) == "" {
		nodes = append(nodes, surplusNodes(snap)...)
	}
	if snap.Cluster.IsRetiring() {
		nodes = retiringNodes(snap)
	}

	return slices.DeleteFunc(nodes, func(node observe.Node) bool {
		id := observe.RecordedID(node.GarageNode)
		anotherIsDraining := journal != nil && journal.ID != id
		return id == "" || observe.NeverInLayout(node.GarageNode.Status) || anotherIsDraining
	})
}

// rolelessNodes returns the storage nodes that once had a role and have none now. That includes the drained nodes of a
// site, because cancelling its retirement discards their proofs.
func rolelessNodes(snap observe.Snapshot) []adminapi.NodeID {
	var ids []adminapi.NodeID
	roles := snap.Newest().Layout.Roles
	for _, node := range snap.Nodes {
		id := observe.RecordedID(node.GarageNode)
		status := node.GarageNode.Status
		if id != "" && !node.Gateway() && !observe.NeverInLayout(status) && !adminapi.HasRole(roles, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// surplusNodes returns the nodes that a scale-down removes, highest ordinal first.
func surplusNodes(snap observe.Snapshot) observe.Nodes {
	nodes := slices.DeleteFunc(slices.Clone(snap.Nodes), func(node observe.Node) bool {
		return !observe.IsSurplus(snap.Cluster, node.GarageNode)
	})
	slices.SortFunc(nodes, func(a, b observe.Node) int {
		first, _ := render.Ordinal(a.GarageNode)
		second, _ := render.Ordinal(b.GarageNode)
		return second - first
	})
	return nodes
}

// ScaleDownBlocker returns a message if removing the surplus nodes would leave fewer layout members than the
// replication factor, and "" otherwise.
func ScaleDownBlocker(snap observe.Snapshot) string {
	if snap.Cluster.IsFederated() {
		return "" // GateSurvivors also counts the nodes of the other sites
	}

	leaving := 0
	remaining := 0
	for _, node := range snap.WithoutGateways().Nodes {
		switch {
		case observe.NeverInLayout(node.GarageNode.Status): // not a member
		case observe.IsSurplus(snap.Cluster, node.GarageNode):
			leaving++
		default:
			remaining++
		}
	}

	if factor := int(render.Factor(snap.Cluster)); leaving > 0 && remaining < factor {
		return fmt.Sprintf("%d nodes would be left, fewer than the replication factor of %d", remaining, factor)
	}
	return ""
}

// isSourceGone reports whether the journal's GarageNode was deleted, or replaced by one with a different node ID.
func isSourceGone(nodes observe.Nodes, journal *Journal) bool {
	if journal == nil {
		return false
	}

	node, exists := nodes.Get(journal.Name)
	if !exists {
		return true
	}

	id := observe.RecordedID(node.GarageNode)
	return id != "" && id != journal.ID
}

// mayDelete reports whether the operator may delete a node for a scale-down. The node must never have had a role,
// or have a drain proof that is both persisted and confirmed by plan.
func mayDelete(cluster *v1beta2.GarageCluster, plan Plan, node observe.Node) bool {
	if !observe.IsSurplus(cluster, node.GarageNode) || node.IsSuspended() {
		return false
	}

	recorded := node.GarageNode.Status
	id := observe.RecordedID(node.GarageNode)
	if observe.NeverInLayout(recorded) {
		return recorded.InLayout != nil || id == "" // a node without an ID cannot have been given a role
	}

	confirmed := plan.Proved && plan.Journal.Name == node.Name()
	persisted := id != "" && ProvedNodeID(cluster, recorded) == id
	return confirmed && persisted
}

// awaitsPersistedProof reports whether a node's deletion waits only for this reconcile to persist its proof.
func awaitsPersistedProof(snap observe.Snapshot, plan Plan) bool {
	if !plan.Proved {
		return false
	}

	node, exists := snap.Nodes.Get(plan.Journal.Name)
	if !exists {
		return false
	}

	leaving := node.GarageNode.DeletionTimestamp != nil || observe.IsSurplus(snap.Cluster, node.GarageNode)
	return leaving && ProvedNodeID(snap.Cluster, node.GarageNode.Status) == ""
}
