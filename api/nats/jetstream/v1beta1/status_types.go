package v1beta1

import (
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
)

// ResourceStatus is the observed state of a stream, consumer or bucket.
// +kubebuilder:validation:MinProperties=1
type ResourceStatus struct {
	// conditions include Ready and Synced. Terminal, Stalled, Adopted, QuotaAvailable, Failing and ReferencesResolved
	// appear when they apply.
	// +optional
	// +listType=map
	// +listMapKey=type
	// +kubebuilder:validation:MaxItems=16
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// waits lists what the resource is waiting for, and whether the user must act.
	// +optional
	Waits common.Waits `json:"waits,omitempty"`
	// observedGeneration is the metadata.generation that this status describes, or -1 before the first reconcile.
	// +optional
	// +kubebuilder:validation:Minimum=-1
	ObservedGeneration *int64 `json:"observedGeneration,omitempty"`
	// name is the name on the server.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	Name string `json:"name,omitempty"`
	// lastBlockedGeneration is the last generation that reported WouldDiscard. A consent that must come with an edit
	// no longer applies to it.
	// This field is internal.
	// +optional
	// +kubebuilder:validation:Minimum=1
	LastBlockedGeneration int64 `json:"lastBlockedGeneration,omitempty"`
	// lastSyncedTime is when a successful sync last changed this status. It does not advance in steady state.
	// +optional
	LastSyncedTime *metav1.Time `json:"lastSyncedTime,omitempty"`
	// nextCheckTime is when a Terminal condition is checked again under terminalPolicy Retry.
	// +optional
	NextCheckTime *metav1.Time `json:"nextCheckTime,omitempty"`
	// ownership is set once this resource has owned the server object.
	// +optional
	Ownership Ownership `json:"ownership,omitzero"`
	// applied describes the result of the last successful sync. It distinguishes an edit of a limit from drift.
	// This field is internal.
	// +optional
	Applied AppliedSpec `json:"applied,omitzero"`
	// server is the last observed state of the server object. Counters are updated at most once per resync period.
	// +optional
	Server ServerStatus `json:"server,omitzero"`
	// consumer describes the backlog and the failures of a NatsConsumer.
	// +optional
	Consumer ConsumerStatus `json:"consumer,omitzero"`
	// accountLimits has the limits of the account that apply to a stream or bucket. It is omitted if there are none.
	// +optional
	AccountLimits AccountLimits `json:"accountLimits,omitzero"`
	// transfer is set while a stream or bucket moves to another NATS cluster. Consumers move with their stream.
	// +optional
	Transfer Transfer `json:"transfer,omitzero"`
}

// AccountLimits has the JetStream limits of an account, which all of its streams share. An omitted one is unlimited.
// +kubebuilder:validation:MinProperties=1
type AccountLimits struct {
	// tier is the replica count of the streams to which the limits apply. They then count one replica of each stream.
	// Without a tier, they count all replicas of all streams.
	// +optional
	// +kubebuilder:validation:Minimum=1
	Tier int64 `json:"tier,omitempty"`
	// diskBytes limits the size of the streams on disk.
	// +optional
	// +kubebuilder:validation:Minimum=0
	DiskBytes *int64 `json:"diskBytes,omitempty"`
	// memoryBytes limits the size of the streams in memory.
	// +optional
	// +kubebuilder:validation:Minimum=0
	MemoryBytes *int64 `json:"memoryBytes,omitempty"`
	// streams limits the number of streams.
	// +optional
	// +kubebuilder:validation:Minimum=1
	Streams int64 `json:"streams,omitempty"`
}

// AppliedSpec records the declared fields whose change can discard messages.
type AppliedSpec struct {
	// generation is the metadata.generation that was applied.
	// +required
	// +kubebuilder:validation:Minimum=1
	Generation int64 `json:"generation,omitempty"`
	// limits maps field names of the JetStream API to the server's values. A long value is stored as a digest.
	// +optional
	// +kubebuilder:validation:MaxProperties=32
	Limits map[string]AppliedValue `json:"limits,omitempty"`
}

// AppliedValue is a value in JSON, or its SHA-256 digest if that is shorter.
// +kubebuilder:validation:MaxLength=64
type AppliedValue string

// Transfer is the progress of a stream's move to another NATS cluster.
type Transfer struct {
	// from is the source NATS cluster.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	From string `json:"from,omitempty"`
	// to is the target NATS cluster.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	To string `json:"to,omitempty"`
	// started is when the servers began the move.
	// +required
	Started *metav1.Time `json:"started,omitempty"`
	// replicas lists the replicas in the target.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1024
	Replicas []ReplicaStatus `json:"replicas,omitempty"`
	// consumers is the progress of the stream's consumers.
	// +optional
	Consumers TransferConsumers `json:"consumers,omitzero"`
}

// TransferConsumers counts the consumers of a moving stream.
type TransferConsumers struct {
	// moved counts the consumers that have finished moving.
	// +required
	// +kubebuilder:validation:Minimum=0
	Moved *int32 `json:"moved,omitempty"`
	// total counts all consumers.
	// +required
	// +kubebuilder:validation:Minimum=0
	Total *int32 `json:"total,omitempty"`
}

// Origin is how a resource came to own its server object.
// +kubebuilder:validation:Enum=Created;Adopted
type Origin string

// Values of Origin.
const (
	OriginCreated Origin = "Created"
	OriginAdopted Origin = "Adopted"
)

// Ownership mirrors the ownership marker in the metadata of the server object.
type Ownership struct {
	// origin is Created or Adopted.
	// +required
	Origin Origin `json:"origin,omitempty"`
	// uid is the UID of the owning resource.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	UID string `json:"uid,omitempty"`
}

// ServerStatus is the state that the server reports.
type ServerStatus struct {
	// created is when the object was created on the server.
	// +required
	Created Timestamp `json:"created,omitempty"`
	// raftGroup is the last known name of the object's Raft group, such as S-R3F-x8Ke2bQd. It is omitted if the object
	// has always had one replica.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	RaftGroup string `json:"raftGroup,omitempty"`
	// leader is the server that leads the object's Raft group.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	Leader string `json:"leader,omitempty"`
	// replicaCount is the number of replicas that a stream or bucket is configured to have, including the leader.
	// +optional
	// +kubebuilder:validation:Minimum=1
	ReplicaCount int64 `json:"replicaCount,omitempty"`
	// replicas lists the followers.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1024
	Replicas []ReplicaStatus `json:"replicas,omitempty"`
	// messages is the number of stored messages. It is omitted for empty streams and for consumers.
	// +optional
	// +kubebuilder:validation:Minimum=1
	Messages int64 `json:"messages,omitempty"`
	// bytes is the size of the stored messages.
	// +optional
	Bytes *resource.Quantity `json:"bytes,omitempty"`
	// observedTime is when messages and bytes were recorded. It does not advance while the status stays the same.
	// +optional
	ObservedTime *metav1.Time `json:"observedTime,omitempty"`
	// hadMessages is true if the stream has ever stored a message. Such a stream is recreated only on request.
	// This field is internal.
	// +optional
	HadMessages *bool `json:"hadMessages,omitempty"`
	// checkpoint is the highest sequence number that was recorded. A purge keeps sequence numbers, so a stream that
	// uses them again has lost its messages.
	// This field is internal.
	// +optional
	Checkpoint Checkpoint `json:"checkpoint,omitzero"`
	// emptied is true from when the stream is found to have started over until it is restored or the loss is accepted.
	// This field is internal.
	// +optional
	Emptied *bool `json:"emptied,omitempty"`
	// immutableFields names the immutable spec fields whose value on the server is not the default. Admission uses it
	// to validate a field that is added to the spec.
	// This field is internal.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=32
	ImmutableFields []string `json:"immutableFields,omitempty"`
	// origins describes the mirror or up to 64 sources. Those that are not connected come first.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	Origins []OriginStatus `json:"origins,omitempty"`
}

// Checkpoint is a sequence number that a stream had reached at a certain time.
type Checkpoint struct {
	// sequence is the sequence number of the last message.
	// +required
	// +kubebuilder:validation:Minimum=1
	Sequence int64 `json:"sequence,omitempty"`
	// time is when the server reported it.
	// +required
	Time Timestamp `json:"time,omitempty"`
}

// OriginStatus is the state of the replication from a mirrored or sourced stream.
type OriginStatus struct {
	// name is the name of the origin stream, followed by its external API prefix in parentheses if it has one.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	Name string `json:"name,omitempty"`
	// connected is true if the origin has sent a message or heartbeat in the last 30 seconds.
	// +required
	Connected *bool `json:"connected,omitempty"`
	// lag is the number of messages that were left to replicate at the last contact.
	// +optional
	// +kubebuilder:validation:Minimum=1
	Lag int64 `json:"lag,omitempty"`
	// lastContact is set if the origin is not connected, but has been since the stream's leader started.
	// +optional
	LastContact *metav1.Time `json:"lastContact,omitempty"`
	// error is the server's reason why the origin is not connected, if it has one.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	Error string `json:"error,omitempty"`
}

// ReplicaStatus is the state of one follower.
type ReplicaStatus struct {
	// name is the server's name.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	Name string `json:"name,omitempty"`
	// current is true if the follower is online and has caught up.
	// +required
	Current *bool `json:"current,omitempty"`
	// lag is the number of operations that the follower is behind.
	// +optional
	// +kubebuilder:validation:Minimum=1
	Lag int64 `json:"lag,omitempty"`
}
