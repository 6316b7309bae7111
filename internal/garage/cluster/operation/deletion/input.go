package deletion

import (
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Input is the state that Decide evaluates.
type Input struct {
	// Cluster is nil if the GarageCluster does not exist.
	Cluster *Cluster
	// Nodes are the GarageNodes that reference the cluster, sorted by name.
	Nodes []Node
}

// Cluster is the state of the GarageCluster.
type Cluster struct {
	UID string
	// Engine is the database engine in the spec.
	Engine string
	// Guarded is true if the object has the finalizer, and Deleting if it has a deletion timestamp.
	Guarded, Deleting bool
	// Orphaning is true if it was deleted with orphan propagation.
	Orphaning bool
}

// A Node is the state of a GarageNode, its workload and its PVCs.
type Node struct {
	Name, Namespace string
	// Owned is true if this GarageCluster controls the GarageNode.
	Owned bool
	// Orphaned is true if the controlling GarageCluster no longer exists.
	Orphaned bool
	// Guarded is true if the object has the finalizer, and Deleting if it has a deletion timestamp.
	Guarded, Deleting bool
	// Orphaning is true if the GarageNode was deleted with orphan propagation.
	Orphaning bool
	// Marked is true if status.teardownSince is set.
	Marked bool
	// External is true if the process runs outside the operator's control.
	External bool
	// Gateway is true if the node stores no objects. RolePending then explains why it cannot be finalized yet.
	Gateway     bool
	RolePending string
	// ID is the recorded node ID, or empty.
	ID adminapi.NodeID
	// EverInLayout is true if the node may ever have been given a role.
	EverInLayout bool
	// Proof is the node ID that both the node's status and the drain journal show as drained, or empty.
	Proof adminapi.NodeID
	// Draining is true if the node's drain is requested, by its annotation or by the GarageCluster.
	Draining bool
	// Abandon gives the consent to delete the node without a drain.
	Abandon wait.Remedy
	// LossAccepted is true if the user has given that consent. Unreachable is true if no member has seen the node for
	// ten minutes.
	LossAccepted, Unreachable bool
	// Recovery is the persisted progress if the node was accepted as lost, and empty otherwise.
	Recovery v1beta2.RecoveryPhase
	// Layout is the layout that the node reports. It is unknown if the reported node ID differs from ID.
	Layout fact.Fact[adminapi.Layout]
	// HasWorkload and HasPod are true while those objects exist.
	HasWorkload, HasPod bool
	// UserMetadata is true if the metadata volume is a user-supplied PVC or a host directory.
	UserMetadata bool
	// OwnsWorkload is true if the node runs from its own StatefulSet, which a recreated GarageNode can reclaim.
	OwnsWorkload bool
	// Ephemeral is true if the Pod stores metadata or data on an EmptyDir.
	Ephemeral bool
	// PVCs are the operator-created PVCs, sorted by name.
	PVCs []PVC
	// Unconfirmed names the PVCs that the user deleted before the GarageCluster or an orphan deletion, without accepting
	// the loss of their data. Release is the remedy that accepts that loss.
	Unconfirmed []string
	Release     wait.Remedy
	// DeletePVCs is true if the retention policy deletes the PVCs with the node.
	DeletePVCs bool
}

// Proved reports whether a drain has verified that the node's data is on the other nodes.
func (n Node) Proved() bool { return n.ID != "" && n.Proof == n.ID }

// deletedByUser reports whether the PVC is being deleted although the retention policy keeps it.
func (n Node) deletedByUser(pvc string) bool {
	return !n.DeletePVCs && slices.ContainsFunc(n.PVCs, func(c PVC) bool { return c.Name == pvc && c.Deleting })
}

// object stands for the GarageNode in a command.
func (n Node) object() client.Object {
	return consent.Object(v1beta1.KindGarageNode, n.Namespace, n.Name, nil)
}

// awaitDrain returns the wait of a deleted node that keeps running until it is drained.
func (n Node) awaitDrain(cause string) wait.Wait {
	if n.Draining {
		return gateLeft.Closed(cause)
	}

	w := gateDrain.Closed(cause)
	if n.OwnsWorkload {
		w = w.With(wait.Do("To undo the deletion, delete it again with --cascade=orphan and recreate it",
			wait.Kubectl("delete", n.object(), "--cascade=orphan")...))
	}

	drain := consent.Consent{On: n.object(), Key: v1beta2.AnnotationDrain, Token: consent.True}
	return w.With(drain.Remedy("It keeps running until you drain it").
		ByPlugin("drain", n.object().GetName(), "-n", n.object().GetNamespace()))
}

// recordedAsLost reports whether the node is in status.lostNodes.
func (n Node) recordedAsLost() bool { return n.Recovery != "" }

// abandoned reports whether the user has allowed the deletion of a node that was not drained.
func (n Node) abandoned() bool { return n.LossAccepted && !n.Proved() }

// seemsLost reports whether a managed node does not respond, and has been unreachable for long or never had an ID.
func (n Node) seemsLost() bool {
	_, answers := n.Layout.Get()
	return !answers && (n.Unreachable || n.ID == "") && !n.External
}

// A PVC is the state of an operator-created PersistentVolumeClaim.
type PVC struct {
	Name string
	// Guarded is true if the object has the finalizer, and Deleting if it has a deletion timestamp.
	Guarded, Deleting bool
	// Recorded is true if the node's status lists this PVC's name and UID.
	Recorded bool
	// Outdated is true if a lost node has used the PVC. It is neither adopted nor protected.
	Outdated bool
	// Older is true if the PVC predates the GarageNode, so it may contain another node's data.
	Older bool
	// ClusterUID is the annotation that identifies the GarageCluster whose data is on the PVC, or empty.
	ClusterUID string
	// Engine is the annotation that names the database engine of that data, or empty.
	Engine string
}
