package v1beta1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Reasons of a NatsConnection's Ready condition.
const (
	// ReasonConnected means that the controller has an authenticated connection.
	ReasonConnected = "Connected"
	// ReasonLeafnodePort (True) means that the server accepts only leaf nodes, so that only leafRemotes can use it.
	ReasonLeafnodePort = "LeafnodePort"
	// ReasonDisconnected means that an established connection was lost and could not be restored.
	ReasonDisconnected = "Disconnected"
	// ReasonConnectFailed means that no server has accepted a connection with the current settings.
	ReasonConnectFailed = "ConnectFailed"
	// ReasonInvalidURL means that an entry of spec.servers is malformed.
	ReasonInvalidURL = "InvalidURL"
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
type NatsConnectionSpec struct {
	// servers lists client URLs of one NATS cluster, such as nats://demo.default.svc:4222. The controllers resolve the
	// host from their own namespace, and do not use the addresses that servers advertise. A password or token in a URL
	// must be percent-encoded, and is visible to everyone who can read this object.
	// +required
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=1024
	// +kubebuilder:validation:items:Pattern=`^[^,/\s][^,\s]*$`
	Servers []string `json:"servers,omitempty"`
	// tls requires TLS and selects the CA. If omitted, TLS connections are verified against public root certificates.
	// +optional
	TLS ConnectionTLS `json:"tls,omitzero"`
	// credentials selects the NATS user. If omitted, the controllers connect anonymously.
	// +optional
	Credentials Credentials `json:"credentials,omitzero"`
}

// ConnectionTLS configures the verification of server certificates.
type ConnectionTLS struct {
	// ca selects the trusted CA certificates.
	// +required
	CA CA `json:"ca,omitzero"`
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
	// observedGeneration is the metadata.generation that this status describes.
	// +optional
	// +kubebuilder:validation:Minimum=1
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
}
