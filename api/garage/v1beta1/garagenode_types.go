package v1beta1

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

// GarageNode is one member of a Garage cluster, with its node ID, volumes and layout role. The operator creates
// GarageNodes when the layout policy is Auto. With Manual, the user creates them.
// +kubebuilder:object:root=true
// +kubebuilder:storageversion
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=garagenodes,singular=garagenode,scope=Namespaced,shortName=gn,categories=holdfast;garage
// +kubebuilder:printcolumn:name="Cluster",type=string,JSONPath=`.spec.clusterRef.name`
// +kubebuilder:printcolumn:name="Zone",type=string,JSONPath=`.status.zone`
// +kubebuilder:printcolumn:name="Capacity",type=string,JSONPath=`.spec.capacity`
// +kubebuilder:printcolumn:name="Connected",type=boolean,JSONPath=`.status.connected`
// +kubebuilder:printcolumn:name="InLayout",type=boolean,JSONPath=`.status.inLayout`
// +kubebuilder:printcolumn:name="Replication",type=string,priority=1,JSONPath=`.status.replication.state`
// +kubebuilder:printcolumn:name="Backlog",type=integer,priority=1,JSONPath=`.status.replication.backlog`
// +kubebuilder:printcolumn:name="Scrubbed",type=date,priority=1,JSONPath=`.status.scrub.completedAt`
// +kubebuilder:printcolumn:name="Pool",type=string,priority=1,JSONPath=`.spec.nodeLocalPoolName`
// +kubebuilder:printcolumn:name="Node",type=string,priority=1,JSONPath=`.spec.kubernetesNodeName`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:validation:XValidation:rule="!(has(oldSelf.status) && has(oldSelf.status.everInLayout)) || (has(self.spec.nodeId) ? self.spec.nodeId : '-') == (has(oldSelf.spec.nodeId) ? oldSelf.spec.nodeId : '-')",message="nodeId cannot be added, changed or removed once the node has had a role; create a new GarageNode and drain this one"
// +kubebuilder:validation:XValidation:rule="!(has(oldSelf.status) && (has(oldSelf.status.nodeId) || has(oldSelf.status.everInLayout))) || !has(self.spec.storage) || !has(oldSelf.spec.storage) || !has(self.spec.storage.dataPaths) || self.spec.storage.dataPaths.all(p, has(oldSelf.spec.storage.data) && p.path == '/data/data' ? (has(p.existingClaim) ? p.existingClaim : '-') == (has(oldSelf.spec.storage.data.existingClaim) ? oldSelf.spec.storage.data.existingClaim : '-') && has(p.size) == has(oldSelf.spec.storage.data.size) : has(p.size) || has(p.existingClaim) || has(oldSelf.spec.storage.dataPaths) && oldSelf.spec.storage.dataPaths.exists(q, q.path == p.path))",message="the path /data/data must keep the volume source of storage.data, and an added path cannot be an EmptyDir"
// +kubebuilder:validation:XValidation:rule="!(has(oldSelf.status) && (has(oldSelf.status.nodeId) || has(oldSelf.status.everInLayout))) || !has(self.spec.storage) || !has(oldSelf.spec.storage) || (has(oldSelf.spec.storage.dataPaths) ? has(self.spec.storage.dataPaths) && size(self.spec.storage.dataPaths) >= size(oldSelf.spec.storage.dataPaths) && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31].all(i, i >= size(oldSelf.spec.storage.dataPaths) || [self.spec.storage.dataPaths[i].path] == [oldSelf.spec.storage.dataPaths[i].path]) : !has(self.spec.storage.dataPaths) || self.spec.storage.dataPaths[0].path == '/data/data')",message="dataPaths can only be appended, and storage.data must become the first path, /data/data; mark a path readOnly, or create a new GarageNode and drain this one"
// +kubebuilder:validation:XValidation:rule="!(has(oldSelf.status) && (has(oldSelf.status.nodeId) || has(oldSelf.status.everInLayout))) || !has(self.spec.storage) || !has(oldSelf.spec.storage) || (has(self.spec.storage.metadata.existingClaim) ? self.spec.storage.metadata.existingClaim : '-') == (has(oldSelf.spec.storage.metadata.existingClaim) ? oldSelf.spec.storage.metadata.existingClaim : '-') && has(self.spec.storage.metadata.size) == has(oldSelf.spec.storage.metadata.size)",message="storage.metadata: the volume source is immutable, because its data would be lost; create a new GarageNode and drain this one"
// +kubebuilder:validation:XValidation:rule="!(has(oldSelf.status) && (has(oldSelf.status.nodeId) || has(oldSelf.status.everInLayout))) || !has(self.spec.storage) || !has(oldSelf.spec.storage) || !has(self.spec.storage.data) || !has(oldSelf.spec.storage.data) || (has(self.spec.storage.data.existingClaim) ? self.spec.storage.data.existingClaim : '-') == (has(oldSelf.spec.storage.data.existingClaim) ? oldSelf.spec.storage.data.existingClaim : '-') && has(self.spec.storage.data.size) == has(oldSelf.spec.storage.data.size)",message="storage.data: the volume source is immutable, because its data would be lost; create a new GarageNode and drain this one"
// +kubebuilder:validation:XValidation:rule="!(has(oldSelf.status) && (has(oldSelf.status.nodeId) || has(oldSelf.status.everInLayout))) || !has(self.spec.storage) || !has(oldSelf.spec.storage) || !has(self.spec.storage.dataPaths) || !has(oldSelf.spec.storage.dataPaths) || self.spec.storage.dataPaths.all(p, oldSelf.spec.storage.dataPaths.all(q, p.path != q.path || has(p.existingClaim) && has(q.existingClaim) && has(oldSelf.status.pendingDataPaths) && p.path in oldSelf.status.pendingDataPaths || (has(p.existingClaim) ? p.existingClaim : '-') == (has(q.existingClaim) ? q.existingClaim : '-') && has(p.size) == has(q.size)))",message="storage.dataPaths[]: the volume source is immutable, because its data would be lost; create a new GarageNode and drain this one"
// +kubebuilder:validation:XValidation:rule="!(has(oldSelf.status) && (has(oldSelf.status.nodeId) || has(oldSelf.status.everInLayout))) || !has(self.spec.storage) || !has(oldSelf.spec.storage) || !has(self.spec.storage.metadata.size) || !has(oldSelf.spec.storage.metadata.size) || (type(self.spec.storage.metadata.size) == int ? double(self.spec.storage.metadata.size) : double(self.spec.storage.metadata.size.find('^[0-9.]+')) * {\"\": 1.0, 'k': 1e3, 'M': 1e6, 'G': 1e9, 'T': 1e12, 'P': 1e15, 'Ki': 1024.0, 'Mi': 1048576.0, 'Gi': 1073741824.0, 'Ti': 1099511627776.0, 'Pi': 1125899906842624.0}[self.spec.storage.metadata.size.find('[a-zA-Z]*$')]) >= (type(oldSelf.spec.storage.metadata.size) == int ? double(oldSelf.spec.storage.metadata.size) : double(oldSelf.spec.storage.metadata.size.find('^[0-9.]+')) * {\"\": 1.0, 'k': 1e3, 'M': 1e6, 'G': 1e9, 'T': 1e12, 'P': 1e15, 'Ki': 1024.0, 'Mi': 1048576.0, 'Gi': 1073741824.0, 'Ti': 1099511627776.0, 'Pi': 1125899906842624.0}[oldSelf.spec.storage.metadata.size.find('[a-zA-Z]*$')])",message="storage.metadata.size cannot decrease, because PVCs cannot shrink; move the data to nodes with smaller volumes instead"
// +kubebuilder:validation:XValidation:rule="!(has(oldSelf.status) && (has(oldSelf.status.nodeId) || has(oldSelf.status.everInLayout))) || !has(self.spec.storage) || !has(oldSelf.spec.storage) || !has(self.spec.storage.data) || !has(oldSelf.spec.storage.data) || !has(self.spec.storage.data.size) || !has(oldSelf.spec.storage.data.size) || (type(self.spec.storage.data.size) == int ? double(self.spec.storage.data.size) : double(self.spec.storage.data.size.find('^[0-9.]+')) * {\"\": 1.0, 'k': 1e3, 'M': 1e6, 'G': 1e9, 'T': 1e12, 'P': 1e15, 'Ki': 1024.0, 'Mi': 1048576.0, 'Gi': 1073741824.0, 'Ti': 1099511627776.0, 'Pi': 1125899906842624.0}[self.spec.storage.data.size.find('[a-zA-Z]*$')]) >= (type(oldSelf.spec.storage.data.size) == int ? double(oldSelf.spec.storage.data.size) : double(oldSelf.spec.storage.data.size.find('^[0-9.]+')) * {\"\": 1.0, 'k': 1e3, 'M': 1e6, 'G': 1e9, 'T': 1e12, 'P': 1e15, 'Ki': 1024.0, 'Mi': 1048576.0, 'Gi': 1073741824.0, 'Ti': 1099511627776.0, 'Pi': 1125899906842624.0}[oldSelf.spec.storage.data.size.find('[a-zA-Z]*$')])",message="storage.data.size cannot decrease, because PVCs cannot shrink; move the data to nodes with smaller volumes instead"
// +kubebuilder:validation:XValidation:rule="!(has(oldSelf.status) && (has(oldSelf.status.nodeId) || has(oldSelf.status.everInLayout))) || !has(self.spec.storage) || !has(oldSelf.spec.storage) || has(self.spec.storage.claimNames) == has(oldSelf.spec.storage.claimNames) && (!has(self.spec.storage.claimNames) || self.spec.storage.claimNames == oldSelf.spec.storage.claimNames)",message="storage.claimNames is immutable, because the node would start on empty PVCs"
// +kubebuilder:validation:XValidation:rule="!(has(oldSelf.status) && (has(oldSelf.status.nodeId) || has(oldSelf.status.everInLayout))) || !has(self.spec.storage) || !has(oldSelf.spec.storage) || (has(self.spec.storage.metadata.subPath) ? self.spec.storage.metadata.subPath : '/') == (has(oldSelf.spec.storage.metadata.subPath) ? oldSelf.spec.storage.metadata.subPath : '/') && (!has(self.spec.storage.data) || !has(oldSelf.spec.storage.data) || (has(self.spec.storage.data.subPath) ? self.spec.storage.data.subPath : '/') == (has(oldSelf.spec.storage.data.subPath) ? oldSelf.spec.storage.data.subPath : '/'))",message="subPath is immutable, because the data in the directory would be lost; create a new GarageNode and drain this one"
// +kubebuilder:validation:XValidation:rule="!(has(oldSelf.status) && (has(oldSelf.status.nodeId) || has(oldSelf.status.everInLayout))) || !has(self.spec.storage) || !has(oldSelf.spec.storage) || !has(self.spec.storage.dataPaths) || self.spec.storage.dataPaths.all(p, has(oldSelf.spec.storage.data) ? p.path != '/data/data' || (has(p.subPath) ? p.subPath : '/') == (has(oldSelf.spec.storage.data.subPath) ? oldSelf.spec.storage.data.subPath : '/') : !has(oldSelf.spec.storage.dataPaths) || has(oldSelf.status.pendingDataPaths) && p.path in oldSelf.status.pendingDataPaths || oldSelf.spec.storage.dataPaths.all(q, p.path != q.path || (has(p.subPath) ? p.subPath : '/') == (has(q.subPath) ? q.subPath : '/')))",message="storage.dataPaths[].subPath is immutable, because the data in the directory would be lost; create a new GarageNode and drain this one"
// +kubebuilder:validation:XValidation:rule="size(self.metadata.name) <= 52 || has(self.spec.nodeLocalPoolName)",message="name must be at most 52 characters, so that the StatefulSet revision label fits in 63"
// +kubebuilder:validation:XValidation:rule="self.metadata.name.matches('^[a-z0-9][-a-z0-9]*$')",message="name must not contain dots, because it is part of the Pod's host name"
type GarageNode struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// spec is the desired state. Unset Pod settings, such as affinity and resources, are inherited from spec.storage of
	// the GarageCluster. env, podLabels and podAnnotations are merged by name, and this node's entries take precedence.
	// +required
	Spec GarageNodeSpec `json:"spec,omitzero"`
	// status is the most recently observed state.
	// +optional
	// +kubebuilder:default={observedGeneration: 0}
	Status GarageNodeStatus `json:"status,omitzero"`
}

// GarageNodeList is a list of GarageNodes.
//
// +kubebuilder:object:root=true
type GarageNodeList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []GarageNode `json:"items"`
}

// GarageNodeSpec is the desired state of a GarageNode.
// +kubebuilder:validation:XValidation:rule="has(self.nodeLocalPoolName) || has(self.storage) != has(self.external)",message="exactly one of storage and external must be set"
// +kubebuilder:validation:XValidation:rule="!has(self.external) || has(self.nodeId)",message="nodeId is required for an external node; run 'garage node id -q' on that node and use the part before any @"
// +kubebuilder:validation:XValidation:rule="has(self.external) == has(oldSelf.external)",message="a node cannot switch between storage and external; create a new GarageNode and drain this one"
// +kubebuilder:validation:XValidation:rule="has(self.storage) || !has(self.initContainers) && !has(self.extraContainers) && !has(self.extraVolumes)",message="initContainers, extraContainers and extraVolumes require storage, because only such a node has its own Pod template"
// +kubebuilder:validation:XValidation:rule="has(self.nodeLocalPoolName) == (has(self.backing) && self.backing == 'NodeLocalPool') && has(self.nodeLocalPoolName) == has(self.kubernetesNodeName)",message="nodeLocalPoolName and kubernetesNodeName must be set if and only if backing is NodeLocalPool"
// +kubebuilder:validation:XValidation:rule="has(self.nodeLocalPoolName) == has(oldSelf.nodeLocalPoolName)",message="backing is immutable"
// +kubebuilder:validation:XValidation:rule="!has(self.nodeLocalPoolName) || !(has(self.storage) || has(self.external) || has(self.nodeId) || has(self.image) || has(self.imageRepository) || has(self.imagePullPolicy) || has(self.imagePullSecrets) || has(self.serviceAccountName) || has(self.logging) || has(self.resources) || has(self.nodeSelector) || has(self.tolerations) || has(self.affinity) || has(self.podAnnotations) || has(self.podLabels) || has(self.priorityClassName) || has(self.securityContext) || has(self.containerSecurityContext) || has(self.topologySpreadConstraints) || has(self.env) || has(self.envFrom))",message="a pool member takes its volumes and Pod settings from the GarageCluster"
// +kubebuilder:validation:XValidation:rule="!has(self.external) || !has(self.zoneFrom)",message="zoneFrom cannot be set on an external node, which has no Kubernetes Node"
// +kubebuilder:validation:XValidation:rule="(has(self.gateway) && self.gateway) || !has(self.storage) || has(self.storage.data) != has(self.storage.dataPaths)",message="exactly one of data and dataPaths must be set"
// +kubebuilder:validation:XValidation:rule="(has(self.gateway) && self.gateway) != has(self.capacity)",message="capacity is required for a storage node and not allowed for a gateway"
// +kubebuilder:validation:XValidation:rule="!(has(self.gateway) && self.gateway) || has(self.external) || has(self.storage) && !has(self.storage.data) && !has(self.storage.dataPaths)",message="a gateway needs storage.metadata or external, and cannot have data volumes"
// +kubebuilder:validation:XValidation:rule="(has(self.gateway) && self.gateway) == (has(oldSelf.gateway) && oldSelf.gateway)",message="gateway is immutable"
// +kubebuilder:validation:XValidation:rule="!has(self.publicEndpoint) || has(self.storage)",message="publicEndpoint is not supported for external nodes and pool members"
type GarageNodeSpec struct {
	// clusterRef names the GarageCluster that the node belongs to, in the same namespace. Immutable.
	// +required
	// +kubebuilder:validation:XValidation:rule="self.name == oldSelf.name",message="clusterRef is immutable; delete and recreate the GarageNode, after draining it if it has had a role"
	ClusterRef ClusterReference `json:"clusterRef,omitzero"`

	// zone is the node's failure domain in the layout. Garage spreads replicas across zones. Changing it rebalances
	// data.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$`
	Zone string `json:"zone,omitempty"`

	// zoneFrom takes the zone from the Kubernetes Node that runs the Pod. zone applies if the label is missing. Unset
	// by default. Changing it or the label rebalances data.
	// +optional
	ZoneFrom v1beta2.ZoneSource `json:"zoneFrom,omitzero"`

	// backing is StatefulSet (the default) or NodeLocalPool. Only the operator creates NodeLocalPool nodes, from the
	// GarageCluster's spec.storage.nodeLocalPools. Immutable.
	// +optional
	Backing Backing `json:"backing,omitempty"`

	// nodeLocalPoolName is the pool of a NodeLocalPool node. Immutable.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="nodeLocalPoolName is immutable"
	NodeLocalPoolName string `json:"nodeLocalPoolName,omitempty"`

	// kubernetesNodeName is the Kubernetes Node whose disks a NodeLocalPool node uses. Immutable.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="kubernetesNodeName is immutable"
	KubernetesNodeName string `json:"kubernetesNodeName,omitempty"`

	// capacity is the node's capacity in the layout in bytes, as a number with an optional suffix (k, M, G, T, P, Ki,
	// Mi, Gi, Ti or Pi). The minimum is 1Ki. Garage assigns data in proportion to capacity. Changing it rebalances
	// data. It is required unless gateway is true.
	// +optional
	// +kubebuilder:validation:XIntOrString
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=20
	// +kubebuilder:validation:Pattern=`^[1-9][0-9]{0,16}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$`
	// +kubebuilder:validation:XValidation:rule="!(type(self) in [int]) || self > 0",message="must be a positive size"
	// +kubebuilder:validation:XValidation:rule="(type(self) == int ? double(self) : double(self.find('^[0-9.]+')) * {'': 1.0, 'k': 1e3, 'M': 1e6, 'G': 1e9, 'T': 1e12, 'P': 1e15, 'Ki': 1024.0, 'Mi': 1048576.0, 'Gi': 1073741824.0, 'Ti': 1099511627776.0, 'Pi': 1125899906842624.0}[self.find('[a-zA-Z]*$')]) >= 1024.0",message="capacity must be at least 1Ki"
	Capacity *resource.Quantity `json:"capacity,omitempty"`

	// gateway makes the node serve S3 requests without storing objects. It inherits its Pod settings from the
	// GarageCluster's spec.gateway, and can be deleted without a drain. Defaults to false. Immutable.
	// +optional
	Gateway *bool `json:"gateway,omitempty"`
	// tags are added to the node's layout role, along with the operator's tags and the GarageCluster's
	// spec.defaultNodeTags. Mutable.
	// A tag with one of the operator's prefixes, such as cluster:, is ignored with a warning if it differs from the
	// operator's own.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=128
	// +kubebuilder:validation:XValidation:rule="self.all(t, !t.startsWith('tier:') || t in ['tier:storage', 'tier:gateway'])",message="a tier is storage or gateway"
	Tags []string `json:"tags,omitempty"`

	// storage configures the volumes of a node that the operator runs. Set exactly one of storage and external. The
	// choice is immutable.
	// +optional
	Storage *NodeStorage `json:"storage,omitempty"`

	// external is the address of a node that the operator does not run. The node must use the cluster's RPC secret. The
	// operator connects to it and assigns its layout role. Draining it requires
	// layoutManagement.drain.unverifiedPeersPolicy: AssumeConsistent on the GarageCluster.
	// +optional
	External *ExternalNode `json:"external,omitempty"`

	// nodeId is the expected Garage node ID, 64 hexadecimal digits. It is required for an external node. A managed node
	// generates its own ID and is blocked if that differs from this value. Immutable once the node has had a role.
	// +optional
	// +kubebuilder:validation:MinLength=64
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:Pattern=`^[a-fA-F0-9]{64}$`
	NodeID string `json:"nodeId,omitempty"`

	// image is the Garage image, with a tag or digest. It overrides imageRepository. Defaults to the GarageCluster
	// setting. Changing it restarts the node.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9][A-Za-z0-9._/:@+-]*$`
	Image string `json:"image,omitempty"`

	// imageRepository replaces the repository of the cluster's default Garage image, keeping its tag and digest. It
	// overrides the GarageCluster's image. Changing it restarts the node.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:Pattern=`^([a-z0-9]+([.-][a-z0-9]+)*(:[0-9]+)?/)?[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*(/[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*)*$`
	ImageRepository string `json:"imageRepository,omitempty"`

	// imagePullPolicy is the pull policy of the Garage image. Defaults to the GarageCluster setting. Changing it
	// restarts the node.
	// +optional
	// +kubebuilder:validation:Enum=Always;IfNotPresent;Never
	ImagePullPolicy corev1.PullPolicy `json:"imagePullPolicy,omitempty"`

	// imagePullSecrets are the Secrets used to pull the Garage image. Defaults to the GarageCluster setting. Changing
	// it restarts the node.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	ImagePullSecrets []corev1.LocalObjectReference `json:"imagePullSecrets,omitempty"`

	// serviceAccountName is the ServiceAccount of the Pod. Defaults to the GarageCluster setting. Changing it restarts
	// the node.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	ServiceAccountName string `json:"serviceAccountName,omitempty"`

	// PodTemplate overrides the GarageCluster's Pod settings field by field. env, podLabels and podAnnotations are
	// merged by name.
	v1beta2.PodTemplate `json:",inline"`

	// network configures how the other nodes reach this node.
	// +optional
	Network NodeNetwork `json:"network,omitzero"`

	// publicEndpoint exposes the node's RPC port through the Service <name>-rpc. It overrides the GarageCluster
	// setting. Mutable.
	// +optional
	PublicEndpoint v1beta2.PublicEndpoint `json:"publicEndpoint,omitzero"`

	// logging configures the node's logs. Unset fields are inherited from the GarageCluster. Changing it restarts the
	// node.
	// +optional
	Logging v1beta2.Logging `json:"logging,omitzero"`

	// maintenance suspends changes to this node. The operator does not create or replace its StatefulSet or Pod, expand
	// its PVCs, change its role or worker settings, or start draining it. A drain in progress continues, and other
	// nodes are not affected. Mutable.
	// +optional
	Maintenance common.Maintenance `json:"maintenance,omitzero"`
}

// Backing is the kind of workload that runs a node.
// +kubebuilder:validation:Enum=StatefulSet;NodeLocalPool
type Backing string

// BackingNodeLocalPool means that a pool's DaemonSet runs the node on host directories.
const BackingNodeLocalPool Backing = "NodeLocalPool"

// IsGateway reports whether the node stores no objects.
func (n *GarageNode) IsGateway() bool { return n.Spec.Gateway != nil && *n.Spec.Gateway }

// InPool reports whether the node belongs to a node-local pool.
func (n *GarageNode) InPool() bool { return n.Spec.Backing == BackingNodeLocalPool }

// ClusterReference names a GarageCluster in the same namespace.
type ClusterReference struct {
	// namespace must be the GarageNode's own namespace, which is also the default.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Namespace string `json:"namespace,omitempty"`
	// name is the name of the GarageCluster.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name,omitempty"`
}

// ExternalNode is the RPC endpoint of a node that the operator does not run.
type ExternalNode struct {
	// address is the node's host name or IP address. Mutable.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[0-9A-Za-z:._-]+$`
	Address string `json:"address,omitempty"`
	// port is the node's RPC port. Defaults to 3901. Mutable.
	// +optional
	// +kubebuilder:default=3901
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	Port int32 `json:"port,omitempty"`
}

// NodeNetwork configures the address that a node advertises.
// +kubebuilder:validation:MinProperties=1
type NodeNetwork struct {
	// rpcPublicAddr is the host:port that this node advertises to the other nodes. Defaults to the GarageCluster
	// setting. Changing it restarts the node.
	// +optional
	// +kubebuilder:validation:MinLength=3
	// +kubebuilder:validation:MaxLength=262
	// +kubebuilder:validation:Pattern=`^(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+):[0-9]{1,5}$`
	RPCPublicAddr string `json:"rpcPublicAddr,omitempty"`
}
