package v1beta1

import (
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/holdfast-dev/holdfast/api/common"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
)

// StaticAuth defines the users and accounts in the servers' configuration.
// +kubebuilder:validation:XValidation:rule="has(self.tokenSecretRef) != (has(self.users) || has(self.accounts))",message="set either tokenSecretRef, or users or accounts, because nats-server accepts no token beside users"
type StaticAuth struct {
	// users belong to the default account $G, which has the streams of a cluster without authentication. That account has
	// JetStream only while accounts lists nothing but the system account.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=256
	Users []StaticUser `json:"users,omitempty"`
	// accounts are isolated from each other. Adding the first or removing the last, not counting the system account,
	// restarts the servers one at a time. The controller blocks an edit that would strand streams.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=128
	Accounts []StaticAccount `json:"accounts,omitempty"`
	// systemAccount names the system account. List it in accounts to give it users. Defaults to $SYS. Immutable.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=55
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9][A-Za-z0-9_-]*$`
	SystemAccount string `json:"systemAccount,omitempty"`
	// tokenSecretRef selects one token for all clients. Such a cluster cannot have a system user: every change, including
	// a new token, restarts the servers one at a time, and JetStream servers cannot be removed or replaced.
	// +optional
	TokenSecretRef SecretKeyReference `json:"tokenSecretRef,omitzero"`
	// mappings changes the subjects of published messages in the default account $G, without a restart.
	// +optional
	// +listType=map
	// +listMapKey=source
	// +kubebuilder:validation:MaxItems=1000
	Mappings []natsv1beta1.SubjectMapping `json:"mappings,omitempty"`
	// authCallout lets a service authenticate the clients that are not declared here. Changing it, except for the timeout,
	// restarts the servers one at a time.
	// +optional
	AuthCallout StaticAuthCallout `json:"authCallout,omitzero"`
}

// StaticAuthCallout identifies an auth callout service. The service can admit clients to any account.
type StaticAuthCallout struct {
	// user names the user that the service logs in as. The servers send their requests in its account.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	User string `json:"user,omitempty"`
	// issuer is the public account key with which the service signs its responses.
	// +required
	// +kubebuilder:validation:MinLength=56
	// +kubebuilder:validation:MaxLength=56
	Issuer string `json:"issuer,omitempty"`
	// xkey is the service's public curve key, to which servers encrypt their requests. By default, they do not encrypt.
	// +optional
	// +kubebuilder:validation:MinLength=56
	// +kubebuilder:validation:MaxLength=56
	XKey string `json:"xkey,omitempty"`
	// timeout limits each login, including the service's response. It is from 1s to 5m, and defaults to nats-server's
	// 2s, or 3s with TLS.
	// +optional
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('1s') && duration(self) <= duration('5m')",message="must be from 1s to 5m"
	Timeout common.WholeDuration `json:"timeout,omitempty"`
}

// AccountName is the name of a static account.
// +kubebuilder:validation:MinLength=1
// +kubebuilder:validation:MaxLength=55
// +kubebuilder:validation:Pattern=`^(\$SYS|[A-Za-z0-9][A-Za-z0-9_-]*)$`
type AccountName string

// Subject is a NATS subject, which can contain the wildcards * and >.
// +kubebuilder:validation:MinLength=1
// +kubebuilder:validation:MaxLength=256
// +kubebuilder:validation:Pattern=`^((\*|[^\s.*>{}]+)\.)*(\*|>|[^\s.*>{}]+)$`
type Subject string

// StaticAccount is an account with its own subjects and streams.
type StaticAccount struct {
	// name identifies the account. Its streams are stored under this name, so it cannot be renamed while it has any.
	// +required
	Name AccountName `json:"name,omitempty"`
	// users can log in to the account.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=256
	Users []StaticUser `json:"users,omitempty"`
	// jetstream enables JetStream for the account. Disabled by default.
	// +optional
	JetStream *AccountJetStream `json:"jetstream,omitempty"`
	// exports offers subjects to other accounts.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	Exports []StaticExport `json:"exports,omitempty"`
	// imports uses the exports of other accounts.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	Imports []StaticImport `json:"imports,omitempty"`
	// mappings changes the subjects of published messages, without a restart. The system account cannot have any.
	// +optional
	// +listType=map
	// +listMapKey=source
	// +kubebuilder:validation:MaxItems=1000
	Mappings []natsv1beta1.SubjectMapping `json:"mappings,omitempty"`
	// maxConnections limits the client connections of an account other than the system account. Unlimited by default.
	// +optional
	// +kubebuilder:validation:Minimum=1
	MaxConnections int32 `json:"maxConnections,omitempty"`
}

// AccountJetStream limits an account's use of JetStream. An unset field means no limit.
type AccountJetStream struct {
	// maxMemoryStore limits memory streams, in bytes, counting every replica.
	// +optional
	MaxMemoryStore *resource.Quantity `json:"maxMemoryStore,omitempty"`
	// maxFileStore limits file streams, in bytes, counting every replica.
	// +optional
	MaxFileStore *resource.Quantity `json:"maxFileStore,omitempty"`
	// maxStreams limits the number of streams.
	// +optional
	// +kubebuilder:validation:Minimum=1
	MaxStreams int32 `json:"maxStreams,omitempty"`
	// maxConsumers limits the number of consumers of each stream.
	// +optional
	// +kubebuilder:validation:Minimum=1
	MaxConsumers int32 `json:"maxConsumers,omitempty"`
}

// StaticUser is a login. While its Secret is missing or invalid, the servers refuse the user.
// +kubebuilder:validation:XValidation:rule="(has(self.passwordSecretRef) ? 1 : 0) + (has(self.nkeySecretRef) ? 1 : 0) + (has(self.certificate) ? 1 : 0) + (has(self.anonymous) && self.anonymous ? 1 : 0) == 1",message="set exactly one of passwordSecretRef, nkeySecretRef, certificate and anonymous"
type StaticUser struct {
	// name is the user name, which must be unique across all accounts.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9][A-Za-z0-9@._-]*$`
	Name string `json:"name,omitempty"`
	// passwordSecretRef selects the password or its bcrypt hash. A final newline is ignored.
	// +optional
	PasswordSecretRef SecretKeyReference `json:"passwordSecretRef,omitzero"`
	// nkeySecretRef selects the user's public NKey or its seed. The servers get only the public key.
	// +optional
	NKeySecretRef SecretKeyReference `json:"nkeySecretRef,omitzero"`
	// certificate identifies the user on the listeners that set tls.clientAuth.mapUsers. It is an email address, DNS name
	// or URI in the client certificate, or its whole subject, such as CN=app,O=Example.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:Pattern=`^[^$\s]`
	Certificate string `json:"certificate,omitempty"`
	// anonymous makes this the user of clients without credentials. At most one user can be. Changing it restarts the
	// servers one at a time.
	// +optional
	Anonymous *bool `json:"anonymous,omitempty"`
	// permissions restricts the user's subjects. By default, it can use all subjects of its account.
	// +optional
	Permissions *Permissions `json:"permissions,omitempty"`
	// connectionTypes lists the protocols that the user can connect with. By default, it can use all, except that the
	// anonymous user cannot be a leaf node.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=6
	ConnectionTypes []ConnectionType `json:"connectionTypes,omitempty"`
}

// ConnectionType is a client protocol.
// +kubebuilder:validation:Enum=STANDARD;WEBSOCKET;LEAFNODE;LEAFNODE_WS;MQTT;MQTT_WS
type ConnectionType string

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
	// allowResponses lets the user reply once to each request that it receives. It can then publish only those replies
	// and what publish.allow and jetstream allow.
	// +optional
	AllowResponses *bool `json:"allowResponses,omitempty"`
}

// SubjectPermission allows and denies subjects.
type SubjectPermission struct {
	// allow lists the allowed subjects. If it and jetstream are unset, all subjects are allowed.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=256
	Allow []Subject `json:"allow,omitempty"`
	// deny lists the denied subjects. It overrides allow.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	Deny []Subject `json:"deny,omitempty"`
}

// ExportType is Stream for published messages or Service for requests.
// +kubebuilder:validation:Enum=Stream;Service
type ExportType string

// Values of ExportType.
const (
	ExportStream  ExportType = "Stream"
	ExportService ExportType = "Service"
)

// ResponseType is Singleton for one response per request, or Stream or Chunked for several.
// +kubebuilder:validation:Enum=Singleton;Stream;Chunked
type ResponseType string

// StaticExport offers a subject to other accounts.
// +kubebuilder:validation:XValidation:rule="!has(self.responseType) || self.type == 'Service'",message="responseType requires type Service"
type StaticExport struct {
	// type is Stream for published messages or Service for requests.
	// +required
	Type ExportType `json:"type,omitempty"`
	// subject is the exported subject.
	// +required
	Subject Subject `json:"subject,omitempty"`
	// responseType is the number of responses to a request. Defaults to Singleton.
	// +optional
	ResponseType ResponseType `json:"responseType,omitempty"`
	// importers lists the accounts that may import the subject. By default, all may.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=128
	Importers []AccountName `json:"importers,omitempty"`
}

// StaticImport uses an export of another account.
type StaticImport struct {
	// account is the exporting account.
	// +required
	Account AccountName `json:"account,omitempty"`
	// type is the type of the export.
	// +required
	Type ExportType `json:"type,omitempty"`
	// subject is the exported subject, or a part of it.
	// +required
	Subject Subject `json:"subject,omitempty"`
	// localSubject is the subject in this account, with the same wildcards. Defaults to subject.
	// +optional
	LocalSubject Subject `json:"localSubject,omitempty"`
}
