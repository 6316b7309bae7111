package layout

import (
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// members returns the managed nodes that have a role or get one in this change. Other nodes do not block it.
func (v view) members() []Node {
	return slices.DeleteFunc(slices.Clone(v.Nodes), func(n Node) bool { return n.External || !v.counts(n.ID) })
}

// counts reports whether a node has a role or gets one in this change. Without a writer, every node with an ID counts.
func (v view) counts(id adminapi.NodeID) bool {
	if v.writer == nil {
		return id != ""
	}
	return adminapi.HasRole(v.at.Roles, id) ||
		slices.ContainsFunc(v.change.Roles, func(c adminapi.RoleChange) bool { return c.Node() == id })
}

// silent blocks until every member has reported its layout.
func silent(v view) (string, bool) {
	var why []string
	for _, node := range v.members() {
		if _, known := node.View.Get(); !known {
			why = append(why, node.Name+": "+node.View.Why())
		}
	}
	return msgfmt.Reasons(why), len(why) > 0
}

// unidentified blocks the first layout until it can include every planned node, so that data does not move twice.
// Leaving nodes are excluded, because their drain needs a layout to verify against.
func unidentified(v view) (string, bool) {
	var why, going []string
	storage := 0
	for _, node := range v.Nodes {
		switch {
		case node.Gateway, node.Remote:
		case v.mayHaveNewerLayout(node):
			why = append(why, node.Name+" is being removed and may hold a newer layout: "+node.View.Why())
		case node.Leaving:
			going = append(going, node.Name)
		case node.Blocked != "":
			why = append(why, node.Name+": "+node.Blocked)
		case node.ID == "":
			why = append(why, node.Name+" has not reported its node ID")
		case node.Undersized != "":
			why = append(why, node.Undersized)
		default:
			storage++
		}
	}
	if len(v.at.Roles) > 0 {
		return v.partlyTakenOver()
	}
	if v.requested(RequestForce, Hash(v.change)) {
		why = nil // the missing nodes join later
	}
	if len(why) == 0 && storage < v.localMinimum() {
		why = append(why, v.explainTooFewNodes(storage, going))
	}
	return msgfmt.Reasons(why), len(why) > 0
}

// partlyTakenOver blocks a change of capacities during a takeover until it includes every storage role. Partitions stay
// where they are only if the capacities keep their proportions.
func (v view) partlyTakenOver() (string, bool) {
	var missing []string
	resizes := false
	for _, role := range v.at.Roles {
		has, stores := role.Capacity.Storage()
		resizes = resizes || slices.ContainsFunc(v.change.Roles, func(change adminapi.RoleChange) bool {
			next, assigned := change.Role()
			wants, _ := next.Capacity.Storage()
			return assigned && change.Node() == role.ID && wants != has
		})
		if stores && !slices.ContainsFunc(v.Nodes, func(n Node) bool { return n.ID == role.ID && n.assignable() }) {
			missing = append(missing, fmt.Sprintf("node %.16s", role.ID))
		}
	}
	return "the takeover changes all capacities at once, and no GarageNode is confirmed as " + msgfmt.Names(missing),
		resizes && len(missing) > 0 && slices.ContainsFunc(v.Nodes, func(n Node) bool { return n.Predecessor })
}

func (v view) explainTooFewNodes(storage int, leaving []string) string {
	message := fmt.Sprintf("%d nodes are fewer than the replication factor of %d", storage, v.Factor)
	if len(leaving) > 0 {
		return message + "; add a node, or keep " + msgfmt.Names(leaving)
	}
	return message + "; add nodes or lower spec.replication.factor"
}

// localMinimum returns how many storage nodes this GarageCluster must contribute to the first layout.
func (in Input) localMinimum() int {
	if in.federated() {
		return 1
	}
	return in.Factor
}

// mayHaveNewerLayout reports whether a leaving, unreachable node once had a role. If it returned with a newer layout,
// that layout would replace the initial one.
func (v view) mayHaveNewerLayout(node Node) bool {
	return node.Leaving && node.Since > 0 && !v.reachable(node)
}

// differing blocks until every member reports the same version and roles.
func differing(v view) (string, bool) {
	var why []string
	for _, node := range v.members() {
		seen, known := node.View.Get()
		switch {
		case !known:
		case seen.Layout.Version != v.at.Version:
			why = append(why, fmt.Sprintf("%s reports version %d, but %s reports version %d", node.Name,
				seen.Layout.Version, v.writer.Name, v.at.Version))
		case !SameRoles(seen.Layout, v.at):
			why = append(why, fmt.Sprintf("%s and %s report version %d with different roles", node.Name,
				v.writer.Name, v.at.Version))
		}
	}
	return msgfmt.Reasons(why), len(why) > 0
}

// SameRoles reports whether two layouts have the same roles and zone redundancy.
func SameRoles(a, b adminapi.Layout) bool {
	if len(a.Roles) != len(b.Roles) || a.Redundancy != b.Redundancy {
		return false
	}
	for i, role := range a.Roles {
		same := func(r adminapi.NodeRole) bool { return r.ID == role.ID && r.Equal(role.Role) }
		if !same(b.Roles[i]) && !slices.ContainsFunc(b.Roles, same) { // the order is usually the same
			return false
		}
	}
	return true
}

// lost blocks while a role that was removed outside a drain has not been restored.
func lost(v view) (string, bool) {
	if len(v.restorable()) < len(v.lost) {
		return msgfmt.Names(v.lost) + " gets no role while another storage role is down and has no GarageNode; " +
			"follow condition StorageRecoveryReady, which appears within ten minutes", true
	}
	return msgfmt.Names(v.lost) + " lost its role outside a drain; the role is restored once the other nodes have " +
		"copied its data", len(v.lost) > 0
}

// disconnected blocks until every member is connected to every node that has or is getting a role.
func disconnected(v view) (string, bool) {
	var why []string
	expected := v.expected()
	for _, node := range v.members() {
		seen, known := node.View.Get()
		if !known {
			continue
		}
		var missing []string
		for id, name := range expected {
			if !seen.Status.IsUp(id) {
				missing = append(missing, name)
			}
		}
		if len(missing) > 0 {
			slices.Sort(missing)
			why = append(why, fmt.Sprintf("%s is not connected to %s", node.Name, msgfmt.Names(missing)))
		}
	}
	return msgfmt.Reasons(why), len(why) > 0
}

// expected returns the display names of the nodes that must be up: those that have or are getting a role.
func (v view) expected() map[adminapi.NodeID]string {
	found := map[adminapi.NodeID]string{}
	for _, role := range v.at.Roles {
		if !v.isFenced(role.ID) {
			found[role.ID] = fmt.Sprintf("node %.16s", role.ID)
		}
	}
	for _, change := range v.change.Roles {
		if _, assigned := change.Role(); assigned {
			found[change.Node()] = fmt.Sprintf("node %.16s", change.Node())
		}
	}
	for _, node := range v.Nodes {
		if v.counts(node.ID) {
			found[node.ID] = node.Name
		}
	}
	return found
}

// tooFewHealthy blocks a change whose layout would have fewer nodes than MinHealthy. GateConnected ensures that all of
// them are up.
func tooFewHealthy(v view) (string, bool) {
	why, blocks := BelowMinHealthy(len(v.expected()), v.MinHealthy)
	return why, blocks && !empty(v.change)
}

// BelowMinHealthy reports whether a layout with the given number of nodes violates minNodesHealthy, and explains why.
func BelowMinHealthy(nodes, minimum int) (string, bool) {
	return fmt.Sprintf("the layout would have %d nodes, but spec.layoutManagement.minNodesHealthy is %d; "+
		"add nodes or lower it", nodes, minimum), nodes < minimum
}

// syncing blocks until every member has finished syncing the current version.
func syncing(v view) (string, bool) {
	var why []string
	for _, node := range v.members() {
		if seen, known := node.View.Get(); known && !Settled(seen.History) {
			why = append(why, fmt.Sprintf("%s reports that version %d is still syncing", node.Name, seen.History.CurrentVersion))
		}
	}
	return msgfmt.Reasons(why), len(why) > 0
}

// singleVersion reports whether every member has only one active layout version. A single-node cluster never reports
// that, but has no data to move and so counts too.
func (v view) singleVersion() bool {
	return v.version() > 0 && !slices.ContainsFunc(v.members(), func(node Node) bool {
		seen, known := node.View.Get()
		return !known || len(seen.Layout.Roles) > 1 && !seen.History.Settled()
	})
}

// Settled reports whether the current layout version has finished syncing: it is the only active version, or every
// node's sync tracker has reached it. A single-node cluster stays in the second state indefinitely.
func Settled(history adminapi.LayoutHistory) bool {
	if history.Settled() {
		return true
	}
	for _, tracker := range history.Trackers {
		if tracker.Sync < history.CurrentVersion {
			return false
		}
	}
	return len(history.Trackers) > 0
}

// foreign blocks while any node has a staged change other than the desired one, which could propagate at any moment.
// During a drain the change may be the drain's, so the drain checks this instead.
func foreign(v view) (string, bool) {
	if v.Drained != "" {
		return "", false
	}
	var why []string
	for _, node := range v.Nodes {
		seen, known := node.View.Get()
		if staged := stagedIn(seen.Layout); known && !empty(staged) && !same(staged, v.change) {
			why = append(why, fmt.Sprintf("%s has staged layout changes that the operator did not make: %s",
				node.Name, msgfmt.Names(describe(staged))))
		}
	}
	return msgfmt.Reasons(why), len(why) > 0
}

// full blocks a change that would exceed MaxStorageRoles.
func full(v view) (string, bool) {
	storage := map[adminapi.NodeID]bool{}
	for _, role := range v.at.Roles {
		_, storage[role.ID] = role.Capacity.Storage()
	}
	for _, change := range v.change.Roles {
		role, _ := change.Role()
		_, storage[change.Node()] = role.Capacity.Storage()
	}
	n := 0
	for _, positive := range storage {
		if positive {
			n++
		}
	}
	if n > MaxStorageRoles {
		return fmt.Sprintf("the layout would have %d storage nodes, but Garage supports at most %d", n, MaxStorageRoles), true
	}
	return "", false
}

// replaced blocks while a rollout step is in progress.
func replaced(v view) (string, bool) { return v.Replaced + " is restarting", v.Replaced != "" }
