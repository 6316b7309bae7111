// Package observe reads a GarageCluster's nodes from the Kubernetes API and queries each node's Admin API. The result
// is the Snapshot on which every step of a reconcile decides.
package observe

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/diskscan"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/metadatadir"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/volumecheck"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/backing"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// A Node is a GarageNode and its Kubernetes objects. A nil field means that the object does not exist.
type Node struct {
	// GarageNode is never nil.
	GarageNode *v1beta1.GarageNode
	Workload   backing.Workload
	Pod        *corev1.Pod
	// Relayed is true for a node that is queried through another: a management handle's node, or a remote site's.
	Relayed bool
	// Refusal is closed if the API server refuses the node's Pod. ExplainPods sets it.
	Refusal wait.Wait
	// DeadHost is closed if the node could start elsewhere, but its Pod is on a Kubernetes Node that is down.
	// ExplainPods sets it.
	DeadHost wait.Wait
	// S3Closed is true if Garage runs, but has closed its S3 port for good. Admin.FindClosedS3Ports sets it.
	S3Closed bool
	// ScanPods are the disk-scan Pods that a drain created for this node.
	ScanPods []corev1.Pod
	// TaskPods are the short-lived Pods that a recovery created for this node.
	TaskPods []corev1.Pod
	// RepairPods run the tasks of a metadata repair.
	RepairPods []corev1.Pod
	// KeyPods flush or discard the key of a new node.
	KeyPods []corev1.Pod
	// CheckPods examine the node's existing volumes before its first start.
	CheckPods []corev1.Pod
	// SamplePods list a sample of the node's block files.
	SamplePods []corev1.Pod
	// PVCs are the PVCs that carry this node's label, sorted by name.
	PVCs []corev1.PersistentVolumeClaim
	// AwaitedPVCs names each existingClaim that was deleted while the node was scaled to zero, and has no adopted
	// successor. workload.FindAwaitedPVCs sets it.
	AwaitedPVCs []string
}

// Name returns the name of the GarageNode.
func (n Node) Name() string { return n.GarageNode.Name }

// External reports whether the Garage process runs outside the operator's control.
func (n Node) External() bool { return n.GarageNode.Spec.External != nil }

// Gateway reports whether the node stores no objects.
func (n Node) Gateway() bool { return n.GarageNode.IsGateway() }

// RecoveryID returns the node ID that a pool member had before its GarageNode was recreated, or "".
func (n Node) RecoveryID() string {
	if !n.GarageNode.InPool() {
		return ""
	}
	return n.GarageNode.Annotations[v1beta2.AnnotationRecoveryNodeID]
}

// IsSuspended reports whether the user has suspended changes to the node.
func (n Node) IsSuspended() bool { return n.GarageNode.Spec.Maintenance.IsSuspended() }

// WhySuspended returns an explanation if the user has suspended the node, and "" otherwise.
func (n Node) WhySuspended() string {
	if !n.IsSuspended() {
		return ""
	}
	return "spec.maintenance.suspended of GarageNode " + n.Name() + " is true"
}

// DrainRequested reports whether the node is a storage node with the drain annotation.
func (n Node) DrainRequested() bool {
	return !n.Gateway() && strings.EqualFold(n.GarageNode.Annotations[v1beta2.AnnotationDrain], "true")
}

// CycleRequested reports whether the GarageNode has the cycle annotation.
func (n Node) CycleRequested() bool {
	return strings.EqualFold(n.GarageNode.Annotations[v1beta2.AnnotationCycle], "true")
}

// CycleSource returns the node that this one was created to replace, if that still exists.
func (n Node) CycleSource(nodes Nodes) (Node, bool) {
	link := n.GarageNode.Labels[v1beta2.LabelCycleSibling]
	if link == "" {
		return Node{}, false
	}
	return lists.Lookup(nodes, func(other Node) bool { return string(other.GarageNode.UID) == link })
}

// Ready reports whether the Pod is ready and not terminating.
func (n Node) Ready() bool {
	return n.Pod != nil && n.Pod.DeletionTimestamp == nil && pods.Ready(n.Pod)
}

// Serves reports whether the node's Pod is an endpoint of an S3 Service.
func (n Node) Serves() bool { return n.Ready() && n.Pod.Labels[v1beta2.LabelS3Member] == "true" }

// Inspect returns the remedy of finding out why the node does not run.
func (n Node) Inspect() wait.Remedy {
	if n.Pod != nil {
		return wait.InspectPod(n.Pod.Namespace, n.Pod.Name)
	}
	return wait.Do("Check the state and events of "+n.Name(), wait.Kubectl("describe", n.GarageNode)...)
}

// Unscheduled reports whether the node has no recorded ID and no scheduled Pod.
func (n Node) Unscheduled() bool {
	return RecordedID(n.GarageNode) == "" && (n.Pod == nil || n.Pod.Spec.NodeName == "")
}

// Address returns the Pod's IP address, or "" if it has none.
func (n Node) Address() string {
	if n.Pod == nil {
		return ""
	}
	return n.Pod.Status.PodIP
}

// Restarts returns the restart count of the Garage container.
func (n Node) Restarts() int32 {
	if garage := pods.Container(n.Pod, render.ContainerGarage); garage != nil {
		return garage.RestartCount
	}
	return 0
}

func (n Node) started() time.Time {
	if garage := pods.Container(n.Pod, render.ContainerGarage); garage != nil && garage.State.Running != nil {
		return garage.State.Running.StartedAt.Time
	}
	return time.Time{}
}

// PVC returns the node's PVC with the given name, or nil.
func (n Node) PVC(name string) *corev1.PersistentVolumeClaim {
	at := slices.IndexFunc(n.PVCs, func(claim corev1.PersistentVolumeClaim) bool { return claim.Name == name })
	if at < 0 {
		return nil
	}
	return &n.PVCs[at]
}

// ManagedPVCs returns the node's PVCs, except for those that the user supplied with existingClaim.
func (n Node) ManagedPVCs() []corev1.PersistentVolumeClaim {
	names := render.ManagedPVCNames(n.GarageNode)
	return slices.DeleteFunc(slices.Clone(n.PVCs), func(claim corev1.PersistentVolumeClaim) bool {
		return !slices.Contains(names, claim.Name)
	})
}

// PendingDisks returns the disks that were added to a started node, and with which Garage has not started yet.
func (n Node) PendingDisks() []render.PVC {
	if n.Workload == nil || n.GarageNode.Status.NodeID == "" {
		return nil
	}

	claims, _ := render.PVCs(n.GarageNode) // the names are valid even if other settings are not
	return lists.Filter(claims, func(claim render.PVC) bool {
		if !claim.IsAdditional() || n.StartedWith(claim) {
			return false
		}
		if n.isNew(claim) {
			return true
		}
		pod := n.Pod
		if pod == nil {
			pod = &corev1.Pod{Spec: n.Workload.Template().Spec}
		}
		return !mounts(pod, claim)
	})
}

// isNew reports whether no earlier Pod of the node has used the disk.
func (n Node) isNew(claim render.PVC) bool {
	if claim.Existing {
		return slices.Contains(n.GarageNode.Status.PendingDataPaths, claim.Mount)
	}
	if pvc := n.PVC(claim.Name); pvc != nil {
		return pvc.Annotations[v1beta2.AnnotationDiskSettings] == ""
	}
	return n.Pod != nil
}

// StartedWith reports whether the Garage container of the current Pod has ever run with the disk.
func (n Node) StartedWith(claim render.PVC) bool {
	garage := pods.Container(n.Pod, render.ContainerGarage)
	if garage == nil || !mounts(n.Pod, claim) {
		return false
	}
	ranBefore := garage.LastTerminationState.Terminated != nil || garage.RestartCount > 0
	return garage.State.Waiting == nil || ranBefore
}

func mounts(pod *corev1.Pod, claim render.PVC) bool {
	all := podspec.Container(pod.Spec.Containers, render.ContainerGarage).VolumeMounts
	return slices.ContainsFunc(all, func(mount corev1.VolumeMount) bool { return mount.MountPath == claim.Mount })
}

// AddsDisk reports whether one of the PendingDisks will raise the node's capacity.
func (n Node) AddsDisk() bool {
	return slices.ContainsFunc(n.PendingDisks(), func(disk render.PVC) bool { return !disk.ReadOnly })
}

// Nodes is a list of nodes, sorted by name.
type Nodes []Node

// Get returns the node with the given name and whether it exists.
func (n Nodes) Get(name string) (Node, bool) {
	return lists.Lookup(n, func(node Node) bool { return node.Name() == name })
}

// WithID returns the first node with the given recorded ID and whether one exists.
func (n Nodes) WithID(id adminapi.NodeID) (Node, bool) {
	return lists.Lookup(n, func(node Node) bool { return RecordedID(node.GarageNode) == id })
}

// Read returns the GarageNodes that reference the cluster, with their workloads, Pods and PVCs. It lists each kind
// once, however many nodes there are.
func Read(
	ctx context.Context, reader client.Reader, workloads backing.Backing, cluster *v1beta2.GarageCluster,
) (Nodes, error) {
	var (
		podList corev1.PodList
		pvcs    corev1.PersistentVolumeClaimList
	)

	garageNodes, err := ListGarageNodes(ctx, reader, cluster)
	if err != nil {
		return nil, err
	}

	inventory, err := workloads.List(ctx, reader, cluster)
	if err != nil {
		return nil, fmt.Errorf("listing workloads: %w", err)
	}
	if err := ListLabelled(ctx, reader, cluster, &podList); err != nil {
		return nil, fmt.Errorf("listing Pods: %w", err)
	}
	if err := ListLabelled(ctx, reader, cluster, &pvcs); err != nil {
		return nil, fmt.Errorf("listing PVCs: %w", err)
	}

	nodes := Nodes{}
	for _, node := range garageNodes {
		found := assemble(node, inventory, podList.Items, pvcs.Items)
		found.Relayed = found.External() && cluster.IsHandle()
		nodes = append(nodes, found)
	}

	slices.SortFunc(nodes, func(a, b Node) int { return strings.Compare(a.Name(), b.Name()) })
	return nodes, nil
}

// ListGarageNodes returns copies of the GarageNodes that reference the cluster. It cannot select them by label, because
// user-created ones need not have it.
func ListGarageNodes(
	ctx context.Context, reader client.Reader, cluster *v1beta2.GarageCluster,
) ([]*v1beta1.GarageNode, error) {
	var list v1beta1.GarageNodeList
	if err := reader.List(ctx, &list, client.InNamespace(cluster.Namespace), client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("listing GarageNodes: %w", err)
	}

	var nodes []*v1beta1.GarageNode
	for i := range list.Items {
		if node := &list.Items[i]; node.Spec.ClusterRef.Name == cluster.Name {
			nodes = append(nodes, node.DeepCopy())
		}
	}
	return nodes, nil
}

// ListLabelled lists the objects in the cluster's namespace that carry its label.
func ListLabelled(
	ctx context.Context, reader client.Reader, cluster *v1beta2.GarageCluster, list client.ObjectList,
) error {
	labels := client.MatchingLabels{v1beta2.LabelCluster: cluster.Name}
	return reader.List(ctx, list, client.InNamespace(cluster.Namespace), labels)
}

// assemble picks the objects of one GarageNode from those of its cluster.
func assemble(
	object *v1beta1.GarageNode, inventory backing.Inventory, allPods []corev1.Pod, pvcs []corev1.PersistentVolumeClaim,
) Node {
	node := Node{GarageNode: object}
	node.Workload, node.Pod = inventory.Locate(object, allPods)
	for i := range allPods {
		if !metav1.IsControlledBy(&allPods[i], object) {
			continue
		}

		switch allPods[i].Annotations[v1beta2.AnnotationDiskTask] {
		case metadatadir.TaskCheckSnapshots, metadatadir.TaskReplaceDatabase:
			node.RepairPods = append(node.RepairPods, allPods[i])
		case metadatadir.TaskFlush, metadatadir.TaskDiscardKey:
			node.KeyPods = append(node.KeyPods, allPods[i])
		case volumecheck.Task:
			node.CheckPods = append(node.CheckPods, allPods[i])
		case diskscan.Sample:
			node.SamplePods = append(node.SamplePods, allPods[i])
		case "": // a disk-scan Pod has no task annotation
			node.ScanPods = append(node.ScanPods, allPods[i])
		default:
			node.TaskPods = append(node.TaskPods, allPods[i])
		}
	}

	for i := range pvcs {
		if pvcs[i].Labels[v1beta2.LabelNode] == object.Name {
			node.PVCs = append(node.PVCs, pvcs[i])
		}
	}

	slices.SortFunc(node.PVCs, func(a, b corev1.PersistentVolumeClaim) int { return strings.Compare(a.Name, b.Name) })
	return node
}

// RecordedID returns the node's Garage ID: spec.nodeId for an external node, and status.nodeId otherwise. It is empty
// until the ID has been recorded.
func RecordedID(node *v1beta1.GarageNode) adminapi.NodeID {
	if node.Spec.External != nil {
		return adminapi.NodeID(strings.ToLower(node.Spec.NodeID))
	}
	return adminapi.NodeID(node.Status.NodeID)
}

// NamesWhere returns the names of the nodes that match.
func (n Nodes) NamesWhere(matches func(Node) bool) []string {
	return lists.Map(lists.Filter(n, matches), Node.Name)
}

// UnknownCluster stands for the UID of the GarageCluster that wrote an adopted PVC. The PVC then counts as undrained.
const UnknownCluster = "unknown"

// HasUnknownWriter reports whether the PVC was adopted without records, and this cluster has not yet given its node a
// role.
func HasUnknownWriter(pvc corev1.PersistentVolumeClaim) bool {
	return pvc.Annotations[v1beta2.AnnotationClusterUID] == UnknownCluster
}
