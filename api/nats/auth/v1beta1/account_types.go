package v1beta1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
)

// AccountSpec contains the fields that NatsAccount and NatsSystemAccount share.
// +kubebuilder:validation:XValidation:rule="!has(self.publicKey) || !has(self.keys) || !has(self.keys.identity)",message="publicKey and keys.identity are mutually exclusive"
// +kubebuilder:validation:XValidation:rule="!has(self.publicKey) || (has(self.keys) && has(self.keys.signing) && size(self.keys.signing) > 0)",message="publicKey requires at least one key in keys.signing"
type AccountSpec struct {
	// operatorRef names the NatsOperator that signs the account. Immutable.
	// +required
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="operatorRef is immutable"
	OperatorRef natsv1beta1.ObjectReference `json:"operatorRef,omitzero"`
	// keys selects existing seeds. By default, the controller generates an identity and one signing key.
	// +optional
	Keys *Keys `json:"keys,omitempty"`
	// publicKey is the identity of an account whose identity seed stays offline. It cannot change after status.publicKey
	// records it.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=56
	// +kubebuilder:validation:Pattern=`^A[A-Z2-7]{55}$`
	PublicKey string `json:"publicKey,omitempty"`
	// takeover controls the adoption of an account that already exists on the servers. Mutable.
	// +optional
	Takeover Takeover `json:"takeover,omitzero"`
}

// Takeover controls the adoption of an existing account.
type Takeover struct {
	// droppedClaims applies if the servers' JWT has claims that the spec lacks. Block, which also applies without
	// takeover, lists them in status.droppedClaims and leaves the servers unchanged. Accept discards them.
	// +required
	DroppedClaims DroppedClaimsPolicy `json:"droppedClaims,omitempty"`
}

// DroppedClaimsPolicy determines whether adoption may discard claims.
// +kubebuilder:validation:Enum=Block;Accept
type DroppedClaimsPolicy string

// Values of DroppedClaimsPolicy.
const (
	DroppedClaimsBlock  DroppedClaimsPolicy = "Block"
	DroppedClaimsAccept DroppedClaimsPolicy = "Accept"
)

// AccountStatus contains the status fields that NatsAccount and NatsSystemAccount share.
type AccountStatus struct {
	// conditions include Ready, ReferencesResolved, Distributed, RetiringKeysInUse, RevocationsUnrecovered, HistoryLost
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
	// publicKey is the account's identity.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=56
	PublicKey string `json:"publicKey,omitempty"`
	// signingKeys lists the public signing keys in the JWT.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=56
	SigningKeys []string `json:"signingKeys,omitempty"`
	// seedSecrets names the generated Secrets. Back them up.
	// +optional
	SeedSecrets SeedSecrets `json:"seedSecrets,omitzero"`
	// jwtHash identifies the current JWT.
	// This field is internal.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	JWTHash string `json:"jwtHash,omitempty"`
	// earlierJWTExpiry is when the last earlier JWT expires, if that is after the current one. A server that was away may
	// have that JWT, so a deletion of the account is repeated until then. The year 9999 means never.
	// This field is internal.
	// +optional
	EarlierJWTExpiry *metav1.Time `json:"earlierJWTExpiry,omitempty"`
	// distribution reports which servers have the current JWT. It is unset until a server has the account.
	// +optional
	Distribution *Distribution `json:"distribution,omitempty"`
	// ownership records that this object has written the account on the servers, or that another one has taken it.
	// +optional
	Ownership Ownership `json:"ownership,omitzero"`
	// revocations lists the revoked user keys. Rotating the signing key clears it. If it is full, the next revocation
	// replaces it with the key *, which revokes every user JWT issued until then.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=4096
	Revocations []Revocation `json:"revocations,omitempty"`
	// droppedClaims lists up to 256 claims that block adoption. See spec.takeover.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=512
	DroppedClaims []string `json:"droppedClaims,omitempty"`
}

// Ownership tells an account object from its earlier incarnations and its copies in other Kubernetes clusters.
// +kubebuilder:validation:MinProperties=1
type Ownership struct {
	// uid is the metadata.uid that the other fields apply to.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	UID string `json:"uid,omitempty"`
	// since is the time of issue of the JWT with which this object took the account.
	// +optional
	Since *metav1.Time `json:"since,omitempty"`
	// displacedBy is the UID of the object that has the account instead.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	DisplacedBy string `json:"displacedBy,omitempty"`
	// cluster is the Kubernetes cluster of that object, while taking the account from there needs consent.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=8
	Cluster string `json:"cluster,omitempty"`
}

// Distribution is the last observed state of an account JWT on the servers.
type Distribution struct {
	// servers is the number of known servers.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Servers *int32 `json:"servers,omitempty"`
	// current is the number of servers that have the current JWT.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Current *int32 `json:"current,omitempty"`
	// behind names up to 64 servers that have not confirmed the current JWT.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=256
	Behind []string `json:"behind,omitempty"`
	// lastPushTime is when a server last acknowledged an update.
	// +optional
	LastPushTime *metav1.Time `json:"lastPushTime,omitempty"`
}

// RevokedKey invalidates the JWTs of one user key.
type RevokedKey struct {
	// publicKey is the user key, or * for all users.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=56
	PublicKey string `json:"publicKey,omitempty"`
	// at is the revocation time. JWTs issued in or before that second are invalid.
	// +required
	At metav1.Time `json:"at,omitzero"`
	// expiredBy is a time by which every revoked JWT has expired. The revocation is removed five minutes later. It is
	// set only for a generated key of a user with spec.jwtTTL.
	// +optional
	ExpiredBy *metav1.Time `json:"expiredBy,omitempty"`
}

// Revocation is a revoked key in the account JWT.
type Revocation struct {
	RevokedKey `json:",inline"`
	// issuers lists the account keys that may have signed a revoked JWT. The revocation is removed when the account has
	// none of them left.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1024
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=56
	Issuers []string `json:"issuers,omitempty"`
	// tenant is the namespace whose share of the revocation list the entry uses.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Tenant string `json:"tenant,omitempty"`
}

// AccountReference names a NatsAccount or a NatsSystemAccount.
type AccountReference struct {
	// kind is NatsAccount or NatsSystemAccount.
	// +required
	Kind                        AccountKind `json:"kind,omitempty"`
	natsv1beta1.ObjectReference `json:",inline"`
}

// AccountKind is the kind of an account.
// +kubebuilder:validation:Enum=NatsAccount;NatsSystemAccount
type AccountKind string
