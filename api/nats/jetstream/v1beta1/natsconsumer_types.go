package v1beta1

import (
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
)

// NatsConsumer manages a durable consumer. It is a push consumer if deliverSubject is set, and a pull consumer
// otherwise.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=natsconsumers,singular=natsconsumer,scope=Namespaced,categories=holdfast;nats
// +kubebuilder:printcolumn:name="Consumer",type=string,JSONPath=`.status.name`
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Synced",type=string,JSONPath=`.status.conditions[?(@.type=="Synced")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Synced")].reason`
// +kubebuilder:printcolumn:name="Failing",type=string,JSONPath=`.status.conditions[?(@.type=="Failing")].status`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:validation:XValidation:rule="(has(self.spec.name) ? self.spec.name : self.metadata.name) == (has(oldSelf.spec.name) ? oldSelf.spec.name : self.metadata.name)",message="spec.name is immutable"
// +kubebuilder:validation:XValidation:rule="has(oldSelf.spec.deliverPolicy) || !has(self.spec.deliverPolicy) || has(self.spec.recreateOnImmutableChange) && self.spec.recreateOnImmutableChange || (has(oldSelf.status) && has(oldSelf.status.server) ? (self.spec.deliverPolicy != 'All') == (has(oldSelf.status.server.immutableFields) && 'deliverPolicy' in oldSelf.status.server.immutableFields) : !(self.spec.deliverPolicy != 'All') || self.spec.adoptionPolicy != 'Never')",message="deliverPolicy is immutable unless recreateOnImmutableChange is true",fieldPath=".spec.deliverPolicy"
// +kubebuilder:validation:XValidation:rule="has(oldSelf.spec.ackPolicy) || !has(self.spec.ackPolicy) || has(self.spec.recreateOnImmutableChange) && self.spec.recreateOnImmutableChange || (has(oldSelf.status) && has(oldSelf.status.server) ? (self.spec.ackPolicy != 'Explicit') == (has(oldSelf.status.server.immutableFields) && 'ackPolicy' in oldSelf.status.server.immutableFields) : !(self.spec.ackPolicy != 'Explicit') || self.spec.adoptionPolicy != 'Never')",message="ackPolicy is immutable unless recreateOnImmutableChange is true",fieldPath=".spec.ackPolicy"
// +kubebuilder:validation:XValidation:rule="has(oldSelf.spec.replayPolicy) || !has(self.spec.replayPolicy) || has(self.spec.recreateOnImmutableChange) && self.spec.recreateOnImmutableChange || (has(oldSelf.status) && has(oldSelf.status.server) ? (self.spec.replayPolicy != 'Instant') == (has(oldSelf.status.server.immutableFields) && 'replayPolicy' in oldSelf.status.server.immutableFields) : !(self.spec.replayPolicy != 'Instant') || self.spec.adoptionPolicy != 'Never')",message="replayPolicy is immutable unless recreateOnImmutableChange is true",fieldPath=".spec.replayPolicy"
// +kubebuilder:validation:XValidation:rule="has(oldSelf.spec.optStartSeq) || !has(self.spec.optStartSeq) || has(self.spec.recreateOnImmutableChange) && self.spec.recreateOnImmutableChange || (has(oldSelf.status) && has(oldSelf.status.server) ? (self.spec.optStartSeq != 0) == (has(oldSelf.status.server.immutableFields) && 'optStartSeq' in oldSelf.status.server.immutableFields) : !(self.spec.optStartSeq != 0) || self.spec.adoptionPolicy != 'Never')",message="optStartSeq is immutable unless recreateOnImmutableChange is true",fieldPath=".spec.optStartSeq"
// +kubebuilder:validation:XValidation:rule="has(oldSelf.spec.optStartTime) || !has(self.spec.optStartTime) || has(self.spec.recreateOnImmutableChange) && self.spec.recreateOnImmutableChange || (has(oldSelf.status) && has(oldSelf.status.server) ? (has(self.spec.optStartTime)) == (has(oldSelf.status.server.immutableFields) && 'optStartTime' in oldSelf.status.server.immutableFields) : !(has(self.spec.optStartTime)) || self.spec.adoptionPolicy != 'Never')",message="optStartTime is immutable unless recreateOnImmutableChange is true",fieldPath=".spec.optStartTime"
// +kubebuilder:validation:XValidation:rule="has(oldSelf.spec.heartbeat) || !has(self.spec.heartbeat) || has(self.spec.recreateOnImmutableChange) && self.spec.recreateOnImmutableChange || (has(oldSelf.status) && has(oldSelf.status.server) ? (self.spec.heartbeat.matches('[1-9]')) == (has(oldSelf.status.server.immutableFields) && 'heartbeat' in oldSelf.status.server.immutableFields) : !(self.spec.heartbeat.matches('[1-9]')) || self.spec.adoptionPolicy != 'Never')",message="heartbeat is immutable unless recreateOnImmutableChange is true",fieldPath=".spec.heartbeat"
// +kubebuilder:validation:XValidation:rule="has(oldSelf.spec.flowControl) || !has(self.spec.flowControl) || has(self.spec.recreateOnImmutableChange) && self.spec.recreateOnImmutableChange || (has(oldSelf.status) && has(oldSelf.status.server) ? (self.spec.flowControl) == (has(oldSelf.status.server.immutableFields) && 'flowControl' in oldSelf.status.server.immutableFields) : !(self.spec.flowControl) || self.spec.adoptionPolicy != 'Never')",message="flowControl is immutable unless recreateOnImmutableChange is true",fieldPath=".spec.flowControl"
// +kubebuilder:validation:XValidation:rule="has(oldSelf.spec.maxWaiting) || !has(self.spec.maxWaiting) || has(self.spec.recreateOnImmutableChange) && self.spec.recreateOnImmutableChange || (has(oldSelf.status) && has(oldSelf.status.server) ? (self.spec.maxWaiting != 0 && self.spec.maxWaiting != 512) == (has(oldSelf.status.server.immutableFields) && 'maxWaiting' in oldSelf.status.server.immutableFields) : !(self.spec.maxWaiting != 0 && self.spec.maxWaiting != 512) || self.spec.adoptionPolicy != 'Never')",message="maxWaiting is immutable unless recreateOnImmutableChange is true",fieldPath=".spec.maxWaiting"
type NatsConsumer struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// spec is the desired configuration. Fields are mutable unless noted. Removing a field resets it to its
	// default, unless that would discard data. A field that the resource never set keeps its value on the server.
	// +required
	Spec NatsConsumerSpec `json:"spec,omitzero"`
	// status is the observed state.
	// +optional
	// +kubebuilder:default={"observedGeneration":-1}
	Status ResourceStatus `json:"status,omitzero"`
}

// NatsConsumerList is a list of NatsConsumers.
//
// +kubebuilder:object:root=true
type NatsConsumerList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []NatsConsumer `json:"items"`
}

// NatsConsumerSpec is the desired state of a NatsConsumer.
// +kubebuilder:validation:MinProperties=1
// +kubebuilder:validation:XValidation:rule="has(self.stream) != has(self.streamRef)",message="set exactly one of stream and streamRef"
// +kubebuilder:validation:XValidation:rule="has(self.connectionRef) || has(self.streamRef)",message="connectionRef is required unless streamRef is set"
// +kubebuilder:validation:XValidation:rule="has(self.stream) == has(oldSelf.stream) && has(self.connectionRef) == has(oldSelf.connectionRef)",message="stream, streamRef and connectionRef cannot be added or removed"
// +kubebuilder:validation:XValidation:rule="!has(self.deliverPolicy) || !has(oldSelf.deliverPolicy) || self.deliverPolicy == oldSelf.deliverPolicy || has(self.recreateOnImmutableChange) && self.recreateOnImmutableChange",message="deliverPolicy is immutable unless recreateOnImmutableChange is true"
// +kubebuilder:validation:XValidation:rule="!has(self.ackPolicy) || !has(oldSelf.ackPolicy) || self.ackPolicy == oldSelf.ackPolicy || has(self.recreateOnImmutableChange) && self.recreateOnImmutableChange",message="ackPolicy is immutable unless recreateOnImmutableChange is true"
// +kubebuilder:validation:XValidation:rule="!has(self.replayPolicy) || !has(oldSelf.replayPolicy) || self.replayPolicy == oldSelf.replayPolicy || has(self.recreateOnImmutableChange) && self.recreateOnImmutableChange",message="replayPolicy is immutable unless recreateOnImmutableChange is true"
// +kubebuilder:validation:XValidation:rule="!has(self.optStartSeq) || !has(oldSelf.optStartSeq) || self.optStartSeq == oldSelf.optStartSeq || has(self.recreateOnImmutableChange) && self.recreateOnImmutableChange",message="optStartSeq is immutable unless recreateOnImmutableChange is true"
// +kubebuilder:validation:XValidation:rule="!has(self.optStartTime) || !has(oldSelf.optStartTime) || self.optStartTime == oldSelf.optStartTime || has(self.recreateOnImmutableChange) && self.recreateOnImmutableChange",message="optStartTime is immutable unless recreateOnImmutableChange is true"
// +kubebuilder:validation:XValidation:rule="!has(self.heartbeat) || !has(oldSelf.heartbeat) || self.heartbeat == oldSelf.heartbeat || self.heartbeat == \"\" || duration(self.heartbeat) == duration(oldSelf.heartbeat == \"\" ? '0s' : oldSelf.heartbeat) || has(self.recreateOnImmutableChange) && self.recreateOnImmutableChange",message="heartbeat is immutable unless recreateOnImmutableChange is true"
// +kubebuilder:validation:XValidation:rule="!has(self.flowControl) || !has(oldSelf.flowControl) || self.flowControl == oldSelf.flowControl || has(self.recreateOnImmutableChange) && self.recreateOnImmutableChange",message="flowControl is immutable unless recreateOnImmutableChange is true"
// +kubebuilder:validation:XValidation:rule="!has(self.maxWaiting) || !has(oldSelf.maxWaiting) || self.maxWaiting == oldSelf.maxWaiting || has(self.recreateOnImmutableChange) && self.recreateOnImmutableChange",message="maxWaiting is immutable unless recreateOnImmutableChange is true"
type NatsConsumerSpec struct {
	Lifecycle      `json:",inline"`
	ConsumerConfig `json:",inline"`

	// connectionRef names the NatsConnection. With streamRef, it defaults to the NatsStream's connection. Immutable.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="connectionRef is immutable"
	ConnectionRef natsv1beta1.ObjectReference `json:"connectionRef,omitzero"`
	// stream is the name of a stream on the server. Set either stream or streamRef. Immutable.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="stream is immutable"
	Stream string `json:"stream,omitempty"`
	// streamRef names a NatsStream. The consumer waits until it is Ready. Immutable.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="streamRef is immutable"
	StreamRef natsv1beta1.ObjectReference `json:"streamRef,omitzero"`
	// deletionPolicy selects whether deleting this resource also deletes the consumer. Defaults to Delete. A consumer
	// with unprocessed messages of an Interest stream is retained, unless the accept-message-loss annotation names it.
	// +optional
	// +kubebuilder:default=Delete
	DeletionPolicy DeletionPolicy `json:"deletionPolicy,omitempty"`
	// recreateOnImmutableChange lets the controller delete and recreate the consumer to change an immutable field. This
	// discards its position and pending acknowledgements. On an Interest stream, the controller waits until the consumer
	// has processed its messages, unless the accept-message-loss annotation names it. Defaults to false.
	// +optional
	RecreateOnImmutableChange *bool `json:"recreateOnImmutableChange,omitempty"`
	// deadLetters makes the server keep a list of the messages that were given up after maxDeliver attempts, or were
	// terminated. Set it to {} for the defaults. The list is a further stream in the account, and refers to the payloads
	// in the consumer's stream. Removing this field or the resource deletes the list only if it is empty.
	// +optional
	DeadLetters *DeadLetters `json:"deadLetters,omitempty"`
}

// DeadLetters configures a consumer's list of failed messages.
type DeadLetters struct {
	// maxMessages limits the length of the list. Beyond it, the server drops the oldest entries. Defaults to 10000.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1000000
	MaxMessages int64 `json:"maxMessages,omitempty"`
}

// DeliverPolicy selects the first message to deliver.
// +kubebuilder:validation:Enum=All;Last;New;ByStartSequence;ByStartTime;LastPerSubject
type DeliverPolicy string

// AckPolicy selects how messages are acknowledged.
// +kubebuilder:validation:Enum=None;All;Explicit;FlowControl
type AckPolicy string

// ReplayPolicy selects the pace of delivery.
// +kubebuilder:validation:Enum=Instant;Original
type ReplayPolicy string

// PriorityPolicy selects which pull requests are served first.
// +kubebuilder:validation:Enum=None;Overflow;PinnedClient;Prioritized
type PriorityPolicy string

// ConsumerConfig is the configuration of a consumer.
type ConsumerConfig struct {
	// description is a free-form description.
	// +optional
	// +kubebuilder:validation:MinLength=0
	// +kubebuilder:validation:MaxLength=4096
	Description *string `json:"description,omitempty" nats:"description"`
	// deliverPolicy selects the first message. Defaults to All. A change requires recreateOnImmutableChange.
	// +optional
	DeliverPolicy DeliverPolicy `json:"deliverPolicy,omitempty" nats:"deliver_policy"`
	// optStartSeq is the first sequence number for ByStartSequence. A change requires recreateOnImmutableChange.
	// +optional
	// +kubebuilder:validation:Minimum=0
	OptStartSeq *int64 `json:"optStartSeq,omitempty" nats:"opt_start_seq"`
	// optStartTime is the start time for ByStartTime. A change requires recreateOnImmutableChange.
	// +optional
	OptStartTime Timestamp `json:"optStartTime,omitempty" nats:"opt_start_time"`
	// ackPolicy selects how messages are acknowledged. Defaults to Explicit. A change requires recreateOnImmutableChange.
	// +optional
	AckPolicy AckPolicy `json:"ackPolicy,omitempty" nats:"ack_policy"`
	// ackWait is the time until an unacknowledged message is redelivered. Defaults to 30s.
	// +optional
	AckWait Duration `json:"ackWait,omitempty" nats:"ack_wait"`
	// maxDeliver limits the delivery attempts per message. Defaults to -1, which is unlimited.
	// +optional
	// +kubebuilder:validation:Minimum=-1
	MaxDeliver *int64 `json:"maxDeliver,omitempty" nats:"max_deliver"`
	// backOff lists the delays between redeliveries. The first one overrides ackWait.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1024
	BackOff []Duration `json:"backOff,omitempty" nats:"backoff"`
	// filterSubject selects the subject to deliver. Defaults to all.
	// +optional
	// +kubebuilder:validation:MinLength=0
	// +kubebuilder:validation:MaxLength=1024
	FilterSubject *string `json:"filterSubject,omitempty" nats:"filter_subject"`
	// filterSubjects selects several subjects. It cannot be combined with filterSubject.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=4096
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=1024
	FilterSubjects []string `json:"filterSubjects,omitempty" nats:"filter_subjects"`
	// replayPolicy selects the pace of delivery. Defaults to Instant. A change requires recreateOnImmutableChange.
	// +optional
	ReplayPolicy ReplayPolicy `json:"replayPolicy,omitempty" nats:"replay_policy"`
	// rateLimit limits a push consumer, in bits per second. Defaults to 0, which is unlimited.
	// +optional
	// +kubebuilder:validation:Minimum=0
	RateLimit *int64 `json:"rateLimit,omitempty" nats:"rate_limit_bps"`
	// sampleFrequency is the share of acknowledgements to report as metrics, such as 10%. Defaults to none.
	// +optional
	// +kubebuilder:validation:MinLength=0
	// +kubebuilder:validation:MaxLength=1024
	SampleFrequency *string `json:"sampleFrequency,omitempty" nats:"sample_freq"`
	// maxWaiting limits the outstanding pull requests. Defaults to 512. A change requires recreateOnImmutableChange.
	// +optional
	// +kubebuilder:validation:Minimum=0
	MaxWaiting *int64 `json:"maxWaiting,omitempty" nats:"max_waiting"`
	// maxAckPending limits the unacknowledged messages. Defaults to 1000, and -1 is unlimited.
	// +optional
	// +kubebuilder:validation:Minimum=-1
	MaxAckPending *int64 `json:"maxAckPending,omitempty" nats:"max_ack_pending"`
	// flowControl enables flow control for a push consumer with a heartbeat. Defaults to false. A change requires
	// recreateOnImmutableChange.
	// +optional
	FlowControl *bool `json:"flowControl,omitempty" nats:"flow_control"`
	// headersOnly omits the payload. Defaults to false.
	// +optional
	HeadersOnly *bool `json:"headersOnly,omitempty" nats:"headers_only"`
	// maxRequestBatch limits the messages per pull request. Defaults to the server's limit.
	// +optional
	// +kubebuilder:validation:Minimum=0
	MaxRequestBatch *int64 `json:"maxRequestBatch,omitempty" nats:"max_batch"`
	// maxRequestExpires limits how long a pull request waits. Defaults to 0s, which is unlimited.
	// +optional
	MaxRequestExpires Duration `json:"maxRequestExpires,omitempty" nats:"max_expires"`
	// maxRequestMaxBytes limits the bytes per pull request. Defaults to 0, which is unlimited.
	// +optional
	// +kubebuilder:validation:XValidation:rule="type(self) == int || !(self.endsWith('B') || self.endsWith('b') || self.endsWith('K'))",message="write the unit as Ki, Mi or Gi, such as 8Mi for 8MB"
	MaxRequestMaxBytes *resource.Quantity `json:"maxRequestMaxBytes,omitempty" nats:"max_bytes"`
	// deliverSubject is the subject that a push consumer delivers to. Adding or removing it requires
	// recreateOnImmutableChange.
	// +optional
	// +kubebuilder:validation:MinLength=0
	// +kubebuilder:validation:MaxLength=1024
	DeliverSubject string `json:"deliverSubject,omitempty" nats:"deliver_subject"`
	// deliverGroup is the queue group of a push consumer's subscribers.
	// +optional
	// +kubebuilder:validation:MinLength=0
	// +kubebuilder:validation:MaxLength=1024
	DeliverGroup *string `json:"deliverGroup,omitempty" nats:"deliver_group"`
	// heartbeat is the interval of a push consumer's idle heartbeats. Defaults to none. A change requires
	// recreateOnImmutableChange.
	// +optional
	Heartbeat Duration `json:"heartbeat,omitempty" nats:"idle_heartbeat"`
	// inactiveThreshold is how long the server keeps an unused consumer. The controller recreates an expired consumer
	// within two minutes. Defaults to the stream's limit.
	// +optional
	InactiveThreshold Duration `json:"inactiveThreshold,omitempty" nats:"inactive_threshold"`
	// replicas is the number of replicas. Defaults to 0, which follows the stream.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=5
	Replicas *int32 `json:"replicas,omitempty" nats:"num_replicas"`
	// memoryStorage keeps the consumer's state in memory. Defaults to false. A change requires recreateOnImmutableChange.
	// +optional
	MemoryStorage *bool `json:"memoryStorage,omitempty" nats:"mem_storage"`
	// metadata replaces the user metadata on the server. Keys that start with _nats. or jetstream.nats.mikluko.io/ are
	// reserved and ignored.
	// +optional
	// +kubebuilder:validation:MaxProperties=1024
	Metadata map[string]string `json:"metadata,omitempty" nats:"metadata"`
	// pauseUntil suspends delivery until the given time. Set a past time to resume.
	// +optional
	PauseUntil Timestamp `json:"pauseUntil,omitempty" nats:"pause_until"`
	// priorityGroups lists the groups that pull requests can join.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=4096
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=1024
	PriorityGroups []string `json:"priorityGroups,omitempty" nats:"priority_groups"`
	// priorityPolicy selects which pull requests in a group are served first. Defaults to None.
	// +optional
	PriorityPolicy PriorityPolicy `json:"priorityPolicy,omitempty" nats:"priority_policy"`
	// pinnedTTL is how long an idle client stays pinned under PinnedClient. Defaults to 2m.
	// +optional
	PinnedTTL Duration `json:"pinnedTTL,omitempty" nats:"priority_timeout"`
}
