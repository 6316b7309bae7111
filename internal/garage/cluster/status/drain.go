package status

import (
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/drain"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// Drain is what a pass has found out about taking a node away.
type Drain struct {
	drain.Plan
	// Source is the node that somebody wants to be taken away, or that is; empty for none.
	Source string
}

// Takes says that the node is on its way out.
func (d *Drain) Takes(node string) bool {
	return d != nil && d.Journal != nil && !d.Journal.Cancelled && d.Journal.Name == node
}

// drainReady says whether a node is being taken away, how far that is, and what it waits for.
func (r Report) drainReady(said v1beta2.StorageDrain) metav1.Condition {
	not := func(reason, message string) metav1.Condition {
		return condition(v1beta2.ConditionStorageDrainReady, metav1.ConditionFalse, reason, message)
	}
	before := meta.FindStatusCondition(r.Cluster.Status.Conditions, v1beta2.ConditionStorageDrainReady)
	switch {
	case r.Drain == nil && before != nil:
		return *before
	case r.Drain == nil || r.Drain.Step == "":
		return condition(v1beta2.ConditionStorageDrainReady, metav1.ConditionTrue, v1beta2.ReasonIdle, "no node is being taken away")
	case r.Drain.Step == drain.PhasePreflight:
		return not(r.refusal(), r.yours()+msgfmt.Because(r.Drain.Source+" is to be taken away, which cannot begin", r.Drain.gates()))
	case r.Drain.Journal != nil && !r.Drain.Journal.CompletedAt.IsZero():
		return condition(v1beta2.ConditionStorageDrainReady, metav1.ConditionTrue, v1beta2.ReasonCompleted, r.yours()+r.Drain.Source+" holds nothing that is needed, and may be deleted")
	}
	message := r.Drain.progress(said)
	if how := r.giveUp(); how != "" {
		message += "; if " + r.Drain.Source + " is lost for good, give up what only it has, and delete it: " + how
	} else if how := r.callOff(); how != "" {
		message += "; to call it off, " + how
	}
	if r.Drain.steps() {
		message = r.yours() + message
	}
	return not(v1beta2.ReasonDraining, message)
}

// yours is what a drain does not show of a node that runs elsewhere, or where there are fewer than three copies. It goes before everything
// else, of which the end may be cut off.
func (r Report) yours() string {
	message := ""
	if source, exists := r.nodes().Get(r.Drain.Source); exists && source.External() {
		message = source.Name() + " runs elsewhere, so that nobody looks at its disks: that no block is left there is Garage's word alone; "
	}
	factor := render.Factor(r.Cluster)
	if factor >= 3 {
		return message
	}
	message += fmt.Sprintf("with a replication factor of %d a scrub and a blockRc repair before the drain are yours: it sees that a block is there, not that its bytes are right; ", factor)
	if !ptr.Deref(r.Cluster.Spec.Storage.DataFsync, false) {
		message += "and with storage.dataFsync off, a host that loses its power within about a minute of a copy can lose it; "
	}
	return message
}

// giveUp is what a person does about a node that is lost when its role has gone: without its word there is neither a proof nor a way back. Empty while it
// answers.
func (r Report) giveUp() string {
	node, exists := r.nodes().Get(r.Drain.Source)
	view, seen := r.view()
	_, answers := r.known()[r.Drain.Source]
	if !exists || !seen || answers || node.External() || view.Layout.Version == 0 || !r.Processes.Away(r.recorded(node.Name()), r.Asked) ||
		adminapi.HasRole(view.Layout.Roles, r.recorded(node.Name())) {
		return ""
	}
	return fmt.Sprintf("kubectl annotate garagenode %s -n %s %s=true", node.Name(), r.Cluster.Namespace, v1beta2.AnnotationAllowMissingData)
}

// callOff is what a person does who wants the node to stay; empty where it is too late, or done.
func (r Report) callOff() string {
	node, exists := r.nodes().Get(r.Drain.Source)
	switch {
	case !r.Drain.steps() || !exists || node.GarageNode.DeletionTimestamp != nil:
		return ""
	case node.Marked():
		return fmt.Sprintf("kubectl annotate garagenode %s -n %s %s-", node.Name(), r.Cluster.Namespace, v1beta2.AnnotationDrain)
	}
	if ordinal, auto := render.Ordinal(node.GarageNode); auto {
		return fmt.Sprintf("put spec.storage.replicas back to %d", ordinal+1)
	}
	return ""
}

// refusal is the reason of what holds the beginning: what a person has to change goes before what passes.
func (r Report) refusal() string {
	closed := map[string]bool{}
	for _, gate := range r.Drain.Gates {
		closed[gate.Name] = true
	}
	for _, known := range []struct{ gate, reason string }{
		{drain.GateMode, v1beta2.ReasonUnsupportedConsistencyMode}, {drain.GatePeers, v1beta2.ReasonUnverifiedPeersBlocked},
		{drain.GateBusy, v1beta2.ReasonWaitingForStorageRollout},
	} {
		if closed[known.gate] {
			return known.reason
		}
	}
	return v1beta2.ReasonWaitingForClusterHealth
}

func (d Drain) gates() string {
	var why []string
	for _, gate := range d.Gates {
		why = append(why, gate.Name+" ("+gate.Why+")")
	}
	return msgfmt.Clauses(why)
}

// what is done with the source.
func (d Drain) what() string {
	if d.Step == drain.PhaseCancelling {
		return d.Source + " gets its role back"
	}
	if d.Step == drain.PhaseSourceGone {
		return d.Source + " is gone, and nothing shows that what it held is on the other nodes"
	}
	return d.Source + " is being taken away"
}

// steps says that the drain is on its way to a proof.
func (d Drain) steps() bool {
	return d.Step != drain.PhaseCancelling && d.Step != drain.PhaseSourceGone
}

// progress is where a drain stands, in figures that change seldom.
func (d Drain) progress(said v1beta2.StorageDrain) string {
	parts := []string{d.what()}
	if d.steps() {
		parts = append(parts, fmt.Sprintf("step %s", d.Step))
	}
	for _, figure := range []struct {
		most *int64
		what string
	}{{said.Rows, "rows left on it"}, {said.QueueLength, "blocks in its queue"}, {said.Blocks, "blocks on its disks"}} {
		switch {
		case figure.most == nil || !d.steps():
		case *figure.most == 0:
			parts = append(parts, "no "+figure.what)
		default:
			parts = append(parts, fmt.Sprintf("at most %d %s", *figure.most, figure.what))
		}
	}
	message := strings.Join(parts, ", ")
	if said.EarliestEnd != nil {
		message += "; the end is not before " + said.EarliestEnd.UTC().Format(time.DateTime) + " UTC"
	}
	if why := d.gates(); why != "" {
		message += "; waiting for " + why
	}
	return message
}

// blocked says whether fewer nodes are asked for than there are copies.
func (r Report) blocked() metav1.Condition {
	if r.ScaleDown != "" {
		return condition(v1beta2.ConditionStorageScaleDownBlocked, metav1.ConditionTrue, v1beta2.ReasonWouldDropBelowReplicationFactor, r.ScaleDown)
	}
	return condition(v1beta2.ConditionStorageScaleDownBlocked, metav1.ConditionFalse, v1beta2.ReasonScaleDownSafe, "there are nodes enough for every copy")
}

// drainOf says how a node stands that is to be taken away; nothing where that is not said of it.
func (r Report) drainOf(node observe.Node, next v1beta1.GarageNodeStatus) []metav1.Condition {
	say := func(value metav1.ConditionStatus, reason, message string) []metav1.Condition {
		return []metav1.Condition{condition(v1beta1.ConditionDrainPrepared, value, reason, message)}
	}
	if why := markedInVain(node, next); why != "" && (r.Drain == nil || r.Drain.Source != node.Name()) {
		return say(metav1.ConditionFalse, v1beta1.ReasonPreparationBlocked, why)
	}
	switch {
	case r.Drain == nil:
		return nil
	case r.Drain.Source != node.Name():
		if node.Marked() && NeverInLayout(next) {
			return say(metav1.ConditionTrue, v1beta1.ReasonPreparedNotInLayout, "it has never had a role in the layout, and may be deleted")
		}
		return nil
	case r.Drain.Step == drain.PhasePreflight:
		return say(metav1.ConditionFalse, v1beta1.ReasonPreparationBlocked, msgfmt.Because("it cannot begin to give away what it holds", r.Drain.gates()))
	case r.Drain.Journal == nil || r.Drain.Journal.Cancelled:
		return nil
	case next.DrainProof.NodeID != "":
		return say(metav1.ConditionTrue, v1beta1.ReasonPreparedForDeletion, "everything on it is on the other nodes: it may be deleted")
	}
	return say(metav1.ConditionFalse, v1beta1.ReasonPreparing, msgfmt.Because("it gives away what it holds, step "+string(r.Drain.Step), r.Drain.gates()))
}

// NeverInLayout says that a node was never given a role.
func NeverInLayout(said v1beta1.GarageNodeStatus) bool {
	return said.EverInLayout == nil && !ptr.Deref(said.InLayout, false)
}

func (r Report) proof(node observe.Node, id adminapi.NodeID) v1beta1.DrainProof {
	if r.Drain == nil {
		return drain.NodeProof(nil, node.GarageNode, id)
	}
	return drain.NodeProof(&r.Drain.Plan, node.GarageNode, id)
}
