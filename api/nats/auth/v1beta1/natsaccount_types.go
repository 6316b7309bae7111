package v1beta1

import (
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
)

// NatsAccount is an isolated subject namespace with its own users and limits. Deleting it removes the account from the
// servers and disconnects its clients. The deletion waits until the account has no streams.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=natsaccounts,singular=natsaccount,scope=Namespaced,categories=holdfast;nats
// +kubebuilder:printcolumn:name="Operator",type=string,JSONPath=`.spec.operatorRef.name`
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Current",type=integer,JSONPath=`.status.distribution.current`
// +kubebuilder:printcolumn:name="Servers",type=integer,JSONPath=`.status.distribution.servers`
// +kubebuilder:printcolumn:name="Public Key",type=string,JSONPath=`.status.publicKey`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type NatsAccount struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// spec defines the claims of the account JWT.
	// +required
	Spec NatsAccountSpec `json:"spec,omitzero"`
	// status is the observed state.
	// +optional
	// +kubebuilder:default={"observedGeneration":-1}
	Status NatsAccountStatus `json:"status,omitzero"`
}

// NatsAccountList is a list of NatsAccounts.
// +kubebuilder:object:root=true
type NatsAccountList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []NatsAccount `json:"items"`
}

// NatsAccountSpec configures an account. Changes reach the servers without a restart.
type NatsAccountSpec struct {
	AccountSpec `json:",inline"`
	// jwtTTL is the lifetime of the account JWT, as a Go duration of at least 5s. The controller renews the JWT after half
	// of it. With 0 or 0s, the JWT never expires. Defaults to 48h. Mutable.
	// +optional
	// +kubebuilder:default="48h"
	// +kubebuilder:validation:XIntOrString
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="type(self) in [int] ? self == 0 : (duration(self) == duration('0s') || duration(self) >= duration('5s'))",message="jwtTTL must be 0, or a duration of at least 5s"
	JWTTTL *intstr.IntOrString `json:"jwtTTL,omitempty"`
	// limits restricts the account. By default, JetStream is disabled and everything else is unlimited. Mutable.
	// +optional
	Limits *AccountLimits `json:"limits,omitempty"`
	// exports lists the subjects that other accounts can import. Mutable.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1000
	Exports []Export `json:"exports,omitempty"`
	// imports lists the exports of other accounts that this account uses. Mutable.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1000
	Imports []Import `json:"imports,omitempty"` //nolint:kubeapilinter // CEL requires one of two fields
	// roles lists permissions that NatsUsers select with spec.role. Each role is a scoped signing key, so the servers
	// apply a change without new credentials, and disconnect the role's clients to do so. Mutable.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=32
	Roles []Role `json:"roles,omitempty"`
	// roleBindings confines the NatsUsers of a namespace to some roles, and revokes its other users. The users of a
	// namespace that is not listed can have any role or permissions. It does not replace a NatsReferenceGrant. Mutable.
	// +optional
	// +listType=map
	// +listMapKey=namespace
	// +kubebuilder:validation:MaxItems=256
	RoleBindings []RoleBinding `json:"roleBindings,omitempty"`
	// mappings changes the subjects of published messages. Mutable.
	// +optional
	// +listType=map
	// +listMapKey=source
	// +kubebuilder:validation:MaxItems=1000
	Mappings []natsv1beta1.SubjectMapping `json:"mappings,omitempty"`
	// authCallout hands the logins of this account's users to a service, except for the users that it lists. Mutable.
	// +optional
	AuthCallout AuthCallout `json:"authCallout,omitzero"`
}

// AuthCallout identifies an auth callout service.
type AuthCallout struct {
	// users lists the NatsUsers that log in without the service, such as the service itself.
	// +required
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	Users []NameOrKey `json:"users,omitempty"`
	// allowedAccounts lists the other NatsAccounts that the service can admit clients to, or only "*" for all. It also
	// needs a signing key of each.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=256
	AllowedAccounts []NameOrKey `json:"allowedAccounts,omitempty"`
	// xkey is the service's public curve key, to which servers encrypt their requests. A new callout admits no
	// client without it. If you remove it, the last key stays in use.
	// +optional
	// +kubebuilder:validation:MinLength=56
	// +kubebuilder:validation:MaxLength=56
	XKey string `json:"xkey,omitempty"`
}

// NameOrKey is the name of an object in the same namespace, or a public key.
// +kubebuilder:validation:MinLength=1
// +kubebuilder:validation:MaxLength=253
// +kubebuilder:validation:Pattern=`^([a-z0-9.-]+|[AU][A-Z2-7]{55}|\*)$`
type NameOrKey string

// RoleName identifies a role in an account.
// +kubebuilder:validation:MinLength=1
// +kubebuilder:validation:MaxLength=63
// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
type RoleName string

// Role is a set of permissions that the servers apply to its users.
type Role struct {
	// name identifies the role.
	// +required
	Name RoleName `json:"name,omitempty"`
	// permissions restricts subjects, which can contain templates for the user's name and namespace. By default, users
	// can use every subject in the account.
	// +optional
	Permissions *Permissions `json:"permissions,omitempty"`
	// connectionTypes lists the allowed protocols. By default, all are allowed.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=7
	// +kubebuilder:validation:XValidation:rule="self.all(t, t != 'MQTT' && t != 'MQTT_WS')",message="MQTT clients need a bearer token, which a role cannot issue"
	ConnectionTypes []ConnectionType `json:"connectionTypes,omitempty"`
}

// RoleBinding lists the roles that the NatsUsers of one namespace can have.
type RoleBinding struct {
	// namespace is the namespace of the users.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Namespace string `json:"namespace,omitempty"`
	// roles lists the allowed roles. Each user must have one of them.
	// +required
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	Roles []RoleName `json:"roles,omitempty"`
}

// AccountLimits restricts an account. A limit that is omitted or -1 is unlimited.
type AccountLimits struct {
	// connections is the maximum number of client connections.
	// +optional
	// +kubebuilder:validation:Minimum=-1
	Connections *int64 `json:"connections,omitempty"`
	// leafNodes is the maximum number of leaf node connections.
	// +optional
	// +kubebuilder:validation:Minimum=-1
	LeafNodes *int64 `json:"leafNodes,omitempty"`
	// subscriptions is the maximum number of subscriptions per connection.
	// +optional
	// +kubebuilder:validation:Minimum=-1
	Subscriptions *int64 `json:"subscriptions,omitempty"`
	// payload is the maximum message size, in bytes.
	// +optional
	// +kubebuilder:validation:XValidation:rule="type(self) == int || !(self.endsWith('B') || self.endsWith('b') || self.endsWith('K'))",message="write the unit as Ki, Mi or Gi, such as 8Mi for 8MB"
	Payload *resource.Quantity `json:"payload,omitempty"`
	// jetstream enables JetStream. An empty object enables it without limits.
	// +optional
	JetStream *AccountJetStream `json:"jetstream,omitempty"`
}

// AccountJetStream sets JetStream limits either for the account or per replication factor.
// +kubebuilder:validation:XValidation:rule="!has(self.tiers) || !(has(self.memoryStorage) || has(self.diskStorage) || has(self.streams) || has(self.consumers) || has(self.maxAckPending) || has(self.memoryMaxStreamBytes) || has(self.diskMaxStreamBytes) || has(self.maxBytesRequired))",message="tiers and account-wide JetStream limits are mutually exclusive"
type AccountJetStream struct {
	JetStreamLimits `json:",inline"`
	// tiers sets limits per replication factor. Streams can use only the listed replication factors.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=5
	// +kubebuilder:validation:MinItems=1
	Tiers []JetStreamTier `json:"tiers,omitempty"`
}

// JetStreamTier limits the streams of one replication factor.
type JetStreamTier struct {
	// name is the replication factor, R1 to R5.
	// +required
	Name            TierName `json:"name,omitempty"`
	JetStreamLimits `json:",inline"`
}

// TierName identifies a replication factor.
// +kubebuilder:validation:Enum=R1;R2;R3;R4;R5
type TierName string

// JetStreamLimits restricts JetStream resources. A limit that is omitted or -1 is unlimited.
type JetStreamLimits struct {
	// memoryStorage is the total size of memory streams, in bytes. 0 disables them.
	// +optional
	// +kubebuilder:validation:XValidation:rule="type(self) == int || !(self.endsWith('B') || self.endsWith('b') || self.endsWith('K'))",message="write the unit as Ki, Mi or Gi, such as 8Mi for 8MB"
	MemoryStorage *resource.Quantity `json:"memoryStorage,omitempty"`
	// diskStorage is the total size of file streams, in bytes. 0 disables them.
	// +optional
	// +kubebuilder:validation:XValidation:rule="type(self) == int || !(self.endsWith('B') || self.endsWith('b') || self.endsWith('K'))",message="write the unit as Ki, Mi or Gi, such as 8Mi for 8MB"
	DiskStorage *resource.Quantity `json:"diskStorage,omitempty"`
	// streams is the maximum number of streams.
	// +optional
	// +kubebuilder:validation:Minimum=-1
	Streams *int64 `json:"streams,omitempty"`
	// consumers is the maximum number of consumers per stream.
	// +optional
	// +kubebuilder:validation:Minimum=-1
	Consumers *int64 `json:"consumers,omitempty"`
	// maxAckPending is the maximum number of unacknowledged messages per consumer.
	// +optional
	// +kubebuilder:validation:Minimum=-1
	MaxAckPending *int64 `json:"maxAckPending,omitempty"`
	// memoryMaxStreamBytes is the highest maxBytes of a memory stream.
	// +optional
	// +kubebuilder:validation:XValidation:rule="type(self) == int || !(self.endsWith('B') || self.endsWith('b') || self.endsWith('K'))",message="write the unit as Ki, Mi or Gi, such as 8Mi for 8MB"
	MemoryMaxStreamBytes *resource.Quantity `json:"memoryMaxStreamBytes,omitempty"`
	// diskMaxStreamBytes is the highest maxBytes of a file stream.
	// +optional
	// +kubebuilder:validation:XValidation:rule="type(self) == int || !(self.endsWith('B') || self.endsWith('b') || self.endsWith('K'))",message="write the unit as Ki, Mi or Gi, such as 8Mi for 8MB"
	DiskMaxStreamBytes *resource.Quantity `json:"diskMaxStreamBytes,omitempty"`
	// maxBytesRequired rejects streams that do not set maxBytes. Defaults to false.
	// +optional
	MaxBytesRequired *bool `json:"maxBytesRequired,omitempty"`
}

// Export makes a subject available to other accounts.
// +kubebuilder:validation:MinProperties=1
// +kubebuilder:validation:XValidation:rule="has(self.preset) ? !(has(self.name) || has(self.type) || has(self.subject) || has(self.access)) : (has(self.name) && has(self.type) && has(self.subject))",message="set either preset alone, or name, type and subject"
// +kubebuilder:validation:XValidation:rule="!has(self.responseType) || (has(self.type) && self.type == 'Service')",message="responseType requires type Service"
// +kubebuilder:validation:XValidation:rule="!has(self.importers) || (has(self.access) && self.access == 'Private')",message="importers requires access Private"
type Export struct {
	// preset selects predefined exports. jetstream-stepdown lets the system account move the leaders of this account's
	// streams and consumers.
	// +optional
	Preset ExportPreset `json:"preset,omitempty"`
	// name identifies the export in imports. It must be unique in the account.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	Name string `json:"name,omitempty"`
	// type is Stream for published messages or Service for requests.
	// +optional
	Type ExportType `json:"type,omitempty"`
	// subject is the exported subject. It can contain wildcards.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	Subject string `json:"subject,omitempty"`
	// responseType is Singleton for one response per request, or Stream or Chunked for several. Defaults to Singleton.
	// +optional
	ResponseType ResponseType `json:"responseType,omitempty"`
	// access is Public, or Private to admit only the listed importers. Defaults to Public.
	// +optional
	Access ExportAccess `json:"access,omitempty"`
	// importers lists the accounts that receive an activation token.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	Importers []AccountReference `json:"importers,omitempty"`
}

// ExportPreset names predefined exports.
// +kubebuilder:validation:Enum=jetstream-stepdown
type ExportPreset string

// Values of ExportPreset.
const (
	ExportPresetJetStreamStepdown ExportPreset = "jetstream-stepdown"
)

// ExportType is the messaging pattern of an export.
// +kubebuilder:validation:Enum=Stream;Service
type ExportType string

// Values of ExportType.
const (
	ExportStream  ExportType = "Stream"
	ExportService ExportType = "Service"
)

// ResponseType describes the responses of a service.
// +kubebuilder:validation:Enum=Singleton;Stream;Chunked
type ResponseType string

// ExportAccess determines which accounts can import an export.
// +kubebuilder:validation:Enum=Public;Private
type ExportAccess string

// Values of ExportAccess.
const (
	AccessPublic  ExportAccess = "Public"
	AccessPrivate ExportAccess = "Private"
)

// Import uses an export of another account of the same NatsOperator.
// +kubebuilder:validation:MinProperties=1
// +kubebuilder:validation:XValidation:rule="has(self.publicKey) ? has(self.subject) && has(self.type) && !has(self.accountRef) && !has(self.export) : has(self.accountRef) && has(self.export) && !has(self.subject) && !has(self.type) && !has(self.activationToken)",message="set either accountRef and export, or publicKey, type, subject and optionally activationToken"
type Import struct {
	// publicKey identifies an exporting account that this installation does not manage.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=56
	// +kubebuilder:validation:Pattern=`^A[A-Z2-7]{55}$`
	PublicKey string `json:"publicKey,omitempty"`
	// type is the type of that account's export, Stream or Service.
	// +optional
	Type ExportType `json:"type,omitempty"`
	// subject is the subject that it exports, or a subset of it.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	Subject string `json:"subject,omitempty"`
	// activationToken is the JWT that its owner issued for a private export. Only this account can use the token.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=4096
	ActivationToken string `json:"activationToken,omitempty"`
	// accountRef names an exporting account that this installation manages.
	// +optional
	AccountRef AccountReference `json:"accountRef,omitzero"`
	// export is the name of that account's export.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	Export string `json:"export,omitempty"`
	// localSubject is the subject in this account. Defaults to the exported subject.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	LocalSubject string `json:"localSubject,omitempty"`
}

// NatsAccountStatus is the observed state of an account.
// +kubebuilder:validation:MinProperties=1
type NatsAccountStatus struct {
	AccountStatus `json:",inline"`
	// jwt is the current account JWT.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=786432
	JWT string `json:"jwt,omitempty"`
	// imports lists the imports in the JWT, which sorts them by subject.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1000
	Imports []ImportStatus `json:"imports,omitempty"`
	// privateExports lists the private exports of the last spec that was signed.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1000
	PrivateExports []PrivateExportStatus `json:"privateExports,omitempty"`
}

// PrivateExportStatus describes who can import a private export.
type PrivateExportStatus struct {
	// name is the name of the export.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	Name string `json:"name,omitempty"`
	// importers lists the accounts that can get an activation token.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	Importers []AccountReference `json:"importers,omitempty"`
}

// ImportStatus describes a resolved import.
type ImportStatus struct {
	// export is account/export, namespace/account/export for an account in another namespace, or publicKey/subject.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	Export string `json:"export,omitempty"`
	// subject is the exported subject.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	Subject string `json:"subject,omitempty"`
	// localSubject is the subject in this account.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	LocalSubject string `json:"localSubject,omitempty"`
	// type is Stream or Service.
	// +required
	Type ExportType `json:"type,omitempty"`
	// activation is Signed if the import has an activation token for a private export.
	// +optional
	Activation Activation `json:"activation,omitempty"`
}

// Activation is the state of an activation token.
// +kubebuilder:validation:Enum=Signed
type Activation string

// Values of Activation.
const (
	ActivationSigned Activation = "Signed"
)
