package status

import (
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Drain is the result of a reconcile's drain step.
type Drain struct {
	drain.Plan
	// Source is the name of the node that is draining or waiting to drain, or "".
	Source string
}

// IsDraining reports whether the node is the source of a drain that has started and is not cancelled.
func (d *Drain) IsDraining(node string) bool {
	return d != nil && d.Journal != nil && !d.Journal.Cancelled && d.Journal.Name == node
}

// drainReady builds the StorageDrainReady condition.
func (r Report) drainReady(reported v1beta2.StorageDrain) metav1.Condition {
	notReady := func(reason, message string) metav1.Condition {
		return condition(v1beta2.ConditionStorageDrainReady, metav1.ConditionFalse, reason, message)
	}

	before := meta.FindStatusCondition(r.Cluster.Status.Conditions, v1beta2.ConditionStorageDrainReady)
	switch {
	case r.Drain == nil && before != nil:
		return *before
	case r.Drain == nil || r.Drain.Phase == drain.PhaseNone:
		return condition(v1beta2.ConditionStorageDrainReady, metav1.ConditionTrue, v1beta2.ReasonIdle,
			"No drain is in progress.")
	case r.Drain.Phase == drain.PhasePreflight:
		return notReady(r.preflightReason(),
			r.drainCaveats()+msgfmt.Because(r.Drain.Source+" cannot start draining", r.message(drain.Operation)))
	case r.Drain.Journal != nil && !r.Drain.Journal.CompletedAt.IsZero():
		return condition(v1beta2.ConditionStorageDrainReady, metav1.ConditionTrue, v1beta2.ReasonCompleted,
			r.drainCaveats()+r.Drain.Source+" is drained and can be deleted.")
	}

	message := joinSentences(r.Drain.progress(reported), msgfmt.Because("Waiting", r.message(drain.Operation)))
	if r.sourceMayBeLost() {
		message = joinSentences(message, wait.Do("If "+r.Drain.Source+" is permanently lost, replace it",
			"kubectl", "holdfast", "replace", r.Drain.Source, "--lost", "-n", r.Cluster.Namespace).String())
	} else if how := r.cancelHint(); how != "" && !wait.NeedsUser(wait.Of(r.waits, drain.Operation)) {
		message = joinSentences(message, how)
	}
	if r.Drain.isProving() {
		message = r.drainCaveats() + message
	}
	return notReady(v1beta2.ReasonDraining, message)
}

// drainCaveats states what a drain cannot verify for an external node or below replication factor 3. It comes first in
// the message, because long messages are truncated.
func (r Report) drainCaveats() string {
	message := ""
	if source, exists := r.nodes().Get(r.Drain.Source); exists && source.External() {
		message = source.Name() + " is external, so its disks are not scanned and the drain relies on Garage's own counts. "
	}

	factor := render.Factor(r.Cluster)
	if factor >= minFaultTolerantFactor {
		return message
	}
	message += fmt.Sprintf("With replication factor %d, run a blockRc repair first: a drain does not "+
		"verify reference counts. ", factor)
	if !ptr.Deref(r.Cluster.Spec.Storage.DataFsync, true) {
		message += "With storage.dataFsync off, a power failure can lose blocks copied in the last minute. "
	}
	return message
}

// sourceMayBeLost reports whether the source has been unreachable for ten minutes and no longer has its role. Without
// the source, the drain can then neither complete nor be cancelled.
func (r Report) sourceMayBeLost() bool {
	id := r.recordedID(r.Drain.Source)
	view, _ := r.view()
	return view.Layout.Version > 0 && r.Processes.Unreachable(id, r.ObservedAt) && !adminapi.HasRole(view.Layout.Roles, id)
}

// cancelHint returns how to cancel the drain, or "" if it is too late or already cancelled.
func (r Report) cancelHint() string {
	node, exists := r.nodes().Get(r.Drain.Source)
	if !r.Drain.isProving() || !exists {
		return ""
	}
	if remedy := drain.CancelRemedy(r.Cluster, r.snapshot().WithoutLost().Nodes, node); remedy.Text != "" {
		return remedy.String()
	}
	return ""
}

// preflightReason returns the reason of the first gate that has one. The others are shared with other operations.
func (r Report) preflightReason() string {
	for _, w := range r.Drain.Waits() {
		if w.Gate.Reason != "" {
			return w.Gate.Reason
		}
	}
	return v1beta2.ReasonWaitingForClusterHealth
}

// causes describes the drain's waits for the status of the source, which is written before the cluster's waits are
// published.
func (d Drain) causes() string {
	return wait.Message(wait.Publish(nil, nil, time.Time{}, d.Waits(), nil))
}

// drainWaits returns the waits of the drain, and those of the drain annotations that have no effect.
func (r Report) drainWaits() []wait.Wait {
	waits := r.Drain.Waits()
	for _, node := range r.nodes() {
		if node.Name() == r.Drain.Source {
			continue
		}
		ignored := checkDrainAnnotation(node, node.GarageNode.Status).On(node.Name())
		operation := wait.Operation{Name: drain.Operation, Step: node.Name()}
		waits = append(waits, operation.Waits(ignored)...)
	}
	return waits
}

func (d Drain) summary() string {
	switch d.Phase {
	case drain.PhasePreflight:
		return d.Source + " is waiting to drain"
	case drain.PhaseCancelling:
		return d.Source + " is getting its role back"
	case drain.PhaseSourceGone:
		return d.Source + " was deleted before its data was verified on the other nodes"
	default:
		return d.Source + " is draining"
	}
}

// isProving reports whether the drain is still working towards the proof that its source is empty.
func (d Drain) isProving() bool {
	return d.Phase != drain.PhaseCancelling && d.Phase != drain.PhaseSourceGone
}

// progress describes the drain without the counts of status.progress, so that the message rarely changes.
func (d Drain) progress(reported v1beta2.StorageDrain) string {
	message := d.summary()
	if d.isProving() {
		message += ", phase " + string(d.Phase)
	}
	if files := ptr.Deref(reported.Blocks, 0); files > 0 && d.isProving() {
		message += fmt.Sprintf(", at most %d blocks on disk", files)
	}
	if reported.EarliestEnd != nil {
		message += ", earliest completion " + reported.EarliestEnd.UTC().Format(time.DateTime) + " UTC"
	}
	return message
}

// scaleDownBlocked builds the StorageScaleDownBlocked condition.
func (r Report) scaleDownBlocked() metav1.Condition {
	if r.ScaleDown != "" {
		return condition(v1beta2.ConditionStorageScaleDownBlocked, metav1.ConditionTrue,
			v1beta2.ReasonWouldDropBelowReplicationFactor, ScaleDownMessage(r.ScaleDown))
	}
	return condition(v1beta2.ConditionStorageScaleDownBlocked, metav1.ConditionFalse, v1beta2.ReasonScaleDownSafe,
		"No scale-down is blocked by the replication factor.")
}

// drainOf returns the node's DrainPrepared condition as far as a drain determines it, or nil.
func (r Report) drainOf(node observe.Node, next v1beta1.GarageNodeStatus) []metav1.Condition {
	prepared := func(value metav1.ConditionStatus, reason, message string) []metav1.Condition {
		return []metav1.Condition{condition(v1beta1.ConditionDrainPrepared, value, reason, message)}
	}

	isSource := r.Drain != nil && r.Drain.Source == node.Name()
	if why := checkDrainAnnotation(node, next); why.Blocks() && !isSource {
		return prepared(metav1.ConditionFalse, v1beta1.ReasonPreparationBlocked, wait.Describe(why))
	}

	switch {
	case r.Drain == nil:
		return nil
	case !isSource:
		if node.DrainRequested() && observe.NeverInLayout(next) {
			return prepared(metav1.ConditionTrue, v1beta1.ReasonPreparedNotInLayout,
				"The node has never had a layout role and can be deleted.")
		}
		return nil
	case r.Drain.Phase == drain.PhasePreflight:
		return prepared(metav1.ConditionFalse, v1beta1.ReasonPreparationBlocked,
			msgfmt.Because("The drain cannot start", r.Drain.causes()))
	case r.Drain.Journal == nil || r.Drain.Journal.Cancelled:
		return nil
	case next.DrainProof.NodeID != "":
		return prepared(metav1.ConditionTrue, v1beta1.ReasonPreparedForDeletion,
			"All of the node's data is on other nodes. It can be deleted.")
	}
	return prepared(metav1.ConditionFalse, v1beta1.ReasonPreparing,
		msgfmt.Because("The node is draining, phase "+string(r.Drain.Phase), r.Drain.causes()))
}

func (r Report) proof(node observe.Node, id adminapi.NodeID) v1beta1.DrainProof {
	if r.Drain == nil {
		return drain.NodeProof(nil, node.GarageNode, id)
	}
	return drain.NodeProof(&r.Drain.Plan, node.GarageNode, id)
}
