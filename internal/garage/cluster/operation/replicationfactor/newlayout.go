package replicationfactor

import (
	"cmp"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// The checks in this file anticipate those of Garage and of package layout, which would refuse the new layout only
// after the old one is gone.

// missingNodes names the nodes that spec.storage.replicas requires, and that do not exist yet.
func (in Input) missingNodes() []string {
	return lists.Filter(in.DesiredNodes(), func(name string) bool {
		_, exists := in.Nodes.Get(name)
		return !exists
	})
}

// plannedNodes returns the number of storage nodes in the new layout.
func (in Input) plannedNodes() int { return len(in.WithoutGateways().Nodes) + len(in.missingNodes()) }

func (in Input) isDeferred(node observe.Node) bool {
	return slices.ContainsFunc(in.Layout.Deferred, func(n layout.Node) bool { return n.Name == node.Name() })
}

func (in Input) checkEnoughNodes() wait.Wait {
	planned := in.plannedNodes()
	factor := int(render.DesiredFactor(in.Cluster))
	if planned >= factor {
		return wait.Wait{}
	}

	add := "Or raise spec.storage.replicas"
	if render.Policy(in.Cluster) == v1beta2.LayoutPolicyManual {
		add = "Or add GarageNodes, because the Manual layout policy ignores spec.storage.replicas"
	}
	return layout.GateEnoughNodes.Closedf("the cluster has %d of the %d storage nodes that the factor needs",
		planned, factor).With(in.restoreFactor(), wait.EditSpec(add))
}

// checkAllCanJoin blocks until every node has a role, or could get one in the new layout.
func (in Input) checkAllCanJoin() wait.Wait {
	if missing := in.missingNodes(); len(missing) > 0 {
		return in.inspect(GateRoles.Closed(missing[0] + " must start first").On(missing[0]))
	}

	var found layout.Findings
	for _, node := range in.Layout.Deferred {
		if why := in.whyCannotJoin(node); why != "" {
			found.Add(node.Name, node.Name+" cannot join yet: "+why)
		}
	}
	if closed := found.At(GateRoles); closed.Blocks() {
		return in.inspect(closed)
	}
	return in.checkHaveRoles(slices.DeleteFunc(slices.Clone(in.Nodes), in.isDeferred))
}

func (in Input) whyCannotJoin(node layout.Node) string {
	view, responds := node.View.Get()
	if node.ID == "" || !responds {
		return "it has not reported its node ID"
	}

	for _, peer := range storageNodes(in.Snapshot) {
		if peer.Name() != node.Name && !view.Status.IsUp(observe.RecordedID(peer.GarageNode)) {
			return "it is not connected to " + peer.Name()
		}
	}
	return cmp.Or(node.Blocked, node.Undersized, in.VersionMismatch())
}

// checkZones is open while a node cannot join, because its zone may be unknown until then.
func (in Input) checkZones() wait.Wait {
	if in.checkAllCanJoin().Blocks() {
		return wait.Wait{}
	}

	zones := sets.New[string]()
	for _, node := range storageNodes(in.Snapshot) {
		if !in.isDeferred(node) {
			zones.Insert(node.GarageNode.Status.Zone)
		}
	}
	for _, node := range in.Layout.Deferred {
		zones.Insert(node.Role.Zone)
	}

	if len(zones) >= int(in.Cluster.Spec.Replication.ZoneRedundancyMinZones) {
		return wait.Wait{}
	}
	return layout.GateEnoughNodes.Closedf("the storage nodes are in %d zones", len(zones)).
		With(wait.EditSpec("Lower zoneRedundancyMinZones or add nodes"))
}

// checkMinHealthy counts only the storage nodes, because the first layout has no gateways.
func (in Input) checkMinHealthy() wait.Wait {
	minimum := ptr.Deref(in.Cluster.Spec.LayoutManagement.MinNodesHealthy, 0)
	return layout.CheckMinHealthy(in.plannedNodes(), int(minimum))
}

func (in Input) checkWritable() wait.Wait {
	return layout.CheckWritable(in.Cluster.Spec.LayoutManagement.IsReadOnly())
}
