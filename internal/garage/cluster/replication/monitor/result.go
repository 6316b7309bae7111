package monitor

import (
	"cmp"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/scanner"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/progress"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/verify"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Operation names the failures of a verification in status.waits.
const Operation = "Replication"

// RoutineOperation names a catch-up or verification in status.waits, where it appears only while it stands still.
const RoutineOperation = "BackgroundWork"

// gateAccepted waits for the user to restore or accept a metadata database that no intact peer can refill.
var gateAccepted = wait.Gate{Name: "MetadataAccepted", Reason: v1beta2.ReasonMetadataUnconfirmed}

// gateSampled waits for the check of the block files after it has failed. It is repeated every five minutes.
var gateSampled = wait.Gate{
	Name: "BlockFilesChecked", Patience: 3 * samplePatience, Reason: v1beta2.ReasonMetadataUnconfirmed,
}

// gateDisks waits for the user to repair a disk from which a scrub could not read a block.
var gateDisks = wait.Gate{Name: "DisksReadable", Reason: v1beta2.ReasonBlockErrors}

// Result is what the statuses report.
type Result struct {
	Condition    metav1.Condition
	Cluster      v1beta2.ReplicationStatus
	Verification common.VerificationStatus
	// Verifying is true while a verification runs or is about to start.
	Verifying bool
	// Advancing is true while a verification runs and is not paused.
	Advancing bool
	// Nodes and Scrubs are keyed by GarageNode name.
	Nodes  map[string]v1beta1.NodeReplication
	Scrubs map[string]v1beta1.NodeScrub
	// Waits has only the failures, because a rollout or a GitOps sync is complete without the verification.
	Waits []wait.Wait
	// Routine blocks while the nodes work on a catch-up or verification that nothing holds up.
	Routine wait.Wait
	// Work is empty unless replicas are being restored.
	Work progress.Work
}

// Unobserved returns the condition of a cluster whose nodes did not all answer.
func Unobserved(why string) metav1.Condition {
	return condition(metav1.ConditionUnknown, v1beta2.ReasonNodesNotObserved, "The replicas cannot be counted: "+why)
}

func condition(status metav1.ConditionStatus, reason, message string) metav1.Condition {
	return metav1.Condition{Type: v1beta2.ConditionFullyReplicated, Status: status, Reason: reason, Message: message}
}

// result builds the statuses from the records. pending is what the verification waits for.
func (m *Memory) result(snap observe.Snapshot, pending wait.Wait) Result {
	r := Result{Cluster: *m.cluster, Nodes: map[string]v1beta1.NodeReplication{}, Scrubs: map[string]v1beta1.NodeScrub{}}
	r.Cluster.Check = m.progress.Record().Check
	r.Verification = *m.verification.DeepCopy()

	var failing layout.Findings
	for _, n := range slices.Concat(m.members, m.joining) {
		name := n.node.Name()
		if n.State == v1beta1.ReplicationVerified {
			n.Backlog = 0
		}
		r.Nodes[name] = n.NodeReplication
		r.Scrubs[name] = n.scrub
		if n.BlockErrors > 0 {
			failing.Add(name, name+" has blocks that failed to resync")
		}
	}

	// The remedy for block errors includes a block repair, which a database that is in doubt must not get.
	failed := layout.NewAdvisor(snap).BlockErrors(failing)
	if failed.Blocks() && m.count((*member).inDoubt) == 0 {
		pending = failed
	}
	if !pending.Blocks() {
		pending = m.awaitDisks(snap.Cluster)
	}

	r.Condition = m.condition(pending, render.Factor(snap.Cluster))
	r.Work = m.work(pending)
	r.Condition.Message += m.wayIntoService(snap.Cluster)
	if m.unhealthy == "" && pending.Gate != verify.GateRepairs {
		r.Waits = wait.Operation{Name: Operation}.Waits(pending)
	}
	return r
}

// work is empty if the verification has passed, or waits for the user.
func (m *Memory) work(pending wait.Wait) progress.Work {
	if !pending.Blocks() || pending.Gate.Reason == gateAccepted.Reason || pending.Gate == gateDisks {
		return progress.Work{}
	}
	return progress.Work{Nodes: lists.Map(m.members, func(n *member) progress.Node {
		return progress.Node{ID: n.id(), Workers: n.workers, Failing: n.BlockErrors > 0}
	})}
}

// wayIntoService returns a further sentence if a failed check can keep a Pod from serving, or "".
func (m *Memory) wayIntoService(cluster *v1beta2.GarageCluster) string {
	if m.unhealthy == "" || m.count((*member).failedCheck) == 0 {
		return ""
	}
	return ". If most nodes are down, a new Pod serves only once you accept its metadata, with keys that may have " +
		"been revoked: " + wait.Describe(m.awaitAcceptance(cluster))
}

// awaitDisks waits while a node may have a block file that it cannot read. Garage does not replace such a file.
func (m *Memory) awaitDisks(cluster *v1beta2.GarageCluster) wait.Wait {
	for _, n := range m.members {
		if n.unreadable {
			name := n.node.Name()
			return gateDisks.Closedf("%s could not read a block: %s", name, n.scrub.ReadError).On(name).With(wait.Do(
				"Repair or replace its disk, keep scrubs enabled, and restart the node, which repeats the scrub",
				"kubectl", "holdfast", "restart", "garagecluster/"+cluster.Name, name, "-n", cluster.Namespace))
		}
	}

	names := m.names((*member).hasReadError)
	return verify.GateRepairs.If(names != nil, "the scrub of "+msgfmt.Names(names)+" is repeated after a read error")
}

func (m *Memory) condition(pending wait.Wait, factor int32) metav1.Condition {
	reason := v1beta2.ReasonRestoringReplicas
	silent := m.names(func(n *member) bool { return n.silent != "" })
	switch {
	case len(m.members) == 0:
		return Unobserved("no node that the operator runs has a storage role")
	case len(silent) > 0:
		return Unobserved("no response from " + msgfmt.Names(silent))
	case !pending.Blocks():
		return condition(metav1.ConditionTrue, v1beta2.ReasonReplicasVerified,
			"Every storage node has synced its metadata and fetched the blocks that it missed. "+
				"status.verification shows when all of its block files were last checked.")
	case pending.Gate.Reason == gateAccepted.Reason:
		reason = v1beta2.ReasonMetadataUnconfirmed
	case pending.Gate == layout.GateErrors || pending.Gate == gateDisks:
		reason = v1beta2.ReasonBlockErrors
	}

	state := "Some data may lack a replica: "
	if factor == 1 { // there are no other replicas
		state = "The stored data is not confirmed yet: "
	}
	return condition(metav1.ConditionFalse, reason, state+wait.Describe(pending))
}

// awaitAcceptance returns the wait for the databases that stay in doubt, with the evidence and the user's options.
func (m *Memory) awaitAcceptance(cluster *v1beta2.GarageCluster) wait.Wait {
	names := m.names((*member).inDoubt)
	restore := wait.Do("If objects are missing, put the newer databases back")
	var evidence string
	for _, n := range slices.Backward(m.members) {
		switch {
		case n.sample.unreferenced:
			evidence = fmt.Sprintf("no database refers to the file of block %.16s", n.UnknownBlock)
		case n.UnknownBlock != "":
			evidence = fmt.Sprintf("%s does not refer to its file of block %.16s", n.node.Name(), n.UnknownBlock)
			if n.sample.failure != nil {
				evidence += ", and the check cannot finish: " + n.sample.failure.Error()
			}
		case n.inDoubt() && n.sample.failure != nil:
			evidence = cmp.Or(evidence, "the block files cannot be checked: "+n.sample.failure.Error())
		}

		if n.Database == v1beta1.DatabaseIncomplete {
			restore = n.node.RepairRemedy("If objects are missing, repair each database, which can restore a snapshot")
		}
	}

	gate := gateSampled
	remedies := []wait.Remedy{restore}
	hasUnknownBlock := slices.ContainsFunc(m.members, func(n *member) bool { return n.UnknownBlock != "" })
	failed := slices.IndexFunc(m.members, (*member).failedCheck)
	if slices.ContainsFunc(m.members, (*member).lacksRows) {
		gate = gateAccepted
	} else if !hasUnknownBlock && failed >= 0 {
		remedies = scanner.Remedies(cluster, m.members[failed].node)
	}

	var stoppedScans []string
	for _, n := range m.members {
		if stopped := n.sample.stopped; n.failedCheck() && stopped.Blocks() {
			stoppedScans = append(stoppedScans, stopped.Cause)
			remedies = append(remedies, stopped.Remedies...)
		}
	}
	if len(stoppedScans) > 0 {
		evidence += ". " + msgfmt.Reasons(stoppedScans)
	}

	return gate.Closed(msgfmt.Because("the metadata database of "+msgfmt.Names(names)+" may be empty or rolled "+
		"back, and too few intact peers remain to refill it", evidence)).On(names...).With(remedies...).With(
		m.acceptance(cluster).Remedy("Otherwise accept the metadata, which allows block repairs and snapshots"))
}

// Discount marks the members of the object data whose replicas the statuses do not vouch for. If it cannot tell which
// members lack data, it marks the group as unknown.
func Discount(snap observe.Snapshot, data *redundancy.Group) {
	for i, member := range data.Members {
		if node, exists := snap.Nodes.Get(member.Name); exists && !node.External() {
			record := node.GarageNode.Status.Replication
			behind := !node.CaughtUp() || record.State != v1beta1.ReplicationVerified || record.BlockErrors > 0
			hasReadError := node.GarageNode.Status.Scrub.ReadError != ""
			data.Members[i].Serving = !member.Unavailable && node.CaughtUp()
			data.Members[i].Unavailable = member.Unavailable || behind || hasReadError
		}
	}

	verified := snap.Cluster.Status.Replication
	moved := verified.LayoutHash != placement(snap.Newest().Layout)
	unexplained := ptr.Deref(verified.Outdated, false) && len(data.Down()) == 0
	if verified.VerifiedAt != nil && (moved || unexplained) {
		data.Unknown = cmp.Or(data.Unknown, "the nodes have not confirmed that they have all replicas")
	}
}
