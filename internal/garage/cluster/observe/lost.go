package observe

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// LostRecord returns the persisted record of a lost node ID, and whether there is one.
func LostRecord(cluster *v1beta2.GarageCluster, id adminapi.NodeID) (v1beta2.LostNode, bool) {
	return lists.Lookup(cluster.Status.LostNodes, func(lost v1beta2.LostNode) bool { return lost.NodeID == string(id) })
}

// IsLost reports whether the operator has accepted that the node is permanently lost.
func (s Snapshot) IsLost(node Node) bool {
	_, lost := LostRecord(s.Cluster, RecordedID(node.GarageNode))
	return lost
}

// LossOf returns the consents that together declare a GarageNode lost.
func LossOf(node client.Object, id adminapi.NodeID) []consent.Consent {
	return []consent.Consent{
		{On: node, Key: v1beta2.AnnotationDrain, Token: consent.True},
		{On: node, Key: v1beta2.AnnotationAcknowledgeLostSource, Token: string(id), Loss: ReplicasOf(node.GetName())},
		{On: node, Key: v1beta2.AnnotationRemoveLostRole, Token: string(id)},
	}
}

// DeclareLost returns the remedy of replacing a lost node. Without the plugin, that begins with the consents of LossOf.
func DeclareLost(text, namespace, name string, id adminapi.NodeID) wait.Remedy {
	all := LossOf(consent.Object(v1beta1.KindGarageNode, namespace, name, nil), id)
	return all[0].Remedy(text, all[1:]...).ByPlugin("replace", name, "--lost", "-n", namespace)
}

// CancelByPlugin gives the plugin's command to a remedy that withdraws the node's cycle or drain. The plugin refuses
// that for a node which the spec no longer includes.
func (n Node) CancelByPlugin(cluster *v1beta2.GarageCluster, remedy wait.Remedy) wait.Remedy {
	switch {
	case IsSurplus(cluster, n.GarageNode):
		return remedy
	case n.CycleRequested() || n.GarageNode.Status.CyclePhase != "":
		return remedy.ByPlugin("replace", n.Name(), "-n", n.GarageNode.Namespace, "--cancel")
	}
	return remedy.ByPlugin("drain", n.Name(), "-n", n.GarageNode.Namespace, "--cancel")
}

// MinTolerantFactor is the lowest replication factor at which a partition keeps its quorum without one node.
const MinTolerantFactor = 3

// AwaitsSuccessor reports whether a lost node keeps its role until the GarageNode that replaces it can take over, so
// that the data moves only once. The remove-lost-role annotation on the GarageCluster ends that wait.
func (s Snapshot) AwaitsSuccessor(lost v1beta2.LostNode) bool {
	if render.Factor(s.Cluster) < MinTolerantFactor {
		return false // writes fail until the role is removed
	}

	ordinal, _, generated := render.Slot(s.Cluster.Name, lost.GarageNodeName)
	wanted := generated && ordinal < int(render.Replicas(s.Cluster))
	waived := strings.EqualFold(consent.Value(s.Cluster, v1beta2.AnnotationRemoveLostRole), lost.NodeID)
	hasJoined := slices.ContainsFunc(s.WithoutLost().Nodes, func(node Node) bool { // as during a cycle
		other, hasOrdinal := render.Ordinal(node.GarageNode)
		return hasOrdinal && other == ordinal && s.StoresData(node)
	})
	return ptr.Deref(lost.Replace, false) && wanted && !waived && !hasJoined
}

// WithoutLost returns the snapshot as if the lost nodes had been deleted.
func (s Snapshot) WithoutLost() Snapshot {
	if len(s.Cluster.Status.LostNodes) > 0 {
		s.Nodes = slices.DeleteFunc(slices.Clone(s.Nodes), s.IsLost)
	}
	return s
}

// PendingLostNode returns the name of a lost node whose replicas are not restored yet, or "".
func (s Snapshot) PendingLostNode() string {
	for _, lost := range s.Cluster.Status.LostNodes {
		if lost.Step != v1beta2.RecoveryCompleted {
			return lost.GarageNodeName
		}
	}
	return ""
}

// RecoveringNode is like PendingLostNode, but also includes repairs, lost data volumes and losses that are not
// accepted yet.
func (s Snapshot) RecoveringNode() string {
	for _, node := range s.WithoutLost().WithoutGateways().Nodes {
		if node.Recovering() {
			return node.Name()
		}
	}
	return s.PendingLostNode()
}

// Recovering reports whether the node or its data volume is declared lost, or its metadata is being repaired.
func (n Node) Recovering() bool {
	return n.Confirms(v1beta2.AnnotationAcknowledgeLostSource) || n.Confirms(v1beta2.AnnotationAcceptDataVolumeLoss) ||
		n.Repairing()
}

// ExclusiveTask returns the node's Pod that runs the task, and its phase, if the node stays stopped while that writes
// to its volumes. Otherwise it returns nil and "". The host paths of a pool member can always be mounted twice.
func (n Node) ExclusiveTask(task string) (*corev1.Pod, corev1.PodPhase) {
	pod := lists.Find(slices.Concat(n.TaskPods, n.KeyPods), func(pod corev1.Pod) bool {
		return pod.Annotations[v1beta2.AnnotationDiskTask] == task
	})
	if pod == nil || n.GarageNode.InPool() {
		return nil, ""
	}
	return pod, cmp.Or(pods.TaskPhase(pod, task), corev1.PodPending)
}

// AwaitsTask reports whether the node must stay stopped, so that the task can mount its volumes.
func (n Node) AwaitsTask(task string) bool {
	_, phase := n.ExclusiveTask(task)
	return phase == corev1.PodPending || phase == corev1.PodRunning
}

// Confirms reports whether the GarageNode has the annotation with its own node ID as the value.
func (n Node) Confirms(annotation string) bool {
	id := RecordedID(n.GarageNode)
	return id != "" && strings.EqualFold(consent.Value(n.GarageNode, annotation), string(id))
}

// LossTarget returns the value of the allow-missing-data annotation that lets the node be deleted without a drain: its
// node ID or, if it has none, the UID of the GarageNode. Neither can name a later node.
func LossTarget(node *v1beta1.GarageNode) string {
	return cmp.Or(node.Status.NodeID, strings.ToLower(node.Spec.NodeID), string(node.UID))
}

// AllowsMissingData reports whether the allow-missing-data annotation names the node.
func AllowsMissingData(node *v1beta1.GarageNode) bool {
	value := consent.Value(node, v1beta2.AnnotationAllowMissingData)
	return value != "" && strings.EqualFold(value, LossTarget(node))
}

// Abandon returns the consent to delete the node without a drain.
func (n Node) Abandon() consent.Consent {
	return consent.Consent{
		On:    n.GarageNode,
		Key:   v1beta2.AnnotationAllowMissingData,
		Token: LossTarget(n.GarageNode),
		Loss:  ReplicasOf(n.Name()),
	}
}

// Release returns the consent to release the node's deleted PVCs, which names them by UID.
func (n Node) Release(pvcs ...string) consent.Consent {
	release := consent.Consent{On: n.GarageNode, Key: v1beta2.AnnotationAllowMissingData, List: true}
	var uids []string
	for _, name := range pvcs {
		uids = append(uids, string(n.PVC(name).UID))
		release.Loss = append(release.Loss, loss.Unknown("PVC", name, "block replica"))
	}
	release.Token = strings.Join(uids, ",")
	return release
}

// SkipDeadNodes returns the remedy that ends a layout sync without the nodes that are down. Unless version is 0, the
// remedy also allows missing data in that layout version, so that the sync can end without a quorum.
func SkipDeadNodes(text string, cluster *v1beta2.GarageCluster, version uint64) wait.Remedy {
	skip := consent.Consent{
		On:    cluster,
		Key:   v1beta2.AnnotationSkipDeadNodes,
		Token: consent.True,
		Loss:  loss.Loss{loss.Whole("data", "that only the skipped nodes have")},
	}
	if version == 0 {
		return skip.Remedy(text)
	}
	return skip.Remedy(text, consent.Consent{Key: v1beta2.AnnotationAllowMissingData, Token: fmt.Sprint(version)})
}

// ReplicasOf returns what a cluster loses with a node that was not drained. Garage cannot count that for a node that is
// down, or tell which replicas were the last ones.
func ReplicasOf(node string) loss.Loss {
	return loss.Loss{loss.Unknown("node", node, "object replica")}
}

// OutdatedPVCs returns the names of the node's PVCs that a lost node has used.
func (n Node) OutdatedPVCs() []string {
	var names []string
	for _, pvc := range n.ManagedPVCs() {
		if pvc.Annotations[v1beta2.AnnotationLostNodeID] != "" {
			names = append(names, pvc.Name)
		}
	}
	return names
}

// MarkOutdated annotates the PVC of a lost node, so that no node starts on it and no GarageCluster adopts it.
func MarkOutdated(pvc *corev1.PersistentVolumeClaim, id adminapi.NodeID) {
	metav1.SetMetaDataAnnotation(&pvc.ObjectMeta, v1beta2.AnnotationLostNodeID, string(id))
	delete(pvc.Annotations, v1beta2.AnnotationClusterUID)
}
