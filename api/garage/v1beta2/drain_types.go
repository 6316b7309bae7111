package v1beta2

import (
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// StorageDrain is the removal of one node from the layout: where it stands, and what was seen of it (Additive node-local pools,
// Reversible live-node drain transaction).
type StorageDrain struct {
	// garageNodeName is the node's name.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	GarageNodeName string `json:"garageNodeName,omitempty"`
	// garageNodeId is the identity whose role goes.
	// +required
	// +kubebuilder:validation:MinLength=64
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:Pattern=`^[0-9a-f]{64}$`
	GarageNodeID string `json:"garageNodeId,omitempty"`
	// role is the one that it had, and gets back if the drain is called off.
	// +required
	Role DrainedRole `json:"role,omitzero"`
	// layoutVersion is the version of the layout that the removal makes.
	// +required
	// +kubebuilder:validation:Minimum=1
	LayoutVersion int64 `json:"layoutVersion,omitempty"`
	// targetHash is of the removal, by which it is known as the controller's own where it is staged.
	// +required
	// +kubebuilder:validation:MinLength=64
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:Pattern=`^[0-9a-f]{64}$`
	TargetHash string `json:"targetHash,omitempty"`
	// refused is Garage's reason for not making that version.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Refused string `json:"refused,omitempty"`
	// startedAt is when the drain began.
	// +required
	StartedAt *metav1.Time `json:"startedAt,omitempty"`
	// cancelled says that it was called off: the role is given back.
	// +optional
	Cancelled *bool `json:"cancelled,omitempty"`
	// seenLayoutVersion is the layout without the node that every member has shown.
	// +optional
	// +kubebuilder:validation:Minimum=1
	SeenLayoutVersion int64 `json:"seenLayoutVersion,omitempty"`
	// roleHash is a digest of that layout's roles.
	// +optional
	// +kubebuilder:validation:MinLength=64
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:Pattern=`^[0-9a-f]{64}$`
	RoleHash string `json:"roleHash,omitempty"`
	// settledAt is since when no member has used an older layout.
	// +optional
	SettledAt *metav1.Time `json:"settledAt,omitempty"`
	// quietSince is since when the node has had no row in any table.
	// +optional
	QuietSince *metav1.Time `json:"quietSince,omitempty"`
	// copies are the repairs by which every other node fetches what it lacks, while the node that goes still has it.
	// +optional
	// +listType=map
	// +listMapKey=nodeId
	// +kubebuilder:validation:MaxItems=256
	Copies []DrainRepair `json:"copies,omitempty"`
	// checks are the repairs by which every other node looks once more for what it lacks.
	// +optional
	// +listType=map
	// +listMapKey=nodeId
	// +kubebuilder:validation:MaxItems=256
	Checks []DrainRepair `json:"checks,omitempty"`
	// paced are the nodes that check blocks without rests for as long as the drain lasts, since they did not come to an end.
	// +optional
	// +listType=map
	// +listMapKey=nodeId
	// +kubebuilder:validation:MaxItems=256
	Paced []PacedNode `json:"paced,omitempty"`
	// sourceRepair is the repair by which the node that goes looks at all its blocks.
	// +optional
	SourceRepair DrainRepair `json:"sourceRepair,omitzero"`
	// recount is the repair by which the node that goes counts anew what refers to its blocks.
	// +optional
	Recount DrainRepair `json:"recount,omitzero"`
	// listing is a look at its disks for blocks.
	// +optional
	Listing DrainListing `json:"listing,omitzero"`
	// lastListing is the look that ends the proof.
	// +optional
	LastListing DrainListing `json:"lastListing,omitzero"`
	// completedAt is when all was seen.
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
	// rows is how many are in the node's tables, as a power of ten that they are not above.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Rows *int64 `json:"rows,omitempty"`
	// queueLength is how many blocks the node is to look at, as a power of ten that they are not above.
	// +optional
	// +kubebuilder:validation:Minimum=0
	QueueLength *int64 `json:"queueLength,omitempty"`
	// blocks is how many lie on the node's disks, as a power of ten that they are not above.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Blocks *int64 `json:"blocks,omitempty"`
	// destinationsLeft is how many of the others still have a repair to end.
	// +optional
	// +kubebuilder:validation:Minimum=0
	DestinationsLeft *int32 `json:"destinationsLeft,omitempty"`
	// earliestEnd is before when it cannot end, whatever happens.
	// +optional
	EarliestEnd *metav1.Time `json:"earliestEnd,omitempty"`
}

// DrainedRole is a role in the layout.
type DrainedRole struct {
	// zone is its zone.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Zone string `json:"zone,omitempty"`
	// tags are its tags.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=128
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=512
	Tags []string `json:"tags,omitempty"`
	// capacity is its capacity in bytes.
	// +required
	Capacity *resource.Quantity `json:"capacity,omitempty"`
}

// DrainRepair is a repair of one node's blocks.
type DrainRepair struct {
	// nodeId is the node's identity.
	// +required
	// +kubebuilder:validation:MinLength=64
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:Pattern=`^[0-9a-f]{64}$`
	NodeID string `json:"nodeId,omitempty"`
	// life is the Pod of the process and how often it was started again. With another one the repair counts no more.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	Life string `json:"life,omitempty"`
	// startedAt is when it was decided on.
	// +required
	StartedAt *metav1.Time `json:"startedAt,omitempty"`
	// baseline is the highest number of a worker of the process before it.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Baseline *int64 `json:"baseline,omitempty"`
	// worker is the number of its worker; unset while none was seen.
	// +optional
	// +kubebuilder:validation:Minimum=1
	Worker int64 `json:"worker,omitempty"`
	// doneAt is when it was seen to have ended without an error.
	// +optional
	DoneAt *metav1.Time `json:"doneAt,omitempty"`
	// idle are the numbers of the workers that check blocks and were seen idle after that.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:Minimum=0
	Idle []int64 `json:"idle,omitempty"`
}

// DrainListing is a look at a node's disks.
type DrainListing struct {
	// token tells it from every other.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Token string `json:"token,omitempty"`
	// life is the Pod of the node's process and how often it was started again.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	Life string `json:"life,omitempty"`
	// orderedAt is when it was decided on.
	// +required
	OrderedAt *metav1.Time `json:"orderedAt,omitempty"`
	// empty says that it has ended, and found no block.
	// +optional
	Empty *bool `json:"empty,omitempty"`
}

// PacedNode is a node whose resync-tranquility the drain has set to 0.
type PacedNode struct {
	// nodeId is the node's identity.
	// +required
	// +kubebuilder:validation:MinLength=64
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:Pattern=`^[0-9a-f]{64}$`
	NodeID string `json:"nodeId,omitempty"`
	// resyncTranquility is what it was before, and is to be again.
	// +required
	// +kubebuilder:validation:Minimum=1
	ResyncTranquility int64 `json:"resyncTranquility,omitempty"`
}
