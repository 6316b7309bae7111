package status

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

const notConnected = "At least one member is not connected to every node in the layout."

// gateSkipped waits for the user to restore or skip a node without a role that has blocked the layout sync for ten
// minutes.
var gateSkipped = wait.Gate{Name: "RemovedNodesSkipped", Reason: v1beta2.ReasonWaitingForLayoutSync}

// ready builds the Ready condition. The first matching reason wins.
func (r Report) ready(next v1beta2.GarageClusterStatus, topology, rolloutReady metav1.Condition) metav1.Condition {
	notReady := func(reason, message string) metav1.Condition {
		return condition(v1beta2.ConditionReady, metav1.ConditionFalse, reason, message)
	}

	behind := r.whyBehindSpec(rolloutReady)
	switch {
	case r.failure() != "":
		return notReady(v1beta2.ReasonReconcileFailed, r.failure())
	case r.Nodes == nil || next.Replicas == nil:
		return notReady(v1beta2.ReasonReconcileFailed, "The operator could not read the GarageNodes.")
	case *next.ReadyReplicas < *next.Replicas:
		return notReady(v1beta2.ReasonNotAllReplicasReady,
			fmt.Sprintf("%d of %d nodes are ready.", *next.ReadyReplicas, *next.Replicas))
	case r.ScaleDown != "":
		return notReady(v1beta2.ReasonStorageScaleDownBlocked, ScaleDownMessage(r.ScaleDown))
	case r.whyPoolsPending() != "":
		return notReady(v1beta2.ReasonNodeLocalPoolsNotReady, r.whyPoolsPending())
	case topology.Status != metav1.ConditionTrue:
		return notReady(v1beta2.ReasonStorageTopologyNotReady, topology.Message)
	case behind != "":
		return notReady(v1beta2.ReasonStorageRolloutNotReady, behind)
	case next.Health == nil || !*next.Health.Healthy:
		return notReady(v1beta2.ReasonLayoutNotReady, notConnected)
	}
	return condition(v1beta2.ConditionReady, metav1.ConditionTrue, v1beta2.ReasonClusterReady,
		r.readyMessage(*next.Replicas))
}

func (r Report) readyMessage(replicas int32) string {
	return joinSentences(fmt.Sprintf("All %d nodes are connected and have their roles.", replicas),
		msgfmt.Clauses(r.Warnings), msgfmt.Clauses(r.Expansion.Stuck))
}

// whyBehindSpec returns why the nodes may not run the current spec, or "". A condition carried over from an earlier
// generation proves nothing about the current one.
func (r Report) whyBehindSpec(rolloutReady metav1.Condition) string {
	switch {
	case rolloutReady.Status != metav1.ConditionTrue:
		return rolloutReady.Message
	case rolloutReady.ObservedGeneration != 0 && rolloutReady.ObservedGeneration != r.Cluster.Generation:
		return "The Pods have not been compared with the current spec yet."
	}
	return ""
}

// describeUnready names the existing nodes that are not ready, or returns "".
func (r Report) describeUnready(nodes map[string]v1beta1.GarageNodeStatus) string {
	names := r.nodes().NamesWhere(func(node observe.Node) bool { return nodes[node.Name()].Phase != v1beta2.PhaseReady })
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("Not ready: %s (see kubectl describe garagenode %s -n %s).", msgfmt.Names(names), names[0],
		r.Cluster.Namespace)
}

// strandedWarning warns about unused PVCs of nodes that were never drained, or returns "".
func (r Report) strandedWarning() string {
	if len(r.Stranded) == 0 {
		return ""
	}
	return "Unused PVCs of undrained nodes may hold the only replica of some data: " + msgfmt.Names(r.Stranded) +
		". To recover it, restore the previous spec.storage.replicas while the other nodes still have their original volumes."
}

// topology builds the StorageTopologyReady condition.
func (r Report) topology() metav1.Condition {
	notReady := func(reason, message string) metav1.Condition {
		return condition(v1beta2.ConditionStorageTopologyReady, metav1.ConditionFalse, reason, message)
	}

	switch {
	case r.ScaleDown != "":
		return notReady(v1beta2.ReasonWouldDropBelowReplicationFactor, ScaleDownMessage(r.ScaleDown))
	case r.Layout == nil:
		return r.topologyNotCompared()
	case r.Drain != nil && r.Drain.Source != "":
		return notReady(v1beta2.ReasonDrainingMember, r.Drain.summary()+".")
	case len(r.Workload.Surplus) > 0:
		return notReady(v1beta2.ReasonDrainingMember, msgfmt.Names(r.Workload.Surplus)+" will be removed by the scale-down.")
	case len(r.Workload.Add)+len(r.Workload.Later) > 0:
		adding := msgfmt.Names(slices.Concat(r.Workload.Add, r.Workload.Later))
		return notReady(v1beta2.ReasonAddingMembers, joinSentences("Adding nodes: "+adding, r.lostNodeHint()))
	case len(r.Expansion.Growing) > 0:
		return notReady(v1beta2.ReasonWaitingForLayoutSync,
			"Waiting for volume expansion before increasing layout capacity: "+msgfmt.Clauses(r.Expansion.Growing))
	case r.layoutPending():
		return notReady(v1beta2.ReasonWaitingForLayoutSync, r.diagnosis(r.describeStaged()))
	case r.layoutSyncing():
		return notReady(v1beta2.ReasonWaitingForLayoutSync,
			joinSentences(fmt.Sprintf("Layout version %d is still syncing.", r.Layout.Version), r.lostNodeHint()))
	case !r.Compared:
		return r.topologyNotCompared()
	}
	return condition(v1beta2.ConditionStorageTopologyReady, metav1.ConditionTrue, v1beta2.ReasonConverged,
		joinSentences(fmt.Sprintf("Layout version %d includes every node.", r.Layout.Version), r.suspendedNodes()))
}

// topologyNotCompared returns the StorageTopologyReady condition of a reconcile that ended early. That also happens in
// a healthy cluster, for example to record on the disks that its data has grown, so a recent result still applies.
func (r Report) topologyNotCompared() metav1.Condition {
	before := meta.FindStatusCondition(r.Cluster.Status.Conditions, v1beta2.ConditionStorageTopologyReady)
	isCurrent := before != nil && before.ObservedGeneration == r.Cluster.Generation
	if isCurrent && len(r.Failures) == 0 && !r.Overdue {
		return *before
	}
	return condition(v1beta2.ConditionStorageTopologyReady, metav1.ConditionFalse, v1beta2.ReasonWaitingForLayoutSync,
		"The operator has not compared the nodes and the layout with the spec.")
}

// layoutPending reports whether the layout does not provide what the spec asks for yet.
func (r Report) layoutPending() bool {
	plan := r.Layout
	if plan.OnlyTagsWait() {
		return false
	}
	return plan.Wanted || len(plan.Gates) > 0 || plan.Version == 0
}

// layoutWaits completes the waits of the layout change with what only the whole report shows.
func (r Report) layoutWaits() []wait.Wait {
	waits := r.Layout.Waits()
	if r.onlyLacksAnswers(waits) {
		waits = nil
	}
	operation := wait.Operation{Name: layout.Operation}
	if len(waits) > 0 {
		operation = waits[0].Operation
	}
	waits = append(waits, operation.Waits(r.checkNotDiverged(), r.checkRemovedNodes())...)
	waits = layout.Explained(waits, gateDiverged, layout.GateSites)
	return layout.Explained(waits, gateSkipped, layout.GateSyncing)
}

// onlyLacksAnswers reports whether a cluster that has a layout seems to need a change only because no node responds.
// That is an outage, which healthWaits reports.
func (r Report) onlyLacksAnswers(waits []wait.Wait) bool {
	_, responds := r.view()
	return !responds && r.Cluster.Status.HasLayout() && len(layout.Only(waits, layout.GateAnswers)) == len(waits)
}

func (r Report) lostNodeHint() string { return wait.Describe(r.checkRemovedNodes()) }

// minFaultTolerantFactor is the lowest replication factor at which a partition keeps its quorum without one replica.
const minFaultTolerantFactor = 3

// checkRemovedNodes is closed while unreachable nodes without a role block the layout sync.
func (r Report) checkRemovedNodes() wait.Wait {
	view, _ := r.view()
	if layout.Settled(view.History) {
		return wait.Wait{}
	}
	if gateways := r.checkDeadGateways(view); gateways.Blocks() {
		return gateways
	}

	var lost []string
	for id, tracker := range view.History.Trackers {
		isSynced := tracker.Sync >= view.History.CurrentVersion
		if isSynced || adminapi.HasRole(view.Layout.Roles, id) || !r.Processes.Unreachable(id, r.ObservedAt) {
			continue
		}
		_, hasGarageNode := r.nodes().WithID(id)
		_, recorded := observe.LostRecord(r.Cluster, id)
		if !recorded && !hasGarageNode { // package lostnode covers the others
			lost = append(lost, fmt.Sprintf("node %.16s", id))
		}
	}
	slices.Sort(lost)

	var versionWithoutQuorum uint64
	if render.Factor(r.Cluster) < minFaultTolerantFactor {
		versionWithoutQuorum = view.Layout.Version
	}
	cause := "The sync is waiting for " + msgfmt.Names(lost) + ", which is unreachable and no longer has a role"
	skip := observe.SkipDeadNodes("If it is permanently lost, skip it", r.Cluster, versionWithoutQuorum)
	return gateSkipped.If(len(lost) > 0, cause).With(skip)
}

func (r Report) layoutSyncing() bool {
	return !lists.All(r.sortedKnown(), func(process observe.Process) bool { return layout.Settled(process.History) })
}

// quorum builds the QuorumAtRisk condition. A member without peers has just started or is partitioned, and one that a
// rollout restarts finds its peers one by one, so their reports are ignored unless there is no other.
func (r Report) quorum(health *v1beta2.ClusterHealth) metav1.Condition {
	hasFoundPeers := func(member string, reported adminapi.ClusterHealth) bool {
		return reported.ConnectedNodes > 1 && member != r.Cluster.Status.StorageRollout.GarageNodeName
	}
	if reliable := r.worst(hasFoundPeers); reliable != nil {
		health = reliable
	}

	switch {
	case health == nil:
		return condition(v1beta2.ConditionQuorumAtRisk, metav1.ConditionUnknown, v1beta2.ReasonPartitionsBelowQuorum,
			"Quorum is unknown: no node has responded yet.")
	case len(r.Processes) > 0 && len(r.knownProcesses()) == 0: // health is left over from an earlier reconcile
		return condition(v1beta2.ConditionQuorumAtRisk, metav1.ConditionUnknown, v1beta2.ReasonPartitionsBelowQuorum,
			"Quorum is unknown: no node is responding.")
	}

	if *health.PartitionsQuorum < *health.Partitions {
		return condition(v1beta2.ConditionQuorumAtRisk, metav1.ConditionTrue, v1beta2.ReasonPartitionsBelowQuorum,
			fmt.Sprintf("%d of %d partitions have no write quorum. Bring the unavailable nodes back.",
				*health.Partitions-*health.PartitionsQuorum, *health.Partitions))
	}
	if problem := r.whyNoMajority(); problem != "" {
		return condition(v1beta2.ConditionQuorumAtRisk, metav1.ConditionTrue, v1beta2.ReasonRolesBelowQuorum, problem)
	}
	return condition(v1beta2.ConditionQuorumAtRisk, metav1.ConditionFalse, v1beta2.ReasonAllPartitionsQuorate,
		"All partitions have write quorum.")
}

// unreachableCondition builds the PeerUnreachable condition from the nodes that some member has not seen for ten
// minutes.
func (r Report) unreachableCondition() metav1.Condition {
	var away []string
	processes := r.sortedKnown()
	for _, node := range r.nodes() {
		id := r.recordedID(node.Name())
		mayBeConnecting := node.Pod != nil &&
			r.ObservedAt.Sub(node.Pod.CreationTimestamp.Time) < observe.UnreachableSeconds*time.Second
		isMissed := slices.ContainsFunc(processes, func(process observe.Process) bool {
			misses, known := process.LostContact(id, r.ObservedAt).Get()
			return known && misses
		})
		if isMissed && !mayBeConnecting {
			away = append(away, node.Name())
		}
	}

	if len(away) > 0 {
		return condition(v1beta2.ConditionPeerUnreachable, metav1.ConditionTrue, v1beta2.ReasonSustainedUnreachable,
			"Unreachable for ten minutes or more: "+msgfmt.Names(away)+". Check the Pods and their network.")
	}
	return condition(v1beta2.ConditionPeerUnreachable, metav1.ConditionFalse, v1beta2.ReasonAllReachable,
		"No node has been unreachable for ten minutes.")
}

// joinSentences joins the non-empty parts and adds missing full stops between them. It adds none at the end, where a
// message often has a command to copy.
func joinSentences(message string, more ...string) string {
	for _, part := range more {
		if part != "" {
			message = strings.TrimSuffix(message, ".") + ". " + part
		}
	}
	return message
}
