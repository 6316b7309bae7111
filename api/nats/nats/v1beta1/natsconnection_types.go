package v1beta1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
)

// Reasons of a NatsConnection's Ready condition.
const (
	// ReasonConnected means that the controller has an authenticated connection.
	ReasonConnected = "Connected"
	// ReasonLeafnodePort (True) means that the port or the user is only for leaf nodes, so only leafRemotes can use it.
	ReasonLeafnodePort = "LeafnodePort"
	// ReasonDisconnected means that an established connection was lost and could not be restored.
	ReasonDisconnected = "Disconnected"
	// ReasonConnectionFailed means that the controller cannot connect with the NatsConnection's current settings.
	ReasonConnectionFailed = "ConnectionFailed"
	// ReasonInvalidSpec means that the spec has an error that the schema cannot detect.
	ReasonInvalidSpec = "InvalidSpec"
	// ReasonSecretNotFound means that a referenced Secret does not exist.
	ReasonSecretNotFound = "SecretNotFound"
	// ReasonInvalidSecret means that a referenced Secret key is missing or malformed.
	ReasonInvalidSecret = "InvalidSecret"
)

// NatsConnection describes how controllers reach a NATS cluster, whether or not Holdfast runs it. The credentials
// select the account.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=natsconnections,singular=natsconnection,scope=Namespaced,categories=holdfast;nats
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type NatsConnection struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// spec lists the servers and how to authenticate.
	// +required
	Spec NatsConnectionSpec `json:"spec,omitzero"`
	// status reports whether the JetStream controller can connect. It stays empty if that controller is disabled.
	// +optional
	Status NatsConnectionStatus `json:"status,omitzero"`
}

// NatsConnectionList is a list of NatsConnections.
//
// +kubebuilder:object:root=true
type NatsConnectionList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []NatsConnection `json:"items"`
}

// NatsConnectionSpec contains the client settings. Every field is mutable.
// +kubebuilder:validation:AtMostOneOf=credentials;password;token;nkey
type NatsConnectionSpec struct {
	// servers lists client URLs of one NATS cluster, such as nats://demo:4222. A host name without a dot means the
	// Service in this namespace. The controllers do not use the addresses that servers advertise. A URL cannot contain a
	// user name, password or token.
	// +required
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=1024
	// +kubebuilder:validation:items:Pattern=`^[^,/\s][^,\s]*$`
	// +kubebuilder:validation:XValidation:rule="self.all(s, !s.contains('@'))",message="a URL cannot contain credentials: put them in a Secret and set spec.password or spec.token"
	Servers []string `json:"servers,omitempty"`
	// tls requires TLS. If omitted, TLS is used if the URL or the server asks for it.
	// +optional
	TLS ConnectionTLS `json:"tls,omitzero"`
	// credentials logs in with a user JWT and its seed. Set at most one of credentials, password, token and nkey.
	// Without any, the controllers connect anonymously, or as the user of tls.clientCertificate.
	// +optional
	Credentials Credentials `json:"credentials,omitzero"`
	// password logs in with a user name and a password.
	// +optional
	Password PasswordLogin `json:"password,omitzero"`
	// token logs in with a token. The key in the Secret defaults to token.
	// +optional
	Token SecretLogin `json:"token,omitzero"`
	// nkey logs in with the seed of a user NKey, which starts with SU. The key in the Secret defaults to seed.
	// +optional
	NKey SecretLogin `json:"nkey,omitzero"`
	// jetStreamDomain selects the JetStream domain of streams, consumers and buckets, such as that of a leaf node.
	// Defaults to the domain of the server that the controller connects to. leafRemotes ignore it.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:Pattern=`^[^.*>\s]+$`
	JetStreamDomain string `json:"jetStreamDomain,omitempty"`
}

// PasswordLogin selects a user name and a password.
// +kubebuilder:validation:AtMostOneOf=username;usernameKey
type PasswordLogin struct {
	// username is the user's name. If omitted, it is read from the Secret.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	Username string `json:"username,omitempty"`
	// usernameKey is the key in the Secret that contains the user's name. Defaults to username.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	UsernameKey string `json:"usernameKey,omitempty"`
	// secretKeyRef selects the password from a Secret in the same namespace. The key defaults to password.
	// +required
	SecretKeyRef SecretKey `json:"secretKeyRef,omitzero"`
}

// SecretLogin selects a token or a seed.
type SecretLogin struct {
	// secretKeyRef selects the value from a Secret in the same namespace.
	// +required
	SecretKeyRef SecretKey `json:"secretKeyRef,omitzero"`
}

// SecretKey selects a key of a Secret.
type SecretKey struct {
	// name is the Secret's name.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name,omitempty"`
	// key is the key in the Secret. The referring field documents its default.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Key string `json:"key,omitempty"`
}

// ConnectionTLS configures the TLS handshake.
// +kubebuilder:validation:MinProperties=1
type ConnectionTLS struct {
	// ca selects the trusted CA certificates. Defaults to the public root certificates.
	// +optional
	CA CA `json:"ca,omitzero"`
	// serverName is the name for which the server's certificate must be valid, such as its public name. Defaults to the
	// host in each URL. leafRemotes ignore it, because nats-server always expects that host.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	ServerName string `json:"serverName,omitempty"`
	// clientCertificate is presented to servers that verify their clients.
	// +optional
	ClientCertificate ClientCertificate `json:"clientCertificate,omitzero"`
	// handshakeFirst starts TLS before the server sends its INFO message. Servers with handshake_first require it, and
	// others reject it. It has no effect on WebSocket URLs. Defaults to false.
	// +optional
	HandshakeFirst *bool `json:"handshakeFirst,omitempty"`
}

// ClientCertificate selects a PEM certificate chain and its private key.
type ClientCertificate struct {
	// secretRef names a Secret in the same namespace.
	// +required
	SecretRef common.SecretReference `json:"secretRef,omitzero"`
	// certificateKey is the key in the Secret that contains the certificate. Defaults to tls.crt.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	CertificateKey string `json:"certificateKey,omitempty"`
	// privateKeyKey is the key in the Secret that contains the private key. Defaults to tls.key.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	PrivateKeyKey string `json:"privateKeyKey,omitempty"`
}

// CA selects a bundle of CA certificates.
type CA struct {
	// secretKeyRef selects PEM certificates from a Secret in the same namespace.
	// +required
	SecretKeyRef CASecretKey `json:"secretKeyRef,omitzero"`
}

// CASecretKey selects the Secret key that contains CA certificates.
type CASecretKey struct {
	// name is the Secret's name.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name,omitempty"`
	// key is the key in the Secret. Defaults to ca.crt.
	// +optional
	// +kubebuilder:default="ca.crt"
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Key string `json:"key,omitempty"`
}

// NatsConnectionStatus is the observed state of a NatsConnection.
// +kubebuilder:validation:MinProperties=1
type NatsConnectionStatus struct {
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
}
