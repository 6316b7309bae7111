package v1beta1

import (
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// NatsKeyValue manages a key-value bucket, which is stored in the stream KV_<name>.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=natskeyvalues,singular=natskeyvalue,scope=Namespaced,categories=holdfast;nats
// +kubebuilder:printcolumn:name="Bucket",type=string,JSONPath=`.status.name`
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
type NatsKeyValue struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// spec is the desired configuration. Fields are mutable unless noted. Removing a field resets it to its
	// default, unless that would discard data. A field that the resource never set keeps its value on the server.
	// +required
	Spec NatsKeyValueSpec `json:"spec,omitzero"`
	// status is the observed state.
	// +optional
	// +kubebuilder:default={"observedGeneration":-1}
	Status ResourceStatus `json:"status,omitzero"`
}

// NatsKeyValueList is a list of NatsKeyValues.
//
// +kubebuilder:object:root=true
type NatsKeyValueList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []NatsKeyValue `json:"items"`
}

// NatsKeyValueSpec is the desired state of a NatsKeyValue.
type NatsKeyValueSpec struct {
	StreamLifecycle `json:",inline"`
	KeyValueConfig  `json:",inline"`
}

// KeyValueConfig is the configuration of a key-value bucket.
type KeyValueConfig struct {
	StorageConfig `json:",inline"`

	// ttl is how long values are kept. Defaults to 0s, which is unlimited.
	// +optional
	TTL Duration `json:"ttl,omitempty" nats:"max_age"`
	// compression enables S2 compression. Defaults to false.
	// +optional
	Compression *bool `json:"compression,omitempty" nats:"compression"`
	// maxValueSize limits the size of one value in bytes. Defaults to -1, which is unlimited.
	// +optional
	// +kubebuilder:validation:XValidation:rule="type(self) == int || !(self.endsWith('B') || self.endsWith('b') || self.endsWith('K'))",message="write the unit as Ki, Mi or Gi, such as 8Mi for 8MB"
	MaxValueSize *resource.Quantity `json:"maxValueSize,omitempty" nats:"max_msg_size"`
	// history is the number of revisions kept per key. Defaults to 1, and 0 is the same as no value.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=64
	History int32 `json:"history,omitempty" nats:"max_msgs_per_subject"`
	// limitMarkerTTL is how long a marker remains after a key expires. It also enables a TTL per key. Defaults to 0s,
	// which disables markers.
	// +optional
	LimitMarkerTTL Duration `json:"limitMarkerTTL,omitempty" nats:"subject_delete_marker_ttl"`
	// republish publishes stored messages to another subject. Set {} to remove it.
	// +optional
	Republish *Republish `json:"republish,omitempty" nats:"republish"`
	// mirror replicates one other bucket, which makes this one read-only. It cannot be added or changed. Removing it
	// ends the replication for good and allows writes, provided that the keys are stored under this bucket's name.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="mirror is immutable"
	Mirror StreamSource `json:"mirror,omitzero" nats:"mirror"`
	// sources lists the buckets to aggregate. Set [] to remove all.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1024
	Sources []StreamSource `json:"sources,omitempty" nats:"sources"`
}
