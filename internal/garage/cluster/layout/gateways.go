package layout

import (
	"slices"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// deadGatewayChecks are the gates for removing gateway roles while a gateway is down. No layout version can settle in
// that state, so the removal waits for no other operation.
var deadGatewayChecks = []func(view) wait.Wait{checkAnswers, checkSites, checkSameLayout, checkOwnStaging}

// compareGateways returns the gateway roles that differ from the spec. It never turns a storage role into a gateway,
// which would drain it. It puts every gateway into a zone with storage, because Garage would count another zone towards
// the maximum zone redundancy and reject the layout.
func (in Input) compareGateways(current adminapi.Layout) roleChanges {
	var found roleChanges
	zones := in.storageZones(current)
	for _, node := range in.Nodes {
		if !node.Gateway || !node.assignable() || len(zones) == 0 {
			continue
		}
		if !slices.Contains(zones, node.Role.Zone) {
			node.Role.Zone = slices.Min(zones)
		}

		i := slices.IndexFunc(current.Roles, func(r adminapi.NodeRole) bool { return r.ID == node.ID })
		switch {
		case i < 0 && in.seenByStorage(node.ID):
			found.add(node)
		case i >= 0 && !current.Roles[i].Stores() && !current.Roles[i].Equal(node.Role):
			found.update(node)
		}
	}

	return found
}

// storageZones returns the zones of the storage roles after any pending update.
func (in Input) storageZones(current adminapi.Layout) []string {
	var zones []string
	for _, role := range current.Roles {
		i := slices.IndexFunc(in.Nodes, func(n Node) bool { return n.ID == role.ID && n.assignable() })
		if i >= 0 {
			role.Zone = in.Nodes[i].Role.Zone
		}
		if role.Stores() {
			zones = append(zones, role.Zone)
		}
	}
	return zones
}

func (in Input) seenByStorage(id adminapi.NodeID) bool {
	return slices.ContainsFunc(in.Nodes, func(n Node) bool {
		seen, _ := n.View.Get()
		return !n.Gateway && sees(seen, id)
	})
}

// owns reports whether this GarageCluster assigned the role, or a deleted one whose storage nodes it has adopted.
// A recreated edge GarageCluster also owns the dead gateways of its predecessor.
func (v view) owns(role adminapi.NodeRole) bool {
	if v.NameTag != "" && slices.Contains(role.Tags, v.NameTag) && !role.Stores() && v.isTombstone(role.ID) {
		return true
	}
	return slices.ContainsFunc(role.Tags, func(tag string) bool { return slices.Contains(v.OwnerTags, tag) })
}

func (v view) ownGateways() []adminapi.NodeRole {
	return slices.DeleteFunc(slices.Clone(v.layout.Roles), func(role adminapi.NodeRole) bool {
		return role.Stores() || !v.owns(role)
	})
}

// isTombstone reports whether the node is down and has no GarageNode.
func (v view) isTombstone(id adminapi.NodeID) bool {
	return !v.seenByStorage(id) && !slices.ContainsFunc(v.Nodes, func(n Node) bool { return n.ID == id })
}

func (v view) tombstones() []string {
	var ids []string
	for _, role := range v.ownGateways() {
		if v.isTombstone(role.ID) && !v.hasSuccessor(role) {
			ids = append(ids, string(role.ID))
		}
	}
	slices.Sort(ids)
	return ids
}

// hasSuccessor reports whether the GarageNode that had a tombstone's role now has another node ID.
func (v view) hasSuccessor(role adminapi.NodeRole) bool {
	return slices.ContainsFunc(v.Nodes, func(n Node) bool {
		return n.Gateway && n.ID != "" && slices.Contains(role.Tags, render.PodName(n.Name))
	})
}

// isObsolete reports whether the role's gateway was deleted and has left its Service, has a new node ID, or is an
// approved tombstone.
func (v view) isObsolete(role adminapi.NodeRole) bool {
	deleted := slices.ContainsFunc(v.Nodes, func(n Node) bool {
		return n.Gateway && n.ID == role.ID && n.Leaving && !n.Serves
	})
	approvedTombstone := v.isTombstone(role.ID) && (v.RemoveTombstones || v.hasSuccessor(role))
	abandoned := (v.Teardown || approvedTombstone) && v.owns(role)
	return !role.Stores() && (deleted || abandoned)
}

// obsoleteGateways returns the roles to remove next: all dead gateways, or else one running gateway.
func (v view) obsoleteGateways() []adminapi.NodeRole {
	all := slices.DeleteFunc(slices.Clone(v.layout.Roles), func(r adminapi.NodeRole) bool { return !v.isObsolete(r) })
	dead := slices.DeleteFunc(slices.Clone(all), func(r adminapi.NodeRole) bool { return !v.isDeadGateway(r) })
	switch {
	case len(all) == 0 || v.Teardown:
		return all
	case len(dead) > 0 || v.hasFencedRole(): // a running gateway must not delay the recovery of a lost node
		return dead
	}
	return all[:1]
}

// planGatewayRemoval removes the roles in a version of their own. Adding a replacement in the same version would keep
// the quorum for buckets and keys too high for the old version to sync.
func (v view) planGatewayRemoval(plan Plan, roles []adminapi.NodeRole) Plan {
	for _, role := range roles {
		v.change.Roles = append(v.change.Roles, adminapi.Remove(role.ID))
	}

	v.reason = "gateway " + msgfmt.Names(describe(v.change))
	plan.Wanted = true
	plan.Version = v.version()
	plan.SingleVersion = v.singleVersion()
	plan.Action = v.nextSkip()
	if plan.Action != nil {
		return plan
	}

	required := checks
	if slices.ContainsFunc(roles, v.isDeadGateway) {
		v.Nodes = slices.DeleteFunc(slices.Clone(v.Nodes), func(n Node) bool { return n.Gateway })
		required = deadGatewayChecks
		v = v.ignoringDrain()
	}

	if staged := v.stagedNow(); v.isUnwanted(staged) {
		return v.withdraw(plan, staged)
	}

	running := slices.IndexFunc(v.Nodes, func(n Node) bool { return n.Gateway && !n.Unmanaged && n.ID == roles[0].ID })
	// The old version syncs only if a majority of its nodes is up. A retiring site keeps its Pods running.
	othersAreMajority := len(v.layout.Roles) > 2
	if running >= 0 && othersAreMajority && !v.Retiring {
		return v.planStop(plan, v.Nodes[running])
	}
	return v.planApply(plan, required)
}

// planStop stops a gateway before it loses its role. It would otherwise drop the access keys and return 403 on its open
// connections, which SDKs do not retry.
func (v view) planStop(plan Plan, gateway Node) Plan {
	plan.Gates = wait.Check(v, append(slices.Clip(checks), checkNotReadOnly)...)
	for _, node := range v.members() {
		if node.Stopping && len(plan.Gates) == 0 {
			plan.Gates = wait.Closed(v.Inspect(GateConnected.Closedf("the Pod of %s is stopping", node.Name).On(node.Name)))
		}
	}

	if len(plan.Gates) == 0 {
		plan.Action = &Action{
			Kind:    Stop,
			Writer:  v.writer.ID,
			Gateway: gateway.Name,
			Version: v.layout.Version,
			Hash:    Hash(v.change),
			For:     "stopping " + gateway.Name,
		}
	}

	return plan
}

func (v view) isDeadGateway(role adminapi.NodeRole) bool {
	unreachable := slices.ContainsFunc(v.Nodes, func(n Node) bool { return n.ID == role.ID && !v.reachable(n) })
	return !role.Stores() && (unreachable || !v.seenByStorage(role.ID))
}

// wasGateway reports whether a node of an older active layout version was a gateway. Garage reports every former
// storage node as draining.
func (v view) wasGateway(id adminapi.NodeID) bool {
	seen, _ := v.writer.View.Get() // the writer's view is always known
	hadGateways := false
	for _, version := range seen.History.Versions {
		if version.Status != adminapi.Historical && version.GatewayNodes > 0 {
			hadGateways = true
		}
	}

	lostRole := seen.Status.LayoutVersion == v.layout.Version && !adminapi.HasRole(v.layout.Roles, id)
	wasStorage := slices.ContainsFunc(seen.Status.Nodes, func(n adminapi.NodeStatus) bool {
		return n.ID == id && n.Draining
	})
	return hadGateways && lostRole && !wasStorage
}
