package status

import (
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// poolsReady returns the NodeLocalPoolsReady condition, which is present only while the cluster has pools.
func (r Report) poolsReady() []metav1.Condition {
	const kind = v1beta2.ConditionNodeLocalPoolsReady
	switch {
	case r.Pools == nil:
		return previousConditions(r.Cluster.Status.Conditions, kind)
	case !r.Pools.Exists:
		return nil
	case len(r.Pools.Waits) > 0:
		return []metav1.Condition{condition(kind, metav1.ConditionFalse, r.Pools.Reason(), wait.Describe(r.Pools.Waits...))}
	}
	return []metav1.Condition{condition(kind, metav1.ConditionTrue, r.Pools.Reason(),
		fmt.Sprintf("All %d selected Nodes are in the layout.", r.Pools.Selected))}
}

// outOfService returns a GarageNode's OutOfService condition, which is present only while that is requested.
func (r Report) outOfService(node observe.Node) []metav1.Condition {
	const kind = v1beta1.ConditionOutOfService
	snap := observe.Snapshot{Cluster: r.Cluster, Nodes: observe.Nodes{node}}
	switch {
	case snap.IsOutOfService(node) && node.WhyDisksInUse() == "":
		return []metav1.Condition{condition(kind, metav1.ConditionTrue, v1beta1.ReasonStopped,
			"No Pod uses the member's disks. It starts again when the GarageCluster's annotation is removed.")}
	case snap.NamedOutOfService() != "":
		return []metav1.Condition{condition(kind, metav1.ConditionFalse, v1beta1.ReasonStopPending,
			"A Pod can still use the member's disks. The status of the GarageCluster gives the cause.")}
	}
	return nil
}

// whyPoolsPending returns why the pools may not match the spec, or "".
func (r Report) whyPoolsPending() string {
	if ready := r.poolsReady(); len(ready) > 0 && !r.suspended() {
		return r.whyBehindSpec(ready[0])
	}
	return ""
}

// readyMembership returns the membership in the spec if the cluster has reached it, and otherwise the previous one.
func (r Report) readyMembership(ready metav1.Condition) v1beta2.Membership {
	if ready.Status != metav1.ConditionTrue || r.suspended() {
		return r.Cluster.Status.ReadyMembership
	}

	storage := r.Cluster.Spec.Storage
	reached := v1beta2.Membership{Replicas: storage.Replicas}
	for _, pool := range storage.NodeLocalPools {
		reached.NodeLocalPools = append(reached.NodeLocalPools,
			v1beta2.PoolMembership{Name: pool.Name, Selector: pool.Selector})
	}
	return reached
}
