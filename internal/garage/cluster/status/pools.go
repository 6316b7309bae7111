package status

import (
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

// poolsReady returns the NodeLocalPoolsReady condition, which is present only while the cluster has pools.
func (r Report) poolsReady() []metav1.Condition {
	ready := r.Pools
	if ready == nil {
		ready = meta.FindStatusCondition(r.Cluster.Status.Conditions, v1beta2.ConditionNodeLocalPoolsReady)
	}
	if ready == nil || ready.Type == "" {
		return nil
	}
	return []metav1.Condition{*ready}
}

// poolsPending returns why the pools may not match the spec, or "".
func (r Report) poolsPending() string {
	if ready := r.poolsReady(); len(ready) > 0 && !r.suspended() {
		return r.behindSpec(ready[0])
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
