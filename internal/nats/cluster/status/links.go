package status

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// fillOptionalStatus sets the status of gateways, leaf remotes and optional objects in next, and returns their
// conditions.
func fillOptionalStatus(r Report, next *v1beta1.NatsClusterStatus) []metav1.Condition {
	var conditions []metav1.Condition
	var connected metav1.Condition
	next.Gateways = nil
	next.LeafRemotes = nil
	if r.Cluster.Spec.Gateway != nil {
		next.Gateways, connected = r.Links.GatewayStatus(r.Cluster)
		conditions = append(conditions, connected)
	}

	lostGrant := r.Withdrawal.Open.Gate.Reason == v1beta1.ReasonReferenceNotPermitted
	if len(r.Cluster.Spec.LeafRemotes) > 0 || lostGrant {
		remotes := r.Resolved.Remotes
		if remotes == nil { // the reconcile stopped before it resolved them
			remotes = r.Withdrawal.Denied
		}
		next.LeafRemotes, connected = r.Links.LeafStatus(remotes, render.Size(r.Cluster))
		if len(remotes) == 0 {
			connected = r.Links.UnresolvedLeafStatus(len(r.Cluster.Spec.LeafRemotes), r.Resolved.Problem)
		}
		if lostGrant {
			connected = condition(connected.Type, metav1.ConditionFalse, v1beta1.ReasonReferenceNotPermitted,
				wait.Message(wait.Of(next.Waits, opWithdrawal)))
		}
		conditions = append(conditions, connected)
	}

	if monitored := monitoring(r); monitored != nil {
		conditions = append(conditions, *monitored)
	}
	next.Inventory = ptr.Deref(r.Inventory, next.Inventory)
	return conditions
}

// linksDown reports whether a configured gateway or leaf remote is not known to be connected.
func linksDown(cluster *v1beta1.NatsCluster) bool {
	return slices.ContainsFunc(cluster.Status.Conditions, func(c metav1.Condition) bool {
		isLink := c.Type == v1beta1.ConditionGatewaysConnected || c.Type == v1beta1.ConditionLeafnodesConnected
		return isLink && c.Status != metav1.ConditionTrue
	})
}
