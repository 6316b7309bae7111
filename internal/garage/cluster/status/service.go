package status

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/serving"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// serviceWaits returns a wait for each client Service that has no endpoint, although Garage is healthy on one of its
// nodes. The main Service comes first. A factor migration and a retirement empty the Services on purpose.
func (r Report) serviceWaits(
	next v1beta2.GarageClusterStatus, nodes map[string]v1beta1.GarageNodeStatus,
) []wait.Wait {
	if next.FactorMigration.Running() || r.Cluster.IsRetiring() {
		return nil
	}

	var main, gateways observe.Nodes
	for _, node := range r.nodes() {
		switch {
		case node.External(): // no Service leads to it
		case node.Gateway() && !r.Cluster.IsEdge():
			gateways = append(gateways, node)
		default:
			main = append(main, node)
		}
	}
	return wait.Closed(
		checkEndpoints(serving.GateEndpoint, render.ServiceName(r.Cluster.Name), main, nodes),
		checkEndpoints(serving.GateGatewayEndpoint, render.GatewayName(r.Cluster.Name), gateways, nodes))
}

// checkEndpoints closes the gate if no node of the tier serves clients. It stays open if none is ready either, because
// their own statuses then have the cause.
func checkEndpoints(
	gate wait.Gate, service string, tier observe.Nodes, statuses map[string]v1beta1.GarageNodeStatus,
) wait.Wait {
	healthy := lists.Find(tier, func(node observe.Node) bool {
		return node.Pod != nil && statuses[node.Name()].Phase == v1beta2.PhaseReady
	})
	if healthy == nil || slices.ContainsFunc(tier, observe.Node.Serves) {
		return wait.Wait{}
	}

	cause := "Service " + service + " has no endpoint, because Pod " + healthy.Pod.Name
	if !healthy.Ready() {
		return gate.Closed(msgfmt.Because(cause+" is not Ready", pods.NotReadyReason(healthy.Pod))).With(healthy.Inspect())
	}
	return gate.Closed(cause + " has not been added to it").With(
		wait.Do("A Pod is added once it has the access keys, and those are checked. Fix the cause in status.warnings or "+
			"in its log", "kubectl", "logs", healthy.Pod.Name, "-n", healthy.Pod.Namespace))
}

// withServices makes a true Ready condition false if there are any serviceWaits.
func (r Report) withServices(ready metav1.Condition, empty []wait.Wait) metav1.Condition {
	if ready.Status != metav1.ConditionTrue || len(empty) == 0 {
		return ready
	}
	return condition(ready.Type, metav1.ConditionFalse, v1beta2.ReasonNoServiceEndpoints,
		joinSentences(empty[0].Cause+".", msgfmt.Clauses(r.Warnings)))
}
