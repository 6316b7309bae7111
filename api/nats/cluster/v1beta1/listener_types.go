package v1beta1

import (
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/holdfast-dev/holdfast/api/common"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
)

// Listener configures an optional port of the servers.
type Listener struct {
	// tls selects the certificate. By default, connections are not encrypted.
	// +optional
	TLS CertificateSource `json:"tls,omitzero"`
	// service customizes the listener's Service. Changing it restarts no server, unless that opens the leafnodes port to
	// the outside or closes it, and advertise is not set.
	// +optional
	Service *ServiceTemplate `json:"service,omitempty"`
	// from lists the peers that the NetworkPolicy allows to reach the port. If it is empty, the WebSocket and MQTT ports
	// use spec.clientsFrom, and the other ports allow every peer, unless another NetworkPolicy selects the servers.
	// Changing it restarts no server.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	From []networkingv1.NetworkPolicyPeer `json:"from,omitempty"`
}

// AdvertisedListener is a Listener whose address the servers announce to their peers.
type AdvertisedListener struct {
	Listener `json:",inline"`
	// advertise is the host:port at which peers reach this listener. By default, servers announce their Pod IPs, except
	// to WebSocket clients, and to leaf nodes if their Service is a LoadBalancer or NodePort.
	// +optional
	// +kubebuilder:validation:MaxLength=259
	// +kubebuilder:validation:Pattern=`^(([A-Za-z0-9.-]+|\[[0-9A-Fa-f:]+\]):[0-9]{1,5})?$`
	Advertise string `json:"advertise,omitempty"`
}

// CertificateSource selects either an existing Secret or a cert-manager issuer.
// +kubebuilder:validation:MinProperties=1
// +kubebuilder:validation:XValidation:rule="has(self.secretRef) != has(self.certManager)",message="set exactly one of secretRef and certManager"
type CertificateSource struct {
	// secretRef names a kubernetes.io/tls Secret in the same namespace. For a gateway, it must include ca.crt.
	// +optional
	SecretRef common.SecretReference `json:"secretRef,omitzero"`
	// certManager requests the certificate from cert-manager.
	// +optional
	CertManager *CertManager `json:"certManager,omitempty"`
	// clientAuth requires client certificates. A gateway always requires them, and cannot set this field.
	// +optional
	ClientAuth ClientAuth `json:"clientAuth,omitzero"`
}

// ClientAuth requires a certificate from each new connection to a listener. Adding or removing it, and changing the
// CAs, is reloaded if there is a system user. Established connections are not checked again.
type ClientAuth struct {
	// caSecretRef selects the PEM certificates of the CAs that sign client certificates.
	// +required
	CASecretRef SecretKeyReference `json:"caSecretRef,omitzero"`
	// mapUsers logs each client in as the user of spec.staticAuth that its certificate identifies. Users with an NKey can
	// still log in, but anonymous clients and users with a password cannot. Defaults to false. Changing it restarts the
	// servers one at a time.
	// +optional
	MapUsers *bool `json:"mapUsers,omitempty"`
}

// CertManager configures the cert-manager Certificate NAME-LISTENER, whose Secret is NAME-LISTENER-tls.
type CertManager struct {
	// issuerRef names the issuer. For routes and gateways, it must provide ca.crt, which ACME issuers do not.
	// +required
	IssuerRef IssuerReference `json:"issuerRef,omitzero"`
	// dnsNames replaces the default names, which are those of the listener's Service and advertised address.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=253
	DNSNames []string `json:"dnsNames,omitempty"`
	// duration is the requested lifetime, such as 720h. Defaults to 90 days.
	// +optional
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^(([0-9]{1,6}[hms]){1,3})?$`
	Duration string `json:"duration,omitempty"`
	// renewBefore is how long before expiry the certificate is renewed. Defaults to a third of its lifetime.
	// +optional
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^(([0-9]{1,6}[hms]){1,3})?$`
	RenewBefore string `json:"renewBefore,omitempty"`
}

// IssuerReference names a cert-manager issuer.
type IssuerReference struct {
	// name is the issuer's name.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name,omitempty"`
	// kind is the issuer's kind. Defaults to Issuer.
	// +optional
	// +kubebuilder:validation:MaxLength=63
	Kind string `json:"kind,omitempty"`
	// group is the issuer's API group. Defaults to cert-manager.io.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	Group string `json:"group,omitempty"`
}

// ServiceTemplate customizes a Service.
// +kubebuilder:validation:XValidation:rule="(has(self.type) && self.type == 'LoadBalancer') || ((!has(self.loadBalancerClass) || size(self.loadBalancerClass) == 0) && (!has(self.loadBalancerSourceRanges) || size(self.loadBalancerSourceRanges) == 0))",message="loadBalancerClass and loadBalancerSourceRanges require type LoadBalancer"
type ServiceTemplate struct {
	// type is the Service type. Defaults to ClusterIP.
	// +optional
	// +kubebuilder:validation:Enum=ClusterIP;NodePort;LoadBalancer
	Type corev1.ServiceType `json:"type,omitempty"`
	// annotations are added to the Service.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	Annotations map[string]string `json:"annotations,omitempty"`
	// loadBalancerSourceRanges lists the CIDRs that the load balancer admits, such as 203.0.113.5/32. Defaults to all.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=64
	LoadBalancerSourceRanges []string `json:"loadBalancerSourceRanges,omitempty"`
	// loadBalancerClass selects the load balancer implementation. To change it, also delete the Service.
	// +optional
	// +kubebuilder:validation:MaxLength=317
	LoadBalancerClass string `json:"loadBalancerClass,omitempty"`
}

// ServicePort names a port that the client Service can have besides the client port.
// +kubebuilder:validation:Enum=websocket;mqtt;monitor
type ServicePort string

// Gateway connects the cluster to the other members of a supercluster. It requires tls, which is its only
// authentication. Its Service exists only if service is set.
// +kubebuilder:validation:XValidation:rule="!has(self.tls) || !has(self.tls.clientAuth)",message="a gateway verifies its peers with the ca.crt of its own certificate; remove tls.clientAuth"
type Gateway struct {
	AdvertisedListener `json:",inline"`
	// discovery is Explicit to accept only the listed members, or Gossip to learn further members from them.
	// +required
	Discovery GatewayDiscovery `json:"discovery,omitempty"`
	// remotes lists the members. The cluster skips its own entry, so every member can use the same list.
	// +required
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	Remotes []GatewayRemote `json:"remotes,omitempty"`
}

// GatewayDiscovery selects how members of a supercluster find each other.
// +kubebuilder:validation:Enum=Explicit;Gossip
type GatewayDiscovery string

const (
	// DiscoveryExplicit rejects members that are not listed.
	DiscoveryExplicit GatewayDiscovery = "Explicit"
	// DiscoveryGossip accepts every member that has a trusted certificate.
	DiscoveryGossip GatewayDiscovery = "Gossip"
)

// GatewayRemote is a member of a supercluster.
type GatewayRemote struct {
	// name is the member's cluster name, which is the name of its NatsCluster.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[!-~]+$`
	Name string `json:"name,omitempty"`
	// url is the address of the member's gateway port, such as tls://east.example.com:7222.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:Pattern=`^[a-z-]+://([A-Za-z0-9.-]+|\[[0-9A-Fa-f:]+\]):[0-9]{1,5}$`
	URL string `json:"url,omitempty"`
}

// LeafRemote connects one local account to a hub. With spec.auth, it must select that account.
// +kubebuilder:validation:XValidation:rule="!has(self.localAccountTrustRef) || !has(self.localSystemAccount) || !self.localSystemAccount",message="set at most one of localAccountTrustRef and localSystemAccount"
type LeafRemote struct {
	// connectionRef names the NatsConnection with the hub's leaf node URLs, CA and login, which cannot be a token. The
	// controller copies the login to a Secret in this namespace. A reference to another namespace needs a
	// NatsReferenceGrant.
	// +required
	ConnectionRef natsv1beta1.ObjectReference `json:"connectionRef,omitzero"`
	// localAccountTrustRef names the NatsAccountTrust of the local account. Its JWT, if any, is preloaded.
	// +optional
	LocalAccountTrustRef natsv1beta1.ObjectReference `json:"localAccountTrustRef,omitzero"`
	// localAccount names an account of spec.staticAuth. Defaults to the account $G.
	// +optional
	LocalAccount AccountName `json:"localAccount,omitempty"`
	// localSystemAccount binds the system account, which lets the servers fetch accounts from the hub.
	// +optional
	LocalSystemAccount *bool `json:"localSystemAccount,omitempty"`
}

// ExtraConfig holds nats-server settings that have no field. Keys that the controller manages are rejected.
type ExtraConfig struct {
	// inline is merged into the generated configuration, which is stored in ConfigMaps. Settings that contain a
	// password, token or encryption key are stored in the Secret NAME-extra-config instead.
	// +optional
	// +kubebuilder:validation:Type=object
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:pruning:PreserveUnknownFields
	Inline *runtime.RawExtension `json:"inline,omitempty"`
	// secretKeyRef selects a YAML or JSON mapping of further top-level keys, such as authorization or accounts.
	// +optional
	SecretKeyRef SecretKeyReference `json:"secretKeyRef,omitzero"`
}

// SecretKeyReference selects a key of a Secret in the same namespace.
type SecretKeyReference struct {
	// name is the Secret's name.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name,omitempty"`
	// key is the key in the Secret.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Key string `json:"key,omitempty"`
}

// PodMonitor configures a PodMonitor of the Prometheus Operator.
type PodMonitor struct {
	// labels are added to the PodMonitor, so that Prometheus selects it.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	Labels map[string]string `json:"labels,omitempty"`
}

// GatewayStatus describes the connections to one remote member of the supercluster.
type GatewayStatus struct {
	// name is the member's cluster name.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name,omitempty"`
	// connected is true if every responding server has an outbound connection to the member.
	// +required
	Connected *bool `json:"connected,omitempty"`
	// inbound is the number of connections from the member.
	// +required
	// +kubebuilder:validation:Minimum=0
	Inbound *int32 `json:"inbound,omitempty"`
	// outbound is the number of connections to the member.
	// +required
	// +kubebuilder:validation:Minimum=0
	Outbound *int32 `json:"outbound,omitempty"`
}

// LeafRemoteStatus describes the connections of one entry in spec.leafRemotes.
type LeafRemoteStatus struct {
	// connectionNamespace is the namespace of the NatsConnection.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	ConnectionNamespace string `json:"connectionNamespace,omitempty"`
	// connectionName is the name of the NatsConnection.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	ConnectionName string `json:"connectionName,omitempty"`
	// connected is the number of connected servers. Servers do not report which remote a connection belongs to, so the
	// connections of one local account are attributed to its remotes in order.
	// +required
	// +kubebuilder:validation:Minimum=0
	Connected *int32 `json:"connected,omitempty"`
	// account is the public key of the hub account that issued the credentials.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=56
	Account string `json:"account,omitempty"`
}
