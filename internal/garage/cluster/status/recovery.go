package status

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/lostnode"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/disksettings"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// recoveringNode returns the name of a node whose acknowledged loss is not repaired yet, or "".
func (r Report) recoveringNode() string {
	return observe.Snapshot{Cluster: r.Cluster, Nodes: r.nodes()}.RecoveringNode()
}

// recoveryReady builds the StorageRecoveryReady condition, which is present only while False.
func (r Report) recoveryReady() []metav1.Condition {
	if r.Recovery == nil {
		return previousConditions(r.Cluster.Status.Conditions, v1beta2.ConditionStorageRecoveryReady)
	}
	if len(r.Recovery.Findings) == 0 {
		return nil
	}
	return []metav1.Condition{condition(v1beta2.ConditionStorageRecoveryReady, metav1.ConditionFalse,
		r.Recovery.Findings[0].Gate.Reason, r.message(lostnode.Operation))}
}

// historyLostCondition builds the HistoryLost condition, which is present only while True.
func (r Report) historyLostCondition() []metav1.Condition {
	if r.HistoryLost == nil {
		return previousConditions(r.Cluster.Status.Conditions, v1beta2.ConditionHistoryLost)
	}
	if !*r.HistoryLost {
		return nil
	}
	return []metav1.Condition{condition(v1beta2.ConditionHistoryLost, metav1.ConditionTrue, v1beta2.ReasonRecordsMissing,
		wait.Describe(disksettings.AwaitAcknowledgement(r.Cluster)))}
}

// withRecovery adds the state of a loss to the Ready condition. It never lets a command be truncated.
func (r Report) withRecovery(ready metav1.Condition) metav1.Condition {
	if name := r.recoveringNode(); name != "" && r.failure() == "" {
		ready = condition(ready.Type, metav1.ConditionFalse, v1beta2.ReasonRecovering,
			"Recovering from a loss on "+name+".")
	}

	for _, loss := range r.recoveryReady() {
		if len(joinSentences(ready.Message, loss.Message)) > wait.MaxMessage {
			loss.Message = "See condition " + loss.Type + "."
		}
		ready.Message = joinSentences(ready.Message, loss.Message)
	}
	return ready
}

// lossOf returns the DrainPrepared condition of a node that is acknowledged as lost, or nil.
func (r Report) lossOf(node observe.Node) []metav1.Condition {
	id := observe.RecordedID(node.GarageNode)
	_, accepted := observe.LostRecord(r.Cluster, id)
	if !accepted && consent.Value(node.GarageNode, v1beta2.AnnotationAcknowledgeLostSource) == "" {
		return nil
	}

	for _, finding := range ptr.Deref(r.Recovery, lostnode.Plan{}).Findings {
		if finding.ID != id {
			continue
		}
		value := metav1.ConditionFalse
		reason := v1beta1.ReasonReplacingLostNode
		switch finding.Gate.Reason {
		case v1beta2.ReasonRecoveryBlocked:
			reason = v1beta1.ReasonPreparationBlocked
		case string(v1beta2.RecoveryWaitingForReplacement):
			reason = v1beta1.ReasonWaitingForReplacement
		case string(v1beta2.RecoveryCompleted):
			value = metav1.ConditionTrue
			reason = v1beta1.ReasonPreparedForDeletion
		}
		return []metav1.Condition{condition(v1beta1.ConditionDrainPrepared, value, reason, wait.Describe(finding.Wait))}
	}
	return previousConditions(node.GarageNode.Status.Conditions, v1beta1.ConditionDrainPrepared)
}

// fillCycle sets the cycle fields of a node's status and returns its Cycling condition, if it has one.
func (r Report) fillCycle(next *v1beta1.GarageNodeStatus, node observe.Node) []metav1.Condition {
	if r.Cycles == nil {
		return previousConditions(node.GarageNode.Status.Conditions, v1beta1.ConditionCycling)
	}

	state := r.Cycles[node.Name()]
	next.CyclePhase = state.Phase
	next.CycleSiblingName = state.Sibling
	next.CycleSiblingNodeID = string(state.SiblingID)
	if !state.Wait.Blocks() {
		return nil
	}

	value := metav1.ConditionTrue
	if state.Phase == "" { // the replacement has not started, or was cancelled
		value = metav1.ConditionFalse
	}
	return []metav1.Condition{
		condition(v1beta1.ConditionCycling, value, state.Wait.Gate.Reason, wait.Describe(state.Wait)),
	}
}

// previousConditions returns the conditions of the given types, or nil.
func previousConditions(conditions []metav1.Condition, kinds ...string) []metav1.Condition {
	return lists.Filter(conditions, func(c metav1.Condition) bool { return slices.Contains(kinds, c.Type) })
}
