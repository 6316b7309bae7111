// Package evictions maintains the PodDisruptionBudget, so that evictions wait for the same conditions as a rollout.
//
// # Guarantees
//
// While a member is down, disconnected, out of disk space or catching up, the default budget refuses to evict the
// healthy members. A member that restarts outside a rollout receives the writes that it missed (package monitor)
// before the budget opens again. A budget with an explicit minAvailable or maxUnavailable is never restricted.
//
// Neither the storage nodes' nor the gateways' default budget allows an eviction that would cost buckets and keys their
// majority while other nodes are down.
//
// # Crash safety
//
// The budget is derived from each observation, and keeps its last state while the operator is down.
package evictions

import (
	"context"
	"slices"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/pdb"
	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
)

// Run applies the budget, given the members that are catching up. It modifies budget, which is the one for a healthy
// cluster, or nil if that is disabled.
func Run(
	ctx context.Context, env step.Env, snap observe.Snapshot, budget *policyv1.PodDisruptionBudget, restarted []string,
) error {
	if budget == nil {
		return deleteBudget(ctx, env, snap, render.BudgetName(snap.Cluster.Name))
	}
	reasons := restrict(budget, snap, restarted)
	return applyRestricted(ctx, env, snap, budget, "spec.storage.podDisruptionBudget", reasons)
}

// GuardGateways is Run for the gateways' budget.
func GuardGateways(
	ctx context.Context, env step.Env, snap observe.Snapshot, budget *policyv1.PodDisruptionBudget,
) outcome.Outcome {
	if budget == nil {
		return step.Fail(snap.Cluster, deleteBudget(ctx, env, snap, render.GatewayName(snap.Cluster.Name)))
	}
	reasons := restrictGateways(budget, snap)
	err := applyRestricted(ctx, env, snap, budget, "spec.gateway.podDisruptionBudget", reasons)
	return step.Fail(snap.Cluster, err)
}

func deleteBudget(ctx context.Context, env step.Env, snap observe.Snapshot, name string) error {
	budget := &policyv1.PodDisruptionBudget{ObjectMeta: metav1.ObjectMeta{Namespace: snap.Cluster.Namespace, Name: name}}
	return env.Applier.ApplyAll(ctx, snap.Cluster, nil, budget)
}

// applyRestricted applies the budget, and emits an event if it changed and there are reasons to block evictions.
// field is the path of its settings.
func applyRestricted(
	ctx context.Context, env step.Env, snap observe.Snapshot, budget *policyv1.PodDisruptionBudget, field string,
	reasons []string,
) error {
	changed, err := env.Applier.Apply(ctx, snap.Cluster, budget)
	if err == nil && changed && len(reasons) > 0 {
		env.Events.Action(snap.Cluster, budget, "EvictionsBlocked", "Restrict",
			"Evictions of healthy Pods are blocked until every node has recovered: "+msgfmt.Reasons(reasons)+". "+
				pdb.WayOut(field))
	}
	return err
}

// restrict closes the default budget if a member is unhealthy, and returns the reasons.
func restrict(budget *policyv1.PodDisruptionBudget, snap observe.Snapshot, restarted []string) (reasons []string) {
	nodes := members(snap)
	if snap.Cluster.Spec.Storage.PodDisruptionBudget.IsFixed() || len(nodes) < 2 {
		return nil
	}

	var unhealthy []pdb.Member
	for _, node := range nodes {
		if state, why := classify(snap, node, restarted); state != pdb.Healthy {
			unhealthy = append(unhealthy, pdb.Member{Name: node.Name(), State: state})
			reasons = append(reasons, node.Name()+" "+why)
		}
	}

	if name := snap.RecoveringNode(); name != "" && len(unhealthy) == 0 { // its GarageNode may be gone, or look healthy
		unhealthy = append(unhealthy, pdb.Member{Name: name, State: pdb.Down})
		reasons = append(reasons, name+" has lost data")
	}
	if down := missingForMajority(snap); len(down) > 0 && len(unhealthy) == 0 {
		unhealthy = append(unhealthy, pdb.Member{Name: render.GatewayName(snap.Cluster.Name), State: pdb.Down})
		reasons = append(reasons, majorityReason(down))
	}

	closeBudget(budget, snap, unhealthy)
	return reasons
}

// restrictGateways closes the gateways' default budget for those that the majority needs, and returns the reasons.
func restrictGateways(budget *policyv1.PodDisruptionBudget, snap observe.Snapshot) (reasons []string) {
	gateway := ptr.Deref(snap.Cluster.Spec.Gateway, v1beta2.GatewaySpec{})
	down := missingForMajority(snap)
	if gateway.PodDisruptionBudget.IsFixed() || len(down) == 0 {
		return nil
	}

	needed := health.Roles(snap).Names(func(member redundancy.Member) bool { return !member.Unavailable })
	// No Pod has this name. The entry closes the budget even if no gateway is exempt.
	exempt := []pdb.Member{{Name: render.GatewayName(snap.Cluster.Name), State: pdb.Down}}
	for _, node := range snap.Nodes {
		if node.Gateway() && !slices.Contains(needed, node.Name()) {
			exempt = append(exempt, pdb.Member{Name: node.Name(), State: pdb.Down})
		}
	}

	closeBudget(budget, snap, exempt)
	return []string{majorityReason(down)}
}

func majorityReason(down []string) string {
	return "buckets and keys would lose their majority while " + msgfmt.Names(down) + " is down"
}

// closeBudget makes the budget refuse to evict healthy members, if any member is unhealthy.
func closeBudget(budget *policyv1.PodDisruptionBudget, snap observe.Snapshot, unhealthy []pdb.Member) {
	restricted := pdb.Restrict(budget, v1beta2.LabelNode, unhealthy)
	if restricted {
		// Only an integer minAvailable works for Pods whose controller has no scale subresource.
		budget.Spec.MinAvailable = new(intstr.FromInt(len(snap.Nodes)))
		budget.Spec.MaxUnavailable = nil
		delete(budget.Spec.Selector.MatchLabels, v1beta2.LabelS3Member) // a Pod outside the Service still counts for quorum
	}
}

// missingForMajority returns the unavailable nodes, such as gateways, if buckets and keys cannot spare another.
func missingForMajority(snap observe.Snapshot) []string {
	roles := health.Roles(snap)
	if down := roles.Down(); roles.Replicas-len(down) <= roles.Quorum {
		return down
	}
	return nil
}

// members returns the nodes that store data.
func members(snap observe.Snapshot) observe.Nodes {
	return slices.DeleteFunc(snap.WithoutGateways().Nodes, func(node observe.Node) bool { return !snap.StoresData(node) })
}

// classify returns the health of a node and, unless it is healthy, a phrase that follows its name in a message.
func classify(snap observe.Snapshot, node observe.Node, restarted []string) (pdb.State, string) {
	process, responds := snap.Processes.Verified(node).Get()
	switch {
	case node.External() && snap.Processes.SeenByPeer(node):
		return pdb.Healthy, ""
	case !node.Ready():
		return pdb.Down, "is down"
	case !responds:
		return pdb.Impaired, "does not respond with its node ID"
	case process.Health.ConnectedNodes <= 1: // the count includes the node itself
		return pdb.Impaired, "is not connected to any peer"
	case process.FullDisk() != "":
		return pdb.Impaired, "has a full disk"
	case node.Name() == snap.Cluster.Status.StorageRollout.GarageNodeName:
		return pdb.Impaired, "is restarting"
	case snap.Cluster.Status.FactorMigration.Running():
		return pdb.Impaired, "is changing its replication factor"
	case slices.Contains(restarted, node.Name()):
		return pdb.Impaired, "is catching up after a restart"
	}
	return pdb.Healthy, ""
}

// isHealthy reports whether a storage node can stand in for another one.
func isHealthy(snap observe.Snapshot, node observe.Node) bool {
	state, _ := classify(snap, node, nil)
	return state == pdb.Healthy && (node.External() || node.CaughtUp())
}

// MarkUnhealthy marks the storage nodes among the members that cannot stand in for another one as unavailable.
func MarkUnhealthy(snap observe.Snapshot, members []redundancy.Member) {
	for i, member := range members {
		node, exists := snap.Nodes.Get(member.Name)
		if exists && !node.Gateway() && !isHealthy(snap, node) {
			members[i].Unavailable = true
		}
	}
}
