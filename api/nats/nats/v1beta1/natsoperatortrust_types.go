package v1beta1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
)

// NatsOperatorTrust provides the JWTs of the NATS operator and system account that a NatsCluster trusts. It contains no
// private keys.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=natsoperatortrusts,singular=natsoperatortrust,scope=Namespaced,categories=holdfast;nats
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type NatsOperatorTrust struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// spec identifies the trusted NATS operator.
	// +required
	Spec NatsOperatorTrustSpec `json:"spec,omitzero"`
	// status contains the resolved JWTs when spec.operatorRef is set.
	// +optional
	Status NatsOperatorTrustStatus `json:"status,omitzero"`
}

// NatsOperatorTrustList is a list of NatsOperatorTrusts.
//
// +kubebuilder:object:root=true
type NatsOperatorTrustList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []NatsOperatorTrust `json:"items"`
}

// NatsOperatorTrustSpec contains either a reference to a NatsOperator or both JWTs.
// +kubebuilder:validation:MinProperties=1
// +kubebuilder:validation:XValidation:rule="has(self.operatorJWT) == has(self.systemAccountJWT)",message="operatorJWT and systemAccountJWT must be set together"
// +kubebuilder:validation:XValidation:rule="has(self.operatorRef) != has(self.operatorJWT)",message="set either operatorRef, or operatorJWT and systemAccountJWT"
type NatsOperatorTrustSpec struct {
	// operatorRef names a NatsOperator. The auth controller writes both JWTs to status. Mutable.
	// +optional
	OperatorRef ObjectReference `json:"operatorRef,omitzero"`
	// operatorJWT is the NATS operator's JWT. A change restarts the servers of every NatsCluster that trusts it, one at a
	// time.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=65536
	OperatorJWT string `json:"operatorJWT,omitempty"`
	// systemAccountJWT is the system account's JWT, signed by the NATS operator. Changing it causes no restart: running
	// servers accept it as a JWT claims update, and new servers read it from their configuration.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=786432
	SystemAccountJWT string `json:"systemAccountJWT,omitempty"`
}

// NatsOperatorTrustStatus contains the JWTs resolved from spec.operatorRef. It is empty if the spec contains the JWTs.
// +kubebuilder:validation:MinProperties=1
type NatsOperatorTrustStatus struct {
	// conditions include Ready.
	// +optional
	// +listType=map
	// +listMapKey=type
	// +kubebuilder:validation:MaxItems=16
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// waits lists what the resource is waiting for, and whether the user must act.
	// +optional
	Waits common.Waits `json:"waits,omitempty"`
	// observedGeneration is the metadata.generation that this status describes.
	// +optional
	// +kubebuilder:validation:Minimum=1
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// operatorJWT is the NATS operator's JWT.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=65536
	OperatorJWT string `json:"operatorJWT,omitempty"`
	// systemAccountJWT is the system account's JWT.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=786432
	SystemAccountJWT string `json:"systemAccountJWT,omitempty"`
}
