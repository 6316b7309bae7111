package v1beta2

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// S3APISpec is the S3 listener.
// +kubebuilder:validation:XValidation:rule="!has(self.publicEndpointPathStyle) || self.publicEndpointPathStyle || has(self.rootDomain)",message="publicEndpointPathStyle can be false only with a rootDomain"
type S3APISpec struct {
	// bindAddress is the listen address, 0.0.0.0:<port> or [::]:<port>. It overrides bindPort. Defaults to
	// [::]:<bindPort>. Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:validation:MinLength=6
	// +kubebuilder:validation:MaxLength=13
	// +kubebuilder:validation:Pattern=`^(0\.0\.0\.0|\[::\]):[1-9][0-9]{0,4}$`
	BindAddress string `json:"bindAddress,omitempty"`
	// bindPort is the S3 port. Defaults to 3900. Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:default=3900
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	BindPort int32 `json:"bindPort,omitempty"`
	// clientEndpoint is the S3 URL for the Secrets of GarageKeys, such as that of s3Exposure. Defaults to the Service.
	// Changing it restarts no node.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=300
	// +kubebuilder:validation:Pattern=`^https?://(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+)(:[0-9]{1,5})?/?$`
	ClientEndpoint string `json:"clientEndpoint,omitempty"`
	// publicEndpoint is the S3 URL that Garage 2.5 and later put into object locations and client configurations. For
	// the Secrets of GarageKeys, set clientEndpoint. Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=300
	// +kubebuilder:validation:Pattern=`^https?://(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+)(:[0-9]{1,5})?(/[A-Za-z0-9._~/-]*)?$`
	PublicEndpoint string `json:"publicEndpoint,omitempty"`
	// publicEndpointPathStyle puts the bucket into the path of those URLs instead of the host. Defaults to true, unless
	// rootDomain is set. Changing it restarts the nodes one at a time.
	// +optional
	PublicEndpointPathStyle *bool `json:"publicEndpointPathStyle,omitempty"`
	// region is the S3 region that clients use to sign requests. Defaults to "garage". Changing it restarts the nodes
	// one at a time.
	// +optional
	// +kubebuilder:default=garage
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9][A-Za-z0-9._-]*$`
	Region string `json:"region,omitempty"`
	// rootDomain is the domain suffix for virtual-hosted-style requests, with an optional leading dot. By default, only
	// path-style requests work. Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^\.?[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?$`
	RootDomain string `json:"rootDomain,omitempty"`
}

// K2VAPISpec is the K2V listener.
type K2VAPISpec struct {
	// bindAddress is the listen address, 0.0.0.0:<port> or [::]:<port>. It overrides bindPort. Defaults to
	// [::]:<bindPort>. Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:validation:MinLength=6
	// +kubebuilder:validation:MaxLength=13
	// +kubebuilder:validation:Pattern=`^(0\.0\.0\.0|\[::\]):[1-9][0-9]{0,4}$`
	BindAddress string `json:"bindAddress,omitempty"`
	// bindPort is the K2V port. Defaults to 3904. Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:default=3904
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	BindPort int32 `json:"bindPort,omitempty"`
	// publicEndpoint has no effect. It is accepted with a warning, so that manifests of other operators apply.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=2048
	PublicEndpoint string `json:"publicEndpoint,omitempty"`
}

// WebAPISpec configures static website hosting from buckets.
type WebAPISpec struct {
	// enabled turns on website hosting. Defaults to true. Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:default=true
	Enabled *bool `json:"enabled,omitempty"`
	// bindAddress is the listen address, 0.0.0.0:<port> or [::]:<port>. It overrides bindPort. Defaults to
	// [::]:<bindPort>. Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:validation:MinLength=6
	// +kubebuilder:validation:MaxLength=13
	// +kubebuilder:validation:Pattern=`^(0\.0\.0\.0|\[::\]):[1-9][0-9]{0,4}$`
	BindAddress string `json:"bindAddress,omitempty"`
	// bindPort is the website port. Defaults to 3902. Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:default=3902
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	BindPort int32 `json:"bindPort,omitempty"`
	// rootDomain is the domain suffix that follows the bucket name in a website's host name. Defaults to
	// .<name>.<namespace>.svc. Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^\.?[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?$`
	RootDomain string `json:"rootDomain,omitempty"`
	// scheme is that of the website URLs in GarageBuckets and Secrets, by default http. Set https if a proxy terminates
	// TLS in front of Garage. Changing it restarts no node.
	// +optional
	// +kubebuilder:validation:Enum=http;https
	Scheme string `json:"scheme,omitempty"`
	// addHostToMetrics labels website metrics with the requested host name. Defaults to false. Changing it restarts the
	// nodes one at a time.
	// +optional
	AddHostToMetrics *bool `json:"addHostToMetrics,omitempty"`
}

// AdminSpec is the listener of the Admin API. Its port cannot change.
type AdminSpec struct {
	// bindAddress is the listen address, 0.0.0.0:<port> or [::]:<port>. It overrides bindPort. Defaults to
	// [::]:<bindPort>. Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:validation:MinLength=6
	// +kubebuilder:validation:MaxLength=13
	// +kubebuilder:validation:Pattern=`^(0\.0\.0\.0|\[::\]):[1-9][0-9]{0,4}$`
	BindAddress string `json:"bindAddress,omitempty"`
	// bindPort is the Admin API port. Defaults to 3903. Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:default=3903
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	BindPort int32 `json:"bindPort,omitempty"`
	// adminTokenSecretRef selects the Admin API token, which consists of 1 to 512 printable ASCII characters without
	// spaces or dots. The key defaults to admin-token. If unset, the operator generates a token. Changing it restarts
	// the nodes one at a time.
	// +optional
	AdminTokenSecretRef *SecretKeyRef `json:"adminTokenSecretRef,omitempty"`
	// metricsTokenSecretRef selects an additional token for /metrics, in the same format as the admin token. The key
	// defaults to metrics-token. If unset, there is no metrics token. Changing it restarts the nodes one at a time.
	// +optional
	MetricsTokenSecretRef *SecretKeyRef `json:"metricsTokenSecretRef,omitempty"`
	// metricsRequireToken rejects unauthenticated requests to /metrics. Defaults to false. Changing it restarts the
	// nodes one at a time.
	// +optional
	MetricsRequireToken *bool `json:"metricsRequireToken,omitempty"`
	// webUI has no effect, because the operator does not expose the Admin API. It is accepted with a warning, so that
	// manifests of other operators apply.
	// +optional
	// +kubebuilder:pruning:PreserveUnknownFields
	WebUI *runtime.RawExtension `json:"webUI,omitempty"`
	// traceSink is the URL of an OpenTelemetry collector. Tracing is disabled by default. Garage cannot authenticate to
	// the collector, so a user, password or query in the URL is dropped. Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:Pattern=`^https?://[^\s"\\]+$`
	TraceSink string `json:"traceSink,omitempty"`
}

// NetworkSpec configures RPC between nodes and the client Service.
type NetworkSpec struct {
	// rpcBindAddress is the RPC listen address, 0.0.0.0:<port> or [::]:<port>. It overrides rpcBindPort. Defaults to
	// [::]:<rpcBindPort>. Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:validation:MinLength=6
	// +kubebuilder:validation:MaxLength=13
	// +kubebuilder:validation:Pattern=`^(0\.0\.0\.0|\[::\]):[1-9][0-9]{0,4}$`
	RPCBindAddress string `json:"rpcBindAddress,omitempty"`
	// rpcBindPort is the port for RPC between nodes. Defaults to 3901. Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:default=3901
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	RPCBindPort int32 `json:"rpcBindPort,omitempty"`
	// rpcBindOutgoing uses the IP address of rpcBindAddress as the source of outgoing connections. Defaults to false.
	// Changing it restarts the nodes one at a time.
	// +optional
	RPCBindOutgoing *bool `json:"rpcBindOutgoing,omitempty"`
	// rpcPublicAddr is the host:port that every node advertises, so it suits clusters with one managed node.
	// storage.rpcPublicAddr and the GarageNode setting override it. Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:validation:MinLength=3
	// +kubebuilder:validation:MaxLength=262
	// +kubebuilder:validation:Pattern=`^(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+):[0-9]{1,5}$`
	RPCPublicAddr string `json:"rpcPublicAddr,omitempty"`
	// rpcPublicAddrSubnet is a CIDR range, such as 10.0.0.0/8. If no rpcPublicAddr is set, each node advertises one of
	// its addresses in this range. Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:validation:MinLength=4
	// +kubebuilder:validation:MaxLength=49
	// +kubebuilder:validation:Pattern=`^[0-9A-Fa-f:.]+/[0-9]{1,3}$`
	RPCPublicAddrSubnet string `json:"rpcPublicAddrSubnet,omitempty"`
	// rpcPingTimeout is the timeout for pings between nodes, a duration from 1ms to 24h. Defaults to 10s. Changing it
	// restarts the nodes one at a time.
	// +optional
	// +kubebuilder:validation:MinLength=2
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([0-9]{1,9}(\.[0-9]{1,9})?(ns|us|ms|s|m|h))+$`
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('1ms') && duration(self) <= duration('24h')",message="must be between 1ms and 24h"
	RPCPingTimeout string `json:"rpcPingTimeout,omitempty"`
	// rpcTimeout is the timeout for RPC calls, a duration from 1ms to 24h. A longer timeout makes drains take longer.
	// Defaults to 5m, or to 90s in a single-site cluster with LMDB that was created without this field and with the image
	// tag of Garage 2.6 or later. Changing it restarts the nodes one at a time. It cannot change during a drain.
	// +optional
	// +kubebuilder:validation:MinLength=2
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([0-9]{1,9}(\.[0-9]{1,9})?(ns|us|ms|s|m|h))+$`
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('1ms') && duration(self) <= duration('24h')",message="must be between 1ms and 24h"
	RPCTimeout string `json:"rpcTimeout,omitempty"`
	// tcpRetries sets the sysctl net.ipv4.tcp_retries2 in the Pods, which bounds how long requests wait for a node that
	// lost power. 4 closes an unresponsive connection after about 6 seconds, and each step doubles that. Every kubelet
	// must allow this sysctl, and the baseline Pod Security Standard forbids it. An entry in securityContext.sysctls takes
	// precedence. Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:validation:Minimum=4
	// +kubebuilder:validation:Maximum=8
	TCPRetries int32 `json:"tcpRetries,omitempty"`
	// rpcSecretRef selects the RPC secret that all nodes share, 64 hexadecimal digits. The key defaults to rpc-secret.
	// If unset, the operator generates a secret. Immutable once the operator has accepted the credentials.
	// +optional
	RPCSecretRef *SecretKeyRef `json:"rpcSecretRef,omitempty"`
	// bootstrapPeers lists additional nodes to connect to, as id@host:port. Garage resolves host names every minute.
	// Changing it restarts the nodes one at a time.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MinLength=68
	// +kubebuilder:validation:items:MaxLength=330
	// +kubebuilder:validation:items:Pattern=`^[0-9a-f]{64}@(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+):[0-9]{1,5}$`
	BootstrapPeers []string `json:"bootstrapPeers,omitempty"`
	// service configures the client Service, which is named after the GarageCluster. Changes apply without a restart.
	// +optional
	Service *ServiceSpec `json:"service,omitempty"`
}

// ServiceType is the type of the client Service.
// +kubebuilder:validation:Enum=ClusterIP;NodePort;LoadBalancer
type ServiceType string

const (
	// ServiceTypeClusterIP exposes the Service inside the Kubernetes cluster only.
	ServiceTypeClusterIP ServiceType = "ClusterIP"
	// ServiceTypeNodePort exposes the Service on a port of every Kubernetes node.
	ServiceTypeNodePort ServiceType = "NodePort"
	// ServiceTypeLoadBalancer exposes the Service through a load balancer.
	ServiceTypeLoadBalancer ServiceType = "LoadBalancer"
)

// ServiceSpec configures the client Service. All fields are mutable.
// +kubebuilder:validation:XValidation:rule="!has(self.externalTrafficPolicy) || self.type != 'ClusterIP'",message="externalTrafficPolicy requires type LoadBalancer or NodePort"
// +kubebuilder:validation:XValidation:rule="!(has(self.loadBalancerIP) || has(self.loadBalancerSourceRanges)) || self.type == 'LoadBalancer'",message="loadBalancerIP and loadBalancerSourceRanges require type LoadBalancer"
// +kubebuilder:validation:XValidation:rule="!has(self.ports) || self.type != 'ClusterIP' || self.ports.all(p, !has(p.nodePort))",message="nodePort requires type LoadBalancer or NodePort"
type ServiceSpec struct {
	// type is ClusterIP (the default), NodePort or LoadBalancer. Mutable.
	// +optional
	// +kubebuilder:default=ClusterIP
	Type ServiceType `json:"type,omitempty"`
	// annotations are added to the Service. Mutable.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	Annotations map[string]string `json:"annotations,omitempty"`
	// labels are added to the Service. Mutable.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	Labels map[string]string `json:"labels,omitempty"`
	// serveWithoutOperator lets the recreated Pod of a serving node receive requests as soon as it has its own metadata
	// volume, even while the operator is down. Nothing checks its access keys first: a node that was down during a
	// revocation, or whose volume was rolled back, accepts revoked keys until its peers or the operator correct that.
	// It also applies to gateways, but not to node-local pools or metadata on an EmptyDir. Defaults to false. Mutable.
	// +optional
	ServeWithoutOperator *bool `json:"serveWithoutOperator,omitempty"`
	// IPFamilySpec also applies to the Service of the gateways.
	IPFamilySpec `json:",inline"`
	// ports changes the name or number under which the Service exposes a listener, also for the gateways. Mutable.
	// +optional
	// +listType=map
	// +listMapKey=listener
	// +kubebuilder:validation:MaxItems=2
	Ports []ServicePort `json:"ports,omitempty"`
	// externalTrafficPolicy is Cluster (the default) or Local. Local routes only to Pods on the receiving Kubernetes
	// node and preserves the client address. It requires type NodePort or LoadBalancer. Mutable.
	// +optional
	// +kubebuilder:validation:Enum=Cluster;Local
	ExternalTrafficPolicy string `json:"externalTrafficPolicy,omitempty"`
	// loadBalancerIP requests a specific IP address. By default, the load balancer chooses one. Mutable.
	// +optional
	// +kubebuilder:validation:MinLength=2
	// +kubebuilder:validation:MaxLength=45
	// +kubebuilder:validation:Pattern=`^[0-9A-Fa-f:.]+$`
	LoadBalancerIP string `json:"loadBalancerIP,omitempty"`
	// loadBalancerSourceRanges restricts clients of the load balancer to these CIDR ranges. By default, all clients are
	// allowed. Mutable.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MinLength=4
	// +kubebuilder:validation:items:MaxLength=49
	LoadBalancerSourceRanges []string `json:"loadBalancerSourceRanges,omitempty"`
}

// IPFamilySpec selects the IP families of a Service.
// +kubebuilder:validation:XValidation:rule="!has(self.ipFamilies) || size(self.ipFamilies) < 2 || has(self.ipFamilyPolicy) && self.ipFamilyPolicy != 'SingleStack'",message="two ipFamilies require ipFamilyPolicy PreferDualStack or RequireDualStack"
type IPFamilySpec struct {
	// ipFamilyPolicy is SingleStack (the default), PreferDualStack or RequireDualStack. Mutable.
	// +optional
	// +kubebuilder:validation:Enum=SingleStack;PreferDualStack;RequireDualStack
	IPFamilyPolicy *corev1.IPFamilyPolicy `json:"ipFamilyPolicy,omitempty"`
	// ipFamilies lists IPv4, IPv6 or both. Kubernetes cannot change the first family of an existing Service.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=2
	// +kubebuilder:validation:items:Enum=IPv4;IPv6
	// +kubebuilder:validation:XValidation:rule="size(self) < 2 || self[0] != self[1]",message="must not repeat a family"
	IPFamilies []corev1.IPFamily `json:"ipFamilies,omitempty"`
}

// Listener names one of Garage's client APIs.
// +kubebuilder:validation:Enum=s3;web
type Listener string

// ServicePort configures one port of the client Service.
type ServicePort struct {
	// listener is s3 or web.
	// +required
	Listener Listener `json:"listener,omitempty"`
	// name is the name of the Service port. Defaults to the listener. Mutable.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name,omitempty"`
	// port is the number of the Service port. Defaults to the listener's port. Mutable.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	Port int32 `json:"port,omitempty"`
	// nodePort is the port on every Kubernetes node. By default, Kubernetes chooses one. Mutable.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	NodePort int32 `json:"nodePort,omitempty"`
}
