package nodepool

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/nodepool/membership"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// newestView returns the response with the newest layout. It prefers nodes with a verified ID, of which a recreated
// GarageCluster has none at first.
func newestView(snap observe.Snapshot) observe.Process {
	if verified := snap.Newest(); verified.Layout.Version > 0 {
		return verified
	}

	var newest observe.Process
	for _, node := range snap.Nodes {
		process, _ := snap.Processes.Of(node.Name()).Get()
		if process.Layout.Version > newest.Layout.Version {
			newest = process
		}
	}
	return newest
}

// addRoles adds the committed storage roles that are tagged as members of this cluster's pools.
func (s *State) addRoles(roles []adminapi.NodeRole) {
	for _, role := range roles {
		key := slotKey{
			pool: lists.AfterPrefix(role.Tags, v1beta2.TagNodeLocalPool),
			node: lists.AfterPrefix(role.Tags, v1beta2.TagKubernetesNode),
		}
		_, lost := observe.LostRecord(s.cluster, role.ID) // its replacement may run on the same Node
		taggedAsMember := key.pool != "" && key.node != "" && slices.Contains(role.Tags, render.ClusterTag(s.cluster))
		if role.Stores() && !lost && taggedAsMember {
			slot := s.slot(key)
			slot.RoleIDs = append(slot.RoleIDs, string(role.ID))
		}
	}
}

// addProcesses completes the members with their Admin API responses. conflicts is the result of the identity check.
func (s *State) addProcesses(snap observe.Snapshot, conflicts map[string]string) {
	names := map[adminapi.NodeID][]string{}
	idOf := func(node observe.Node) adminapi.NodeID {
		process, _ := snap.Processes.Of(node.Name()).Get()
		return cmp.Or(process.ID, observe.RecordedID(node.GarageNode))
	}
	for _, node := range snap.Nodes {
		if id := idOf(node); id != "" {
			names[id] = append(names[id], node.Name())
		}
	}

	for key, node := range s.members {
		member := s.slots[key].Member
		response := snap.Processes.Verified(node)
		member.ID = node.GarageNode.Status.NodeID // it may have been recorded during this reconcile
		for _, name := range names[idOf(node)] {
			if name != member.Name {
				member.SharesIDWith = name
			}
		}

		process, known := response.Get()
		switch {
		case conflicts[member.Name] != "":
			member.Problem = conflicts[member.Name]
		case !known:
			member.Problem = response.Why()
		case !node.Ready() || node.Pod.UID != process.PodUID:
			member.Problem = "its Pod is starting or stopping"
		case !adminapi.HasRole(process.Layout.Roles, process.ID):
			member.Problem = "it has no role in the layout yet"
		default:
			member.Ready = true
		}
	}
}

func (s *State) summarizeLayout(snap observe.Snapshot, view observe.Process, plan layout.Plan) membership.Layout {
	summary := membership.Layout{
		Known:     view.Layout.Version > 0,
		Factor:    int(render.Factor(snap.Cluster)),
		Draining:  snap.DrainingNode(),
		Roles:     s.countRoles(snap, view.Layout),
		Survivors: layout.StorageNodes(view.Layout.Roles),
		Busy:      whyNoMemberMayStart(snap, view),
	}
	if !plan.Idle() {
		summary.Unsettled = cmp.Or(summary.Busy, plan.WhyNotIdle())
		summary.OnlyTagsWait = summary.Busy == "" && plan.OnlyTagsWait()
	}

	for _, node := range snap.Nodes {
		// A member whose drain the user requested is counted when its own retirement is considered.
		if node.GarageNode.InPool() {
			continue
		}
		leaving := node.DrainRequested() || observe.IsSurplus(snap.Cluster, node.GarageNode)
		if leaving && adminapi.HasRole(view.Layout.Roles, observe.RecordedID(node.GarageNode)) {
			summary.Survivors--
		}
	}
	return summary
}

// countRoles counts staged additions and joining nodes, but not staged removals, which may never be applied.
func (s *State) countRoles(snap observe.Snapshot, current adminapi.Layout) int {
	roles := map[string]bool{} // by node ID, or by name while the ID is unknown
	for _, role := range current.StorageRoles() {
		roles[string(role.ID)] = true
	}

	for _, change := range current.Staged {
		role, assigned := change.Role()
		if assigned && role.Stores() {
			roles[string(change.Node())] = true
		}
	}

	for _, name := range snap.DesiredNodes() {
		roles[name] = true
	}
	for _, node := range snap.WithoutGateways().Nodes {
		delete(roles, node.Name())
		roles[cmp.Or(string(observe.RecordedID(node.GarageNode)), node.Name())] = true
	}

	for key, slot := range s.slots {
		if slot.Active && slot.Member == nil {
			roles[cmp.Or(slot.PinnedID, key.pool+"/"+key.node)] = true
		}
	}

	for _, lost := range s.cluster.Status.LostNodes { // a replacement takes its place
		delete(roles, lost.NodeID)
	}
	return len(roles)
}

// whyNoMemberMayStart explains why no new member may start. A node that is down is no reason, because the member may
// replace it.
func whyNoMemberMayStart(snap observe.Snapshot, view observe.Process) string {
	switch {
	case snap.PendingLostNode() != "":
		return "" // the other operations may be waiting for the replacement
	case snap.DrainingNode() != "":
		return snap.DrainingNode() + " is draining"
	case snap.RolloutJournal() != nil:
		return "a rollout is in progress"
	case view.Layout.Version == 0 && ptr.Deref(snap.Cluster.Status.LayoutVersion, 0) > 0:
		return "no node reports the layout"
	case !layout.Settled(view.History):
		return fmt.Sprintf("layout version %d is still syncing", view.Layout.Version)
	}
	return ""
}
