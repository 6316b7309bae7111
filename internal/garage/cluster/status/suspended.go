package status

import (
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// nothingChanges is what a suspended GarageCluster says besides how its nodes are.
const nothingChanges = "spec.maintenance.suspended is true: nothing is changed until it is not"

// suspended says that a person wants nothing to be changed.
func (r Report) suspended() bool { return ptr.Deref(r.Cluster.Spec.Maintenance.Suspended, false) }

// readiness is Ready. Of a suspended GarageCluster it says how the nodes are, and not whether that is as the spec has it: what differs is
// left so on a person's order, and is no failure.
func (r Report) readiness(next v1beta2.GarageClusterStatus, topology, rolled metav1.Condition) metav1.Condition {
	if !r.suspended() {
		return r.ready(next, topology, rolled)
	}
	left := metav1.Condition{Status: metav1.ConditionTrue}
	ready := r.ready(next, left, left)
	ready.Message += "; " + nothingChanges
	return ready
}

// suspension is the condition Suspended of the GarageCluster, which is there only while it is True.
func (r Report) suspension() []metav1.Condition {
	if !r.suspended() {
		return nil
	}
	return []metav1.Condition{condition(v1beta2.ConditionSuspended, metav1.ConditionTrue, v1beta2.ReasonMaintenanceSuspended, nothingChanges)}
}

// suspensionOf is that of a node.
func (r Report) suspensionOf(node observe.Node) []metav1.Condition {
	switch {
	case node.Suspended() != "":
		return []metav1.Condition{condition(v1beta1.ConditionSuspended, metav1.ConditionTrue, v1beta1.ReasonMaintenanceSuspended,
			"spec.maintenance.suspended is true: its Pod, its disks and its role stay as they are until it is not")}
	case r.suspended():
		return []metav1.Condition{condition(v1beta1.ConditionSuspended, metav1.ConditionTrue, v1beta1.ReasonClusterMaintenanceSuspended,
			"spec.maintenance.suspended of GarageCluster "+r.Cluster.Name+" is true: nothing is changed until it is not")}
	}
	return nil
}

// left says which nodes stay as they are on a person's order; empty for none.
func (r Report) left() string {
	var names []string
	for _, node := range r.nodes() {
		if node.Suspended() != "" {
			names = append(names, node.Name())
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "; as it is stays what has spec.maintenance.suspended: " + msgfmt.Names(names)
}

// unlooked puts back, with the generation that they speak of, the conditions about what a suspended GarageCluster is not compared with.
func (r Report) unlooked(found []metav1.Condition) []metav1.Condition {
	if !r.suspended() {
		return found
	}
	wanted := []string{v1beta2.ConditionStorageTopologyReady, v1beta2.ConditionStorageRolloutReady, v1beta2.ConditionStorageDrainReady, v1beta2.ConditionStorageScaleDownBlocked}
	for i := range found {
		if before := meta.FindStatusCondition(r.Cluster.Status.Conditions, found[i].Type); before != nil && slices.Contains(wanted, before.Type) {
			found[i] = *before
		}
	}
	return found
}
