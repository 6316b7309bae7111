package status

import (
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

const suspendedMessage = "Reconciliation is paused until spec.maintenance.suspended is unset."

func (r Report) suspended() bool { return r.Cluster.Spec.Maintenance.IsSuspended() }

// readiness builds the Ready condition. For a suspended cluster it reflects node health only, because the user has
// chosen to leave differences from the spec unreconciled.
func (r Report) readiness(next v1beta2.GarageClusterStatus, topology, rolloutReady metav1.Condition) metav1.Condition {
	if !r.suspended() {
		return r.ready(next, topology, rolloutReady)
	}

	ignored := metav1.Condition{Status: metav1.ConditionTrue}
	ready := r.ready(next, ignored, ignored)
	ready.Message = joinSentences(ready.Message, suspendedMessage)
	return ready
}

// suspension returns the GarageCluster's Suspended condition, which is present only while True.
func (r Report) suspension() []metav1.Condition {
	if !r.suspended() {
		return nil
	}
	return []metav1.Condition{
		condition(v1beta2.ConditionSuspended, metav1.ConditionTrue, v1beta2.ReasonMaintenanceSuspended, suspendedMessage),
	}
}

// suspensionOf returns a GarageNode's Suspended condition, which is present only while True.
func (r Report) suspensionOf(node observe.Node) []metav1.Condition {
	switch {
	case node.IsSuspended():
		return []metav1.Condition{
			condition(v1beta1.ConditionSuspended, metav1.ConditionTrue, v1beta1.ReasonMaintenanceSuspended,
				"The node's Pod, volumes and role are left unchanged until spec.maintenance.suspended is unset."),
		}
	case r.suspended():
		return []metav1.Condition{
			condition(v1beta1.ConditionSuspended, metav1.ConditionTrue, v1beta1.ReasonClusterMaintenanceSuspended,
				"Reconciliation is paused until spec.maintenance.suspended is unset on GarageCluster "+r.Cluster.Name+"."),
		}
	}
	return nil
}

func (r Report) suspendedNodes() string {
	names := r.nodes().NamesWhere(func(node observe.Node) bool { return node.IsSuspended() })
	if len(names) == 0 {
		return ""
	}
	return "Skipped because of spec.maintenance.suspended: " + msgfmt.Names(names)
}

// keepUnevaluated restores the conditions that are not evaluated during suspension, with their observedGeneration.
func (r Report) keepUnevaluated(found []metav1.Condition) []metav1.Condition {
	if !r.suspended() {
		return found
	}

	unevaluated := []string{
		v1beta2.ConditionStorageTopologyReady, v1beta2.ConditionStorageRolloutReady,
		v1beta2.ConditionStorageDrainReady, v1beta2.ConditionStorageScaleDownBlocked,
	}
	for i := range found {
		before := meta.FindStatusCondition(r.Cluster.Status.Conditions, found[i].Type)
		if before != nil && slices.Contains(unevaluated, before.Type) {
			found[i] = *before
		}
	}
	return found
}
