package lostnode

import (
	"cmp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/metadatarepair"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/verify"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Operation names a recovery in status.waits.
const Operation = "Recovery"

var (
	// gateDeclaration waits for the user to correct or withdraw a declaration of a loss that the operator has refused.
	gateDeclaration = wait.Gate{Name: "LossDeclarationValid", Reason: v1beta2.ReasonRecoveryBlocked}
	// gateConfirmed waits for the other members to confirm that a node which is declared lost is down.
	gateConfirmed = wait.Gate{Name: "LossConfirmed", Patience: 15 * time.Minute, Reason: v1beta2.ReasonRecoveryBlocked}
	// gateLastReplica waits for consent to release a deleted PVC in a cluster that does not guarantee another replica.
	gateLastReplica = wait.Gate{Name: "LastReplicaReleased", Reason: v1beta2.ReasonRecoveryBlocked}
	// gateOtherReplicas waits for the other nodes to be healthy and have their blocks before a deleted PVC is released.
	gateOtherReplicas = wait.Gate{
		Name: "OtherReplicasComplete", Patience: 30 * time.Minute, Reason: v1beta2.ReasonRecoveryBlocked,
	}
	// gateOthersCopied waits for the other nodes to finish copying data before a deleted PVC is released.
	gateOthersCopied = wait.Gate{
		Name: "OtherReplicasCopied", Patience: wait.Delegated, Reason: v1beta2.ReasonRecoveryBlocked,
	}
	// gateOutdatedPVCs waits for the user to delete the PVCs of a lost node, on which its replacement must not start.
	gateOutdatedPVCs = wait.Gate{Name: "LostPVCsDeleted", Reason: v1beta2.ReasonRecoveryBlocked}
	// gateMetadata waits for the user to restore a metadata volume, or to declare its node lost.
	gateMetadata = wait.Gate{Name: "MetadataVolumePresent", Reason: v1beta2.ReasonMetadataVolumeLost}
	// gateData waits for the user to restore a data volume, or to declare it lost.
	gateData = wait.Gate{Name: "DataVolumePresent", Reason: v1beta2.ReasonDataVolumeLost}
	// gateReachable waits for the user to bring back a node that has been down for ten minutes, or to declare it lost.
	gateReachable = wait.Gate{Name: "NodeReachable", Reason: v1beta2.ReasonNodeUnreachable}
	// gateRestart waits for a node to restart on an empty data volume.
	gateRestart = wait.Gate{
		Name: "DataVolumeReplaced", Patience: 15 * time.Minute, Reason: v1beta2.ReasonReplacingDataVolume,
	}
	// gateFenced waits for the process of a lost node to stop.
	gateFenced = wait.Gate{Name: "LostNodeStopped", Patience: wait.Brief, Reason: string(v1beta2.RecoveryFencing)}
	// gateRoleConsent waits for consent to remove the layout role of a lost node.
	gateRoleConsent = wait.Gate{Name: "LostRoleReleased", Reason: string(v1beta2.RecoveryWaitingForRoleRemoval)}
	// gateReplacement waits for the user to provide the node without which Garage cannot remove a lost one.
	gateReplacement = wait.Gate{Name: "ReplacementProvided", Reason: string(v1beta2.RecoveryWaitingForReplacement)}
	// gateJoining waits for the replacement of a lost node to start.
	gateJoining = wait.Gate{
		Name: "ReplacementStarted", Patience: wait.Startup, Reason: string(v1beta2.RecoveryWaitingForReplacement),
	}
	// gateRole waits for the layout change that removes the role of a lost node.
	gateRole = wait.Gate{
		Name: "LostRoleRemoved", Patience: wait.Delegated, Reason: string(v1beta2.RecoveryRemovingRole),
	}
	// gateSync waits for the remaining nodes to sync their metadata without a lost node.
	gateSync = wait.Gate{
		Name: "SyncedWithoutLostNode", Patience: wait.Measured, Reason: string(v1beta2.RecoverySettlingLayout),
	}
	// gateQuorum waits for a layout sync for which too few nodes may be left.
	gateQuorum = wait.Gate{
		Name: "QuorumWithoutLostNode", Patience: wait.Brief, Reason: string(v1beta2.RecoverySettlingLayout),
	}
	// gateDeleted waits for the user to delete the GarageNode of a lost node after its recovery.
	gateDeleted = wait.Gate{Name: "LostNodeDeleted", Reason: string(v1beta2.RecoveryCompleted)}
)

const withdrawRequest = "Withdraw the request"

// missingMarker is part of the error with which Garage exits if a known data directory is empty.
const missingMarker = "Could not find expected marker file"

// priority sorts a finding that waits for the user before one that only reports progress.
func priority(finding Finding) int {
	switch {
	case finding.Gate.Reason == v1beta2.ReasonRecoveryBlocked:
		return 0
	case finding.Gate.NeedsUser():
		return 1
	}
	return 2
}

// dataConsent returns the consent to replace the node's data volume.
func dataConsent(node observe.Node) consent.Consent {
	return consent.Consent{
		On:    node.GarageNode,
		Key:   v1beta2.AnnotationAcceptDataVolumeLoss,
		Token: string(observe.RecordedID(node.GarageNode)),
		Loss:  loss.Loss{loss.Whole("the blocks of node", node.Name())},
	}
}

// diagnose reports a suspected loss, with the command that acknowledges it.
func (d *decision) diagnose(node observe.Node) {
	id := observe.RecordedID(node.GarageNode)
	name := node.Name()
	d.reportAwaitedPVCs(node)
	if id == "" || observe.NeverInLayout(node.GarageNode.Status) || node.GarageNode.Status.DrainProof.NodeID != "" {
		return
	}

	_, responds := d.Processes.Verified(node).Get()
	metadata := d.metadataProblem(node)
	data := dataProblem(node)
	switch {
	case d.isNodeGone(node):
		d.reportNodeGone(node)
	case d.isCovered(node), d.isInMaintenance(node):
	case metadata != "" && responds:
		d.report(node, gateMetadata.Closed(metadata+", so the node cannot survive a restart").With(
			wait.Do("Back up the data unless the other nodes have a replica. Then delete Pod "+node.Pod.Name+
				" to replace it as a lost node", wait.Kubectl("delete", node.Pod)...).Discarding(observe.ReplicasOf(name)...)))
	case metadata != "":
		d.report(node, gateMetadata.Closed(metadata).With(d.replaceRemedy(node, ifMetadataIsLost)))
	case data != "":
		d.report(node, gateData.Closed(data).With(d.refillRemedy(node)))
	case node.Refusal.Blocks(): // nothing suggests a loss, and a replacement would be refused too
	case node.DeadHost.Blocks(): // its volumes are intact, and the status says how to free them
	case node.HostProblem() != "": // its volumes are intact, and the status names the field to change
	case d.isPoolPodStarting(node):
	case d.isUnreachable(id) && !metadatarepair.Wait(d.Snapshot, node, d.Now).Blocks():
		w := gateReachable.Closed(name + " has been down for ten minutes").With(node.Inspect())
		if node.LastCrash() != nil {
			w = w.With(node.RepairRemedy("If its metadata database is damaged, repair it"))
		}
		d.report(node, w.With(d.replaceRemedy(node, ifMetadataIsLost)))
	}
}

func (d *decision) metadataProblem(node observe.Node) string {
	if pvc, _ := deletedPVCs(node); pvc != "" {
		return "Metadata PVC " + pvc + " was deleted"
	}
	if process, responds := d.Processes.Of(node.Name()).Get(); responds &&
		process.ID != observe.RecordedID(node.GarageNode) {
		return node.Name() + " has lost its metadata volume and reports a different node ID"
	}
	return ""
}

func dataProblem(node observe.Node) string {
	if _, pvcs := deletedPVCs(node); len(pvcs) > 0 {
		return "Data PVC " + msgfmt.Names(pvcs) + " was deleted, so no new Pod can start"
	}
	if lacksDataMarker(node) {
		return "A data volume of " + node.Name() + " is empty or not mounted"
	}
	return ""
}

func lacksDataMarker(node observe.Node) bool {
	crash := node.LastCrash()
	return crash != nil && strings.Contains(crash.Message, missingMarker)
}

// refillRemedy returns the remedy for a lost data volume. It can discard blocks only if the other nodes may lack some.
func (d *decision) refillRemedy(node observe.Node) wait.Remedy {
	refill := dataConsent(node)
	if WhyLossPossible(d.Snapshot, node) == "" {
		refill.Loss = nil
	}
	return refill.Remedy("If the data is lost, the node can keep its identity and copy the blocks from the other replicas")
}

// crashesAfterRepair reports whether Garage fails on its new database. Running out of memory is no sign of damage.
func crashesAfterRepair(node observe.Node) bool {
	crash := node.LastCrash()
	return node.Repairing() && !node.StoppedForRepair() && crash != nil && crash.Reason != "OOMKilled"
}

// remediesAfterRepair returns what is left to try, with the least loss first. The restored snapshot can be damaged,
// and so can a file that no repair replaces, such as the node's key.
func (d *decision) remediesAfterRepair(node observe.Node) (remedies []wait.Remedy) {
	if node.GarageNode.Status.Repair.Snapshot != "" {
		remedies = []wait.Remedy{
			node.CancelRepair("The snapshot may be damaged too. To try an older snapshot, first cancel this repair"),
			node.RepairRemedy("Once it has ended, request another"),
		}
	}
	return append(remedies, d.replaceRemedy(node, ifMetadataIsLost))
}

// The conditions under which a user replaces a node.
const (
	ifNodeStaysAway  = "the Node will not return"
	ifMetadataIsLost = "its metadata cannot be restored"
	ifLost           = "the node is lost"
)

// replaceRemedy returns the one command that replaces the node, or explains why the operator would refuse it.
func (d *decision) replaceRemedy(node observe.Node, condition string) wait.Remedy {
	if len(d.witnesses) == 0 {
		return wait.Do("No other member is running. Restore the volumes, or restore a backup into a new GarageCluster")
	}
	if seenUp(d.Snapshot, node) { // the declaration would be refused
		return wait.Do("Garage still reports it as up. It can be replaced as a lost node once its old process has " +
			"stopped, which Garage can take 90 seconds to notice")
	}

	risk := "Some data may exist only on " + node.Name() + ", because "
	text := "If " + condition + ", replace " + node.Name()
	if why := whyUnsafe(d.Snapshot, node); why != "" {
		text = risk + why + ". Only if that cannot be resolved, and " + condition + ", replace it"
	} else if why := whyBehind(d.Snapshot, node); why != "" {
		text = risk + why + ". " + text
	}

	remedy := observe.DeclareLost(text, d.Cluster.Namespace, node.Name(), observe.RecordedID(node.GarageNode))
	remedy.Loss = OnlyOn(d.Snapshot, node)
	return remedy
}

func awaitPVCDeletion(node observe.Node) wait.Wait {
	pvcs := node.OutdatedPVCs()
	command := slices.Concat([]string{"kubectl", "delete", "pvc"}, pvcs, []string{"-n", node.GarageNode.Namespace})
	release := wait.Do("They may have the only replica of some data, so set persistentVolumeReclaimPolicy of their "+
		"PersistentVolumes to Retain. Then release them", command...).Discarding(node.Release(pvcs...).Loss...)
	return gateOutdatedPVCs.Closedf(
		"%s does not start on the volumes of a lost node, because deleted objects would reappear", node.Name()).With(release)
}

// awaitPhase returns what a lost node's phase waits for. node is the zero value if its GarageNode no longer exists.
func (d *decision) awaitPhase(lost v1beta2.LostNode, phase v1beta2.RecoveryPhase, node observe.Node) wait.Wait {
	name := "lost node " + lost.GarageNodeName
	switch phase {
	case v1beta2.RecoveryFencing:
		return d.awaitFencing(name, node)
	case v1beta2.RecoveryWaitingForRoleRemoval:
		const text = "Replace it with the Garage CLI, or request its removal"
		w := gateRoleConsent.Closed("The layout still has a role for " + name + ", so no node can join")
		if node.GarageNode == nil {
			return w.With(d.removeRole(text, adminapi.NodeID(lost.NodeID)))
		}
		return w.With(consent.Consent{
			On:    node.GarageNode,
			Key:   v1beta2.AnnotationRemoveLostRole,
			Token: lost.NodeID,
			Loss:  observe.ReplicasOf(node.Name()),
		}.Remedy(text))
	case v1beta2.RecoveryWaitingForReplacement:
		return d.awaitReplacement(lost, node)
	case v1beta2.RecoveryRemovingRole:
		return gateRole.Closed("Removing the role of " + name)
	case v1beta2.RecoverySettlingLayout:
		return d.awaitLayoutSync(name)
	case v1beta2.RecoveryResyncing:
		return d.awaitResync(name)
	default:
		return gateDeleted.Closed("The replicas of " + name + " are restored, except for any data that only it stored").
			With(wait.Do("Delete it", wait.Kubectl("delete", node.GarageNode)...))
	}
}

// awaitReplacement returns the wait for the new node without which Garage cannot remove the lost one.
func (d *decision) awaitReplacement(lost v1beta2.LostNode, node observe.Node) wait.Wait {
	cause := "Garage needs a replacement before it can remove lost node " + lost.GarageNodeName
	joining := slices.ContainsFunc(d.WithoutLost().WithoutGateways().Nodes, func(other observe.Node) bool {
		return observe.NeverInLayout(other.GarageNode.Status)
	})

	if node.GarageNode == nil || node.GarageNode.DeletionTimestamp != nil {
		w := gateJoining.Closed(cause + ". The recovery continues when a new node is running").With(
			wait.Do("Add a node, or check the Pod, zone and capacity of the new one"))
		survivors := layout.StorageNodes(d.Newest().Layout.Roles) - 1
		if d.AwaitsSuccessor(lost) && survivors >= int(render.Factor(d.Cluster)) {
			w = w.With(d.removeRole("Or restore its replicas on the remaining nodes", adminapi.NodeID(lost.NodeID)))
		}
		return w
	}

	gate := gateReplacement
	if joining {
		gate = gateJoining
	}
	return gate.Closed(cause).With(wait.Do("Add a node, or delete this one to recreate it on empty disks",
		wait.Kubectl("delete", node.GarageNode)...))
}

// removalDelay is how long a working kubelet may take to remove a Pod after the end of its grace period.
const removalDelay = 45 * time.Second

// isOverdue reports whether a deleted Pod should be gone by now. The kubelet reports that a Pod has terminated by
// deleting it again without a grace period, which moves its deadline, so such a Pod does not count.
func isOverdue(pod *corev1.Pod, now time.Time) bool {
	if pod == nil || pod.DeletionTimestamp == nil {
		return false
	}
	hasGracePeriod := pod.DeletionGracePeriodSeconds == nil || *pod.DeletionGracePeriodSeconds > 0
	return hasGracePeriod && now.Sub(pod.DeletionTimestamp.Time) > removalDelay
}

// awaitFencing returns the wait for the process of a lost node to stop.
func (d *decision) awaitFencing(name string, node observe.Node) wait.Wait {
	pod := node.Pod
	switch {
	case isOverdue(pod, d.Now):
		remove := wait.Kubectl("delete", pod, "--force")
		if pod.Status.Phase == corev1.PodFailed || pod.Status.Phase == corev1.PodSucceeded {
			return gateFenced.Closedf("The Pod of %s has stopped, but the kubelet has not removed it", name).With(
				wait.Do("If this persists, remove the Pod", remove...))
		}
		return gateFenced.Closedf("The Pod of %s has not terminated", name).With(
			wait.Do("Make sure that Kubernetes node "+pod.Spec.NodeName+" is powered off, and then remove the Pod", remove...))
	case pod != nil:
		return gateFenced.Closed("Waiting for Pod " + pod.Name + " of " + name + " to be deleted").With(node.Inspect())
	case node.Workload != nil || len(d.witnesses) == 0:
		return gateFenced.Closed("Stopping " + name).With(wait.Do("Make sure that another member runs to confirm it"))
	}

	return gateFenced.Closed("Garage is connected to " + name).With(
		wait.Do("Stop its process and erase its disks, or deleted objects can reappear").
			Discarding(loss.Whole("the disks of", name)))
}

// awaitLayoutSync offers to end a layout transition that may never reach quorum.
func (d *decision) awaitLayoutSync(name string) wait.Wait {
	cause := "Waiting for the layout to sync without " + name
	missing := int32(0)
	for _, lost := range d.Cluster.Status.LostNodes {
		if d.isTracked(adminapi.NodeID(lost.NodeID)) {
			missing++
		}
	}

	largestMinority := (render.Factor(d.Cluster) - 1) / 2
	blocked := missing > largestMinority ||
		d.anyWitness(func(p observe.Process) bool { return lacksBucketQuorum(p.History, uint64(missing)) })
	isVersionKnown := d.Layout.Version != 0
	switch {
	case isVersionKnown && blocked:
		return gateQuorum.Closed(cause + ". Too few replicas may remain for a quorum").With(observe.SkipDeadNodes(
			"Continue with them, and lose any data that they lack", d.Cluster, d.Layout.Version))
	case isVersionKnown && len(d.BlockedOffloads) > 0:
		return d.awaitOffload(name)
	}
	return gateSync.Closed(cause)
}

// lacksBucketQuorum reports whether an old layout version may have too few nodes left to sync buckets and keys. Garage
// requires a majority of the largest active version in each active version, but at most the size of the smallest.
func lacksBucketQuorum(history adminapi.LayoutHistory, missing uint64) bool {
	var sizes []uint64 // the current version comes first
	for _, version := range history.Versions {
		if version.Status != adminapi.Historical {
			sizes = append(sizes, version.StorageNodes+version.GatewayNodes)
		}
	}

	if len(sizes) <= 1 {
		return false
	}

	majorityOfLargest := slices.Max(sizes)/2 + 1
	quorum := min(majorityOfLargest, slices.Min(sizes))
	smallestOld := slices.Min(sizes[1:])
	return smallestOld < missing+quorum
}

func (d *decision) awaitResync(name string) wait.Wait {
	w, _ := d.Rebuild.Get()
	w.Gate = cmp.Or(w.Gate, verify.GateRepairs)
	w.Cause = msgfmt.Because("Restoring the replicas of "+name, w.Cause)
	return w
}

func awaitRestart(node observe.Node) wait.Wait {
	for i := range node.TaskPods {
		pod := &node.TaskPods[i]
		if problem := pods.TaskProblem(pod, render.TaskResetDataLayout); problem != "" {
			return gateRestart.Closedf("Pod %s cannot prepare the data volume: %s", pod.Name, problem).With(
				wait.Do("Delete that Pod to retry, or replace "+node.Name()+" as a lost node", wait.Kubectl("delete", pod)...))
		}
	}
	return gateRestart.Closedf("Waiting for %s to restart on an empty data volume, which can take five minutes",
		node.Name()).With(node.Inspect())
}
