package v1beta1

import (
	"k8s.io/apimachinery/pkg/api/resource"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
)

// Duration is a non-negative duration in Go syntax, such as 90s or 1h30m. An empty string is the same as no value.
// +kubebuilder:validation:MinLength=0
// +kubebuilder:validation:MaxLength=64
// +kubebuilder:validation:Pattern=`^(0|([0-9]+(\.[0-9]+)?(ns|us|µs|ms|s|m|h))*)$`
// +kubebuilder:validation:XValidation:rule="!self.endsWith('d') && !self.endsWith('w')",message="the largest unit is h, such as 168h for 7d"
type Duration string

// Timestamp is an RFC 3339 time. Unlike a Kubernetes time, it keeps the fractional seconds that NATS stores.
// +kubebuilder:validation:MinLength=1
// +kubebuilder:validation:MaxLength=64
// +kubebuilder:validation:Format=date-time
type Timestamp string

// AdoptionPolicy selects what happens to an existing server object that no resource owns.
// +kubebuilder:validation:Enum=Never;Adopt;AdoptOrCreate
type AdoptionPolicy string

// Values of AdoptionPolicy.
const (
	AdoptionNever         AdoptionPolicy = "Never"
	AdoptionAdopt         AdoptionPolicy = "Adopt"
	AdoptionAdoptOrCreate AdoptionPolicy = "AdoptOrCreate"
)

// DeletionPolicy selects what happens to the server object when its resource is deleted.
// +kubebuilder:validation:Enum=Retain;Delete
type DeletionPolicy string

// Values of DeletionPolicy.
const (
	DeletionRetain DeletionPolicy = "Retain"
	DeletionDelete DeletionPolicy = "Delete"
)

// TerminalPolicy selects when a Terminal condition is checked again.
// +kubebuilder:validation:Enum=Hold;Retry
type TerminalPolicy string

// Values of TerminalPolicy.
const (
	TerminalHold  TerminalPolicy = "Hold"
	TerminalRetry TerminalPolicy = "Retry"
)

// StorageType selects where messages are stored.
// +kubebuilder:validation:Enum=File;Memory
type StorageType string

// Lifecycle contains the fields that all JetStream resources share.
type Lifecycle struct {
	// name is the name on the server. Defaults to metadata.name. Immutable.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	Name string `json:"name,omitempty"`
	// adoptionPolicy selects how an existing object is handled. Never leaves it untouched. Adopt requires it, and changes
	// nothing: it blocks if a declared field differs. AdoptOrCreate applies harmless differences, such as a higher limit,
	// and blocks on all others. Both fill in omitted fields from the server. Under every policy, a resource reclaims
	// the object of an earlier resource with its kind, namespace and name. Defaults to Never.
	// +optional
	// +kubebuilder:default=Never
	AdoptionPolicy AdoptionPolicy `json:"adoptionPolicy,omitempty"`
	// terminalPolicy selects whether a Terminal condition waits for a spec change (Hold) or is checked every resync period
	// (Retry). Defaults to Hold.
	// +optional
	// +kubebuilder:default=Hold
	TerminalPolicy TerminalPolicy `json:"terminalPolicy,omitempty"`
}

// StreamLifecycle contains the lifecycle fields of streams and of buckets, which are stored as streams.
type StreamLifecycle struct {
	Lifecycle `json:",inline"`

	// connectionRef names the NatsConnection, whose credentials select the account. Immutable.
	// +required
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="connectionRef is immutable"
	ConnectionRef natsv1beta1.ObjectReference `json:"connectionRef,omitzero"`
	// deletionPolicy selects whether deleting this resource also deletes the data on the server. Defaults to Retain.
	// +optional
	// +kubebuilder:default=Retain
	DeletionPolicy DeletionPolicy `json:"deletionPolicy,omitempty"`
	// recreateOnLoss creates the stream again, empty, whenever the server reports that it no longer exists, and accepts
	// one that NATS has recreated empty, instead of reporting DataLossSuspected. Use it for caches in Memory storage,
	// which a restart can remove. Defaults to false.
	// +optional
	RecreateOnLoss *bool `json:"recreateOnLoss,omitempty"`
}

// StorageConfig contains the settings that streams and buckets share.
type StorageConfig struct {
	// description is a free-form description.
	// +optional
	// +kubebuilder:validation:MinLength=0
	// +kubebuilder:validation:MaxLength=4096
	Description *string `json:"description,omitempty" nats:"description"`
	// maxBytes limits the total size in bytes. Defaults to -1, which is unlimited.
	// +optional
	// +kubebuilder:validation:XValidation:rule="type(self) == int || !(self.endsWith('B') || self.endsWith('b') || self.endsWith('K'))",message="write the unit as Ki, Mi or Gi, such as 8Mi for 8MB"
	MaxBytes *resource.Quantity `json:"maxBytes,omitempty" nats:"max_bytes"`
	// storage is the storage backend. Defaults to File. Immutable.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="storage is immutable"
	Storage StorageType `json:"storage,omitempty" nats:"storage"`
	// replicas is the number of replicas. Without it, or with 0, a new stream or bucket gets 3. It gets 1 while the NATS
	// cluster has fewer than three servers, or its other settings or the account allow only one, and 3 as soon as they
	// allow that. Removing a lower number has the same effect. An adopted stream keeps its number, and the default never
	// lowers one. status.server.replicaCount has the result.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=5
	Replicas int32 `json:"replicas,omitempty" nats:"num_replicas"`
	// placement restricts the servers that store replicas. A change moves the data. Set {} to remove it.
	// +optional
	Placement *Placement `json:"placement,omitempty" nats:"placement"`
	// metadata replaces the user metadata on the server. Keys that start with _nats. or jetstream.nats.mikluko.io/ are
	// reserved and ignored.
	// +optional
	// +kubebuilder:validation:MaxProperties=1024
	Metadata map[string]string `json:"metadata,omitempty" nats:"metadata"`
}

// Placement selects the servers of a stream.
// +kubebuilder:validation:MinProperties=0
type Placement struct {
	// cluster is the name of a NATS cluster.
	// +optional
	// +kubebuilder:validation:MinLength=0
	// +kubebuilder:validation:MaxLength=255
	Cluster string `json:"cluster,omitempty" nats:"cluster"`
	// tags lists server tags, all of which a server must have.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=4096
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=1024
	Tags []string `json:"tags,omitempty" nats:"tags"`
	// preferred is the preferred leader. nats-server 2.15 rejects it in a stream configuration.
	// +optional
	// +kubebuilder:validation:MinLength=0
	// +kubebuilder:validation:MaxLength=255
	Preferred string `json:"preferred,omitempty" nats:"preferred"`
}

// StreamSource selects messages to replicate from another stream.
type StreamSource struct {
	// name is the name of the origin stream. In a NatsKeyValue it is a bucket name, except for a source with
	// subjectTransforms.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	Name string `json:"name,omitempty" nats:"name"`
	// optStartSeq is the first sequence number to replicate.
	// +optional
	// +kubebuilder:validation:Minimum=0
	OptStartSeq *int64 `json:"optStartSeq,omitempty" nats:"opt_start_seq"`
	// optStartTime is the time of the first message to replicate.
	// +optional
	OptStartTime Timestamp `json:"optStartTime,omitempty" nats:"opt_start_time"`
	// filterSubject selects the subjects to replicate. Defaults to all.
	// +optional
	// +kubebuilder:validation:MinLength=0
	// +kubebuilder:validation:MaxLength=1024
	FilterSubject string `json:"filterSubject,omitempty" nats:"filter_subject"`
	// subjectTransforms select and rewrite subjects. They cannot be combined with filterSubject.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1024
	SubjectTransforms []SubjectTransform `json:"subjectTransforms,omitempty" nats:"subject_transforms"`
	// external locates an origin in another account or JetStream domain.
	// +optional
	External ExternalStream `json:"external,omitzero" nats:"external"`
	// consumer names an existing durable consumer of the origin to replicate through.
	// +optional
	Consumer SourceConsumer `json:"consumer,omitzero" nats:"consumer"`
}

// ExternalStream locates the JetStream API of another account or domain.
type ExternalStream struct {
	// apiPrefix is the subject prefix of that API, such as $JS.hub.API.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	APIPrefix string `json:"apiPrefix,omitempty" nats:"api"`
	// deliverPrefix is the subject prefix for delivered messages.
	// +optional
	// +kubebuilder:validation:MinLength=0
	// +kubebuilder:validation:MaxLength=1024
	DeliverPrefix string `json:"deliverPrefix,omitempty" nats:"deliver"`
}

// SourceConsumer identifies a durable push consumer of an origin stream.
type SourceConsumer struct {
	// name is the consumer's name.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	Name string `json:"name,omitempty" nats:"name"`
	// deliverSubject is the consumer's delivery subject.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	DeliverSubject string `json:"deliverSubject,omitempty" nats:"deliver_subject"`
}

// SubjectTransform rewrites subjects.
// +kubebuilder:validation:MinProperties=0
type SubjectTransform struct {
	// source selects the subjects to rewrite. Defaults to all.
	// +optional
	// +kubebuilder:validation:MinLength=0
	// +kubebuilder:validation:MaxLength=1024
	Source string `json:"source,omitempty" nats:"src"`
	// destination is the new subject, which can use mapping functions. If empty, subjects are not rewritten.
	// +optional
	// +kubebuilder:validation:MinLength=0
	// +kubebuilder:validation:MaxLength=1024
	Destination string `json:"destination,omitempty" nats:"dest"`
}

// Republish publishes each stored message to a core NATS subject.
// +kubebuilder:validation:MinProperties=0
// +kubebuilder:validation:XValidation:rule="has(self.destination) && self.destination != \"\" || (!has(self.source) || self.source == \"\") && (!has(self.headersOnly) || !self.headersOnly)",message="destination is required"
type Republish struct {
	// source selects the subjects to republish. Defaults to all.
	// +optional
	// +kubebuilder:validation:MinLength=0
	// +kubebuilder:validation:MaxLength=1024
	Source string `json:"source,omitempty" nats:"src"`
	// destination is the subject to publish to. It is required unless the object is empty.
	// +optional
	// +kubebuilder:validation:MinLength=0
	// +kubebuilder:validation:MaxLength=1024
	Destination string `json:"destination,omitempty" nats:"dest"`
	// headersOnly omits the payload. Defaults to false.
	// +optional
	HeadersOnly *bool `json:"headersOnly,omitempty" nats:"headers_only"`
}
