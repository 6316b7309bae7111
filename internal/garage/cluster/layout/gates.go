package layout

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

var (
	// GateAnswers waits for every member to answer on its Admin API.
	GateAnswers = wait.Gate{Name: "MembersAnswer", Patience: wait.Startup}
	// GateIdentified waits for the nodes to get their volumes, start and confirm their node IDs.
	GateIdentified = wait.Gate{Name: "NodesIdentified", Patience: 30 * time.Minute}
	// GateEnoughNodes waits for as many storage nodes and zones as the replication settings need.
	GateEnoughNodes = wait.Gate{Name: "EnoughNodes"}
	// GateAgrees waits for every member to report the same layout.
	GateAgrees = wait.Gate{Name: "LayoutAgreed", Patience: wait.Brief}
	// GateConnected waits for every member to be connected to every node with a role.
	GateConnected = wait.Gate{Name: "MembersConnected", Patience: wait.Startup}
	// GateSettled waits for the current change of the layout to finish.
	GateSettled = wait.Gate{Name: "LayoutSettled", Patience: wait.Measured}
	// GateSyncing waits for a node that is down while a layout version is syncing.
	GateSyncing = wait.Gate{Name: "SyncingNodesUp", Patience: wait.Startup}
	// GateStaging waits for the user to revert staged layout changes that the operator did not make.
	GateStaging = wait.Gate{Name: "StagingOwn"}
	// GateSharedStaging waits for staged changes, which may be those of another site, to be applied or reverted.
	GateSharedStaging = wait.Gate{Name: "SharedStagingOwn", Patience: wait.Brief}
	// GateVersions waits for a rollout to bring all nodes to the same minor version of Garage.
	GateVersions = wait.Gate{Name: "VersionsAgree", Patience: wait.Startup}
	// GateTurn waits for another operation of the GarageCluster, which has its own waits.
	GateTurn = wait.Gate{Name: "NoOtherOperation", Patience: wait.Delegated}
	// GateLost waits for a role that was removed outside a drain to be restored.
	GateLost = wait.Gate{Name: "RolesKept", Patience: wait.Delegated}
	// GateRoom waits for the number of storage nodes to be within Garage's limit.
	GateRoom = wait.Gate{Name: "RoomForRoles"}
	// GateMinHealthy waits for as many nodes as spec.layoutManagement.minNodesHealthy requires.
	GateMinHealthy = wait.Gate{Name: "MinNodesHealthy"}
	// GateBlocks waits for the blocks to move after the last layout change.
	GateBlocks = wait.Gate{Name: "BlocksMoved", Patience: wait.Measured}
	// GateErrors waits for failed block transfers and repairs to succeed, which Garage retries within about an hour.
	GateErrors = wait.Gate{Name: "NoBlockErrors", Patience: 2 * time.Hour}
	// GateAccepted waits for zones and capacities from which Garage can compute a layout, also for a drain.
	GateAccepted = wait.Gate{Name: "LayoutAccepted"}
	// GateNodeResumed waits for the user to resume a suspended GarageNode that an operation needs.
	GateNodeResumed = wait.Gate{Name: "NodeResumed"}
)

// members returns the managed nodes that have a role or get one in this change. Other nodes do not block it.
func (v view) members() []Node {
	return slices.DeleteFunc(slices.Clone(v.Nodes), func(n Node) bool { return n.External || !v.hasOrGetsRole(n.ID) })
}

// hasOrGetsRole reports whether a node has a role or gets one in this change. Without a writer, every node with an ID
// counts.
func (v view) hasOrGetsRole(id adminapi.NodeID) bool {
	if v.writer == nil {
		return id != ""
	}
	return adminapi.HasRole(v.layout.Roles, id) ||
		slices.ContainsFunc(v.change.Roles, func(c adminapi.RoleChange) bool { return c.Node() == id })
}

// checkAnswers blocks until every member has reported its layout.
func checkAnswers(v view) wait.Wait {
	var found Findings
	for _, node := range v.members() {
		if _, known := node.View.Get(); !known {
			found.Add(node.Name, node.Name+": "+node.View.Why())
		}
	}
	return v.Inspect(found.At(GateAnswers))
}

// checkIdentified blocks the first layout until it can include every planned node, so that data does not move twice.
// Leaving nodes are excluded, because their drain needs a layout to verify against.
func checkIdentified(v view) wait.Wait {
	if len(v.layout.Roles) > 0 {
		return v.Inspect(v.checkTakeoverComplete())
	}

	var found Findings
	storage := 0
	for _, node := range v.Nodes {
		switch {
		case node.Gateway || node.Remote: // not a storage node of this site
		case v.mayHaveNewerLayout(node):
			found.Add(node.Name, node.Name+" is being removed and may hold a newer layout: "+node.View.Why())
		case node.Leaving: // gets no role
		case node.Blocked != "":
			found.Add(node.Name, node.Name+": "+node.Blocked)
		case node.ID == "":
			found.Add(node.Name, node.Name+" has not reported its node ID")
		case node.Undersized != "":
			found.Add(node.Name, node.Undersized)
		default:
			storage++
		}
	}

	tooFew := v.checkEnoughNodes(storage)
	missing := found.At(GateIdentified)
	forced := v.requested(RequestForce, Hash(v.change)) // the missing nodes join later
	if forced || !missing.Blocks() || tooFew.Gate == GateEnoughNodes {
		return tooFew
	}
	return v.Inspect(missing)
}

// checkTakeoverComplete blocks a change of capacities during a takeover until it includes every storage role.
// Partitions stay where they are only if the capacities keep their proportions.
func (v view) checkTakeoverComplete() wait.Wait {
	var missing []string
	resizes := false
	for _, role := range v.layout.Roles {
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

	takesOver := slices.ContainsFunc(v.Nodes, func(n Node) bool { return n.Predecessor })
	return GateIdentified.If(resizes && len(missing) > 0 && takesOver,
		"the takeover changes all capacities at once, and no GarageNode is confirmed as "+msgfmt.Names(missing))
}

// checkEnoughNodes blocks if the ready storage nodes cannot form a layout. It needs the user if the planned ones
// cannot.
func (v view) checkEnoughNodes(ready int) wait.Wait {
	var leaving []string
	planned := 0
	for _, node := range v.Nodes {
		switch {
		case node.Gateway || node.Remote: // not a storage node of this site
		case node.Leaving:
			leaving = append(leaving, node.Name)
		default:
			planned++
		}
	}

	gate := GateIdentified
	count := ready
	remedy := "Add nodes or lower spec.replication.factor"
	if planned < v.localMinimum() && !v.OpenEnded {
		gate = GateEnoughNodes
		count = planned
	}
	if len(leaving) > 0 {
		remedy = "Add a node, or keep " + msgfmt.Names(leaving)
	}

	cause := fmt.Sprintf("%d nodes are fewer than the replication factor of %d", count, v.Factor)
	return gate.If(ready < v.localMinimum(), cause).With(wait.EditSpec(remedy))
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
	return node.Leaving && node.hadRole() && !v.reachable(node)
}

// checkSameLayout blocks until every member reports the same version and roles.
func checkSameLayout(v view) wait.Wait {
	var found Findings
	for _, node := range v.members() {
		seen, known := node.View.Get()
		switch {
		case !known: // reported by GateAnswers
		case seen.Layout.Version != v.layout.Version:
			found.Add(node.Name, fmt.Sprintf("%s has layout version %d, but %s has version %d", node.Name,
				seen.Layout.Version, v.writer.Name, v.layout.Version))
		case !SameRoles(seen.Layout, v.layout):
			found.Add(node.Name, fmt.Sprintf("%s and %s report version %d with different roles", node.Name,
				v.writer.Name, v.layout.Version))
		}
	}

	return v.Inspect(found.At(GateAgrees))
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

// checkRolesKept blocks while a role that was removed outside a drain has not been restored.
func checkRolesKept(v view) wait.Wait {
	cause := " lost its role outside a drain; the role is restored once the other nodes have copied its data"
	if len(v.restorableNodes()) < len(v.lost) {
		cause = " gets no role while another storage role is down and has no GarageNode, " +
			"for which the status offers a recovery within ten minutes"
	}
	return GateLost.If(len(v.lost) > 0, msgfmt.Names(v.lost)+cause).On(v.lost...)
}

// checkConnected blocks until every member is connected to every node that has or is getting a role.
func checkConnected(v view) wait.Wait {
	var found Findings
	expected := v.expectedNodes()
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
			found.Add(node.Name, fmt.Sprintf("%s is not connected to %s", node.Name, msgfmt.Names(missing)))
		}
	}

	return v.Inspect(found.At(GateConnected))
}

// expectedNodes returns the display names of the nodes that must be up: those that have or are getting a role.
func (v view) expectedNodes() map[adminapi.NodeID]string {
	found := map[adminapi.NodeID]string{}
	for _, role := range v.layout.Roles {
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
		if v.hasOrGetsRole(node.ID) {
			found[node.ID] = node.Name
		}
	}
	return found
}

// checkEnoughHealthy blocks a change whose layout would have fewer nodes than MinHealthy. GateConnected ensures that
// all of them are up.
func checkEnoughHealthy(v view) wait.Wait {
	nodes := len(v.expectedNodes())
	closed := CheckMinHealthy(nodes, v.MinHealthy)
	if !closed.Blocks() || v.change.IsEmpty() {
		return wait.Wait{}
	}

	for _, node := range v.Nodes {
		if !v.hasOrGetsRole(node.ID) && !node.Leaving {
			nodes++
		}
	}

	if nodes >= v.MinHealthy || v.OpenEnded { // enough nodes may still join
		closed.Gate = GateIdentified
	}
	return closed
}

// CheckMinHealthy blocks if a layout with the given number of nodes violates minNodesHealthy.
func CheckMinHealthy(nodes, minimum int) wait.Wait {
	cause := fmt.Sprintf("the layout would have %d nodes, but spec.layoutManagement.minNodesHealthy is %d", nodes, minimum)
	return GateMinHealthy.If(nodes < minimum, cause).With(wait.EditSpec("Add nodes or lower minNodesHealthy"))
}

// syncWaits reports a version that is still syncing, and the nodes that keep it from finishing.
func (v view) syncWaits() []wait.Wait {
	unsettled := checkSynced(v)
	if !unsettled.Blocks() {
		return nil
	}

	dead := slices.Sorted(maps.Values(v.deadNodes()))
	down := v.Inspect(GateSyncing.If(len(dead) > 0, "the sync waits for "+msgfmt.Names(dead)+", which is down").
		On(dead...))
	if v.Draining != "" { // the drain reports the sync
		return wait.Closed(down)
	}
	return wait.Closed(unsettled, down)
}

// checkSynced blocks until every member has finished syncing the current version.
func checkSynced(v view) wait.Wait {
	var found Findings
	for _, node := range v.members() {
		if seen, known := node.View.Get(); known && !Settled(seen.History) {
			found.Add(node.Name, fmt.Sprintf("%s reports that version %d is still syncing",
				node.Name, seen.History.CurrentVersion))
		}
	}
	return found.At(GateSettled)
}

// singleVersion reports whether every member has only one active layout version. A single-node cluster never reports
// that, but has no data to move and so counts too.
func (v view) singleVersion() bool {
	return v.version() > 0 && !slices.ContainsFunc(v.members(), func(node Node) bool {
		seen, known := node.View.Get()
		usesOlderVersion := len(seen.Layout.Roles) > 1 && !seen.History.Settled()
		return !known || usesOlderVersion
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

// checkOwnStaging blocks while any node has a staged change other than the desired one, which could propagate at any
// moment. During a drain the change may be the drain's, so the drain checks this instead.
func checkOwnStaging(v view) wait.Wait {
	if v.Draining != "" {
		return wait.Wait{}
	}

	var found Findings
	for _, node := range v.Nodes {
		seen, known := node.View.Get()
		if staged := seen.Layout.StagedChange(); known && !staged.IsEmpty() && !same(staged, v.change) {
			found.Add(node.Name, fmt.Sprintf("%s has staged layout changes that the operator did not make: %s",
				node.Name, msgfmt.Names(describe(staged))))
		}
	}
	return v.ForeignStaging(found)
}

// checkRoleLimit blocks a change that would exceed MaxStorageRoles.
func checkRoleLimit(v view) wait.Wait {
	storage := map[adminapi.NodeID]bool{}
	for _, role := range v.layout.Roles {
		_, storage[role.ID] = role.Capacity.Storage()
	}

	for _, change := range v.change.Roles {
		role, _ := change.Role()
		_, storage[change.Node()] = role.Capacity.Storage()
	}

	n := 0
	for _, stores := range storage {
		if stores {
			n++
		}
	}

	cause := fmt.Sprintf("the layout would have %d storage nodes, but Garage supports at most %d", n, MaxStorageRoles)
	return GateRoom.If(n > MaxStorageRoles, cause).With(wait.EditSpec("Use fewer storage nodes"))
}

func checkVersions(v view) wait.Wait {
	return GateVersions.If(v.Mixed != "", v.Mixed).With(wait.EditSpec("Run the same minor version of Garage on all nodes"))
}

func checkNoRestart(v view) wait.Wait {
	return GateTurn.If(v.Restarting != "", v.Restarting+" is restarting").On(v.Restarting)
}

func checkNoDrain(v view) wait.Wait {
	return GateTurn.If(v.Draining != "", v.Draining+" is draining").On(v.Draining)
}

func checkBlocksMoved(v view) wait.Wait {
	if !v.wanted() {
		return wait.Wait{}
	}
	return v.PendingResync
}
