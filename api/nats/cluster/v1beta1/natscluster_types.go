package v1beta1

import (
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/holdfast-dev/holdfast/api/common"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
)

// NatsCluster is a cluster of NATS servers connected by routes. Each server runs in its own StatefulSet.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=natsclusters,singular=natscluster,scope=Namespaced,categories=holdfast;nats
// +kubebuilder:printcolumn:name="Version",type=string,JSONPath=`.spec.version`
// +kubebuilder:printcolumn:name="Replicas",type=integer,JSONPath=`.spec.replicas`
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Settled",type=string,JSONPath=`.status.conditions[?(@.type=="Settled")].status`
// +kubebuilder:printcolumn:name="Progress",type=string,JSONPath=`.status.conditions[?(@.type=="Progressing")].reason`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:printcolumn:name="Agree",type=string,priority=1,JSONPath=`.status.conditions[?(@.type=="ReplicasAgree")].status`
// +kubebuilder:printcolumn:name="Doing",type=string,priority=1,JSONPath=`.status.conditions[?(@.type=="Progressing")].message`
// +kubebuilder:validation:XValidation:rule="size(self.metadata.name) <= 40",message="name must be at most 40 characters, so that the names derived from it fit in 63"
// +kubebuilder:validation:XValidation:rule="self.metadata.name.matches('^[a-z][-a-z0-9]*$')",message="name must start with a letter and contain no dots, because it is used as a Service name"
// +kubebuilder:validation:XValidation:rule="(has(oldSelf.status) && has(oldSelf.status.neverReady) && oldSelf.status.neverReady) || has(self.spec.jetstream) == has(oldSelf.spec.jetstream)",fieldPath=".spec.jetstream",reason=FieldValueForbidden,message="jetstream cannot be enabled or disabled after creation, because servers would lose their streams or have no quorum during the rollout; create a new NatsCluster and migrate the clients"
// +kubebuilder:validation:XValidation:rule="(has(oldSelf.status) && has(oldSelf.status.neverReady) && oldSelf.status.neverReady) || !has(self.spec.jetstream) || !has(oldSelf.spec.jetstream) || (self.spec.replicas == 1) == (oldSelf.spec.replicas == 1)",fieldPath=".spec.replicas",reason=FieldValueForbidden,message="with jetstream, replicas cannot change between 1 and more than 1, because the servers would delete their streams; to keep the URL, the messages and the consumers, follow 'Scale from or to one server' in the NATS scaling guide"
// +kubebuilder:validation:XValidation:rule="(has(oldSelf.status) && has(oldSelf.status.neverReady) && oldSelf.status.neverReady) || self.spec.replicas == 1 || oldSelf.spec.replicas == 1 || ((!has(self.spec.routes) || !has(self.spec.routes.tls) || !has(self.spec.routes.tls.enabled) || self.spec.routes.tls.enabled) == (!has(oldSelf.spec.routes) || !has(oldSelf.spec.routes.tls) || !has(oldSelf.spec.routes.tls.enabled) || oldSelf.spec.routes.tls.enabled) && ((!has(self.spec.routes) || !has(self.spec.routes.tls) || !has(self.spec.routes.tls.enabled) || self.spec.routes.tls.enabled) && has(self.spec.routes) && has(self.spec.routes.tls) && has(self.spec.routes.tls.secretRef) ? self.spec.routes.tls.secretRef.name : '-') == ((!has(oldSelf.spec.routes) || !has(oldSelf.spec.routes.tls) || !has(oldSelf.spec.routes.tls.enabled) || oldSelf.spec.routes.tls.enabled) && has(oldSelf.spec.routes) && has(oldSelf.spec.routes.tls) && has(oldSelf.spec.routes.tls.secretRef) ? oldSelf.spec.routes.tls.secretRef.name : '-'))",fieldPath=".spec.routes",reason=FieldValueForbidden,message="routes.tls cannot change with more than one server, because restarted servers could not connect to the others; delete and recreate the NatsCluster, which keeps its PVCs"
// +kubebuilder:validation:XValidation:rule="(has(oldSelf.status) && has(oldSelf.status.neverReady) && oldSelf.status.neverReady) || has(self.spec.auth) == has(oldSelf.spec.auth)",fieldPath=".spec.auth",reason=FieldValueForbidden,message="auth cannot be enabled or disabled after creation, because streams belong to accounts and restarted servers would share no account with the others; create a new NatsCluster and migrate the clients"
// +kubebuilder:validation:XValidation:rule="(has(oldSelf.status) && has(oldSelf.status.neverReady) && oldSelf.status.neverReady) || !self.spec.version.matches('^[0-9]{1,9}[.][0-9]{1,9}[.]') || !oldSelf.spec.version.matches('^[0-9]{1,9}[.][0-9]{1,9}[.]') || (int(self.spec.version.split('.')[0]) == int(oldSelf.spec.version.split('.')[0]) && (int(self.spec.version.split('.')[1]) - int(oldSelf.spec.version.split('.')[1])) in [-1, 0, 1])",fieldPath=".spec.version",reason=FieldValueForbidden,message="version can change by at most one minor version at a time and must keep its major version; apply each intermediate minor version in turn"
// +kubebuilder:validation:XValidation:rule="(has(oldSelf.status) && has(oldSelf.status.neverReady) && oldSelf.status.neverReady) || self.spec.replicas == 1 || oldSelf.spec.replicas == 1 || (has(self.spec.routes) && has(self.spec.routes.tls) && has(self.spec.routes.tls.certManager)) == (has(oldSelf.spec.routes) && has(oldSelf.spec.routes.tls) && has(oldSelf.spec.routes.tls.certManager))",fieldPath=".spec.routes",reason=FieldValueForbidden,message="routes.tls.certManager cannot be added or removed with more than one server, because restarted servers could not connect to the others"
// +kubebuilder:validation:XValidation:rule="(has(oldSelf.status) && has(oldSelf.status.neverReady) && oldSelf.status.neverReady) || (has(self.spec.staticAuth) && has(self.spec.staticAuth.systemAccount) ? has(oldSelf.spec.staticAuth) && has(oldSelf.spec.staticAuth.systemAccount) && self.spec.staticAuth.systemAccount == oldSelf.spec.staticAuth.systemAccount : !has(oldSelf.spec.staticAuth) || !has(oldSelf.spec.staticAuth.systemAccount))",fieldPath=".spec.staticAuth",reason=FieldValueForbidden,message="systemAccount cannot be set, changed or removed after creation, because the servers would delete their streams; list $SYS in accounts to add system users"
// +kubebuilder:validation:XValidation:rule="!(has(self.spec.maintenance) && has(self.spec.maintenance.suspended) && self.spec.maintenance.suspended) || (has(oldSelf.spec.maintenance) && has(oldSelf.spec.maintenance.suspended) && oldSelf.spec.maintenance.suspended) || !has(oldSelf.status) || !has(oldSelf.status.repair) && (!has(oldSelf.status.removals) || size(oldSelf.status.removals) == 0)",fieldPath=".spec.maintenance",reason=FieldValueForbidden,message="a cluster cannot be suspended during a repair, or while a server is removed or replaced; finish or cancel it with the steps in status.waits, and use podDisruptionBudget if a Pod must be evicted before that"
type NatsCluster struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata; its name is also the NATS cluster's name.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// spec is the desired state.
	// +required
	Spec NatsClusterSpec `json:"spec,omitzero"`
	// status is the most recently observed state.
	// +optional
	// +kubebuilder:default={observedGeneration: 0}
	Status NatsClusterStatus `json:"status,omitzero"`
}

// NatsClusterList is a list of NatsClusters.
//
// +kubebuilder:object:root=true
type NatsClusterList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []NatsCluster `json:"items"`
}

// NatsClusterSpec is the desired state of a NatsCluster. Restrictions on updates do not apply while status.neverReady
// is true.
// +kubebuilder:validation:XValidation:rule="!has(self.leafnodes) || has(self.auth) || has(self.staticAuth)",message="leafnodes requires auth or staticAuth, because the listener would admit any leaf node"
// +kubebuilder:validation:XValidation:rule="!has(self.leafRemotes) || size(self.leafRemotes) == 0 || !has(self.jetstream) || has(self.jetstream.domain)",message="a leaf node with jetstream requires jetstream.domain"
// +kubebuilder:validation:XValidation:rule="!has(self.mqtt) || has(self.jetstream) || has(self.gateway) || has(self.leafRemotes)",message="mqtt requires jetstream, which stores its sessions"
// +kubebuilder:validation:XValidation:rule="!has(self.systemUser) || !has(self.auth)",message="systemUser cannot be combined with auth; use auth.systemCredentials"
// +kubebuilder:validation:XValidation:rule="!has(self.monitor) || !has(self.monitor.networkPolicy) || self.monitor.networkPolicy || ((!has(self.clientsFrom) || size(self.clientsFrom) == 0) && (!has(self.gateway) || !has(self.gateway.from) || size(self.gateway.from) == 0) && (!has(self.leafnodes) || !has(self.leafnodes.from) || size(self.leafnodes.from) == 0) && (!has(self.websocket) || !has(self.websocket.from) || size(self.websocket.from) == 0) && (!has(self.mqtt) || !has(self.mqtt.from) || size(self.mqtt.from) == 0))",message="clientsFrom and a listener's from need the NetworkPolicy, so the ports would stay open; remove them or monitor.networkPolicy"
// +kubebuilder:validation:XValidation:rule="!has(self.staticAuth) || !has(self.auth)",message="set at most one of auth and staticAuth"
// +kubebuilder:validation:XValidation:rule="!has(self.zones) || (has(self.jetstream) && self.replicas > 1)",message="zones requires jetstream and more than one server"
// +kubebuilder:validation:XValidation:rule="!has(self.zones) || !has(self.gateway) || has(self.zones.spreadReplicas)",message="with a gateway, set zones.spreadReplicas: false until every member of the supercluster has zone tags, and then true; a meta leader that spreads replicas places no stream on a server without one"
// +kubebuilder:validation:XValidation:rule="(has(self.exposeWithoutLogins) && self.exposeWithoutLogins) || !has(self.staticAuth) || !has(oldSelf.staticAuth) || !((has(self.service) && has(self.service.type) && self.service.type != 'ClusterIP' && !(has(self.tls) && has(self.tls.clientAuth))) || (has(self.websocket) && has(self.websocket.service) && has(self.websocket.service.type) && self.websocket.service.type != 'ClusterIP' && !(has(self.websocket.tls) && has(self.websocket.tls.clientAuth))) || (has(self.mqtt) && has(self.mqtt.service) && has(self.mqtt.service.type) && self.mqtt.service.type != 'ClusterIP' && !(has(self.mqtt.tls) && has(self.mqtt.tls.clientAuth)))) || ((has(oldSelf.staticAuth.users) && oldSelf.staticAuth.users.exists(u, has(u.anonymous) && u.anonymous)) || (has(oldSelf.staticAuth.accounts) && oldSelf.staticAuth.accounts.exists(a, has(a.users) && a.users.exists(u, has(u.anonymous) && u.anonymous)))) || !((has(self.staticAuth.users) && self.staticAuth.users.exists(u, has(u.anonymous) && u.anonymous)) || (has(self.staticAuth.accounts) && self.staticAuth.accounts.exists(a, has(a.users) && a.users.exists(u, has(u.anonymous) && u.anonymous))))",fieldPath=".staticAuth",reason=FieldValueForbidden,message="an anonymous user would be reachable through a Service of type LoadBalancer or NodePort; set exposeWithoutLogins to true to permit that"
type NatsClusterSpec struct {
	// version is the nats-server version and image tag, a semantic version of at least 2.15.0. An update can move up or
	// down by one minor version and cannot change the major version. Changing it restarts the servers one at a time.
	// +required
	// +kubebuilder:validation:MinLength=5
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule="self.matches('^(0|[1-9][0-9]{0,8})[.](0|[1-9][0-9]{0,8})[.](0|[1-9][0-9]{0,8})(-(0|[1-9][0-9]*|[0-9]*[A-Za-z-][0-9A-Za-z-]*)([.](0|[1-9][0-9]*|[0-9]*[A-Za-z-][0-9A-Za-z-]*))*)?$') && !self.matches('^([01][.]|2[.]([0-9]|1[0-4])[.]|2[.]15[.]0-)')",message="version must be a semantic version of at least 2.15.0 without build metadata, for example 2.15.4"
	Version string `json:"version,omitempty"`

	// image selects the nats-server image. The tag is always spec.version. Changing it restarts the servers one at a
	// time.
	// +optional
	Image ServerImage `json:"image,omitzero"`

	// replicas is the number of servers, from 1 to 64. A single server runs standalone. Scaling up creates the new
	// servers and then updates the routes of the others, by reload with a system user and otherwise by
	// rolling restart. With JetStream, scaling down moves streams and deletes the surplus PVCs, which needs
	// a system user, and replicas cannot change between 1 and more than 1.
	// +required
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=64
	Replicas int32 `json:"replicas,omitempty"`

	// resources are the requests and limits of the nats container. limits.memory also sets GOMEMLIMIT (90%) and the
	// default JetStream memory limit (75%). Changing it restarts the servers one at a time.
	// +optional
	Resources corev1.ResourceRequirements `json:"resources,omitzero"`

	// jetstream enables JetStream persistence. Disabled by default. It cannot be added or removed after creation.
	// +optional
	JetStream *JetStream `json:"jetstream,omitempty"`

	// serverTags are set on every server as key:value tags for stream placement. A change is reloaded if
	// there is a system user, and otherwise restarts the servers one at a time.
	// +optional
	// +kubebuilder:validation:MaxProperties=15
	// +kubebuilder:validation:XValidation:rule="self.all(k, size(k) >= 1 && size(k) <= 63 && size(self[k]) <= 63)",message="serverTags keys must have 1 to 63 characters, and values at most 63"
	// +kubebuilder:validation:XValidation:rule="self.all(k, !k.matches(r'[^\\w.-]'))",message="serverTags keys may contain only A-Z a-z 0-9 _ . -"
	// +kubebuilder:validation:XValidation:rule="self.all(k, !self[k].matches(r'[^\\w.-]'))",message="serverTags values may contain only A-Z a-z 0-9 _ . -"
	ServerTags map[string]string `json:"serverTags,omitempty"`

	// zones tags each server with the zone of its Node, and places the replicas of a stream in different zones. It needs
	// a system user. Disabled by default.
	// +optional
	Zones Zones `json:"zones,omitzero"`

	// podTemplate is merged into the generated Pod template. Changing it restarts the servers one at a time.
	// +optional
	PodTemplate PodTemplate `json:"podTemplate,omitzero"`

	// exporter configures the Prometheus exporter sidecar, which is enabled by default.
	// +optional
	Exporter Exporter `json:"exporter,omitzero"`

	// monitor configures access to the unauthenticated monitoring port of the servers.
	// +optional
	Monitor Monitor `json:"monitor,omitzero"`

	// tls enables TLS for client connections. Disabled by default. Adding or removing it restarts the servers one at a
	// time. A renewed certificate is reloaded if there is a system user, and otherwise also causes a rolling restart.
	// +optional
	TLS *ListenerTLS `json:"tls,omitempty"`

	// routes configures the connections between servers.
	// +optional
	Routes Routes `json:"routes,omitzero"`

	// rollout controls rolling restarts.
	// +optional
	Rollout Rollout `json:"rollout,omitzero"`

	// maintenance suspends changes to the servers and their automatic recovery, so that you can stop them by hand. The
	// controller still updates status, revokes access, renews certificates and handles deletion. A suspension cannot
	// begin during a repair, removal or replacement.
	// +optional
	Maintenance common.Maintenance `json:"maintenance,omitzero"`

	// podDisruptionBudget limits concurrent evictions. By default it allows one at a time, and protects the healthy
	// JetStream servers while another is unhealthy. Setting minAvailable or maxUnavailable makes it a fixed budget.
	// Mutable.
	// +optional
	PodDisruptionBudget *common.PodDisruptionBudget `json:"podDisruptionBudget,omitempty"`

	// lameDuck sets how fast a stopping server disconnects its clients, which determines the duration of a rollout or
	// an eviction. Changing it restarts the servers one at a time, and that restart still uses the previous times.
	// +optional
	LameDuck LameDuck `json:"lameDuck,omitzero"`

	// auth enables JWT authentication: only users of accounts signed by the trusted NATS operator can connect. By
	// default, clients connect without authentication and share one account. It cannot be added or removed after
	// creation.
	// +optional
	Auth *Auth `json:"auth,omitempty"`

	// staticAuth defines users and accounts with passwords, NKeys or a token from Secrets. Adding or removing it restarts
	// the servers one at a time. Other changes, including those of its Secrets, are reloaded if there is a system user.
	// +optional
	StaticAuth *StaticAuth `json:"staticAuth,omitempty"`

	// systemUser configures the system account users that the controller generates if auth is not set.
	// +optional
	SystemUser SystemUser `json:"systemUser,omitzero"`

	// service customizes the client Service. With the type LoadBalancer or NodePort, the servers announce no Pod IPs to
	// clients, so a change between those and ClusterIP restarts the servers one at a time. Mutable.
	// +optional
	Service *ServiceTemplate `json:"service,omitempty"`

	// exposeWithoutLogins permits a Service of type LoadBalancer or NodePort for a listener that admits clients without
	// credentials. Anyone who reaches that Service can then use the cluster. By default, the controller refuses to create
	// such a Service, or to remove the logins behind one. Mutable.
	// +optional
	ExposeWithoutLogins *bool `json:"exposeWithoutLogins,omitempty"`

	// servicePorts adds further ports to the client Service, for clients that use one host name for all of them. The
	// monitoring port has no authentication, so it is added only to a Service of type ClusterIP. Mutable.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=3
	ServicePorts []ServicePort `json:"servicePorts,omitempty"`

	// clientsFrom lists the peers that the NetworkPolicy allows to reach the client port, in addition to the controller's
	// namespace and the backup Jobs of the cluster's namespace. It is also the default for the WebSocket and MQTT ports.
	// If it is empty, every peer is allowed, unless another NetworkPolicy selects the servers. Mutable.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	ClientsFrom []networkingv1.NetworkPolicyPeer `json:"clientsFrom,omitempty"`

	// maxPayload is the largest message, in bytes, from 1Ki to 64Mi. Defaults to 1Mi. A change is reloaded if
	// there is a system user, and otherwise restarts the servers one at a time.
	// +optional
	// +kubebuilder:validation:XValidation:rule="type(self) == int || !(self.endsWith('B') || self.endsWith('b') || self.endsWith('K'))",message="write the unit as Ki, Mi or Gi, such as 8Mi for 8MB"
	MaxPayload *resource.Quantity `json:"maxPayload,omitempty"`

	// gateway joins a supercluster on port 7222. With JetStream, set it when you create the cluster. Changing it
	// restarts the servers one at a time.
	// +optional
	Gateway *Gateway `json:"gateway,omitempty"`

	// leafnodes accepts leaf nodes on port 7422 of the Service NAME-leafnodes. It requires auth or staticAuth.
	// Changing it restarts the servers one at a time.
	// +optional
	Leafnodes *AdvertisedListener `json:"leafnodes,omitempty"`

	// leafRemotes connects every server to hubs as a leaf node. Adding the first remote, adding the first with a
	// password or NKey, or removing the last restarts the servers one at a time. Other changes are reloaded if there is a
	// system user.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	LeafRemotes []LeafRemote `json:"leafRemotes,omitempty"`

	// websocket accepts WebSocket clients on port 8080 of the Service NAME-websocket. Changing it restarts the servers
	// one at a time.
	// +optional
	WebSocket *AdvertisedListener `json:"websocket,omitempty"`

	// mqtt accepts MQTT clients on port 1883 of the Service NAME-mqtt. It requires JetStream. Changing it restarts the
	// servers one at a time.
	// +optional
	MQTT *Listener `json:"mqtt,omitempty"`

	// extraConfig adds nats-server settings. Changing it, or its Secret, restarts the servers one at a time. The rollout
	// stops at the first server that does not start.
	// +optional
	ExtraConfig ExtraConfig `json:"extraConfig,omitzero"`

	// verification schedules checks of all stored data. The interval defaults to 168h.
	// +optional
	Verification VerificationSpec `json:"verification,omitzero"`

	// automaticRecovery lets the controller replace a server whose Node is gone, and repair a damaged replica.
	// +optional
	AutomaticRecovery AutomaticRecoverySpec `json:"automaticRecovery,omitzero"`
}

// AutomaticRecoverySpec lets the controller recover from the failures that need no choice.
type AutomaticRecoverySpec struct {
	common.AutomaticRecoverySpec `json:",inline"`

	// discardUnreplicated lets the controller replace a lost server that has the only replica of some streams or
	// consumers. status.messageLoss then names them, and the server's PersistentVolume is retained.
	// +optional
	DiscardUnreplicated *bool `json:"discardUnreplicated,omitempty"`
}

// SystemUser configures the generated system account users.
type SystemUser struct {
	// enabled generates a user with which the controller reloads, removes and replaces servers, in the Secret
	// NAME-system-user, and one for balancers in NAME-balancer-user. Servers that have these users refuse a client that
	// presents unknown credentials. Defaults to true. Changing it restarts the servers one at a time.
	// +optional
	Enabled *bool `json:"enabled,omitempty"`
}

// Rollout controls rolling restarts.
type Rollout struct {
	// paused stops a rollout before the next restart. A restart in progress completes, and reloads continue. Defaults
	// to false. Mutable.
	// +optional
	Paused *bool `json:"paused,omitempty"`
}

// LameDuck configures lame duck mode, in which a server transfers its leaders, waits for the grace period, and then
// disconnects its clients one by one.
// +kubebuilder:validation:XValidation:rule="!has(self.gracePeriod) || duration(self.gracePeriod) < duration(has(self.duration) ? self.duration : '2m')",message="gracePeriod must be less than duration, which defaults to 2m"
type LameDuck struct {
	// duration is the longest time for the grace period and the disconnections together, from 30s to 5m. A server with
	// few clients stops sooner. Defaults to 2m. The Pod's termination grace period is 3m longer, and podTemplate can
	// lower that margin to 30s.
	// +optional
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('30s') && duration(self) <= duration('5m')",message="must be from 30s to 5m"
	Duration common.WholeDuration `json:"duration,omitempty"`
	// gracePeriod is the time between notifying the clients and disconnecting the first one. It must be at least 1s and
	// less than duration. Defaults to 10s.
	// +optional
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('1s')",message="must be at least 1s"
	GracePeriod common.WholeDuration `json:"gracePeriod,omitempty"`
}

// Auth configures the trusted NATS operator and the controller's credentials.
type Auth struct {
	// trustRef names the NatsOperatorTrust that provides the operator and system account JWTs. A reference to another
	// namespace needs a NatsReferenceGrant. While the trust is missing, invalid or not granted, the servers keep their
	// last configuration. Mutable.
	// +required
	TrustRef natsv1beta1.ObjectReference `json:"trustRef,omitzero"`
	// systemCredentials selects the credentials of a system account user. The controller uses them to query servers
	// over NATS and to reload configuration. By default, it uses the monitoring port and restarts servers. Mutable.
	// +optional
	SystemCredentials *natsv1beta1.Credentials `json:"systemCredentials,omitempty"`
	// resolver selects how servers store account JWTs. Full (the default) stores every account on every server. Cache
	// stores recently used accounts and fetches the others from a Full server, without which users cannot connect.
	// Cache is the default on a leaf node that preloads no account. Changing it restarts the servers one at a time.
	// +optional
	Resolver ResolverKind `json:"resolver,omitempty"`
	// accountTrustRefs names NatsAccountTrusts whose JWTs the servers preload. Changing the list or a JWT restarts the
	// servers one at a time.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	AccountTrustRefs []natsv1beta1.ObjectReference `json:"accountTrustRefs,omitempty"`
}

// ResolverKind selects how a server stores account JWTs.
// +kubebuilder:validation:Enum=Full;Cache
type ResolverKind string

const (
	// ResolverFull keeps every account on every server.
	ResolverFull ResolverKind = "Full"
	// ResolverCache keeps only recently used accounts.
	ResolverCache ResolverKind = "Cache"
)

// ServerImage selects the nats-server image.
type ServerImage struct {
	// repository is the image repository, without a tag. Defaults to "nats". Changing it restarts the servers one at a
	// time.
	// +optional
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:Pattern=`^(([a-z0-9]+([.-][a-z0-9]+)*(:[0-9]+)?/)?[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*(/[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*)*)?$`
	Repository string `json:"repository,omitempty"`
	// digest pins the image, as sha256:<64 hexadecimal digits>. You must ensure that it matches spec.version. Changing
	// it restarts the servers one at a time.
	// +optional
	// +kubebuilder:validation:MaxLength=71
	// +kubebuilder:validation:Pattern=`^(sha256:[a-f0-9]{64})?$`
	Digest string `json:"digest,omitempty"`
}

// JetStream is the persistence layer of the servers.
// +kubebuilder:validation:XValidation:rule="!has(self.ephemeral) || !self.ephemeral || !has(self.volumeClaimTemplate)",fieldPath=".ephemeral",message="ephemeral cannot be true beside a volumeClaimTemplate; remove one of them"
type JetStream struct {
	// domain separates this JetStream from those of hubs and leaf nodes. Setting it restarts the servers one at a time.
	// It cannot be renamed.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9_-]+$`
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="domain cannot be renamed, because servers ignore peers in another domain"
	Domain string `json:"domain,omitempty"`
	// limits overrides the per-server storage limits that are derived from the memory limit and PVC size. An increase
	// is reloaded if there is a system user. Other changes restart the servers one at a time.
	// +optional
	Limits JetStreamLimits `json:"limits,omitzero"`
	// syncInterval is "always", which flushes to disk before each acknowledgement, or the time between flushes, such
	// as 2m. A time speeds up publishers, but a power cut can lose the messages acknowledged since the last flush.
	// Defaults to "always" on PVCs, and to 2m on ephemeral storage. Changing it restarts the servers one at a time.
	// +optional
	// +kubebuilder:validation:MaxLength=7
	// +kubebuilder:validation:Pattern=`^(always|[1-9][0-9]{0,4}(ms|s|m))?$`
	SyncInterval string `json:"syncInterval,omitempty"`
	// volumeClaimTemplate is the template for each server's JetStream PVC. By default, a new cluster gets PVCs of 10Gi
	// in the default StorageClass, or larger ones if limits.maxFileStore needs that, and an existing cluster keeps its
	// volumes. A larger storage request and changed metadata are applied to the PVCs in place. Other changes, or a
	// StorageClass that cannot expand, replace the servers one at a time, which needs a system user and at least three
	// servers.
	// +optional
	VolumeClaimTemplate *VolumeClaimTemplate `json:"volumeClaimTemplate,omitempty"`
	// ephemeral set to true stores the streams in an emptyDir, so that each server loses its data with its Pod. false
	// asks for PVCs. If it is unset, a new cluster gets PVCs, and a cluster that runs on emptyDirs stays on them. A
	// change between the two kinds of storage replaces the servers, like a change of volumeClaimTemplate.
	// +optional
	Ephemeral *bool `json:"ephemeral,omitempty"`
	// encryption encrypts the stored data. Disabled by default. Adding it restarts the servers one at a time, and each
	// encrypts its existing data. The controller blocks removing it from servers with PVCs.
	// +optional
	Encryption *JetStreamEncryption `json:"encryption,omitempty"`
}

// JetStreamEncryption configures encryption at rest.
type JetStreamEncryption struct {
	// keySecretRef selects the key, which should be at least 32 random bytes. Every byte counts, including a final
	// newline. With PVCs, the key can change only on a single server without auth and without consumers.
	// +required
	KeySecretRef SecretKeyReference `json:"keySecretRef,omitzero"`
	// previousKeySecretRef selects the key that keySecretRef replaces. Remove it once the rollout is complete.
	// +optional
	PreviousKeySecretRef SecretKeyReference `json:"previousKeySecretRef,omitzero"`
	// cipher defaults to ChaCha. Changing it restarts the servers one at a time, and each converts its data.
	// +optional
	Cipher Cipher `json:"cipher,omitempty"`
}

// Cipher is an algorithm for encryption at rest.
// +kubebuilder:validation:Enum=ChaCha;AES
type Cipher string

const (
	// CipherChaCha is ChaCha20-Poly1305.
	CipherChaCha Cipher = "ChaCha"
	// CipherAES is AES-GCM.
	CipherAES Cipher = "AES"
)

// JetStreamLimits are the JetStream storage limits of each server.
type JetStreamLimits struct {
	// maxMemoryStore limits memory streams, in bytes. Defaults to 75% of resources.limits.memory. The nats-server
	// default applies if this is 0, or if both are unset. Mutable.
	// +optional
	// +kubebuilder:validation:XValidation:rule="type(self) == int ? self >= 0 : !quantity(self).isLessThan(quantity('0'))",message="must not be negative"
	// +kubebuilder:validation:XValidation:rule="type(self) == int || !(self.endsWith('B') || self.endsWith('b') || self.endsWith('K'))",message="write the unit as Ki, Mi or Gi, such as 8Mi for 8MB"
	MaxMemoryStore *resource.Quantity `json:"maxMemoryStore,omitempty"`
	// maxFileStore limits file streams, in bytes. Defaults to 95% of the PVC, or less below 5Gi. The server's default
	// applies if this is 0, or if it is unset and there is no PVC. Mutable.
	// +optional
	// +kubebuilder:validation:XValidation:rule="type(self) == int ? self >= 0 : !quantity(self).isLessThan(quantity('0'))",message="must not be negative"
	// +kubebuilder:validation:XValidation:rule="type(self) == int || !(self.endsWith('B') || self.endsWith('b') || self.endsWith('K'))",message="write the unit as Ki, Mi or Gi, such as 8Mi for 8MB"
	MaxFileStore *resource.Quantity `json:"maxFileStore,omitempty"`
}

// VolumeClaimTemplate is the template for each server's PVC.
type VolumeClaimTemplate struct {
	// metadata adds labels and annotations to the PVCs, including existing ones. Changing it restarts no server.
	// +optional
	Metadata EmbeddedObjectMetadata `json:"metadata,omitzero"`
	// spec is the PVC spec. accessModes defaults to [ReadWriteOnce]. resources.requests.storage sets the default file
	// storage limit.
	// +required
	Spec corev1.PersistentVolumeClaimSpec `json:"spec,omitzero"`
}

// EmbeddedObjectMetadata contains the labels and annotations that a template can set.
type EmbeddedObjectMetadata struct {
	// labels are added to the object. They cannot override those that the controller sets.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	Labels map[string]string `json:"labels,omitempty"`
	// annotations are added to the object. They cannot override those that the controller sets.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	Annotations map[string]string `json:"annotations,omitempty"`
}

// PodTemplate is a partial Pod template.
type PodTemplate struct {
	// metadata adds labels and annotations to the Pods. Changing it restarts the servers one at a time.
	// +optional
	Metadata EmbeddedObjectMetadata `json:"metadata,omitzero"`
	// spec is a partial Pod spec, applied as a strategic merge patch. Containers (nats and exporter) and volumes merge
	// by name. The API server does not validate it. The controller reports an invalid patch as Progressing=False with
	// reason InvalidSpec. Changing it restarts the servers one at a time.
	// +optional
	// +kubebuilder:validation:Type=object
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:pruning:PreserveUnknownFields
	Spec *runtime.RawExtension `json:"spec,omitempty"`
}

// Exporter configures the Prometheus exporter sidecar, which serves metrics on port 7777.
type Exporter struct {
	// enabled adds the exporter container and its metrics port. Defaults to true. Changing it restarts the servers one
	// at a time.
	// +optional
	Enabled *bool `json:"enabled,omitempty"`
	// consumerMetrics adds series for each JetStream consumer, such as jetstream_consumer_num_pending. Defaults to
	// false, because thousands of consumers make a scrape expensive. It removes the exporter's default limits.
	// Changing it restarts the servers one at a time.
	// +optional
	ConsumerMetrics *bool `json:"consumerMetrics,omitempty"`
	// image overrides the exporter image. Unset fields use the controller's defaults, but the default digest applies
	// only if no field is set. Changing it restarts the servers one at a time.
	// +optional
	Image ExporterImage `json:"image,omitzero"`
	// from lists additional peers that the NetworkPolicy allows to reach the metrics port. By default, only the
	// controller's namespace can. Mutable.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	From []networkingv1.NetworkPolicyPeer `json:"from,omitempty"`
	// resources replaces the exporter's default requests (10m CPU, 32Mi memory) and limits (500m CPU, 256Mi memory).
	// With consumerMetrics, there are no default limits. Changing it restarts the servers one at a time.
	// +optional
	Resources *corev1.ResourceRequirements `json:"resources,omitempty"`
	// podMonitor creates a PodMonitor for the exporter. Also admit Prometheus in exporter.from. Mutable.
	// +optional
	PodMonitor *PodMonitor `json:"podMonitor,omitempty"`
}

// ExporterImage is the exporter's image.
type ExporterImage struct {
	// repository is the image repository, without a tag. Defaults to the controller's --exporter-repository.
	// +optional
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:Pattern=`^(([a-z0-9]+([.-][a-z0-9]+)*(:[0-9]+)?/)?[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*(/[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*)*)?$`
	Repository string `json:"repository,omitempty"`
	// tag is the image tag. Defaults to the controller's --exporter-tag.
	// +optional
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^([A-Za-z0-9_][A-Za-z0-9_.-]*)?$`
	Tag string `json:"tag,omitempty"`
	// digest pins the image, as sha256:<64 hexadecimal digits>.
	// +optional
	// +kubebuilder:validation:MaxLength=71
	// +kubebuilder:validation:Pattern=`^(sha256:[a-f0-9]{64})?$`
	Digest string `json:"digest,omitempty"`
}

// Monitor configures access to the unauthenticated monitoring port of the servers.
type Monitor struct {
	// networkPolicy creates a NetworkPolicy that restricts the monitoring port to the controller's namespace. Defaults
	// to true. Mutable.
	// +optional
	NetworkPolicy *bool `json:"networkPolicy,omitempty"`
	// from lists additional peers that the NetworkPolicy allows to reach the monitoring port, such as KEDA. They can
	// read the names and statistics of every account's streams and clients. Mutable.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	From []networkingv1.NetworkPolicyPeer `json:"from,omitempty"`
}

// ListenerTLS names the certificate of the client listener.
// +kubebuilder:validation:XValidation:rule="has(self.secretRef) != has(self.certManager)",message="set exactly one of secretRef and certManager"
type ListenerTLS struct {
	// secretRef names a kubernetes.io/tls Secret in the same namespace, with tls.crt, tls.key and optionally ca.crt. No
	// server is created or restarted while the Secret is missing. Changing it restarts the servers one at a time.
	// +optional
	SecretRef common.SecretReference `json:"secretRef,omitzero"`
	// certManager requests the certificate from cert-manager instead.
	// +optional
	CertManager *CertManager `json:"certManager,omitempty"`
	// serverName is the host name that the controller verifies when it connects as the system user. Defaults
	// to NAME.NAMESPACE.svc if the certificate covers that, and otherwise to its first DNS name. Mutable.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	ServerName string `json:"serverName,omitempty"`
	// clientAuth requires client certificates. The cluster controller generates its own, in the Secret
	// NAME-controller-tls. Each NatsConnection needs tls.clientCertificate.
	// +optional
	ClientAuth ClientAuth `json:"clientAuth,omitzero"`
}

// Routes configures the connections between servers.
type Routes struct {
	// tls configures mutual TLS between servers. By default, it is enabled with a self-signed CA. Immutable while there
	// is more than one server.
	// +optional
	TLS RoutesTLS `json:"tls,omitzero"`
}

// RoutesTLS configures mutual TLS between servers. It is immutable while there is more than one server. The certificate
// and the CA in the Secret can change at any time.
// +kubebuilder:validation:XValidation:rule="!has(self.secretRef) || !has(self.enabled) || self.enabled",fieldPath=".secretRef",message="secretRef cannot be set when routes.tls.enabled is false"
// +kubebuilder:validation:XValidation:rule="!has(self.certManager) || (!has(self.secretRef) && (!has(self.enabled) || self.enabled))",message="certManager cannot be combined with secretRef or with enabled: false"
type RoutesTLS struct {
	// enabled turns on mutual TLS for routes. Defaults to true.
	// +optional
	Enabled *bool `json:"enabled,omitempty"`
	// secretRef names a kubernetes.io/tls Secret with ca.crt in the same namespace. By default, the controller issues a
	// certificate for one year and renews it with the same CA key when a third of its lifetime remains.
	// +optional
	SecretRef common.SecretReference `json:"secretRef,omitzero"`
	// certManager requests the certificate from cert-manager instead.
	// +optional
	CertManager *CertManager `json:"certManager,omitempty"`
}
