package status

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
)

// rolled says whether every node runs what is rendered, which one is being replaced, and what is waited for.
func (r Report) rolled(next v1beta2.GarageClusterStatus, nodes map[string]v1beta1.GarageNodeStatus) metav1.Condition {
	plan := r.Rollout
	not := func(reason, message string) metav1.Condition {
		return condition(v1beta2.ConditionStorageRolloutReady, metav1.ConditionFalse, reason, message)
	}
	before := meta.FindStatusCondition(r.Cluster.Status.Conditions, v1beta2.ConditionStorageRolloutReady)
	switch {
	case plan == nil && before != nil:
		return *before
	case plan == nil:
		return not(v1beta2.ReasonInitializing, "what the nodes run could not be looked at")
	case plan.Journal != nil:
		return not(v1beta2.ReasonRollingOut, r.replacing())
	case len(plan.Behind) > 0:
		return not(v1beta2.ReasonWaiting, msgfmt.Because(r.behind(), r.gates()))
	case r.Drain != nil && r.Drain.Journal != nil:
		return not(v1beta2.ReasonWaiting, r.Drain.what()+": no Pod is replaced meanwhile")
	case r.away(next, nodes):
		return not(v1beta2.ReasonInitializing, "not every node is ready yet")
	}
	return condition(v1beta2.ConditionStorageRolloutReady, metav1.ConditionTrue, v1beta2.ReasonConverged, "every node runs what the spec asks for")
}

// away says that some node is not ready. Once there is a layout, one that was never in it does not count, nor one that never was anybody: it may have
// no machine to run on, and the way back from there is to ask for fewer, which this condition allows.
func (r Report) away(next v1beta2.GarageClusterStatus, nodes map[string]v1beta1.GarageNodeStatus) bool {
	if next.Replicas == nil || next.ReadyReplicas == nil || next.LayoutVersion == nil {
		return next.Replicas == nil || next.ReadyReplicas == nil || *next.ReadyReplicas < *next.Replicas
	}
	missing := slices.ContainsFunc(r.Wanted, func(name string) bool { _, exists := nodes[name]; return !exists })
	return missing || slices.ContainsFunc(r.nodes(), func(node observe.Node) bool {
		said := nodes[node.Name()]
		return said.Phase != v1beta2.PhaseReady && !NeverInLayout(said) && (said.NodeID != "" || node.External())
	})
}

// replacing says which node it is, what it waits for, and what a person can do.
func (r Report) replacing() string {
	plan := r.Rollout
	name := plan.Journal.GarageNodeName
	after := slices.DeleteFunc(slices.Clone(plan.Behind), func(behind string) bool { return behind == name })
	// Each waits for two looks at the whole store, whatever its server takes to stop and to start.
	message := fmt.Sprintf("%s is being replaced (%d of %d, each done %s after it has caught up at the earliest)%s", name, len(r.nodes())-len(after), len(r.nodes()), health.Apart, r.images(name))
	switch {
	case plan.Action != nil:
		return message
	case len(plan.Gates) > 0:
		return message + "; waiting for " + r.gates() + "; it goes on by itself when that holds"
	case plan.Back != "":
		return fmt.Sprintf("%s; waiting: %s; no other node is touched until it is back: %s", message, plan.Back, r.correct(name))
	}
	return message
}

// correct is what to do about a node that is not back: at once if its Pod cannot start, and otherwise only if it stays so.
func (r Report) correct(name string) string {
	next := fmt.Sprintf("see kubectl describe pod %s -n %s, and ", render.PodName(name), r.Cluster.Namespace)
	if r.Drain != nil && r.Drain.Journal != nil {
		next += "correct its GarageNode: the spec stays as it is while a node is being taken away"
	} else {
		next += "correct the spec, or undo its last change"
	}
	node, exists := r.nodes().Get(name)
	if exists && r.Cluster.Status.LayoutVersion != nil && remade(node) {
		next += fmt.Sprintf("; or have it made anew, since it holds nothing yet: kubectl delete garagenode %s -n %s", name, r.Cluster.Namespace)
	}
	if node.Pod != nil && pods.Stuck(node.Pod) {
		return "it does not start by itself, so " + next
	}
	return "if it stays so, " + next
}

// remade says that the controller makes the node anew if it is deleted, and that this costs nothing: it never had a role.
func remade(node observe.Node) bool {
	_, ours := render.Ordinal(node.GarageNode)
	return ours && NeverInLayout(node.GarageNode.Status)
}

// images says from which image to which the nodes go; empty when none that is known runs another one.
func (r Report) images(name string) string {
	node, _ := r.nodes().Get(name)
	if node.StatefulSet == nil {
		return ""
	}
	to := render.Image(node.StatefulSet.Spec.Template.Spec)
	for _, other := range r.nodes() {
		if other.Pod != nil && slices.Contains(r.Rollout.Behind, other.Name()) && render.Image(other.Pod.Spec) != to {
			return fmt.Sprintf(", from %s to %s", render.Image(other.Pod.Spec), to)
		}
	}
	return ""
}

func (r Report) behind() string {
	message := fmt.Sprintf("still to be replaced: %d of %d nodes", len(r.Rollout.Behind), len(r.nodes()))
	if next := r.Rollout.Next; slices.Contains(r.Rollout.Behind, next) { // and not the one that has just been replaced
		message += ", " + next + " first"
	}
	return message
}

func (r Report) gates() string {
	var why []string
	for _, gate := range r.Rollout.Gates {
		why = append(why, gate.Name+" ("+gate.Why+")")
	}
	return msgfmt.Clauses(why)
}
