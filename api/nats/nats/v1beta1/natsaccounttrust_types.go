package v1beta1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
)

// NatsAccountTrust publishes an account's public key and JWT to readers that have no access to the NatsAccount. It
// contains no private keys.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=natsaccounttrusts,singular=natsaccounttrust,scope=Namespaced,categories=holdfast;nats
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Public Key",type=string,JSONPath=`.status.publicKey`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type NatsAccountTrust struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// spec identifies the account.
	// +required
	Spec NatsAccountTrustSpec `json:"spec,omitzero"`
	// status is the observed state.
	// +optional
	Status NatsAccountTrustStatus `json:"status,omitzero"`
}

// NatsAccountTrustList is a list of NatsAccountTrusts.
// +kubebuilder:object:root=true
type NatsAccountTrustList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []NatsAccountTrust `json:"items"`
}

// NatsAccountTrustSpec contains either a reference to a NatsAccount or its public key.
// +kubebuilder:validation:MinProperties=1
// +kubebuilder:validation:XValidation:rule="has(self.accountRef) != has(self.publicKey)",message="set either accountRef or publicKey"
// +kubebuilder:validation:XValidation:rule="!has(self.jwt) || has(self.publicKey)",message="jwt requires publicKey"
type NatsAccountTrustSpec struct {
	// accountRef names a NatsAccount. The auth controller writes its public key and JWT to status. Mutable.
	// +optional
	AccountRef ObjectReference `json:"accountRef,omitzero"`
	// publicKey is the account's identity. Mutable.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=56
	// +kubebuilder:validation:Pattern=`^A[A-Z2-7]{55}$`
	PublicKey string `json:"publicKey,omitempty"`
	// jwt is a copy of the account JWT. It is not renewed, so set the account's jwtTTL to 0s. Mutable.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=786432
	JWT string `json:"jwt,omitempty"`
}

// NatsAccountTrustStatus contains the values resolved from spec.accountRef. It is empty if the spec contains the
// public key.
// +kubebuilder:validation:MinProperties=1
type NatsAccountTrustStatus struct {
	// conditions include Ready and ReferencesResolved.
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
	// publicKey is the account's identity.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=56
	PublicKey string `json:"publicKey,omitempty"`
	// jwt is the current account JWT.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=786432
	JWT string `json:"jwt,omitempty"`
}
