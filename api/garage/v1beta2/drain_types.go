package v1beta2

import (
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// StorageDrain reports the progress of a storage node's drain and records the evidence that its data is on the
// remaining nodes. The operator resumes from it after a restart.
type StorageDrain struct {
	// garageNodeName is the name of the GarageNode being drained.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	GarageNodeName string `json:"garageNodeName,omitempty"`
	// garageNodeId is the Garage node ID whose role is being removed.
	// +required
	// +kubebuilder:validation:MinLength=64
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:Pattern=`^[0-9a-f]{64}$`
	GarageNodeID string `json:"garageNodeId,omitempty"`
	// role is the node's layout role before the drain. It is restored if the drain is cancelled.
	// +required
	Role DrainedRole `json:"role,omitzero"`
	// layoutVersion is the layout version that removes the role.
	// +required
	// +kubebuilder:validation:Minimum=1
	LayoutVersion int64 `json:"layoutVersion,omitempty"`
	// targetHash is a digest of the removal. The operator uses it to recognize its own staged change.
	// +required
	// +kubebuilder:validation:MinLength=64
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:Pattern=`^[0-9a-f]{64}$`
	TargetHash string `json:"targetHash,omitempty"`
	// refused is Garage's reason for rejecting the layout change.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Refused string `json:"refused,omitempty"`
	// startedAt is when the drain started.
	// +required
	StartedAt *metav1.Time `json:"startedAt,omitempty"`
	// scrubAfter is the time, in Unix milliseconds, after which
	// each node must complete a scrub.
	// +optional
	// +kubebuilder:validation:Minimum=1
	ScrubAfter int64 `json:"scrubAfter,omitempty"`
	// cancelled is true if the drain was cancelled and the role is being restored.
	// +optional
	Cancelled *bool `json:"cancelled,omitempty"`
	// seenLayoutVersion is the layout version without the node that every member has reported.
	// +optional
	// +kubebuilder:validation:Minimum=1
	SeenLayoutVersion int64 `json:"seenLayoutVersion,omitempty"`
	// roleHash is a digest of the roles in seenLayoutVersion.
	// +optional
	// +kubebuilder:validation:MinLength=64
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:Pattern=`^[0-9a-f]{64}$`
	RoleHash string `json:"roleHash,omitempty"`
	// settledAt is when all members had stopped using older layout versions.
	// +optional
	SettledAt *metav1.Time `json:"settledAt,omitempty"`
	// quietSince is when the node's metadata tables became empty.
	// +optional
	QuietSince *metav1.Time `json:"quietSince,omitempty"`
	// copies are the block repairs with which the remaining nodes fetch their missing blocks, in phase CopyingBlocks.
	// +optional
	// +listType=map
	// +listMapKey=nodeId
	// +kubebuilder:validation:MaxItems=256
	Copies []DrainRepair `json:"copies,omitempty"`
	// checks are the second block repairs of the remaining nodes, in phase VerifyingDestinations.
	// +optional
	// +listType=map
	// +listMapKey=nodeId
	// +kubebuilder:validation:MaxItems=256
	Checks []DrainRepair `json:"checks,omitempty"`
	// paced has values that the operator moves to the annotation tuned-workers. It adds none.
	// +optional
	// +listType=map
	// +listMapKey=nodeId
	// +kubebuilder:validation:MaxItems=256
	Paced []PacedNode `json:"paced,omitempty"`
	// sourceRepair is the block repair of the draining node, in phase FlushingSource.
	// +optional
	SourceRepair DrainRepair `json:"sourceRepair,omitzero"`
	// recount is the repair that recalculates the draining node's block reference counts. It runs only if a disk scan
	// finds remaining blocks.
	// +optional
	Recount DrainRepair `json:"recount,omitzero"`
	// listing is the scan of the node's disks in phase VerifyingSourceEmpty.
	// +optional
	Listing DrainListing `json:"listing,omitzero"`
	// lastListing is the scan of the node's disks in phase FinalCheck.
	// +optional
	LastListing DrainListing `json:"lastListing,omitzero"`
	// completedAt is when every phase had passed.
	// +optional
	CompletedAt *metav1.Time `json:"completedAt,omitempty"`
	// step is the current phase. In order, the phases are RemovingRole, SettlingLayout, MovingMetadata, CopyingBlocks,
	// WaitingForBlockGC, FlushingSource, VerifyingSourceEmpty, VerifyingDestinations and FinalCheck. Cancelling means
	// that the drain is being undone, and SourceGone that the GarageNode disappeared before the drain completed.
	// The field is informational: the operator derives the phase from the other fields on every reconcile.
	// +required
	// +kubebuilder:validation:MinLength=2
	// +kubebuilder:validation:MaxLength=32
	Step string `json:"step,omitempty"`
	// blocks is the number of block files on the node's disks, rounded up to a power of ten.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Blocks *int64 `json:"blocks,omitempty"`
	// destinationsLeft is the number of remaining nodes that have not finished the current round of repairs.
	// +optional
	// +kubebuilder:validation:Minimum=0
	DestinationsLeft *int32 `json:"destinationsLeft,omitempty"`
	// earliestEnd is when Garage's fixed delays end. It is unset once they have.
	// +optional
	EarliestEnd *metav1.Time `json:"earliestEnd,omitempty"`
}

// DrainedRole is the layout role that a node had before its drain.
type DrainedRole struct {
	// zone is the role's zone.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Zone string `json:"zone,omitempty"`
	// tags are the role's tags.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=128
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=512
	Tags []string `json:"tags,omitempty"`
	// capacity is the role's storage capacity in bytes.
	// +required
	Capacity *resource.Quantity `json:"capacity,omitempty"`
}

// DrainRepair records a Garage repair that a drain runs on one node.
type DrainRepair struct {
	// nodeId is the ID of the node that runs the repair.
	// +required
	// +kubebuilder:validation:MinLength=64
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:Pattern=`^[0-9a-f]{64}$`
	NodeID string `json:"nodeId,omitempty"`
	// life identifies the Garage process by Pod UID and restart count. The repair is repeated if it changes.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=48
	Life string `json:"life,omitempty"`
	// startedAt is when the operator decided to launch the repair.
	// +required
	StartedAt *metav1.Time `json:"startedAt,omitempty"`
	// baseline is the node's highest worker ID before the launch. Only a worker with a higher ID counts.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Baseline *int64 `json:"baseline,omitempty"`
	// worker is the ID of the repair's worker. It is unset until the worker appears.
	// +optional
	// +kubebuilder:validation:Minimum=1
	Worker int64 `json:"worker,omitempty"`
	// doneAt is when the repair was first seen finished without errors.
	// +optional
	DoneAt *metav1.Time `json:"doneAt,omitempty"`
	// idle lists the IDs of the resync workers seen idle since doneAt. Garage has eight.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=8
	// +kubebuilder:validation:items:Minimum=0
	Idle []int64 `json:"idle,omitempty"`
}

// DrainListing records a scan of the draining node's data directories for block files.
type DrainListing struct {
	// token uniquely identifies the scan and its Pod.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Token string `json:"token,omitempty"`
	// life identifies the Garage process by Pod UID and restart count. The scan is repeated if it changes.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	Life string `json:"life,omitempty"`
	// orderedAt is when the operator requested the scan.
	// +required
	OrderedAt *metav1.Time `json:"orderedAt,omitempty"`
	// empty is true if the scan finished and found no block files.
	// +optional
	Empty *bool `json:"empty,omitempty"`
	// started is true once the scan was seen running.
	// +optional
	Started *bool `json:"started,omitempty"`
	// failures counts the earlier scans that started and failed.
	// +optional
	// +kubebuilder:validation:Minimum=1
	Failures int32 `json:"failures,omitempty"`
	// lastFailure is why the previous scan failed.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=200
	LastFailure string `json:"lastFailure,omitempty"`
}

// PacedNode is a node whose resync-tranquility is 0 for a drain.
type PacedNode struct {
	// nodeId is the Garage node ID.
	// +required
	// +kubebuilder:validation:MinLength=64
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:Pattern=`^[0-9a-f]{64}$`
	NodeID string `json:"nodeId,omitempty"`
	// resyncTranquility is the value to restore when the drain ends.
	// +required
	// +kubebuilder:validation:Minimum=1
	ResyncTranquility int64 `json:"resyncTranquility,omitempty"`
}
