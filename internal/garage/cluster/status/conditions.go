package status

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// ready is evaluated in the order of its reasons.
func (r Report) ready(next v1beta2.GarageClusterStatus, topology, rolled metav1.Condition) metav1.Condition {
	not := func(reason, message string) metav1.Condition {
		return condition(v1beta2.ConditionReady, metav1.ConditionFalse, reason, message)
	}
	behind := r.behindSpec(rolled)
	switch {
	case r.Failure.Text != "":
		return not(v1beta2.ReasonReconcileFailed, r.Failure.Text)
	case r.Nodes == nil || next.Replicas == nil:
		return not(v1beta2.ReasonReconcileFailed, "the nodes could not be read")
	case *next.ReadyReplicas < *next.Replicas:
		return not(v1beta2.ReasonNotAllReplicasReady, fmt.Sprintf("%d of %d nodes are ready", *next.ReadyReplicas, *next.Replicas))
	case r.ScaleDown != "":
		return not(v1beta2.ReasonStorageScaleDownBlocked, r.ScaleDown)
	case topology.Status != metav1.ConditionTrue:
		return not(v1beta2.ReasonStorageTopologyNotReady, topology.Message)
	case behind != "":
		return not(v1beta2.ReasonStorageRolloutNotReady, behind)
	case next.Health == nil || !*next.Health.Healthy:
		return not(v1beta2.ReasonLayoutNotReady, "a member does not see every node of the layout")
	}
	message := fmt.Sprintf("%d nodes are connected and have their roles", *next.Replicas)
	if r.Warning != "" {
		message += "; " + r.Warning
	}
	if len(r.Growth.Stuck) > 0 {
		message += "; " + msgfmt.Clauses(r.Growth.Stuck)
	}
	return condition(v1beta2.ConditionReady, metav1.ConditionTrue, v1beta2.ReasonClusterReady, message)
}

// behindSpec says why the nodes may not run what the present spec asks for; empty when they do. A condition that is carried over is of the spec that it was
// found for.
func (r Report) behindSpec(rolled metav1.Condition) string {
	switch {
	case rolled.Status != metav1.ConditionTrue:
		return rolled.Message
	case rolled.ObservedGeneration != 0 && rolled.ObservedGeneration != r.Cluster.Generation:
		return "what the nodes run has not been compared with the present spec yet"
	}
	return ""
}

// unready names the nodes that are not ready, after their number; empty where those that are missing are still to be made.
func (r Report) unready(nodes map[string]v1beta1.GarageNodeStatus) string {
	var names []string
	for _, node := range r.nodes() {
		if nodes[node.Name()].Phase != v1beta2.PhaseReady {
			names = append(names, node.Name())
		}
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("; not ready: %s; kubectl describe garagenode %s -n %s says why", msgfmt.Names(names), names[0], r.Cluster.Namespace)
}

// stranded names the claims that no node runs and that may be missed, after whatever else Ready says; empty for none.
func (r Report) stranded() string {
	if len(r.Stranded) == 0 {
		return ""
	}
	return "; no node runs " + msgfmt.Names(r.Stranded) + ", kept of nodes that were not drained: what is on them may be nowhere else, and is back with as many spec.storage.replicas as there were, if the other nodes still have their disks of that time"
}

// doomed names the claims that somebody has deleted under a node that is to stay, after whatever else Ready says; empty for none. They go with
// the Pod, which until then runs as if nothing had happened.
func (r Report) doomed() string {
	var claims []string
	first := ""
	for _, node := range r.nodes() {
		if node.GarageNode.DeletionTimestamp != nil || node.Marked() {
			continue
		}
		for _, claim := range node.OwnClaims() {
			if claim.DeletionTimestamp == nil {
				continue
			}
			claims, first = append(claims, claim.Name), cmp.Or(first, node.Name())
		}
	}
	if len(claims) == 0 {
		return ""
	}
	return fmt.Sprintf("; %s was deleted, which cannot be taken back, and is gone with what is on it as soon as the Pod is: have the node drained before that "+
		"(kubectl annotate garagenode %s -n %s %s=true; with one more in spec.storage.replicas if the others are too few), and delete it then",
		msgfmt.Names(claims), first, r.Cluster.Namespace, v1beta2.AnnotationDrain)
}

// topology says whether the nodes are those that are asked for.
func (r Report) topology() metav1.Condition {
	not := func(reason, message string) metav1.Condition {
		return condition(v1beta2.ConditionStorageTopologyReady, metav1.ConditionFalse, reason, message)
	}
	switch {
	case r.Layout == nil:
		return not(v1beta2.ReasonWaitingForLayoutSync, "the layout could not be looked at")
	case r.ScaleDown != "":
		return not(v1beta2.ReasonWouldDropBelowReplicationFactor, r.ScaleDown)
	case r.Drain != nil && r.Drain.Source != "":
		return not(v1beta2.ReasonDrainingMember, r.Drain.what()+", as condition StorageDrainReady says")
	case len(r.Workload.Surplus) > 0:
		return not(v1beta2.ReasonDrainingMember, msgfmt.Names(r.Workload.Surplus)+" is not asked for any more, and goes")
	case len(r.Workload.Add)+len(r.Workload.Later) > 0:
		return not(v1beta2.ReasonAddingMembers, "still to come: "+msgfmt.Names(slices.Concat(r.Workload.Add, r.Workload.Later))+r.waitsForLost())
	case len(r.Growth.Growing) > 0:
		return not(v1beta2.ReasonWaitingForLayoutSync, "before the layout counts with more, disks grow: "+msgfmt.Clauses(r.Growth.Growing))
	case r.Layout.Wanted || len(r.Layout.Gates) > 0 || r.Layout.Version == 0:
		return not(v1beta2.ReasonWaitingForLayoutSync, r.diagnosis(r.staged())+r.waitsForLost())
	case r.moving():
		return not(v1beta2.ReasonWaitingForLayoutSync, fmt.Sprintf("version %d of the layout is being taken over", r.Layout.Version)+r.waitsForLost())
	}
	return condition(v1beta2.ConditionStorageTopologyReady, metav1.ConditionTrue, v1beta2.ReasonConverged,
		fmt.Sprintf("version %d of the layout has every node%s", r.Layout.Version, r.left()))
}

// waitsForLost says that the layout waits for nodes that are away and have no role any more, and how it goes on without them; empty when it does not.
func (r Report) waitsForLost() string {
	view, _ := r.view()
	var lost []string
	before := ""
	for id, tracker := range view.History.Trackers {
		if tracker.Sync >= view.History.CurrentVersion || adminapi.HasRole(view.Layout.Roles, id) || !r.Processes.Away(id, r.Asked) {
			continue
		}
		lost = append(lost, fmt.Sprintf("node %.16s", id))
		for _, node := range r.nodes() {
			if r.recorded(node.Name()) == id { // by which it may come back
				before = fmt.Sprintf("give up and delete its GarageNode (kubectl annotate garagenode %s -n %s %s=true), and then ", node.Name(), r.Cluster.Namespace, v1beta2.AnnotationAllowMissingData)
			}
		}
	}
	if len(lost) == 0 {
		return ""
	}
	slices.Sort(lost)
	order := fmt.Sprintf("kubectl annotate garagecluster %s -n %s %s=true", r.Cluster.Name, r.Cluster.Namespace, v1beta2.AnnotationSkipDeadNodes)
	if render.Factor(r.Cluster) < 3 {
		order += fmt.Sprintf(" %s=%d", v1beta2.AnnotationAllowMissingData, view.Layout.Version)
	}
	return "; " + msgfmt.Names(lost) + " has no role any more, is away, and may never say that it gave everything away: if it is lost for good, " + before + "have the layout go on without its word: " + order
}

func (r Report) moving() bool {
	for _, process := range r.sortedKnown() {
		if !layout.Settled(process.History) {
			return true
		}
	}
	return false
}

// quorum says whether every partition can be written. A member that is connected to nobody has just started, or is cut off: it speaks
// for itself alone, unless all do.
func (r Report) quorum(health *v1beta2.ClusterHealth) metav1.Condition {
	if met := r.worst(func(said adminapi.ClusterHealth) bool { return said.ConnectedNodes > 1 }); met != nil {
		health = met
	}
	switch {
	case health == nil:
		return condition(v1beta2.ConditionQuorumAtRisk, metav1.ConditionUnknown, v1beta2.ReasonPartitionsBelowQuorum, "no node has answered yet")
	case len(r.Processes) > 0 && len(r.known()) == 0: // health is what was said last
		return condition(v1beta2.ConditionQuorumAtRisk, metav1.ConditionUnknown, v1beta2.ReasonPartitionsBelowQuorum, "no node answers")
	}
	if *health.PartitionsQuorum < *health.Partitions {
		return condition(v1beta2.ConditionQuorumAtRisk, metav1.ConditionTrue, v1beta2.ReasonPartitionsBelowQuorum,
			fmt.Sprintf("%d of %d partitions cannot be written", *health.Partitions-*health.PartitionsQuorum, *health.Partitions))
	}
	return condition(v1beta2.ConditionQuorumAtRisk, metav1.ConditionFalse, v1beta2.ReasonAllPartitionsQuorate, "every partition can be written")
}

// unreachable says which nodes some member has not heard of for ten minutes.
func (r Report) unreachable() metav1.Condition {
	var away []string
	for _, node := range r.nodes() {
		id := r.recorded(node.Name())
		for _, process := range r.sortedKnown() {
			young := node.Pod != nil && r.Asked.Sub(node.Pod.CreationTimestamp.Time) < observe.AwayTooLong*time.Second // and may not have met everybody
			if misses, known := process.Misses(id, r.Asked).Get(); known && misses && !young && !slices.Contains(away, node.Name()) {
				away = append(away, node.Name())
			}
		}
	}
	if len(away) > 0 {
		return condition(v1beta2.ConditionPeerUnreachable, metav1.ConditionTrue, v1beta2.ReasonSustainedUnreachable, msgfmt.Names(away)+": away for ten minutes or more")
	}
	return condition(v1beta2.ConditionPeerUnreachable, metav1.ConditionFalse, v1beta2.ReasonAllReachable, "no node has been away for ten minutes")
}
