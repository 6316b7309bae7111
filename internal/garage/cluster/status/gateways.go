package status

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/sites"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// maxTombstones is the size limit of status.pendingGatewayTombstones.
const maxTombstones = 64

func (r Report) snapshot() observe.Snapshot {
	return observe.Snapshot{Cluster: r.Cluster, Nodes: r.nodes(), Processes: r.Processes, Sites: r.Sites}
}

// gateways returns the names of the desired and the existing gateways.
func (r Report) gateways() []string {
	names := render.GatewayNames(r.Cluster)
	for _, node := range r.nodes() {
		if node.Gateway() && !slices.Contains(names, node.Name()) {
			names = append(names, node.Name())
		}
	}
	return names
}

// countGateways sets the gateway counts and adds them to the totals.
func (r Report) countGateways(next *v1beta2.GarageClusterStatus, nodes map[string]v1beta1.GarageNodeStatus) {
	var wanted, ready int32
	for _, name := range r.gateways() {
		wanted++
		node, exists := r.nodes().Get(name)
		surplus := exists && metav1.IsControlledBy(node.GarageNode, r.Cluster) &&
			!slices.Contains(render.GatewayNames(r.Cluster), name)
		if nodes[name].Phase == v1beta2.PhaseReady && !surplus {
			ready++
		}
	}

	next.GatewayReplicas = nil
	next.GatewayReadyReplicas = nil
	if wanted > 0 {
		next.GatewayReplicas = &wanted
		next.GatewayReadyReplicas = &ready
		next.Replicas = new(*next.Replicas + wanted)
		next.ReadyReplicas = new(*next.ReadyReplicas + ready)
	}
}

// gatewayRoles builds the GatewayLayoutDegraded and GatewayTombstones conditions, where they apply.
func (r Report) gatewayRoles(
	next v1beta2.GarageClusterStatus, nodes map[string]v1beta1.GarageNodeStatus,
) []metav1.Condition {
	var found []metav1.Condition
	missing := slices.DeleteFunc(r.gateways(), func(name string) bool { return ptr.Deref(nodes[name].InLayout, false) })
	if len(missing) > 0 {
		found = append(found, condition(v1beta2.ConditionGatewayLayoutDegraded, metav1.ConditionTrue,
			v1beta2.ReasonGatewayRoleMissing, "Gateways without a layout role serve no requests: "+msgfmt.Names(missing)))
	} else if next.GatewayReplicas != nil {
		found = append(found, condition(v1beta2.ConditionGatewayLayoutDegraded, metav1.ConditionFalse,
			v1beta2.ReasonGatewayRolesPresent, "Every gateway has its layout role."))
	}

	if len(next.PendingGatewayTombstones) > 0 {
		found = append(found, condition(v1beta2.ConditionGatewayTombstones, metav1.ConditionTrue,
			v1beta2.ReasonPendingRemoval, "The roles in status.pendingGatewayTombstones have no GarageNode and block "+
				"layout changes. Set spec.layoutManagement.autoApply to true to remove them."))
	}
	return found
}

// edgeConditions builds GatewayConnected, and ManagementHandleReady, on which buckets and keys depend.
func (r Report) edgeConditions() []metav1.Condition {
	if !r.Cluster.IsEdge() || len(r.Sites) == 0 {
		return nil
	}

	reason, message := sites.Diagnose(r.snapshot(), r.Sites[0])
	connected := condition(v1beta2.ConditionGatewayConnected, metav1.ConditionFalse, reason, message)
	handle := condition(v1beta2.ConditionManagementHandleReady, metav1.ConditionTrue, v1beta2.ReasonReconcileSuccess,
		"The Admin API responds.")
	switch reason {
	case v1beta2.ReasonConnected:
		connected.Status = metav1.ConditionTrue
	case v1beta2.ReasonAdminUnreachable:
		handle.Status = metav1.ConditionFalse
		handle.Reason = reason
		handle.Message = message
	}
	return []metav1.Condition{connected, handle}
}

// gateGateways waits for a layout version to sync although most of its nodes were gateways that are now down.
var gateGateways = wait.Gate{
	Name: "RemovedGatewaysSkipped", Patience: wait.Brief, Reason: v1beta2.ReasonWaitingForLayoutSync,
}

// checkDeadGateways is closed if a layout version has lost its majority with removed gateways. Garage syncs buckets and
// keys only with that majority.
func (r Report) checkDeadGateways(view observe.Process) wait.Wait {
	removed := 0
	for id := range view.History.Trackers {
		if !view.SeesUp(id) && !adminapi.HasRole(view.Layout.Roles, id) {
			removed++
		}
	}

	storageLeft := slices.ContainsFunc(view.Status.Nodes, func(n adminapi.NodeStatus) bool { return n.Draining })
	hadGateways := slices.ContainsFunc(view.History.Versions, func(v adminapi.LayoutVersion) bool {
		return v.GatewayNodes > 0
	})
	lostMajority := removed > 0 && 2*removed >= len(view.History.Trackers)
	if !lostMajority || storageLeft || !hadGateways {
		return wait.Wait{}
	}
	return gateGateways.Closed("Too many of the previous nodes were gateways that are now down").With(
		observe.SkipDeadNodes("If no storage role has just changed, skipping them loses no objects", r.Cluster,
			view.Layout.Version))
}
