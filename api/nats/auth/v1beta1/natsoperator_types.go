package v1beta1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
)

// NatsOperator is the root of trust for NATS JWT authentication. It signs accounts.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=natsoperators,singular=natsoperator,scope=Namespaced,categories=holdfast;nats
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Connected",type=string,JSONPath=`.status.conditions[?(@.type=="Connected")].status`
// +kubebuilder:printcolumn:name="Public Key",type=string,JSONPath=`.status.publicKey`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type NatsOperator struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// spec selects the keys, the system account and the connection to the servers.
	// +required
	Spec NatsOperatorSpec `json:"spec,omitzero"`
	// status is the observed state.
	// +optional
	// +kubebuilder:default={"observedGeneration":-1}
	Status NatsOperatorStatus `json:"status,omitzero"`
}

// NatsOperatorList is a list of NatsOperators.
// +kubebuilder:object:root=true
type NatsOperatorList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []NatsOperator `json:"items"`
}

// NatsOperatorSpec configures a NATS operator. A change to its JWT restarts the servers that trust it, one at a time.
// +kubebuilder:validation:XValidation:rule="!has(self.jwt) || !has(self.keys) || !has(self.keys.identity)",message="jwt and keys.identity are mutually exclusive"
// +kubebuilder:validation:XValidation:rule="!has(self.jwt) || (has(self.keys) && has(self.keys.signing) && size(self.keys.signing) > 0)",message="jwt requires at least one key in keys.signing"
type NatsOperatorSpec struct {
	// systemAccountRef names the NatsSystemAccount to sign. It is mutable, but an existing NatsCluster cannot change its
	// system account.
	// +required
	SystemAccountRef natsv1beta1.ObjectReference `json:"systemAccountRef,omitzero"`
	// systemConnectionRef names the NatsConnection through which the controller sends account JWTs and revocations. It
	// must log in to the system account with the preset auth-controller. Defaults to the auth controller's
	// --system-connection flag. Mutable. If the new connection reaches other servers, revocations stay incomplete until
	// the earlier servers are given up.
	// +optional
	SystemConnectionRef natsv1beta1.ObjectReference `json:"systemConnectionRef,omitzero"`
	// keys selects existing seeds. By default, the controller generates an identity and one signing key.
	// +optional
	Keys *Keys `json:"keys,omitempty"`
	// jwt is a NATS operator JWT that was signed elsewhere, which keeps the identity seed offline. It must list every key
	// in keys.signing. Mutable.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=65536
	JWT string `json:"jwt,omitempty"`
}

// NatsOperatorStatus contains the public keys and JWTs of a NATS operator.
// +kubebuilder:validation:MinProperties=1
type NatsOperatorStatus struct {
	// conditions include Ready, Connected, ReferencesResolved, RetiringKeysInUse, RevocationsUnrecovered, HistoryLost
	// and OrphanedKeys.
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
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// publicKey is the NATS operator's identity.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=56
	PublicKey string `json:"publicKey,omitempty"`
	// signingKeys lists the public signing keys in the JWT.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1024
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=56
	SigningKeys []string `json:"signingKeys,omitempty"`
	// seedSecrets names the generated Secrets. Back them up.
	// +optional
	SeedSecrets SeedSecrets `json:"seedSecrets,omitzero"`
	// jwt is the NATS operator JWT.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=65536
	JWT string `json:"jwt,omitempty"`
	// systemAccount is the current system account.
	// +optional
	SystemAccount SystemAccount `json:"systemAccount,omitzero"`
	// deletedAccounts lists the accounts that the controller deletes or disables on every server that joins.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=8192
	DeletedAccounts []DeletedAccount `json:"deletedAccounts,omitempty"`
	// systemConnections lists the connections that have reached servers which trust this NATS operator. It has more than
	// one entry while the servers of an earlier connection miss revocations.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	SystemConnections []SystemConnection `json:"systemConnections,omitempty"`
}

// SystemConnection is a NatsConnection whose servers may have the accounts of a NATS operator.
type SystemConnection struct {
	// namespace is the NatsConnection's namespace.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Namespace string `json:"namespace,omitempty"`
	// name is the NatsConnection's name.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name,omitempty"`
	// serverIDs identifies up to 8 server processes that the connection has reached. Another connection that reaches one
	// of them replaces this entry.
	// This field is internal.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=8
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=56
	ServerIDs []string `json:"serverIDs,omitempty"`
}

// SystemAccount describes the system account of a NATS operator.
type SystemAccount struct {
	// name is the NatsSystemAccount's name.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name,omitempty"`
	// publicKey is the account's identity.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=56
	PublicKey string `json:"publicKey,omitempty"`
	// jwt is the account JWT. It never expires.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=786432
	JWT string `json:"jwt,omitempty"`
}

// DeletedAccount is a deleted account whose last JWT is still valid, or that may have streams.
type DeletedAccount struct {
	// publicKey is the account's identity.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=56
	PublicKey string `json:"publicKey,omitempty"`
	// namespace is that of the NatsAccount. It can be unset for the NatsOperator's own namespace.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Namespace string `json:"namespace,omitempty"`
	// expires is when every JWT of the account has expired and this entry is removed. If it is unset, the entry is
	// permanent.
	// +optional
	Expires *metav1.Time `json:"expires,omitempty"`
	// state is Disabled if the account may have streams. The servers then keep it, with a JWT that allows no connections.
	// +optional
	State DeletedAccountState `json:"state,omitempty"`
}

// DeletedAccountState is the state of a deleted account that remains on the servers.
// +kubebuilder:validation:Enum=Disabled
type DeletedAccountState string

// Values of DeletedAccountState.
const (
	DeletedAccountDisabled DeletedAccountState = "Disabled"
)
