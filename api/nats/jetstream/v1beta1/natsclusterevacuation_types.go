package v1beta1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
)

// NatsClusterEvacuation moves the streams of all accounts out of one NATS cluster of a supercluster.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=natsclusterevacuations,singular=natsclusterevacuation,scope=Namespaced,categories=holdfast;nats
// +kubebuilder:printcolumn:name="From",type=string,JSONPath=`.spec.from.cluster`
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Moved",type=integer,JSONPath=`.status.moved`
// +kubebuilder:printcolumn:name="Remaining",type=integer,JSONPath=`.status.remaining`
// +kubebuilder:printcolumn:name="QuorumAtRisk",type=string,JSONPath=`.status.conditions[?(@.type=="QuorumAtRisk")].status`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type NatsClusterEvacuation struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// spec is the desired behavior. Fields are mutable unless noted.
	// +required
	Spec NatsClusterEvacuationSpec `json:"spec,omitzero"`
	// status is the observed state.
	// +optional
	// +kubebuilder:default={"observedGeneration":-1}
	Status NatsClusterEvacuationStatus `json:"status,omitzero"`
}

// NatsClusterEvacuationList is a list of NatsClusterEvacuations.
//
// +kubebuilder:object:root=true
type NatsClusterEvacuationList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []NatsClusterEvacuation `json:"items"`
}

// NatsClusterEvacuationSpec is the desired behavior of a NatsClusterEvacuation.
type NatsClusterEvacuationSpec struct {
	// connectionRef names a NatsConnection with a user of the system account. It can reach any NATS cluster of the
	// supercluster. Immutable.
	// +required
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="connectionRef is immutable"
	ConnectionRef natsv1beta1.ObjectReference `json:"connectionRef,omitzero"`
	// from selects the NATS cluster to empty. Immutable.
	// +required
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="from is immutable"
	From EvacuationSource `json:"from,omitzero"`
	// to selects the servers that receive the streams. Immutable.
	// +required
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="to is immutable"
	To EvacuationTarget `json:"to,omitzero"`
	// dryRun lists the next streams in status.planned instead of moving them. Moves in progress continue. Defaults to
	// false.
	// +optional
	DryRun *bool `json:"dryRun,omitempty"`
}

// EvacuationSource selects a NATS cluster.
type EvacuationSource struct {
	// cluster is the name of the NATS cluster.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Cluster string `json:"cluster,omitempty"`
}

// EvacuationTarget selects servers.
type EvacuationTarget struct {
	// serverTags lists tags, all of which a server must have. No server of the source may match.
	// +required
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=1024
	ServerTags []string `json:"serverTags,omitempty"`
}

// NatsClusterEvacuationStatus is the observed state of a NatsClusterEvacuation.
// +kubebuilder:validation:MinProperties=1
type NatsClusterEvacuationStatus struct {
	MoverStatus `json:",inline"`

	// moved counts the streams that this evacuation has moved.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Moved *int32 `json:"moved,omitempty"`
	// inFlight counts the moves in requested.
	// +optional
	// +kubebuilder:validation:Minimum=0
	InFlight *int32 `json:"inFlight,omitempty"`
	// remaining counts the streams that have not left the source, including pinned and moving ones.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Remaining *int32 `json:"remaining,omitempty"`
	// requested lists the moves in progress. Deleting the evacuation cancels them.
	// This field is internal.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=4
	Requested []RequestedMove `json:"requested,omitempty"`
	// planned lists up to 256 streams that would move, while spec.dryRun is true.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	Planned []AccountStream `json:"planned,omitempty"`
	// pinned lists up to 256 resources whose spec.placement.cluster keeps their stream in the source.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	Pinned []PinnedObject `json:"pinned,omitempty"`
	// stalePlacement lists up to 256 streams without a resource that have left the source, but whose configuration still
	// names it.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	StalePlacement []AccountStream `json:"stalePlacement,omitempty"`
	// sourceServerIDs identifies the server processes of the source. Balancers use it to distinguish the source from
	// unrelated NATS clusters that have the same name.
	// This field is internal.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1024
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=1024
	SourceServerIDs []string `json:"sourceServerIDs,omitempty"`
}

// RequestedMove is a move that an evacuation has requested.
type RequestedMove struct {
	// account is the account's public key, or its name on servers without a NATS operator.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Account string `json:"account,omitempty"`
	// stream is the stream's name on the server.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Stream string `json:"stream,omitempty"`
	// time is when the move was requested.
	// +required
	Time *metav1.Time `json:"time,omitempty"`
}

// AccountStream identifies a stream.
type AccountStream struct {
	// account is the account's public key, or its name on servers without a NATS operator.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Account string `json:"account,omitempty"`
	// name is the stream's name on the server.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Name string `json:"name,omitempty"`
}

// PinnedObject identifies a resource.
type PinnedObject struct {
	// kind is NatsStream, NatsKeyValue or NatsObjectStore.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Kind string `json:"kind,omitempty"`
	// namespace is the resource's namespace.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Namespace string `json:"namespace,omitempty"`
	// name is the resource's name.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Name string `json:"name,omitempty"`
}
