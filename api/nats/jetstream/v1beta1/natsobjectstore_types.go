package v1beta1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// NatsObjectStore manages an object store bucket, which is stored in the stream OBJ_<name>.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=natsobjectstores,singular=natsobjectstore,scope=Namespaced,categories=holdfast;nats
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
type NatsObjectStore struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// spec is the desired configuration. Fields are mutable unless noted. Removing a field resets it to its
	// default, unless that would discard data. A field that the resource never set keeps its value on the server.
	// +required
	Spec NatsObjectStoreSpec `json:"spec,omitzero"`
	// status is the observed state.
	// +optional
	// +kubebuilder:default={"observedGeneration":-1}
	Status ResourceStatus `json:"status,omitzero"`
}

// NatsObjectStoreList is a list of NatsObjectStores.
//
// +kubebuilder:object:root=true
type NatsObjectStoreList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []NatsObjectStore `json:"items"`
}

// NatsObjectStoreSpec is the desired state of a NatsObjectStore.
type NatsObjectStoreSpec struct {
	StreamLifecycle   `json:",inline"`
	ObjectStoreConfig `json:",inline"`
}

// ObjectStoreConfig is the configuration of an object store bucket.
type ObjectStoreConfig struct {
	StorageConfig `json:",inline"`

	// ttl is how long objects are kept. Defaults to 0s, which is unlimited.
	// +optional
	TTL Duration `json:"ttl,omitempty" nats:"max_age"`
	// compression enables S2 compression. Defaults to false.
	// +optional
	Compression *bool `json:"compression,omitempty" nats:"compression"`
}
