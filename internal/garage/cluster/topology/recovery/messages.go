package recovery

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
)

// missingMarker is part of the error with which Garage exits if a known data directory is empty.
const missingMarker = "Could not find expected marker file"

// priority sorts a finding that waits for the user before one that only reports progress.
func priority(finding Finding) int {
	switch {
	case finding.Reason == v1beta2.ReasonRecoveryBlocked:
		return 0
	case strings.Contains(finding.Message, "kubectl "):
		return 1
	}
	return 2
}

func (d *decision) kubectl(format string, args ...any) string {
	return "kubectl -n " + d.Cluster.Namespace + " " + fmt.Sprintf(format, args...)
}

// diagnose reports a suspected loss, with the command that acknowledges it.
func (d *decision) diagnose(node observe.Node) {
	id, name := observe.Recorded(node.GarageNode), node.Name()
	if id == "" || observe.NeverInLayout(node.GarageNode.Status) || node.GarageNode.Status.DrainProof.NodeID != "" {
		return
	}
	_, responds := d.Processes.Verified(node).Get()
	switch metadata, data := d.metadataProblem(node), dataProblem(node); {
	case metadata != "" && responds:
		d.report(node, v1beta2.ReasonMetadataVolumeLost, metadata+", so the node cannot survive a restart. Back up the "+
			"data unless the other nodes have a replica. Then delete Pod "+node.Pod.Name+" to replace it as a lost node.")
	case metadata != "":
		d.report(node, v1beta2.ReasonMetadataVolumeLost, metadata+". "+d.replaceAdvice(node))
	case data != "":
		d.report(node, v1beta2.ReasonDataVolumeLost, data+". If the data is lost, the node can keep its identity and "+
			"copy the blocks from the other replicas: "+
			d.kubectl("annotate garagenode %s %s=%s", name, v1beta2.AnnotationAcknowledgeLostData, id))
	case d.isUnreachable(id):
		d.report(node, v1beta2.ReasonNodeUnreachable, name+" has been down for ten minutes. "+d.replaceAdvice(node))
	}
}

func (d *decision) metadataProblem(node observe.Node) string {
	if pvc, _ := deletedPVCs(node); pvc != "" {
		return "Metadata PVC " + pvc + " was deleted"
	}
	if process, responds := d.Processes.Of(node.Name()).Get(); responds &&
		process.ID != observe.Recorded(node.GarageNode) {
		return node.Name() + " has lost its metadata volume and reports a different node ID"
	}
	return ""
}

func dataProblem(node observe.Node) string {
	if _, pvcs := deletedPVCs(node); len(pvcs) > 0 {
		return "Data PVC " + msgfmt.Names(pvcs) + " was deleted, so no new Pod can start"
	}
	if crash := lastCrash(node); crash != nil && strings.Contains(crash.Message, missingMarker) {
		return "A data volume of " + node.Name() + " is empty or not mounted"
	}
	return ""
}

func (d *decision) replaceAdvice(node observe.Node) string {
	if len(d.witnesses) == 0 {
		return "No other member is running. Restore the volumes, or restore a backup into a new GarageCluster."
	}
	if seenUp(d.Snapshot, node) { // the declaration would be refused
		return "Garage still reports it as up. It can be replaced as a lost node once its old process has stopped, " +
			"which Garage can take 90 seconds to notice."
	}
	return "If its metadata cannot be restored, replace the node, which cannot be undone: " +
		observe.DeclareLostCommand(d.Cluster.Namespace, node.Name(), observe.Recorded(node.GarageNode))
}

func (d *decision) outdatedPVCsMessage(node observe.Node) string {
	return node.Name() + " does not start on the volumes of a lost node, because deleted objects would reappear. " +
		"They may have the only replica of some data, so set persistentVolumeReclaimPolicy of their PersistentVolumes " +
		"to Retain. Then release them: " + d.kubectl("delete pvc %s", strings.Join(node.OutdatedPVCs(), " "))
}

// progressMessage describes a lost node's phase. node is the zero value if its GarageNode no longer exists.
func (d *decision) progressMessage(lost v1beta2.LostNode, phase v1beta2.RecoveryPhase, node observe.Node) string {
	name := "lost node " + lost.GarageNodeName
	switch phase {
	case v1beta2.RecoveryFencing:
		return d.fencingMessage(name, node)
	case v1beta2.RecoveryWaitingForRoleRemoval:
		message := "The layout still has a role for " + name + ", so no node can join. Replace it with the Garage CLI"
		if node.GarageNode == nil {
			return message + ", or request its removal: " + d.removeRoleCommand(adminapi.NodeID(lost.NodeID))
		}
		return message + ", or request its removal: " + d.kubectl("annotate garagenode %s --overwrite %s=%s",
			node.Name(), v1beta2.AnnotationRemoveLostRole, lost.NodeID)
	case v1beta2.RecoveryWaitingForReplacement:
		message := "Garage needs a replacement before it can remove " + name + ". "
		if node.GarageNode == nil {
			return message + "The recovery continues when a new node is running."
		}
		return message + "Add a node, or delete this one to recreate it on empty disks: " +
			d.kubectl("delete garagenode %s", node.Name())
	case v1beta2.RecoveryRemovingRole:
		return "Removing the role of " + name + ". If this persists, see condition StorageTopologyReady."
	case v1beta2.RecoverySettlingLayout:
		return "Waiting for the layout to sync without " + name + "." + d.missingQuorumAdvice()
	case v1beta2.RecoveryResyncing:
		return d.resyncMessage(name)
	default:
		return "The replicas of " + name + " are restored, except for any data that only it stored. Delete it: " +
			d.kubectl("delete garagenode %s", node.Name())
	}
}

func (d *decision) fencingMessage(name string, node observe.Node) string {
	switch pod := node.Pod; {
	// The kubelet reports that a Pod has terminated by deleting it without a grace period, which moves its deadline.
	case pod != nil && pod.DeletionTimestamp != nil && d.Now.After(pod.DeletionTimestamp.Time) &&
		ptr.Deref(pod.DeletionGracePeriodSeconds, 1) > 0:
		remove := d.kubectl("delete pod %s --force", pod.Name)
		if pod.Status.Phase == corev1.PodFailed || pod.Status.Phase == corev1.PodSucceeded {
			return fmt.Sprintf("The Pod of %s has stopped, but the kubelet has not removed it. If this persists: %s",
				name, remove)
		}
		return fmt.Sprintf("The Pod of %s has not terminated. Make sure that Kubernetes node %s is powered off, and then "+
			"remove the Pod: %s", name, pod.Spec.NodeName, remove)
	case pod != nil:
		return "Waiting for Pod " + pod.Name + " of " + name + " to be deleted."
	case node.Workload != nil || len(d.witnesses) == 0:
		return "Stopping " + name + "."
	}
	return "Garage is connected to " + name + ". Stop its process and erase its disks, or deleted objects can reappear."
}

// missingQuorumAdvice returns the command that ends a layout transition which may never reach quorum, or "".
func (d *decision) missingQuorumAdvice() string {
	missing := int32(0)
	for _, lost := range d.Cluster.Status.LostNodes {
		if d.isTracked(adminapi.NodeID(lost.NodeID)) {
			missing++
		}
	}
	blocked := missing > (render.Factor(d.Cluster)-1)/2 ||
		d.anyWitness(func(p observe.Process) bool { return lacksBucketQuorum(p.History, uint64(missing)) })
	if !blocked || d.Layout.Version == 0 {
		return ""
	}
	return " Too few replicas may remain for a quorum. To continue with them, and lose any data that they lack: " +
		d.kubectl("annotate garagecluster %s %s=true %s=%d", d.Cluster.Name, v1beta2.AnnotationSkipDeadNodes,
			v1beta2.AnnotationAllowMissingData, d.Layout.Version)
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
	return len(sizes) > 1 && slices.Min(sizes[1:]) < missing+min(slices.Max(sizes)/2+1, slices.Min(sizes))
}

func (d *decision) resyncMessage(name string) string {
	waitingFor, _ := d.Rebuild.Get()
	return msgfmt.Because("Restoring the replicas of "+name, waitingFor) + "."
}

func restartMessage(node observe.Node) string {
	for i := range node.TaskPods {
		pod := &node.TaskPods[i]
		if problem := pods.TaskProblem(pod, render.TaskResetDataLayout); problem != "" {
			return fmt.Sprintf("Pod %s cannot prepare the data volume: %s. Delete that Pod to retry, or replace %s as a "+
				"lost node.", pod.Name, problem, node.Name())
		}
	}
	return "Waiting for " + node.Name() + " to restart on an empty data volume, which can take five minutes."
}
