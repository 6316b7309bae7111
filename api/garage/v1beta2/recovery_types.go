package v1beta2

// Annotations and labels for replacing disks and nodes.
const (
	// AnnotationAcknowledgeLostSource declares a node permanently lost. It also needs AnnotationDrain.
	//   - On: GarageNode
	//   - Value: The node ID
	//   - Cancel: Not possible once the operator has accepted it
	AnnotationAcknowledgeLostSource = "garage.rajsingh.info/acknowledge-lost-source"
	// AnnotationLostSourceRefused marks a GarageNode that was running after it was declared lost. The operator does not
	// accept that declaration during a later outage. On a GarageCluster, its value is the node ID of the refused role.
	AnnotationLostSourceRefused = "garage.rajsingh.info/lost-source-refused"
	// AnnotationRemoveLostRole lets the operator remove the layout role of a node that is declared lost. On a
	// GarageCluster, it declares a role without a GarageNode lost, and removes it.
	//   - On: GarageNode, GarageCluster
	//   - Value: The node ID
	AnnotationRemoveLostRole = "garage.rajsingh.info/remove-lost-role"
	// AnnotationReplaceLostNode lets the operator finish the replacement of a node that is declared lost. It retains the
	// PersistentVolumes, deletes the PVCs, and recreates the GarageNode if it created that.
	//   - On: GarageNode
	//   - Value: The node ID. With `,no-loss` appended, the request waits while some data may exist only on the node.
	//     Automatic recovery appends `,automatic`
	//   - Cancel: Not possible once the operator has accepted the loss
	AnnotationReplaceLostNode = "garage.rajsingh.info/replace-lost-node"
	// AnnotationAcceptDataVolumeLoss lets a node continue on an empty data volume. The operator removes it when the
	// blocks are restored.
	//   - On: GarageNode
	//   - Value: The node ID
	AnnotationAcceptDataVolumeLoss = "garage.rajsingh.info/accept-data-volume-loss"
	// AnnotationRepairMetadata replaces a node's metadata database. The operator removes it when the repair ends.
	//   - On: GarageNode
	//   - Value: The node ID, a slash, and the first eight characters of status.observedPodUid. Append
	//     `,accept-stale-reads` if the status asks for it
	//   - Cancel: Remove it. From the Replacing step on, the old database may already be set aside
	AnnotationRepairMetadata = "garage.rajsingh.info/repair-metadata"
	// AnnotationAcceptMetadataLoss lets a repair without an intact replica restore a snapshot, which loses the node's
	// later writes and deletions, or start without one.
	//   - On: GarageNode
	//   - Value: status.repair.id, a slash, and the snapshot's name or `none`
	AnnotationAcceptMetadataLoss = "garage.rajsingh.info/accept-metadata-loss"
	// AnnotationDismissLostHistory clears the HistoryLost condition.
	//   - On: GarageCluster
	//   - Value: The GarageCluster's UID
	AnnotationDismissLostHistory = "garage.rajsingh.info/dismiss-lost-history"
	// AnnotationLostNodeID marks the PVCs of a lost node. The operator starts no node on them.
	AnnotationLostNodeID = "garage.rajsingh.info/lost-node-id"
	// AnnotationGrownVolumes on a GarageCluster records the sizes of lost volumes that another tool had grown, until their
	// replacements are in use.
	AnnotationGrownVolumes = "garage.rajsingh.info/grown-volumes"
	// AnnotationDiskTask names the subcommand that a short-lived recovery Pod runs.
	AnnotationDiskTask = "garage.rajsingh.info/disk-task"
	// AnnotationCycle replaces a healthy node with a new node on new volumes.
	//   - On: GarageNode
	//   - Value: `true`
	//   - Cancel: Remove it
	AnnotationCycle = "garage.rajsingh.info/cycle"
	// LabelCycleSibling on a GarageNode is the UID of the GarageNode that it was created to replace.
	LabelCycleSibling = "garage.rajsingh.info/cycle-sibling"
)

// ConditionHistoryLost is True if the safety records of an earlier GarageCluster are missing. It is absent otherwise.
const ConditionHistoryLost = "HistoryLost"

// ReasonRecordsMissing means that the disks were used before, but none has AnnotationDiskSettings.
const ReasonRecordsMissing = "RecordsMissing"

// ConditionStorageRecoveryReady is False while a disk or node is lost or being replaced. It is absent otherwise.
const ConditionStorageRecoveryReady = "StorageRecoveryReady"

// Reasons for the StorageRecoveryReady condition, in addition to the values of RecoveryPhase.
const (
	// ReasonDataVolumeLost means that a node's data volume is empty or being deleted.
	ReasonDataVolumeLost = "DataVolumeLost"
	// ReasonMetadataVolumeLost means that the volume with a node's identity was replaced or is being deleted.
	ReasonMetadataVolumeLost = "MetadataVolumeLost"
	// ReasonMetadataDamaged means that Garage exits because its metadata database is damaged.
	ReasonMetadataDamaged = "MetadataDamaged"
	// ReasonRepairingMetadata means that a node's metadata database is being replaced.
	ReasonRepairingMetadata = "RepairingMetadata"
	// ReasonNoIntactMetadata means that a repair needs a snapshot, because no intact replica may remain.
	ReasonNoIntactMetadata = "NoIntactMetadata"
	// ReasonNodeGone means that a node has a volume on a Kubernetes Node that no longer exists.
	ReasonNodeGone = "NodeGone"
	// ReasonRecoveryNotPermitted means that the operator was installed without the automatic recovery that the spec
	// enables.
	ReasonRecoveryNotPermitted = "RecoveryNotPermitted"
	// ReasonNodeUnreachable means that no member has seen a node for ten minutes.
	ReasonNodeUnreachable = "NodeUnreachable"
	// ReasonRecoveryBlocked means that an acknowledgement is invalid or unsafe, or that a node has outdated volumes.
	ReasonRecoveryBlocked = "RecoveryBlocked"
	// ReasonReplacingDataVolume means that a node is restarting on an empty data volume.
	ReasonReplacingDataVolume = "ReplacingDataVolume"
)

// ReasonRecovering is the reason for Ready=False while an acknowledged loss is being repaired.
const ReasonRecovering = "Recovering"

// RecoveryPhase is the progress of the recovery from a lost node.
// +kubebuilder:validation:Enum=Fencing;WaitingForRoleRemoval;WaitingForReplacement;RemovingRole;SettlingLayout;Resyncing;Completed
type RecoveryPhase string

const (
	// RecoveryFencing means that the node's workload or Pod still exists.
	RecoveryFencing RecoveryPhase = "Fencing"
	// RecoveryWaitingForRoleRemoval means that the user must remove the role, or request its removal.
	RecoveryWaitingForRoleRemoval RecoveryPhase = "WaitingForRoleRemoval"
	// RecoveryWaitingForReplacement means that Garage needs another node before the role can be removed.
	RecoveryWaitingForReplacement RecoveryPhase = "WaitingForReplacement"
	// RecoveryRemovingRole means that the operator is changing the layout.
	RecoveryRemovingRole RecoveryPhase = "RemovingRole"
	// RecoverySettlingLayout means that an active layout version still includes the node.
	RecoverySettlingLayout RecoveryPhase = "SettlingLayout"
	// RecoveryResyncing means that the other nodes are restoring the lost replicas.
	RecoveryResyncing RecoveryPhase = "Resyncing"
	// RecoveryCompleted means that all surviving data is fully replicated again.
	RecoveryCompleted RecoveryPhase = "Completed"
)

// LostNode records a node that was declared permanently lost.
type LostNode struct {
	// nodeId is the Garage node ID, 64 hexadecimal digits.
	// +required
	// +kubebuilder:validation:MinLength=64
	// +kubebuilder:validation:MaxLength=64
	NodeID string `json:"nodeId,omitempty"`
	// garageNodeName is the name of the GarageNode that had this ID, or the start of the ID if that is unknown. A
	// replacement can have the same name.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	GarageNodeName string `json:"garageNodeName,omitempty"`
	// kubernetesNodeName is the Kubernetes node with the host directories or local volumes, if the node had any.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	KubernetesNodeName string `json:"kubernetesNodeName,omitempty"`
	// removeRole is true if the user has requested that the operator removes the node's layout role.
	// +optional
	RemoveRole *bool `json:"removeRole,omitempty"`
	// replace is true if the operator was requested to release the node's PVCs and to recreate it.
	// +optional
	Replace *bool `json:"replace,omitempty"`
	// step is the progress of the recovery.
	// +required
	Step RecoveryPhase `json:"step,omitempty"`
}

// AllowsDeletion reports whether the lost node's GarageNode can be deleted. That includes the wait for a replacement,
// which may need the GarageNode's name or its Kubernetes node.
func (p RecoveryPhase) AllowsDeletion() bool {
	return p == RecoveryCompleted || p == RecoveryWaitingForReplacement
}
