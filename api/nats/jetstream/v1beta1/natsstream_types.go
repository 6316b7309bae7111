package v1beta1

import (
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Each forbidden combination of fields has two rules, so that a stored resource with that combination can still be
// edited and deleted. One applies to a creation, the only request in which the object has no status. The other refuses
// an update that introduces the combination. A single rule would need optionalOldSelf, which Kubernetes 1.29 lacks.

// NatsStream manages a JetStream stream.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=natsstreams,singular=natsstream,scope=Namespaced,categories=holdfast;nats
// +kubebuilder:printcolumn:name="Stream",type=string,JSONPath=`.status.name`
// +kubebuilder:printcolumn:name="Replicas",type=integer,JSONPath=`.status.server.replicaCount`
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Synced",type=string,JSONPath=`.status.conditions[?(@.type=="Synced")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Synced")].reason`
// +kubebuilder:printcolumn:name="Messages",type=integer,JSONPath=`.status.server.messages`,priority=1
// +kubebuilder:printcolumn:name="Size",type=string,JSONPath=`.status.server.bytes`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:validation:XValidation:rule="(has(self.spec.name) ? self.spec.name : self.metadata.name) == (has(oldSelf.spec.name) ? oldSelf.spec.name : self.metadata.name)",message="spec.name is immutable"
// +kubebuilder:validation:XValidation:rule="has(oldSelf.spec.storage) || !has(self.spec.storage) || (has(oldSelf.status) && has(oldSelf.status.server) ? (self.spec.storage == 'Memory') == (has(oldSelf.status.server.immutableFields) && 'storage' in oldSelf.status.server.immutableFields) : !(self.spec.storage == 'Memory') || self.spec.adoptionPolicy != 'Never')",message="storage is immutable",fieldPath=".spec.storage"
// +kubebuilder:validation:XValidation:rule="has(oldSelf.spec.mirror) || !has(self.spec.mirror) || (has(oldSelf.status) && has(oldSelf.status.server) ? (has(self.spec.mirror)) == (has(oldSelf.status.server.immutableFields) && 'mirror' in oldSelf.status.server.immutableFields) : !(has(self.spec.mirror)) || self.spec.adoptionPolicy != 'Never')",message="mirror is immutable",fieldPath=".spec.mirror"
// +kubebuilder:validation:XValidation:rule="has(oldSelf.spec.retention) || !has(self.spec.retention) || (has(oldSelf.status) && has(oldSelf.status.server) ? (self.spec.retention == 'WorkQueue') == (has(oldSelf.status.server.immutableFields) && 'retention' in oldSelf.status.server.immutableFields) : !(self.spec.retention == 'WorkQueue') || self.spec.adoptionPolicy != 'Never')",message="retention cannot change to or from WorkQueue",fieldPath=".spec.retention"
// +kubebuilder:validation:XValidation:rule="has(oldSelf.spec.allowMsgCounter) || !has(self.spec.allowMsgCounter) || (has(oldSelf.status) && has(oldSelf.status.server) ? (self.spec.allowMsgCounter) == (has(oldSelf.status.server.immutableFields) && 'allowMsgCounter' in oldSelf.status.server.immutableFields) : !(self.spec.allowMsgCounter) || self.spec.adoptionPolicy != 'Never')",message="allowMsgCounter is immutable",fieldPath=".spec.allowMsgCounter"
// +kubebuilder:validation:XValidation:rule="has(oldSelf.spec.persistMode) || !has(self.spec.persistMode) || (has(oldSelf.status) && has(oldSelf.status.server) ? (self.spec.persistMode == 'Async') == (has(oldSelf.status.server.immutableFields) && 'persistMode' in oldSelf.status.server.immutableFields) : !(self.spec.persistMode == 'Async') || self.spec.adoptionPolicy != 'Never')",message="persistMode is immutable",fieldPath=".spec.persistMode"
// +kubebuilder:validation:XValidation:rule="has(self.status) || !(has(self.spec.sealed) && self.spec.sealed && has(self.spec.allowMsgSchedules) && self.spec.allowMsgSchedules)",message="sealed cannot be combined with allowMsgSchedules, because NATS cannot load such a stream after a restart",fieldPath=".spec.sealed"
// +kubebuilder:validation:XValidation:rule="!(has(self.spec.sealed) && self.spec.sealed && has(self.spec.allowMsgSchedules) && self.spec.allowMsgSchedules) || has(oldSelf.spec.sealed) && oldSelf.spec.sealed && has(oldSelf.spec.allowMsgSchedules) && oldSelf.spec.allowMsgSchedules",message="sealed cannot be combined with allowMsgSchedules, because NATS cannot load such a stream after a restart",fieldPath=".spec.sealed"
// +kubebuilder:validation:XValidation:rule="has(self.status) || !(has(self.spec.sealed) && self.spec.sealed && has(self.spec.allowMsgCounter) && self.spec.allowMsgCounter)",message="sealed cannot be combined with allowMsgCounter, because NATS cannot load such a stream after a restart",fieldPath=".spec.sealed"
// +kubebuilder:validation:XValidation:rule="!(has(self.spec.sealed) && self.spec.sealed && has(self.spec.allowMsgCounter) && self.spec.allowMsgCounter) || has(oldSelf.spec.sealed) && oldSelf.spec.sealed && has(oldSelf.spec.allowMsgCounter) && oldSelf.spec.allowMsgCounter",message="sealed cannot be combined with allowMsgCounter, because NATS cannot load such a stream after a restart",fieldPath=".spec.sealed"
// +kubebuilder:validation:XValidation:rule="has(self.status) || !(has(self.spec.sealed) && self.spec.sealed && has(self.spec.subjectDeleteMarkerTTL) && self.spec.subjectDeleteMarkerTTL.matches('[1-9]'))",message="sealed cannot be combined with subjectDeleteMarkerTTL, because NATS cannot rebuild a replica of such a stream",fieldPath=".spec.sealed"
// +kubebuilder:validation:XValidation:rule="!(has(self.spec.sealed) && self.spec.sealed && has(self.spec.subjectDeleteMarkerTTL) && self.spec.subjectDeleteMarkerTTL.matches('[1-9]')) || has(oldSelf.spec.sealed) && oldSelf.spec.sealed && has(oldSelf.spec.subjectDeleteMarkerTTL) && oldSelf.spec.subjectDeleteMarkerTTL.matches('[1-9]')",message="sealed cannot be combined with subjectDeleteMarkerTTL, because NATS cannot rebuild a replica of such a stream",fieldPath=".spec.sealed"
// +kubebuilder:validation:XValidation:rule="has(self.status) || !(has(self.spec.allowMsgCounter) && self.spec.allowMsgCounter && has(self.spec.subjectDeleteMarkerTTL) && self.spec.subjectDeleteMarkerTTL.matches('[1-9]'))",message="subjectDeleteMarkerTTL cannot be combined with allowMsgCounter, because NATS cannot load such a stream after a restart",fieldPath=".spec.subjectDeleteMarkerTTL"
// +kubebuilder:validation:XValidation:rule="!(has(self.spec.allowMsgCounter) && self.spec.allowMsgCounter && has(self.spec.subjectDeleteMarkerTTL) && self.spec.subjectDeleteMarkerTTL.matches('[1-9]')) || has(oldSelf.spec.allowMsgCounter) && oldSelf.spec.allowMsgCounter && has(oldSelf.spec.subjectDeleteMarkerTTL) && oldSelf.spec.subjectDeleteMarkerTTL.matches('[1-9]')",message="subjectDeleteMarkerTTL cannot be combined with allowMsgCounter, because NATS cannot load such a stream after a restart",fieldPath=".spec.subjectDeleteMarkerTTL"
type NatsStream struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// spec is the desired configuration. Fields are mutable unless noted. Removing a field resets it to its
	// default, unless that would discard data. A field that the resource never set keeps its value on the server.
	// +required
	Spec NatsStreamSpec `json:"spec,omitzero"`
	// status is the observed state.
	// +optional
	// +kubebuilder:default={"observedGeneration":-1}
	Status ResourceStatus `json:"status,omitzero"`
}

// NatsStreamList is a list of NatsStreams.
//
// +kubebuilder:object:root=true
type NatsStreamList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []NatsStream `json:"items"`
}

// NatsStreamSpec is the desired state of a NatsStream.
type NatsStreamSpec struct {
	StreamLifecycle `json:",inline"`
	StreamConfig    `json:",inline"`
}

// RetentionPolicy selects when messages are removed.
// +kubebuilder:validation:Enum=Limits;Interest;WorkQueue
type RetentionPolicy string

// DiscardPolicy selects which messages a full stream drops.
// +kubebuilder:validation:Enum=Old;New
type DiscardPolicy string

// Compression is a compression algorithm for file storage.
// +kubebuilder:validation:Enum=None;S2
type Compression string

// PersistMode selects when writes are flushed.
// +kubebuilder:validation:Enum=Default;Async
type PersistMode string

// StreamConfig is the configuration of a stream.
type StreamConfig struct {
	StorageConfig `json:",inline"`

	// subjects lists the subjects to store. Without a mirror or sources, it defaults to the stream's name.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=4096
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=1024
	Subjects []string `json:"subjects,omitempty" nats:"subjects"`
	// retention selects when messages are removed. Defaults to Limits. It cannot change to or from WorkQueue.
	// +optional
	// +kubebuilder:validation:XValidation:rule="(self == 'WorkQueue') == (oldSelf == 'WorkQueue')",message="retention cannot change to or from WorkQueue"
	Retention RetentionPolicy `json:"retention,omitempty" nats:"retention"`
	// maxConsumers limits the number of consumers. Defaults to -1, which leaves that to the account. If the account has
	// no limit either, nats-server 2.15 and later allow 1,000 by default.
	// +optional
	// +kubebuilder:validation:Minimum=-1
	MaxConsumers *int64 `json:"maxConsumers,omitempty" nats:"max_consumers"`
	// maxMsgs limits the number of messages. Defaults to -1, which is unlimited.
	// +optional
	// +kubebuilder:validation:Minimum=-1
	MaxMsgs *int64 `json:"maxMsgs,omitempty" nats:"max_msgs"`
	// maxMsgsPerSubject limits the number of messages per subject. Defaults to -1, which is unlimited.
	// +optional
	// +kubebuilder:validation:Minimum=-1
	MaxMsgsPerSubject *int64 `json:"maxMsgsPerSubject,omitempty" nats:"max_msgs_per_subject"`
	// maxMsgSize limits the size of one message in bytes. Defaults to -1, which is unlimited.
	// +optional
	// +kubebuilder:validation:XValidation:rule="type(self) == int || !(self.endsWith('B') || self.endsWith('b') || self.endsWith('K'))",message="write the unit as Ki, Mi or Gi, such as 8Mi for 8MB"
	MaxMsgSize *resource.Quantity `json:"maxMsgSize,omitempty" nats:"max_msg_size"`
	// maxAge is how long messages are kept. Defaults to 0s, which is unlimited.
	// +optional
	MaxAge Duration `json:"maxAge,omitempty" nats:"max_age"`
	// discard selects whether a full stream removes old messages or rejects new ones. Defaults to Old.
	// +optional
	Discard DiscardPolicy `json:"discard,omitempty" nats:"discard"`
	// discardNewPerSubject also rejects new messages at maxMsgsPerSubject. It requires discard New. Defaults to false.
	// +optional
	DiscardNewPerSubject *bool `json:"discardNewPerSubject,omitempty" nats:"discard_new_per_subject"`
	// noAck disables publish acknowledgements. Defaults to false.
	// +optional
	NoAck *bool `json:"noAck,omitempty" nats:"no_ack"`
	// duplicates is the window for deduplication by message ID. Defaults to the smaller of 2m and maxAge.
	// +optional
	Duplicates Duration `json:"duplicates,omitempty" nats:"duplicate_window"`
	// republish publishes stored messages to another subject. Set {} to remove it.
	// +optional
	Republish *Republish `json:"republish,omitempty" nats:"republish"`
	// mirror replicates one other stream, which makes this one read-only. It cannot be added or changed. Removing it
	// ends the replication for good, keeps the data and allows writes.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="mirror is immutable"
	Mirror StreamSource `json:"mirror,omitzero" nats:"mirror"`
	// sources lists the streams to aggregate. Set [] to remove all.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1024
	Sources []StreamSource `json:"sources,omitempty" nats:"sources"`
	// sealed prevents adding and removing messages. Defaults to false. It cannot be disabled again, or combined with
	// allowMsgSchedules, allowMsgCounter or subjectDeleteMarkerTTL.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self || !oldSelf",message="sealed cannot be disabled"
	Sealed *bool `json:"sealed,omitempty" nats:"sealed"`
	// denyDelete prevents deleting single messages. Defaults to false. It cannot be disabled again.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self || !oldSelf",message="denyDelete cannot be disabled"
	DenyDelete *bool `json:"denyDelete,omitempty" nats:"deny_delete"`
	// denyPurge prevents purging the stream. Defaults to false. It cannot be disabled again.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self || !oldSelf",message="denyPurge cannot be disabled"
	DenyPurge *bool `json:"denyPurge,omitempty" nats:"deny_purge"`
	// allowRollup lets a message with the Nats-Rollup header replace earlier ones. Defaults to false.
	// +optional
	AllowRollup *bool `json:"allowRollup,omitempty" nats:"allow_rollup_hdrs"`
	// compression is the algorithm for stored messages. Defaults to None.
	// +optional
	Compression Compression `json:"compression,omitempty" nats:"compression"`
	// firstSeq is the sequence number of the first message. It takes effect only at creation.
	// +optional
	// +kubebuilder:validation:Minimum=0
	FirstSeq *int64 `json:"firstSeq,omitempty" nats:"first_seq"`
	// subjectTransform rewrites subjects before messages are stored. Set {} to remove it.
	// +optional
	SubjectTransform *SubjectTransform `json:"subjectTransform,omitempty" nats:"subject_transform"`
	// allowDirect lets every replica answer direct get requests. Defaults to false.
	// +optional
	AllowDirect *bool `json:"allowDirect,omitempty" nats:"allow_direct"`
	// mirrorDirect lets a mirror answer direct get requests for its origin. If the origin is in the same account, the
	// server uses its allowDirect instead.
	// +optional
	MirrorDirect *bool `json:"mirrorDirect,omitempty" nats:"mirror_direct"`
	// consumerLimits sets defaults and upper bounds for consumers. Set {} to remove them.
	// +optional
	ConsumerLimits *ConsumerLimits `json:"consumerLimits,omitempty" nats:"consumer_limits"`
	// allowMsgTTL allows a TTL per message. Defaults to false. It cannot be disabled again. Together with maxAge and file
	// storage, it needs subjectDeleteMarkerTTL. Set that to 0s to accept that a crash deletes the messages with
	// Nats-TTL: never that are older than maxAge.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self || !oldSelf",message="allowMsgTTL cannot be disabled"
	AllowMsgTTL *bool `json:"allowMsgTTL,omitempty" nats:"allow_msg_ttl"`
	// subjectDeleteMarkerTTL is how long a marker remains after the last message of a subject expires. Defaults to 0s,
	// which disables markers. It cannot be combined with allowMsgCounter.
	// +optional
	SubjectDeleteMarkerTTL Duration `json:"subjectDeleteMarkerTTL,omitempty" nats:"subject_delete_marker_ttl"`
	// allowMsgCounter makes every subject a counter. Defaults to false. Immutable.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="allowMsgCounter is immutable"
	AllowMsgCounter *bool `json:"allowMsgCounter,omitempty" nats:"allow_msg_counter"`
	// allowAtomicPublish allows atomic batches. Defaults to false.
	// +optional
	AllowAtomicPublish *bool `json:"allowAtomicPublish,omitempty" nats:"allow_atomic"`
	// allowMsgSchedules allows scheduled messages. Defaults to false. It cannot be disabled again.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self || !oldSelf",message="allowMsgSchedules cannot be disabled"
	AllowMsgSchedules *bool `json:"allowMsgSchedules,omitempty" nats:"allow_msg_schedules"`
	// persistMode can be Async to acknowledge messages before they are flushed, with one replica only. A power cut
	// can then lose them, whatever the cluster's syncInterval is. Immutable.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="persistMode is immutable"
	PersistMode PersistMode `json:"persistMode,omitempty" nats:"persist_mode"`
	// allowBatchPublish allows fast, non-atomic batches. Defaults to false.
	// +optional
	AllowBatchPublish *bool `json:"allowBatchPublish,omitempty" nats:"allow_batched"`
}

// ConsumerLimits are defaults and upper bounds for the consumers of a stream.
// +kubebuilder:validation:MinProperties=0
type ConsumerLimits struct {
	// inactiveThreshold is how long an unused consumer is kept.
	// +optional
	InactiveThreshold Duration `json:"inactiveThreshold,omitempty" nats:"inactive_threshold"`
	// maxAckPending limits the unacknowledged messages of each consumer.
	// +optional
	// +kubebuilder:validation:Minimum=-1
	MaxAckPending *int64 `json:"maxAckPending,omitempty" nats:"max_ack_pending"`
}
