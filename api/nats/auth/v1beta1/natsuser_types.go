package v1beta1

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
)

// NatsUser provides credentials for an account. Deleting it revokes them and disconnects their clients.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=natsusers,singular=natsuser,scope=Namespaced,categories=holdfast;nats
// +kubebuilder:printcolumn:name="Account",type=string,JSONPath=`.spec.accountRef.name`
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Secret",type=string,JSONPath=`.status.secretRef.name`
// +kubebuilder:printcolumn:name="Expires",type=string,JSONPath=`.status.expiresAt`,priority=1
// +kubebuilder:printcolumn:name="Public Key",type=string,JSONPath=`.status.publicKey`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type NatsUser struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// spec defines the claims of the user JWT and where to store it.
	// +required
	Spec NatsUserSpec `json:"spec,omitzero"`
	// status is the observed state.
	// +optional
	// +kubebuilder:default={"observedGeneration":-1}
	Status NatsUserStatus `json:"status,omitzero"`
}

// NatsUserList is a list of NatsUsers.
// +kubebuilder:object:root=true
type NatsUserList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []NatsUser `json:"items"`
}

// NatsUserSpec configures a user. A change issues a new JWT. Reducing access also revokes the earlier JWTs.
// +kubebuilder:validation:XValidation:rule="!has(self.preset) || !has(self.permissions)",message="preset and permissions are mutually exclusive"
// +kubebuilder:validation:XValidation:rule="!has(self.preset) || !has(self.connectionTypes)",message="preset and connectionTypes are mutually exclusive"
// +kubebuilder:validation:XValidation:rule="!has(self.publicKey) || !has(self.credentials)",message="publicKey and credentials are mutually exclusive"
// +kubebuilder:validation:XValidation:rule="!has(self.preset) || self.preset == 'leafnode' || (self.preset == 'readonly') == (self.accountRef.kind == 'NatsAccount')",message="controller presets require a NatsSystemAccount, and readonly requires a NatsAccount"
// +kubebuilder:validation:XValidation:rule="!has(self.role) || !(has(self.preset) || has(self.permissions) || has(self.connectionTypes) || (has(self.bearer) && self.bearer))",message="role excludes preset, permissions, connectionTypes and bearer"
// +kubebuilder:validation:XValidation:rule="!has(self.role) || self.accountRef.kind == 'NatsAccount'",message="role requires a NatsAccount"
// +kubebuilder:validation:XValidation:rule="!has(self.publicKey) || !has(self.bearer) || !self.bearer",message="bearer and publicKey are mutually exclusive, because status.jwt would be a credential"
// +kubebuilder:validation:XValidation:rule="!has(self.connectionTypes) || size(self.connectionTypes) == 0 || self.connectionTypes.exists(t, t != 'MQTT' && t != 'MQTT_WS') || (!has(self.publicKey) && (!has(self.bearer) || self.bearer))",message="MQTT clients need a bearer token: remove publicKey and bearer"
type NatsUserSpec struct {
	// accountRef names the user's account. Immutable.
	// +required
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="accountRef is immutable"
	AccountRef AccountReference `json:"accountRef,omitzero"`
	// permissions restricts subjects. By default, the user can use every subject in the account. Mutable.
	// +optional
	Permissions *Permissions `json:"permissions,omitempty"`
	// connectionTypes lists the allowed protocols. By default, all are allowed. Mutable.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=7
	ConnectionTypes []ConnectionType `json:"connectionTypes,omitempty"`
	// preset selects predefined permissions. Mutable.
	// +optional
	Preset UserPreset `json:"preset,omitempty"`
	// role names one of the account's roles, which sets the permissions. Changing it revokes the earlier JWTs.
	// +optional
	Role RoleName `json:"role,omitempty"`
	// bearer issues a JWT that logs in without the seed, as MQTT and browser clients need. The Secret also has it under
	// the key bearer.jwt. Defaults to true if connectionTypes lists only MQTT or MQTT_WS, and otherwise to false. Turning
	// it off revokes the earlier JWTs.
	// +optional
	Bearer *bool `json:"bearer,omitempty"`
	// jwtTTL is the lifetime of the JWT, as a Go duration of at least 1m. The controller renews the JWT after half of it,
	// and servers disconnect a client when its JWT expires. By default, the JWT never expires. Changing it revokes the
	// earlier JWTs.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('1m') && duration(self) <= duration('87600h')",message="jwtTTL must be between 1m and 87600h"
	JWTTTL string `json:"jwtTTL,omitempty"`
	// publicKey is the key of a client that keeps its own seed. The controller writes the JWT to status.jwt and creates no
	// Secret. Changing it revokes the previous key.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=56
	// +kubebuilder:validation:Pattern=`^U[A-Z2-7]{55}$`
	PublicKey string `json:"publicKey,omitempty"`
	// credentials selects the Secret to create. Defaults to the user's name with the suffix -creds. Changing it, or
	// deleting the Secret, generates a new key and revokes the previous one.
	// +optional
	Credentials natsv1beta1.Credentials `json:"credentials,omitzero"`
}

// BearerTokenKey is the key in a NatsUser's Secret that contains a bearer token.
const BearerTokenKey = "bearer.jwt"

// IsBearer applies the default of Bearer. It is false for a user whose JWT is published in the status.
func (s NatsUserSpec) IsBearer() bool {
	if s.PublicKey != "" || s.Role != "" {
		return false
	}
	if s.Bearer != nil {
		return *s.Bearer
	}
	isNotMQTT := func(t ConnectionType) bool { return t != "MQTT" && t != "MQTT_WS" }
	return len(s.ConnectionTypes) > 0 && !slices.ContainsFunc(s.ConnectionTypes, isNotMQTT)
}

// Permissions restricts the subjects of a user.
type Permissions struct {
	// jetstream gives access to streams and buckets by name. The user can then use only those, and the subjects that
	// publish and subscribe allow. Their deny lists override it.
	// +optional
	JetStream *natsv1beta1.JetStreamAccess `json:"jetstream,omitempty"`
	// publish restricts publishing.
	// +optional
	Publish *SubjectPermission `json:"publish,omitempty"`
	// subscribe restricts subscribing. A client that sends requests needs its inbox, usually `_INBOX.>`.
	// +optional
	Subscribe *SubjectPermission `json:"subscribe,omitempty"`
}

// SubjectPermission lists subjects, which can contain wildcards.
type SubjectPermission struct {
	// allow lists the allowed subjects. If it is empty and jetstream is unset, all subjects are allowed.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=256
	Allow []string `json:"allow,omitempty"`
	// deny lists the denied subjects. It overrides allow.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=256
	Deny []string `json:"deny,omitempty"`
}

// ConnectionType is a client protocol.
// +kubebuilder:validation:Enum=STANDARD;WEBSOCKET;LEAFNODE;LEAFNODE_WS;MQTT;MQTT_WS;IN_PROCESS
type ConnectionType string

// UserPreset names predefined permissions.
// +kubebuilder:validation:Enum=cluster-controller;jetstream-controller;auth-controller;readonly;leafnode
type UserPreset string

// Values of UserPreset.
const (
	PresetClusterController   UserPreset = "cluster-controller"
	PresetJetStreamController UserPreset = "jetstream-controller"
	PresetAuthController      UserPreset = "auth-controller"
	PresetReadonly            UserPreset = "readonly"
	PresetLeafnode            UserPreset = "leafnode"
)

// NatsUserStatus is the observed state of a user.
// +kubebuilder:validation:MinProperties=1
type NatsUserStatus struct {
	// conditions include Ready and ReferencesResolved. Distributed is present, and False, only without a system
	// connection.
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
	// publicKey is the user's identity.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=56
	PublicKey string `json:"publicKey,omitempty"`
	// expiresAt is when the current JWT expires. It is set only with spec.jwtTTL.
	// +optional
	ExpiresAt *metav1.Time `json:"expiresAt,omitempty"`
	// issuer is the account signing key that signed the user's JWT, or from which the key of its role is derived.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=56
	Issuer string `json:"issuer,omitempty"`
	// jwt is the user JWT. It is set only with spec.publicKey.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=786432
	JWT string `json:"jwt,omitempty"`
	// issuedJWT is the JWT that the controller last issued for the Secret. It is useless without the seed, and lacks its
	// signature if it is a bearer token or expires. The controller compares the spec with it, so that editing the Secret
	// cannot prevent a revocation.
	// This field is internal.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=786432
	IssuedJWT string `json:"issuedJWT,omitempty"`
	// secretRef names the Secret that contains the credentials.
	// +optional
	SecretRef common.SecretReference `json:"secretRef,omitzero"`
	// replacedKeys lists the keys of this user whose revocation is in progress.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1024
	ReplacedKeys []RevokedKey `json:"replacedKeys,omitempty"`
}
