package v1beta2

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/holdfast-dev/holdfast/api/common"
)

// GarageCluster is a Garage object storage cluster: its storage nodes, their configuration and their shared layout.
// +kubebuilder:object:root=true
// +kubebuilder:storageversion
// +kubebuilder:subresource:status
// +kubebuilder:subresource:scale:specpath=.spec.storage.replicas,statuspath=.status.scaleReplicas,selectorpath=.status.scaleSelector
// +kubebuilder:resource:path=garageclusters,singular=garagecluster,scope=Namespaced,shortName=gc,categories=holdfast;garage
// +kubebuilder:printcolumn:name="Storage",type=integer,JSONPath=`.status.storageReplicas`
// +kubebuilder:printcolumn:name="Gateway",type=integer,JSONPath=`.status.gatewayReplicas`
// +kubebuilder:printcolumn:name="Ready",type=integer,JSONPath=`.status.readyReplicas`
// +kubebuilder:printcolumn:name="Zone",type=string,JSONPath=`.spec.zone`
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Replicated",type=string,priority=1,JSONPath=`.status.conditions[?(@.type=="FullyReplicated")].status`
// +kubebuilder:printcolumn:name="Diagnosis",type=string,priority=1,JSONPath=`.status.layoutDiagnosis`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:validation:XValidation:rule="self.spec.replication.factor == oldSelf.spec.replication.factor || !has(oldSelf.status) || has(oldSelf.status.replicationFactor) || !(has(oldSelf.status.layoutVersion) || has(oldSelf.status.layoutChange) || has(oldSelf.status.health) && has(oldSelf.status.health.knownNodes) && oldSelf.status.health.knownNodes > 1)",message="replication.factor can change only by a migration once the nodes have connected; wait for status.replicationFactor and set the garage.rajsingh.info/purge-cluster-layout annotation, or recreate a GarageCluster that uses connectTo"
// +kubebuilder:validation:XValidation:rule="!has(oldSelf.status) || !has(oldSelf.status.factorMigration) || oldSelf.status.factorMigration.phase in ['Validating', 'ScalingDown', 'Completed', 'Failed'] || self.spec.replication.factor == oldSelf.spec.replication.factor && has(self.spec.storage) && self.spec.storage.replicas == oldSelf.spec.storage.replicas",message="replication.factor and storage.replicas cannot change until status.factorMigration.phase is Completed"
// +kubebuilder:validation:XValidation:rule="!(has(oldSelf.status) && (has(oldSelf.status.layoutVersion) || has(oldSelf.status.layoutChange))) || (has(self.spec.database) ? self.spec.database.engine : 'lmdb') == (has(oldSelf.spec.database) ? oldSelf.spec.database.engine : 'lmdb')",message="database.engine is immutable, because every node would start with an empty database; convert the databases as in the guide Change from SQLite to LMDB"
// +kubebuilder:validation:XValidation:rule="!(has(oldSelf.status) && has(oldSelf.status.credentialSnapshots)) || (has(self.spec.network) && has(self.spec.network.rpcSecretRef) ? self.spec.network.rpcSecretRef.name + '/' + (has(self.spec.network.rpcSecretRef.key) ? self.spec.network.rpcSecretRef.key : 'rpc-secret') : '-') == (has(oldSelf.spec.network) && has(oldSelf.spec.network.rpcSecretRef) ? oldSelf.spec.network.rpcSecretRef.name + '/' + (has(oldSelf.spec.network.rpcSecretRef.key) ? oldSelf.spec.network.rpcSecretRef.key : 'rpc-secret') : '-')",message="network.rpcSecretRef cannot be added, changed or removed, because nodes with different RPC secrets cannot connect"
// +kubebuilder:validation:XValidation:rule="!(has(oldSelf.status) && (has(oldSelf.status.layoutVersion) || has(oldSelf.status.layoutChange))) || !has(self.spec.storage) || !has(oldSelf.spec.storage) || (has(oldSelf.spec.storage.defaultGroupLayoutPolicy) ? oldSelf.spec.storage.defaultGroupLayoutPolicy : has(oldSelf.spec.storage.layoutPolicy) ? oldSelf.spec.storage.layoutPolicy : oldSelf.spec.layoutPolicy) != 'Manual' || (has(self.spec.storage.defaultGroupLayoutPolicy) ? self.spec.storage.defaultGroupLayoutPolicy : has(self.spec.storage.layoutPolicy) ? self.spec.storage.layoutPolicy : self.spec.layoutPolicy) == 'Manual'",message="layoutPolicy cannot change from Manual to Auto, because the GarageNodes are now user-managed"
// +kubebuilder:validation:XValidation:rule="!(has(oldSelf.status) && has(oldSelf.status.clusterId)) || !has(self.spec.storage) || !has(oldSelf.spec.storage) || oldSelf.spec.storage.replicas == 0 || !has(oldSelf.spec.storage.metadata) || has(self.spec.storage.metadata) && (has(self.spec.storage.metadata.type) && self.spec.storage.metadata.type == 'EmptyDir') == (has(oldSelf.spec.storage.metadata.type) && oldSelf.spec.storage.metadata.type == 'EmptyDir')",message="storage.metadata cannot be removed or change type once nodes have started, because they would lose their node IDs"
// +kubebuilder:validation:XValidation:rule="!(has(oldSelf.status) && (has(oldSelf.status.layoutVersion) || has(oldSelf.status.layoutChange))) || !has(self.spec.storage) || !has(oldSelf.spec.storage) || !has(self.spec.storage.metadata) || !has(oldSelf.spec.storage.metadata) || !has(self.spec.storage.metadata.size) || !has(oldSelf.spec.storage.metadata.size) || (type(self.spec.storage.metadata.size) == int ? double(self.spec.storage.metadata.size) : double(self.spec.storage.metadata.size.find('^[0-9.]+')) * {\"\": 1.0, 'k': 1e3, 'M': 1e6, 'G': 1e9, 'T': 1e12, 'P': 1e15, 'Ki': 1024.0, 'Mi': 1048576.0, 'Gi': 1073741824.0, 'Ti': 1099511627776.0, 'Pi': 1125899906842624.0}[self.spec.storage.metadata.size.find('[a-zA-Z]*$')]) >= (type(oldSelf.spec.storage.metadata.size) == int ? double(oldSelf.spec.storage.metadata.size) : double(oldSelf.spec.storage.metadata.size.find('^[0-9.]+')) * {\"\": 1.0, 'k': 1e3, 'M': 1e6, 'G': 1e9, 'T': 1e12, 'P': 1e15, 'Ki': 1024.0, 'Mi': 1048576.0, 'Gi': 1073741824.0, 'Ti': 1099511627776.0, 'Pi': 1125899906842624.0}[oldSelf.spec.storage.metadata.size.find('[a-zA-Z]*$')])",message="storage.metadata.size cannot decrease, because PVCs cannot shrink; move the data to nodes with smaller volumes instead"
// +kubebuilder:validation:XValidation:rule="!(has(oldSelf.status) && has(oldSelf.status.clusterId)) || !has(self.spec.storage) || !has(oldSelf.spec.storage) || oldSelf.spec.storage.replicas == 0 || !has(oldSelf.spec.storage.data) || has(self.spec.storage.data) && (has(self.spec.storage.data.type) && self.spec.storage.data.type == 'EmptyDir') == (has(oldSelf.spec.storage.data.type) && oldSelf.spec.storage.data.type == 'EmptyDir')",message="storage.data cannot be removed or change type once nodes have started, because they would lose their data"
// +kubebuilder:validation:XValidation:rule="!(has(oldSelf.status) && (has(oldSelf.status.layoutVersion) || has(oldSelf.status.layoutChange))) || !has(self.spec.storage) || !has(oldSelf.spec.storage) || !has(self.spec.storage.data) || !has(oldSelf.spec.storage.data) || !has(self.spec.storage.data.size) || !has(oldSelf.spec.storage.data.size) || (type(self.spec.storage.data.size) == int ? double(self.spec.storage.data.size) : double(self.spec.storage.data.size.find('^[0-9.]+')) * {\"\": 1.0, 'k': 1e3, 'M': 1e6, 'G': 1e9, 'T': 1e12, 'P': 1e15, 'Ki': 1024.0, 'Mi': 1048576.0, 'Gi': 1073741824.0, 'Ti': 1099511627776.0, 'Pi': 1125899906842624.0}[self.spec.storage.data.size.find('[a-zA-Z]*$')]) >= (type(oldSelf.spec.storage.data.size) == int ? double(oldSelf.spec.storage.data.size) : double(oldSelf.spec.storage.data.size.find('^[0-9.]+')) * {\"\": 1.0, 'k': 1e3, 'M': 1e6, 'G': 1e9, 'T': 1e12, 'P': 1e15, 'Ki': 1024.0, 'Mi': 1048576.0, 'Gi': 1073741824.0, 'Ti': 1099511627776.0, 'Pi': 1125899906842624.0}[oldSelf.spec.storage.data.size.find('[a-zA-Z]*$')])",message="storage.data.size cannot decrease, because PVCs cannot shrink; move the data to nodes with smaller volumes instead"
// +kubebuilder:validation:XValidation:rule="!(has(oldSelf.status) && has(oldSelf.status.clusterId)) || !has(self.spec.storage) || !has(oldSelf.spec.storage) || oldSelf.spec.storage.replicas == 0 || !has(self.spec.storage.data) || !has(oldSelf.spec.storage.data) || (has(oldSelf.spec.storage.data.paths) ? has(self.spec.storage.data.paths) && size(self.spec.storage.data.paths) >= size(oldSelf.spec.storage.data.paths) && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31].all(i, i >= size(oldSelf.spec.storage.data.paths) || [self.spec.storage.data.paths[i].path] == [oldSelf.spec.storage.data.paths[i].path]) : !has(self.spec.storage.data.paths) || self.spec.storage.data.paths[0].path == '/data/data')",message="storage.data.paths can only be appended once nodes have started, and a single volume must become the first path, /data/data; to stop writing to a path, mark it readOnly"
// +kubebuilder:validation:XValidation:rule="!(has(oldSelf.status) && has(oldSelf.status.clusterId)) || !has(self.spec.storage) || !has(oldSelf.spec.storage) || oldSelf.spec.storage.replicas == 0 || !has(self.spec.storage.data) || !has(oldSelf.spec.storage.data) || !has(self.spec.storage.data.paths) || self.spec.storage.data.paths.all(p, (has(p.volume.type) && p.volume.type == 'EmptyDir') == (has(oldSelf.spec.storage.data.paths) && oldSelf.spec.storage.data.paths.exists(q, p.path == q.path && has(q.volume.type) && q.volume.type == 'EmptyDir')))",message="storage.data.paths[].volume.type is immutable, because the volume's data would be lost, and an added path cannot be an EmptyDir"
// +kubebuilder:validation:XValidation:rule="!(has(oldSelf.status) && (has(oldSelf.status.layoutVersion) || has(oldSelf.status.layoutChange))) || !has(self.spec.storage) || !has(oldSelf.spec.storage) || has(self.spec.storage.claimNames) == has(oldSelf.spec.storage.claimNames) && (!has(self.spec.storage.claimNames) || self.spec.storage.claimNames == oldSelf.spec.storage.claimNames)",message="storage.claimNames is immutable, because the nodes would start on empty PVCs"
// +kubebuilder:validation:XValidation:rule="size(self.metadata.name) <= 41",message="name must be at most 41 characters, so that the names and labels derived from it fit in 63"
// +kubebuilder:validation:XValidation:rule="self.metadata.name.matches('^[a-z][-a-z0-9]*$')",message="name must start with a letter and contain no dots, because it is used as a Service name"
// +kubebuilder:validation:XValidation:rule="!(has(oldSelf.status) && has(oldSelf.status.storageDrain)) || self.spec.replication.consistencyMode == oldSelf.spec.replication.consistencyMode && (has(self.spec.network) && has(self.spec.network.rpcTimeout) ? self.spec.network.rpcTimeout : 'unset') == (has(oldSelf.spec.network) && has(oldSelf.spec.network.rpcTimeout) ? oldSelf.spec.network.rpcTimeout : 'unset') && (has(self.spec.storage) && has(self.spec.storage.defaultGroupLayoutPolicy) ? self.spec.storage.defaultGroupLayoutPolicy : has(self.spec.storage) && has(self.spec.storage.layoutPolicy) ? self.spec.storage.layoutPolicy : self.spec.layoutPolicy) == (has(oldSelf.spec.storage) && has(oldSelf.spec.storage.defaultGroupLayoutPolicy) ? oldSelf.spec.storage.defaultGroupLayoutPolicy : has(oldSelf.spec.storage) && has(oldSelf.spec.storage.layoutPolicy) ? oldSelf.spec.storage.layoutPolicy : oldSelf.spec.layoutPolicy) && (has(self.spec.remoteClusters) && has(self.spec.zone) && self.spec.remoteClusters.exists(r, r.zone != self.spec.zone)) == (has(oldSelf.spec.remoteClusters) && has(oldSelf.spec.zone) && oldSelf.spec.remoteClusters.exists(r, r.zone != oldSelf.spec.zone)) && (!(has(self.spec.maintenance) && has(self.spec.maintenance.suspended) && self.spec.maintenance.suspended) || (has(oldSelf.spec.maintenance) && has(oldSelf.spec.maintenance.suspended) && oldSelf.spec.maintenance.suspended))",message="during a drain, a cluster cannot be suspended, join or leave a federation, or change its consistencyMode, layoutPolicy or rpcTimeout; wait until status.storageDrain is cleared, or cancel the drain by restoring storage.replicas, by selecting the Node for its pool again, or by removing the garage.rajsingh.info/drain annotation"
// +kubebuilder:validation:XValidation:rule="!has(self.spec.storage) || self.spec.storage.replicas >= oldSelf.spec.storage.replicas || !has(oldSelf.status) || !has(oldSelf.status.layoutVersion) || has(oldSelf.status.storageDrain) || has(oldSelf.status.readyMembership) && self.spec.storage.replicas >= oldSelf.status.readyMembership.replicas || (self.spec.replication.consistencyMode == 'consistent' && has(oldSelf.status.conditions) && oldSelf.status.conditions.exists(c, c.type == 'StorageRolloutReady' && c.status == 'True') && has(oldSelf.status.health) && has(oldSelf.status.health.healthy) && oldSelf.status.health.healthy)",message="storage.replicas can decrease only when StorageRolloutReady is True, status.health.healthy is true and replication.consistencyMode is consistent, unless it returns to status.readyMembership.replicas"
// +kubebuilder:validation:XValidation:rule="!(has(self.spec.maintenance) && has(self.spec.maintenance.suspended) && self.spec.maintenance.suspended) || (has(oldSelf.spec.maintenance) && has(oldSelf.spec.maintenance.suspended) && oldSelf.spec.maintenance.suspended) || !has(oldSelf.status) || (!has(oldSelf.status.lostNodes) || oldSelf.status.lostNodes.all(n, n.step == 'Completed')) && (!has(oldSelf.status.conditions) || !oldSelf.status.conditions.exists(c, c.reason in ['Recovering', 'RepairingMetadata']))",message="a cluster cannot be suspended during a metadata repair or the recovery from a loss; finish it with the steps in status.waits, and use storage.podDisruptionBudget if a Pod must be evicted before that"
type GarageCluster struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// spec is the desired state. A change that is made during a drain or a Pod replacement waits for it to end, except
	// that a node that is down restarts with the new settings at once.
	// +required
	Spec GarageClusterSpec `json:"spec,omitzero"`
	// status is the most recently observed state.
	// +optional
	// +kubebuilder:default={observedGeneration: 0}
	Status GarageClusterStatus `json:"status,omitzero"`
}

// GarageClusterList is a list of GarageClusters.
//
// +kubebuilder:object:root=true
type GarageClusterList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []GarageCluster `json:"items"`
}

// GarageClusterSpec is the desired state of a GarageCluster.
// +kubebuilder:validation:XValidation:rule="!has(self.storage) || (has(self.storage.defaultGroupLayoutPolicy) ? self.storage.defaultGroupLayoutPolicy : has(self.storage.layoutPolicy) ? self.storage.layoutPolicy : self.layoutPolicy) == 'Manual' || self.storage.replicas == 0 || (has(self.storage.metadata) && has(self.storage.data))",message="storage.metadata and storage.data are required when storage.replicas is above 0 and the layout policy is Auto"
// +kubebuilder:validation:XValidation:rule="!has(self.storage) || self.storage.replicas > 0 || oldSelf.storage.replicas == 0 || has(self.storage.nodeLocalPools) || (has(self.storage.defaultGroupLayoutPolicy) ? self.storage.defaultGroupLayoutPolicy : has(self.storage.layoutPolicy) ? self.storage.layoutPolicy : self.layoutPolicy) == 'Manual'",message="storage.replicas cannot decrease to 0, because the last node cannot be drained; keep at least replication.factor nodes or delete the GarageCluster"
// +kubebuilder:validation:XValidation:rule="[[has(self.network) ? (has(self.network.rpcBindAddress) ? int(self.network.rpcBindAddress.substring(self.network.rpcBindAddress.lastIndexOf(':') + 1)) : self.network.rpcBindPort) : 3901, has(self.s3Api) ? (has(self.s3Api.bindAddress) ? int(self.s3Api.bindAddress.substring(self.s3Api.bindAddress.lastIndexOf(':') + 1)) : self.s3Api.bindPort) : 3900, has(self.webApi) ? (!self.webApi.enabled ? -1 : has(self.webApi.bindAddress) ? int(self.webApi.bindAddress.substring(self.webApi.bindAddress.lastIndexOf(':') + 1)) : self.webApi.bindPort) : 3902, has(self.admin) ? (has(self.admin.bindAddress) ? int(self.admin.bindAddress.substring(self.admin.bindAddress.lastIndexOf(':') + 1)) : self.admin.bindPort) : 3903, has(self.k2vApi) ? (has(self.k2vApi.bindAddress) ? int(self.k2vApi.bindAddress.substring(self.k2vApi.bindAddress.lastIndexOf(':') + 1)) : self.k2vApi.bindPort) : -2]].all(ports, ports.all(p, ports.exists_one(q, q == p)))",message="listener ports must be distinct; change network.rpcBindPort (3901), s3Api.bindPort (3900), webApi.bindPort (3902), admin.bindPort (3903), k2vApi.bindPort (3904) or the corresponding bind address"
// +kubebuilder:validation:XValidation:rule="has(self.storage) != has(self.connectTo)",message="exactly one of storage and connectTo must be set"
// +kubebuilder:validation:XValidation:rule="has(self.storage) == has(oldSelf.storage)",message="a GarageCluster cannot switch between storage and connectTo"
// +kubebuilder:validation:XValidation:rule="has(self.storage) || has(self.gateway) || !has(self.monitoring) || !has(self.monitoring.enabled) || !self.monitoring.enabled",message="monitoring requires storage or gateway, because it scrapes the Pods"
// +kubebuilder:validation:XValidation:rule="has(self.storage) || has(self.gateway) == has(oldSelf.gateway)",message="with connectTo, gateway cannot be added or removed; set gateway.replicas to 0 or create another GarageCluster"
// +kubebuilder:validation:XValidation:rule="!has(self.gateway) || !has(self.connectTo) || has(self.connectTo.clusterRef) || has(self.connectTo.rpcSecretRef) || has(self.network) && has(self.network.rpcSecretRef)",message="edge gateways need the RPC secret of their cluster; set connectTo.rpcSecretRef"
// +kubebuilder:validation:XValidation:rule="!has(self.remoteClusters) || size(self.remoteClusters) == 0 || has(self.storage) && has(self.zone) && !has(self.zoneFrom)",message="remoteClusters requires storage and zone, and excludes zoneFrom, because one zone identifies a site"
// +kubebuilder:validation:XValidation:rule="!has(self.s3Exposure) || has(self.storage) || has(self.gateway)",message="s3Exposure requires storage or gateway, because a management handle has no Service"
// +kubebuilder:validation:XValidation:rule="!has(self.automaticRecovery) || has(self.storage)",message="automaticRecovery requires storage"
// +kubebuilder:validation:XValidation:rule="!has(self.publicEndpoint) || has(self.storage)",message="publicEndpoint requires storage; for edge gateways, set gateway.rpcPublicAddr instead, and route it to each Pod with your own Service"
// +kubebuilder:validation:XValidation:rule="!has(self.deletionPolicy) || self.deletionPolicy != 'Drain' || has(self.remoteClusters) && size(self.remoteClusters) > 0 && self.replication.consistencyMode == 'consistent' && has(self.layoutManagement) && has(self.layoutManagement.drain) && self.layoutManagement.drain.unverifiedPeersPolicy == 'AssumeConsistent'",message="deletionPolicy Drain requires remoteClusters, replication.consistencyMode: consistent and layoutManagement.drain.unverifiedPeersPolicy: AssumeConsistent"
// +kubebuilder:validation:XValidation:rule="!has(self.role) || self.role == (has(self.storage) ? (has(self.gateway) ? 'Unified' : 'Storage') : (has(self.gateway) ? 'EdgeGateway' : 'ManagementHandle'))",message="role must be Storage for storage, Unified for storage and gateway, EdgeGateway for connectTo and gateway, or ManagementHandle for connectTo; correct or remove it"
type GarageClusterSpec struct {
	// role states which of storage, gateway and connectTo the spec has: Storage (storage), Unified (storage and
	// gateway), EdgeGateway (connectTo and gateway) or ManagementHandle (connectTo). The API server rejects a spec that
	// contradicts it. Unset by default.
	// +optional
	// +kubebuilder:validation:Enum=Storage;Unified;EdgeGateway;ManagementHandle
	Role string `json:"role,omitempty"`
	// storage configures the storage nodes. Set exactly one of storage and connectTo. The choice is immutable.
	// +optional
	Storage StorageSpec `json:"storage,omitzero"`
	// connectTo makes this GarageCluster a management handle: it runs no Pods, and manages buckets, keys and external
	// GarageNodes in an existing Garage cluster. replication, s3Api and webApi then describe that cluster.
	// With gateway, it runs edge gateways for that cluster instead.
	// +optional
	ConnectTo *ConnectToSpec `json:"connectTo,omitempty"`
	// gateway adds nodes that serve S3 requests and store no objects. With connectTo, they are edge gateways for that
	// cluster, and the field cannot be added or removed later.
	// +optional
	Gateway *GatewaySpec `json:"gateway,omitempty"`
	// monitoring creates a ServiceMonitor for the nodes. Mutable.
	// +optional
	Monitoring *MonitoringSpec `json:"monitoring,omitempty"`

	// layoutPolicy selects who creates the GarageNodes. With Auto (the default), the operator creates storage.replicas
	// of them. With Manual, the user does. storage.layoutPolicy overrides it. Changing Auto to Manual keeps the
	// existing GarageNodes and cannot be reversed once a layout exists.
	// +optional
	// +kubebuilder:default=Auto
	LayoutPolicy LayoutPolicy `json:"layoutPolicy,omitempty"`

	// zone is the layout zone of operator-created nodes. Garage spreads replicas across zones. Defaults to "default".
	// Changing it rebalances data.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$`
	Zone string `json:"zone,omitempty"`

	// zoneFrom takes the zone of each operator-created node from its Kubernetes Node. zone applies where the label is
	// missing. Unset by default. Changing it or the label rebalances data.
	// +optional
	ZoneFrom ZoneSource `json:"zoneFrom,omitzero"`

	// defaultNodeTags are added to the layout role of every node, along with the operator's tags. Mutable.
	// A tag with one of the operator's prefixes, such as cluster:, is ignored with a warning if it differs from the
	// operator's own.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=128
	// +kubebuilder:validation:XValidation:rule="self.all(t, !t.startsWith('tier:') || t == 'tier:storage')",message="the only valid tag with the prefix tier: is tier:storage"
	DefaultNodeTags []string `json:"defaultNodeTags,omitempty"`

	// image is the Garage image, with a tag or digest. It overrides imageRepository. Defaults to status.defaultImage.
	// Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9][A-Za-z0-9._/:@+-]*$`
	Image string `json:"image,omitempty"`

	// imageRepository replaces the repository of status.defaultImage, keeping its tag and digest.
	// Changing it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:Pattern=`^([a-z0-9]+([.-][a-z0-9]+)*(:[0-9]+)?/)?[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*(/[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*)*$`
	ImageRepository string `json:"imageRepository,omitempty"`

	// imagePullPolicy is the pull policy of the Garage image. Defaults to IfNotPresent. Changing it restarts the nodes
	// one at a time.
	// +optional
	// +kubebuilder:default=IfNotPresent
	// +kubebuilder:validation:Enum=Always;IfNotPresent;Never
	ImagePullPolicy corev1.PullPolicy `json:"imagePullPolicy,omitempty"`

	// imagePullSecrets are the Secrets used to pull the Garage image. Changing it restarts the nodes one at a time.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	ImagePullSecrets []corev1.LocalObjectReference `json:"imagePullSecrets,omitempty"`

	// serviceAccountName is the ServiceAccount of the Pods. Its token is not mounted. Defaults to "default". Changing
	// it restarts the nodes one at a time.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	ServiceAccountName string `json:"serviceAccountName,omitempty"`

	// hostUsers set to false runs the Pods in their own user namespaces. The Nodes and the volumes must support that.
	// Defaults to true. Changing it restarts the nodes one at a time.
	// +optional
	HostUsers *bool `json:"hostUsers,omitempty"`

	// replication configures the number and placement of data replicas.
	// +optional
	// +kubebuilder:default={factor: 3}
	Replication ReplicationSpec `json:"replication,omitzero"`

	// database configures the metadata database of each node.
	// +optional
	Database *DatabaseSpec `json:"database,omitempty"`

	// blocks configures how Garage splits objects into blocks and stores them. Changing it restarts the nodes one at a
	// time.
	// +optional
	Blocks BlocksSpec `json:"blocks,omitzero"`

	// s3Api configures the S3 API, which is always enabled. Changing it restarts the nodes one at a time.
	// +optional
	S3API *S3APISpec `json:"s3Api,omitempty"`
	// s3Exposure publishes the S3 endpoint through an Ingress or HTTPRoute named <name>-s3. Mutable.
	// +optional
	S3Exposure S3Exposure `json:"s3Exposure,omitzero"`

	// k2vApi enables the K2V (key-value) API. Disabled by default. Changing it restarts the nodes one at a time.
	// +optional
	K2VAPI *K2VAPISpec `json:"k2vApi,omitempty"`

	// webApi configures static website hosting from buckets. Enabled by default. Changing it restarts the nodes one at
	// a time.
	// +optional
	WebAPI *WebAPISpec `json:"webApi,omitempty"`

	// admin configures the Admin API, which is always enabled. Changing it restarts the nodes one at a time.
	// +optional
	Admin *AdminSpec `json:"admin,omitempty"`

	// network configures RPC between nodes and the client Service.
	// +optional
	Network *NetworkSpec `json:"network,omitempty"`

	// remoteClusters lists the other sites of this Garage cluster. All sites need the same RPC secret and replication
	// settings. An entry with this site's own zone is ignored, so every site can use the same list. Mutable.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:XValidation:rule="self.all(a, self.exists_one(b, a.zone == b.zone))",message="each site needs its own zone"
	RemoteClusters []RemoteCluster `json:"remoteClusters,omitempty"`

	// discovery has no effect, because the operator connects the nodes itself. It is accepted with a warning, so that
	// manifests of other operators apply. List nodes that run elsewhere in network.bootstrapPeers.
	// +optional
	// +kubebuilder:pruning:PreserveUnknownFields
	Discovery *runtime.RawExtension `json:"discovery,omitempty"`
	// publicEndpoint exposes the RPC port of the storage nodes, except for node-local pools. Each node's address is
	// published in its layout tag rpc-address, unless it has its own rpcPublicAddr. Changes need no restart.
	// +optional
	PublicEndpoint PublicEndpoint `json:"publicEndpoint,omitzero"`

	// security relaxes Garage's built-in security checks. Changing it restarts the nodes one at a time.
	// +optional
	Security SecuritySpec `json:"security,omitzero"`

	// logging configures the logs of the nodes. Changing it restarts the nodes one at a time.
	// +optional
	Logging Logging `json:"logging,omitzero"`

	// workers tunes Garage's background workers. Changes apply without a restart. Removing a field restores Garage's
	// default.
	// +optional
	Workers WorkersSpec `json:"workers,omitzero"`

	// maintenance suspends changes to the cluster and its automatic recovery. The operator still updates status and
	// handles deletion. A suspension cannot begin during a drain, a metadata repair or the recovery from a loss.
	// +optional
	Maintenance common.Maintenance `json:"maintenance,omitzero"`

	// layoutManagement configures how the operator changes the layout.
	// +optional
	LayoutManagement LayoutManagementSpec `json:"layoutManagement,omitzero"`

	// deletionPolicy selects what happens when the GarageCluster is deleted. Destroy, the default,
	// deletes all nodes even if buckets contain data. PVCs follow storage.pvcRetentionPolicy.whenDeleted.
	// Edge gateways first leave the layout, unless Destroy is set explicitly.
	// Drain blocks the deletion of a federated site until it has been retired with the garage.rajsingh.info/drain
	// annotation. A federated site must set one of the two before it is deleted. Mutable.
	// +optional
	DeletionPolicy DeletionPolicy `json:"deletionPolicy,omitempty"`

	// verification schedules checks of all stored data. The interval defaults to 720h, or 0 with one replica.
	// +optional
	Verification VerificationSpec `json:"verification,omitzero"`

	// automaticRecovery replaces a storage node whose Kubernetes Node and local volume are gone. Off by default.
	// +optional
	AutomaticRecovery common.AutomaticRecoverySpec `json:"automaticRecovery,omitzero"`
}

// DeletionPolicy selects what happens to the nodes when a GarageCluster is deleted.
// +kubebuilder:validation:Enum=Destroy;Drain
type DeletionPolicy string

// DeletionPolicyDestroy stops the nodes without changing the layout.
const DeletionPolicyDestroy DeletionPolicy = "Destroy"

// LayoutPolicy selects whether the operator or the user creates GarageNodes.
// +kubebuilder:validation:Enum=Auto;Manual
type LayoutPolicy string

const (
	// LayoutPolicyAuto means that the operator creates and removes GarageNodes.
	LayoutPolicyAuto LayoutPolicy = "Auto"
	// LayoutPolicyManual means that the user creates and removes GarageNodes.
	LayoutPolicyManual LayoutPolicy = "Manual"
)
