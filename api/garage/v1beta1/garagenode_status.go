package v1beta1

import (
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

// GarageNodeStatus is the observed state of a GarageNode.
// +kubebuilder:validation:MinProperties=1
type GarageNodeStatus struct {
	// conditions include Ready, DrainPrepared once a drain is requested, and Suspended during maintenance.
	// +optional
	// +listType=map
	// +listMapKey=type
	// +kubebuilder:validation:MaxItems=16
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// observedGeneration is the metadata.generation that this status describes, or 0 before the first reconcile.
	// +optional
	// +kubebuilder:validation:Minimum=0
	ObservedGeneration int64 `json:"observedGeneration,omitempty"` //nolint:kubeapilinter // only the default is 0
	// phase summarizes the status as Pending, Ready, Failed or Deleting.
	// +optional
	Phase v1beta2.Phase `json:"phase,omitempty"`
	// joining is true until a new node has had its first layout role, and absent afterwards.
	// This field is internal.
	// +optional
	Joining *bool `json:"joining,omitempty"`
	// nodeId is the Garage node ID, 64 hexadecimal digits. It is recorded before the node gets its first layout role
	// and does not change afterwards, unless the metadata was on an EmptyDir and no data remains.
	// +optional
	// +kubebuilder:validation:MinLength=64
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:Pattern=`^[0-9a-f]{64}$`
	NodeID string `json:"nodeId,omitempty"`
	// observedPodUid is the UID of the most recent Pod that was verified to report nodeId.
	// +optional
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	ObservedPodUID types.UID `json:"observedPodUid,omitempty"`
	// connected reports whether the other nodes can reach this node.
	// +optional
	Connected *bool `json:"connected,omitempty"`
	// inLayout reports whether the node has a role in the applied layout.
	// +optional
	InLayout *bool `json:"inLayout,omitempty"`
	// everInLayout is set just before the node gets its first layout role and is never cleared. A node that never had a
	// role stores no unique data.
	// This field is internal.
	// +optional
	EverInLayout *bool `json:"everInLayout,omitempty"`
	// roleVersion is the layout version that assigned, or is about to assign, the node's role. If the node has no role
	// in this version or a later one, the role has been removed.
	// This field is internal.
	// +optional
	// +kubebuilder:validation:Minimum=1
	RoleVersion int64 `json:"roleVersion,omitempty"`
	// teardownSince is when the operator observed the deletion of the GarageCluster. While it is set, the GarageNode
	// can be deleted without a drain. It is cleared if the node runs again.
	// This field is internal.
	// +optional
	TeardownSince *metav1.Time `json:"teardownSince,omitempty"`
	// drainProof is set once a drain has verified that the node's data is on the remaining nodes.
	// This field is internal.
	// +optional
	DrainProof DrainProof `json:"drainProof,omitzero"`
	// repair is set while the node's metadata database is being repaired.
	// This field is internal.
	// +optional
	Repair MetadataRepair `json:"repair,omitzero"`
	// lastSnapshotAt is when the newest complete metadata snapshot that the operator scheduled began.
	// +optional
	LastSnapshotAt *metav1.Time `json:"lastSnapshotAt,omitempty"`
	// cyclePhase is the progress of a replacement that the cycle annotation requested.
	// +optional
	CyclePhase CyclePhase `json:"cyclePhase,omitempty"` //nolint:kubeapilinter // existing clients read this name
	// cycleSiblingName is the name of the GarageNode that replaces this one.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	CycleSiblingName string `json:"cycleSiblingName,omitempty"`
	// cycleSiblingNodeId is the Garage node ID of that GarageNode.
	// +optional
	// +kubebuilder:validation:MinLength=64
	// +kubebuilder:validation:MaxLength=64
	CycleSiblingNodeID string `json:"cycleSiblingNodeId,omitempty"`
	// address is the host:port at which the other nodes reach this node.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=262
	Address string `json:"address,omitempty"`
	// hostname is the host name that the node reports.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Hostname string `json:"hostname,omitempty"`
	// version is the Garage version that the node reports.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	Version string `json:"version,omitempty"`
	// newestVersion is the highest Garage version that the node has run, such as 2.4.1. The operator blocks a downgrade
	// to an earlier minor version.
	// This field is internal.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	NewestVersion string `json:"newestVersion,omitempty"`
	// zone is the zone of the node's layout role.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Zone string `json:"zone,omitempty"`
	// tags are the tags of the node's layout role.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=128
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=512
	Tags []string `json:"tags,omitempty"`
	// partitions is the number of layout partitions assigned to the node.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Partitions *int32 `json:"partitions,omitempty"`
	// layoutVersion is the layout version that inLayout, zone, tags and partitions describe.
	// +optional
	// +kubebuilder:validation:Minimum=0
	LayoutVersion *int64 `json:"layoutVersion,omitempty"`
	// dataPartition is the disk usage of the file system that stores data blocks.
	// +optional
	DataPartition *Partition `json:"dataPartition,omitempty"`
	// metadataPartition is the disk usage of the file system that stores metadata.
	// +optional
	MetadataPartition *Partition `json:"metadataPartition,omitempty"`
	// replication says whether a storage node has its metadata and blocks. It is unset for an external node.
	// This field is internal.
	// +optional
	Replication NodeReplication `json:"replication,omitzero"`
	// scrub has the time and the findings of a storage node's last scrub. It is unset for an external node.
	// +optional
	Scrub NodeScrub `json:"scrub,omitzero"`
	// pendingDataPaths lists the added data paths that the node does not use yet. Their size and existingClaim can still
	// be corrected.
	// This field is internal.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=255
	PendingDataPaths []string `json:"pendingDataPaths,omitempty"`
	// managedPVCs lists the PVCs that the operator manages for this node. It excludes PVCs named by existingClaim.
	// This field is internal.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=33
	ManagedPVCs []ManagedPVC `json:"managedPVCs,omitempty"`
}

// CyclePhase is the progress of a node's replacement.
// +kubebuilder:validation:Enum=Provisioning;Syncing;Draining
type CyclePhase string

const (
	// CycleProvisioning means that the replacement has not joined the layout yet.
	CycleProvisioning CyclePhase = "Provisioning"
	// CycleSyncing means that the layout with the replacement has not settled yet.
	CycleSyncing CyclePhase = "Syncing"
	// CycleDraining means that the replaced node is being drained.
	CycleDraining CyclePhase = "Draining"
)

// Partition is the disk usage of one file system.
type Partition struct {
	// total is the size of the file system in bytes.
	// +required
	Total *resource.Quantity `json:"total,omitempty"`
	// available is the free space in bytes.
	// +required
	Available *resource.Quantity `json:"available,omitempty"`
	// usedPercent is the used space as a percentage of total.
	// +required
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=100
	UsedPercent *int32 `json:"usedPercent,omitempty"`
}

// ManagedPVC identifies a PVC that belongs to a node.
type ManagedPVC struct {
	// name is the name of the PVC.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name,omitempty"`
	// uid is the UID of the PVC. A recreated PVC with the same name does not belong to the node.
	// +required
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	UID types.UID `json:"uid,omitempty"`
}

// DrainProof records a completed drain, with the node ID, Pod and layout for which it is valid.
type DrainProof struct {
	// transactionId identifies the drain that produced this proof.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	TransactionID string `json:"transactionId,omitempty"`
	// nodeId is the ID of the drained node. The proof is valid only for this ID.
	// +required
	// +kubebuilder:validation:MinLength=64
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:Pattern=`^[0-9a-f]{64}$`
	NodeID string `json:"nodeId,omitempty"`
	// podUid is the UID of the Pod that was verified. It is unset for an external node.
	// +optional
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	PodUID types.UID `json:"podUid,omitempty"`
	// layoutVersion is the layout version in which the drain was verified. The node has no role in it.
	// +required
	// +kubebuilder:validation:Minimum=1
	LayoutVersion int64 `json:"layoutVersion,omitempty"`
	// roleHash is a hash of the roles in that layout version.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	RoleHash string `json:"roleHash,omitempty"`
	// completedAt is when the final check passed.
	// +required
	CompletedAt *metav1.Time `json:"completedAt,omitempty"`
}
