package layout

import (
	"maps"
	"slices"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// GateFenced waits for every member to see a lost node as down, before its role is removed.
var GateFenced = wait.Gate{Name: "LostNodesDown", Patience: wait.Startup}

// recoveryChecks are the gates while a fenced node has a role. The layout cannot settle in that state, and no rollout
// or drain can finish, so the change does not wait for them.
var recoveryChecks = []func(view) wait.Wait{
	checkFencedNodesDown, checkAnswers, checkSameLayout, checkConnected, checkOwnStaging, checkRoleLimit,
}

// Fenced is a lost node that has been stopped.
type Fenced struct {
	Name string
	// Remove is true if the user has requested the removal of its role.
	Remove bool
	// Swap is true if the role is removed only together with the addition of another.
	Swap bool
}

func fencedNodes(snap observe.Snapshot) map[adminapi.NodeID]Fenced {
	fenced := map[adminapi.NodeID]Fenced{}
	for _, lost := range snap.Cluster.Status.LostNodes {
		if lost.Step != v1beta2.RecoveryFencing && lost.Step != v1beta2.RecoveryCompleted {
			fenced[adminapi.NodeID(lost.NodeID)] = Fenced{
				Name:   lost.GarageNodeName,
				Remove: ptr.Deref(lost.RemoveRole, false),
				Swap:   snap.AwaitsSuccessor(lost),
			}
		}
	}
	return fenced
}

func (in Input) isFenced(id adminapi.NodeID) bool {
	_, fenced := in.Fenced[id]
	return fenced
}

func (v view) hasFencedRole() bool {
	return slices.ContainsFunc(v.layout.Roles, func(role adminapi.NodeRole) bool { return v.isFenced(role.ID) })
}

// planRecovery adds the new nodes and removes the requested fenced roles in one version. If the cluster has only as
// many nodes as its replication factor, Garage accepts the removal only together with an addition.
func (v view) planRecovery(plan Plan) Plan {
	v = v.ignoringDrain()
	v.change, v.reason, plan.NeedsReplacement = v.recoveryChange()
	plan.Wanted = true
	plan.Version = v.version()
	plan.Action = v.skip()
	if plan.Action != nil {
		return plan
	}
	if staged := v.stagedNow(); v.isUnwanted(staged) {
		return v.withdraw(plan, staged)
	}

	if v.change.IsEmpty() {
		plan.Gates = wait.Closed(GateConnected.Closed("a lost node still has a role").
			With(wait.Do("Follow condition " + v1beta2.ConditionStorageRecoveryReady)))
		return plan
	}

	plan = v.planApply(plan, recoveryChecks)
	plan.NeedsReplacement = plan.Refused != "" // too few zones or too little capacity
	return plan
}

// recoveryChange returns the change for planRecovery, or reports that too few storage nodes would remain. It never
// enlarges the layout. Buckets and keys need a majority of the largest active version in every active version, so a
// fourth role would make all three old nodes necessary, including the lost one.
func (v view) recoveryChange() (change adminapi.LayoutChange, reason string, tooFew bool) {
	var parts []string
	limit := StorageNodes(v.layout.Roles)
	storage := limit
	needed := limit
	for _, role := range v.layout.Roles {
		fenced := v.Fenced[role.ID]
		if !fenced.Remove {
			continue
		}

		change.Roles = append(change.Roles, adminapi.Remove(role.ID))
		parts = append(parts, "removed lost node "+fenced.Name)
		storage--
		if !fenced.Swap {
			needed--
		}
	}

	wanted := v.withNewSuccessors().compareStorage(v.layout)
	for i, role := range wanted.additions {
		joins := func(n Node) bool { return n.ID == role.Node() && v.reachable(n) }
		if storage < limit && slices.ContainsFunc(v.Nodes, joins) {
			change.Roles = append(change.Roles, role)
			parts = append(parts, "new role for "+wanted.added[i])
			storage++
		}
	}

	if storage < max(needed, v.Factor) {
		return adminapi.LayoutChange{}, "", true
	}
	return change, msgfmt.Names(parts), false
}

// withNewSuccessors returns the input in which the successor of each fenced node, which has the same name, never had a
// role. The PVCs of the lost node would otherwise make the successor look like a member whose role was removed, and
// this package assigns no role to such a member.
func (in Input) withNewSuccessors() Input {
	in.Nodes = slices.Clone(in.Nodes)
	for _, fenced := range in.Fenced {
		i := slices.IndexFunc(in.Nodes, func(n Node) bool { return n.Name == fenced.Name })
		if i >= 0 {
			in.Nodes[i].Since = observe.NoRoleVersion
		}
	}
	return in
}

func checkFencedNodesDown(v view) wait.Wait {
	for _, id := range slices.Sorted(maps.Keys(v.Fenced)) {
		for _, node := range v.Nodes {
			if seen, _ := node.View.Get(); sees(seen, id) {
				return GateFenced.Closedf("%s is connected to lost node %s", node.Name, v.Fenced[id].Name).
					On(v.Fenced[id].Name).With(wait.Do("Stop the Garage process of the lost node, or power off its host"))
			}
		}
	}
	return wait.Wait{}
}

// nextSkip returns the skip that the user has requested, or else the automatic one, or nil.
func (v view) nextSkip() *Action {
	if requested := v.skip(); requested != nil {
		return requested
	}
	return v.skipRemoved()
}

// skipRemoved acknowledges the current version on behalf of fenced nodes and removed gateways. It never marks data as
// synced. Garage skips every node that is down, so no other node may be down.
func (v view) skipRemoved() *Action {
	for id := range v.deadNodes() {
		if !v.isFenced(id) && !v.wasGateway(id) {
			return nil
		}
	}
	return v.withAutomaticSkip().skip()
}

// withAutomaticSkip returns the view with an accepted skip request of the operator's own, in place of the user's
// request. It passes through the same safety checks, and never allows missing data.
func (v view) withAutomaticSkip() view {
	v.Request = &Request{Kind: RequestSkip}
	v.Request.Hash = v.skipHash()
	return v
}
