package v1beta1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// ReplicationState says how much of its data a storage node is known to have.
// +kubebuilder:validation:Enum=Joining;CatchingUp;Resyncing;Verifying;Verified
type ReplicationState string

const (
	// ReplicationJoining means that the node is new, and has not been verified yet.
	ReplicationJoining ReplicationState = "Joining"
	// ReplicationCatchingUp means that the node may lack metadata and blocks after a restart or a disconnection.
	ReplicationCatchingUp ReplicationState = "CatchingUp"
	// ReplicationResyncing means that the node may still lack blocks.
	ReplicationResyncing ReplicationState = "Resyncing"
	// ReplicationVerifying means that the node has fetched its queued blocks, but may have lost or forgotten others.
	ReplicationVerifying ReplicationState = "Verifying"
	// ReplicationVerified means that the node has its metadata and blocks, except for any blockErrors.
	ReplicationVerified ReplicationState = "Verified"
)

// DatabaseDoubt says why a metadata database may lack references to blocks that are still needed.
// +kubebuilder:validation:Enum=Unconfirmed;Incomplete
type DatabaseDoubt string

const (
	// DatabaseUnconfirmed means that the database may have been rolled back while the node was stopped.
	DatabaseUnconfirmed DatabaseDoubt = "Unconfirmed"
	// DatabaseIncomplete means that the node restarted with fewer than minBlockReferences.
	DatabaseIncomplete DatabaseDoubt = "Incomplete"
)

// NodeReplication is a storage node's part of the GarageCluster's FullyReplicated condition.
type NodeReplication struct {
	// state says how much of its data the node is known to have.
	// +required
	State ReplicationState `json:"state,omitempty"`
	// process identifies, by Pod UID and restart count, the Garage process that the other fields describe.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	Process string `json:"process,omitempty"`
	// backlog is the length of the resync queue, rounded up to a power of ten. It is unset in state Verified, because
	// every write adds to the queue.
	// +optional
	// +kubebuilder:validation:Minimum=1
	Backlog int64 `json:"backlog,omitempty"`
	// blockErrors is the number of blocks that failed to resync, rounded up to a power of ten. It excludes the blocks of
	// interrupted uploads.
	// +optional
	// +kubebuilder:validation:Minimum=1
	BlockErrors int64 `json:"blockErrors,omitempty"`
	// fetching is true while the process can be receiving writes that it missed. A restart then needs a verification.
	// +optional
	Fetching *bool `json:"fetching,omitempty"`
	// unflushed is true if the process may run with dataFsync off.
	// +optional
	Unflushed *bool `json:"unflushed,omitempty"`
	// needsBlockRepair is true from an event that can lose blocks until a verification has checked all of them.
	// +optional
	NeedsBlockRepair *bool `json:"needsBlockRepair,omitempty"`
	// verificationStartedAt is the start of a verification that has read the node's disks, and waits for Garage's delayed
	// block checks. The next node is verified meanwhile.
	// +optional
	VerificationStartedAt *metav1.Time `json:"verificationStartedAt,omitempty"`
	// database is set while the metadata database may be empty or rolled back.
	// +optional
	Database DatabaseDoubt `json:"database,omitempty"`
	// unknownBlock is the hash of a block file that no database refers to, as after a rollback of all replicas.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	UnknownBlock string `json:"unknownBlock,omitempty"`
	// uncheckedOutages are the restarts before which block files have yet to be compared with the database, oldest first.
	// Each is two Unix times in milliseconds.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=8
	// +kubebuilder:validation:items:MinLength=3
	// +kubebuilder:validation:items:MaxLength=48
	UncheckedOutages []string `json:"uncheckedOutages,omitempty"`
	// minBlockReferences is about half the number of live block references, while the database is not in doubt.
	// +optional
	// +kubebuilder:validation:Minimum=1
	MinBlockReferences int64 `json:"minBlockReferences,omitempty"` //nolint:kubeapilinter // a count, not a reference
}

// DatabaseTrusted reports whether the metadata database is not suspected of being empty or rolled back.
func (r *NodeReplication) DatabaseTrusted() bool { return r.Database == "" }

// HasState reports whether the operator has recorded a state, which it does only for the storage nodes that it runs.
func (r *NodeReplication) HasState() bool { return r.State != "" }

// NodeScrub describes Garage's check of the contents of a node's blocks, which runs about once a month.
type NodeScrub struct {
	// running is true while a scrub is running or paused.
	// +required
	Running *bool `json:"running,omitempty"`
	// completedAt is when the last scrub ended. It is unset if the operator has not seen a completed one.
	// +optional
	CompletedAt *metav1.Time `json:"completedAt,omitempty"`
	// corruptBlocks is the number of corrupt blocks that the last scrub found. Garage fetches them from other nodes.
	// +optional
	// +kubebuilder:validation:Minimum=0
	CorruptBlocks *int64 `json:"corruptBlocks,omitempty"`
	// totalCorruptBlocks is the number that all scrubs until completedAt found.
	// +optional
	// +kubebuilder:validation:Minimum=1
	TotalCorruptBlocks int64 `json:"totalCorruptBlocks,omitempty"`
	// readError is set from a failure to read a block until a later process has completed a scrub without one.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	ReadError string `json:"readError,omitempty"`
	// volumeFullAt is when Garage before 2.3, which keeps truncated blocks, was seen with a full volume. The operator
	// starts a scrub once the volume has room, and clears this field when that scrub has completed.
	// +optional
	VolumeFullAt *metav1.Time `json:"volumeFullAt,omitempty"`
}
