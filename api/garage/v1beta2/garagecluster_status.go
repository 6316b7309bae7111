package v1beta2

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/common"
)

// GarageClusterStatus is the observed state of a GarageCluster.
// +kubebuilder:validation:MinProperties=1
type GarageClusterStatus struct {
	// conditions include Ready, FullyReplicated, QuorumAtRisk, PeerUnreachable, StorageScaleDownBlocked,
	// StorageTopologyReady, StorageRolloutReady and StorageDrainReady. Suspended is present during maintenance, and
	// Stalled while the user must act.
	// +optional
	// +listType=map
	// +listMapKey=type
	// +kubebuilder:validation:MaxItems=32
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// waits lists what the resource is waiting for, and whether the user must act.
	// +optional
	Waits common.Waits `json:"waits,omitempty"`
	// recreations counts how often the operator has recreated each object for the present spec.
	// This field is internal.
	// +optional
	Recreations common.Recreations `json:"recreations,omitempty"`
	// warnings describe problems that block nothing, such as settings without effect.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=2048
	Warnings []string `json:"warnings,omitempty"`
	// observedGeneration is the metadata.generation that this status describes, or 0 before the first reconcile.
	// +optional
	// +kubebuilder:validation:Minimum=0
	ObservedGeneration int64 `json:"observedGeneration,omitempty"` //nolint:kubeapilinter // only the default is 0
	// phase summarizes the status: Pending if no node is ready, Degraded if some are, and Running if all are.
	// +optional
	Phase Phase `json:"phase,omitempty"`
	// replicas is the desired number of nodes.
	// +optional
	// +kubebuilder:validation:Minimum=0
	Replicas *int32 `json:"replicas,omitempty"`
	// readyReplicas is the number of nodes that have a known ID, are connected and have a layout role.
	// +optional
	// +kubebuilder:validation:Minimum=0
	ReadyReplicas *int32 `json:"readyReplicas,omitempty"`
	// storageReplicas is the desired number of storage nodes.
	// +optional
	// +kubebuilder:validation:Minimum=0
	StorageReplicas *int32 `json:"storageReplicas,omitempty"`
	// storageReadyReplicas is the number of ready storage nodes.
	// +optional
	// +kubebuilder:validation:Minimum=0
	StorageReadyReplicas *int32 `json:"storageReadyReplicas,omitempty"`
	// gatewayReplicas is the desired number of gateways. It is unset if there are none.
	// +optional
	// +kubebuilder:validation:Minimum=0
	GatewayReplicas *int32 `json:"gatewayReplicas,omitempty"`
	// gatewayReadyReplicas is the number of ready gateways.
	// +optional
	// +kubebuilder:validation:Minimum=0
	GatewayReadyReplicas *int32 `json:"gatewayReadyReplicas,omitempty"`
	// pendingGatewayTombstones lists the node IDs of this GarageCluster's gateway roles that are down and have no
	// GarageNode. They block layout changes until they are removed.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MinLength=64
	// +kubebuilder:validation:items:MaxLength=64
	PendingGatewayTombstones []string `json:"pendingGatewayTombstones,omitempty"`
	// scaleReplicas is the number of operator-created nodes, as reported by the scale subresource.
	// +optional
	// +kubebuilder:validation:Minimum=0
	ScaleReplicas *int32 `json:"scaleReplicas,omitempty"`
	// scaleSelector is the label selector for the Pods of operator-created nodes, as reported by the scale subresource.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	ScaleSelector string `json:"scaleSelector,omitempty"`
	// health is the cluster health that Garage reports.
	// +optional
	Health *ClusterHealth `json:"health,omitempty"`
	// layoutVersion is the version of the applied layout.
	// +optional
	// +kubebuilder:validation:Minimum=0
	LayoutVersion *int64 `json:"layoutVersion,omitempty"`
	// layoutHistory lists the layout versions that Garage still tracks.
	// +optional
	LayoutHistory *LayoutHistory `json:"layoutHistory,omitempty"`
	// layoutChange records the operator's most recent layout change. It is written before the change is staged, so that
	// the operator can recognize its own staged changes after a restart.
	// This field is internal.
	// +optional
	LayoutChange LayoutChange `json:"layoutChange,omitzero"`
	// storageRollout records the Pod replacement in progress. It is written before the replacement starts.
	// This field is internal.
	// +optional
	StorageRollout StorageRollout `json:"storageRollout,omitzero"`
	// storageDrain records the drain in progress. It is written before the drain starts, and cleared when the node is
	// deleted or its role is restored.
	// This field is internal.
	// +optional
	StorageDrain StorageDrain `json:"storageDrain,omitzero"`
	// readyMembership is the storage.replicas and the pool selectors with which the cluster was last Ready. An edit
	// that returns to them is admitted even if the cluster is unhealthy.
	// This field is internal.
	// +optional
	ReadyMembership Membership `json:"readyMembership,omitzero"`
	// replicationFactor is the factor that the nodes are configured with. It is set with the first layout, and follows
	// spec.replication.factor only through a migration.
	// +optional
	// +kubebuilder:validation:Minimum=1
	ReplicationFactor int32 `json:"replicationFactor,omitempty"`
	// singleReplicaWrites is true from when the consistency mode is dangerous until every node runs another mode.
	// This field is internal.
	// +optional
	SingleReplicaWrites *bool `json:"singleReplicaWrites,omitempty"`
	// replication records the last check of the replicas.
	// This field is internal.
	// +optional
	Replication ReplicationStatus `json:"replication,omitzero"`
	// progress is the remaining work of a drain, rebuild or migration.
	// +optional
	Progress Progress `json:"progress,omitzero"`
	// factorMigration records the latest change of the replication factor.
	// This field is internal.
	// +optional
	FactorMigration FactorMigration `json:"factorMigration,omitzero"`
	// lostNodes lists the nodes that were declared permanently lost, oldest first. An entry remains after the recovery,
	// so that the node cannot rejoin.
	// This field is internal.
	// +optional
	// +listType=map
	// +listMapKey=nodeId
	// +kubebuilder:validation:MaxItems=128
	LostNodes []LostNode `json:"lostNodes,omitempty"`
	// rebuild is set while the replicas of a lost node or data volume are being restored.
	// This field is internal.
	// +optional
	Rebuild RebuildStatus `json:"rebuild,omitzero"`
	// automaticRecovery lists what automatic recovery has noticed and requested.
	// +optional
	AutomaticRecovery common.AutomaticRecoveryStatus `json:"automaticRecovery,omitzero"`
	// remoteClusters is the observed state of the other sites.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=16
	RemoteClusters []RemoteClusterStatus `json:"remoteClusters,omitempty"`
	// siteRetirement records the drain of all nodes of a federated site. It is cleared if the retirement is cancelled.
	// This field is internal.
	// +optional
	SiteRetirement *SiteRetirement `json:"siteRetirement,omitempty"`
	// layoutDiagnosis explains what the layout is waiting for.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=4096
	LayoutDiagnosis string `json:"layoutDiagnosis,omitempty"`
	// endpoints are the network addresses of the Garage cluster.
	// +optional
	Endpoints Endpoints `json:"endpoints,omitzero"`
	// defaultImage is the Garage image of nodes for which the spec sets none. It is the operator's default at the time
	// the first node started, and is also recorded with the disks.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	DefaultImage string `json:"defaultImage,omitempty"`
	// podDefaults are the chart's default resources and IDs at the time the first node started, and are also recorded
	// with the disks.
	// This field is internal.
	// +optional
	PodDefaults *PodDefaults `json:"podDefaults,omitempty"`
	// buildInfo describes the running Garage build.
	// +optional
	BuildInfo BuildInfo `json:"buildInfo,omitzero"`
	// clusterId identifies the cluster. It is the ID of one node and is stable while that node exists.
	// +optional
	// +kubebuilder:validation:MinLength=64
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:Pattern=`^[0-9a-f]{64}$`
	ClusterID string `json:"clusterId,omitempty"`
	// poolActivationUid is the UID of an earlier GarageCluster whose running node-local pools this one reclaimed. The
	// activation labels on Kubernetes Nodes are derived from it.
	// This field is internal.
	// +optional
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	PoolActivationUID types.UID `json:"poolActivationUid,omitempty"`
	// credentialSnapshots lists the Secrets that contain copies of the tokens that nodes were started with. The
	// operator deletes a Secret once it is no longer referenced.
	// This field is internal.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=253
	CredentialSnapshots []string `json:"credentialSnapshots,omitempty"`
	// drainingNodes is the number of nodes that are still handing off data or whose drain is being verified.
	// +optional
	// +kubebuilder:validation:Minimum=0
	DrainingNodes *int32 `json:"drainingNodes,omitempty"`
	// lastOperation is the most recent operation requested by annotation, with its result.
	// +optional
	LastOperation *LastOperation `json:"lastOperation,omitempty"`
	// verification reports the checks of all stored data.
	// +optional
	Verification common.VerificationStatus `json:"verification,omitzero"`
}

// HasLayout reports whether the operator has recorded a layout version for this GarageCluster.
func (s *GarageClusterStatus) HasLayout() bool { return s.LayoutVersion != nil }

// Phase is a one-word summary of a resource's status.
// +kubebuilder:validation:Enum=Pending;Creating;Running;Ready;Degraded;Updating;Deleting;Failed;Unknown
type Phase string

const (
	// PhasePending means that the resource has no ready node yet.
	PhasePending Phase = "Pending"
	// PhaseRunning means that every node of a GarageCluster is ready.
	PhaseRunning Phase = "Running"
	// PhaseReady means that a GarageNode is ready.
	PhaseReady Phase = "Ready"
	// PhaseDegraded means that only some nodes of a GarageCluster are ready.
	PhaseDegraded Phase = "Degraded"
	// PhaseDeleting means that the resource is being deleted.
	PhaseDeleting Phase = "Deleting"
	// PhaseFailed means that the last reconcile returned an error.
	PhaseFailed Phase = "Failed"
)

// ClusterHealth is the cluster health that Garage reports.
type ClusterHealth struct {
	// status is healthy, degraded or unavailable.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	Status string `json:"status,omitempty"`
	// healthy is true while every storage node is up.
	// +required
	Healthy *bool `json:"healthy,omitempty"`
	// available is true while every partition can be read and written.
	// +required
	Available *bool `json:"available,omitempty"`
	// knownNodes is the number of nodes that Garage has seen, connected or not.
	// +required
	// +kubebuilder:validation:Minimum=0
	KnownNodes *int32 `json:"knownNodes,omitempty"`
	// connectedNodes is the number of nodes that are up.
	// +required
	// +kubebuilder:validation:Minimum=0
	ConnectedNodes *int32 `json:"connectedNodes,omitempty"`
	// storageNodes is the number of storage nodes in the layout.
	// +required
	// +kubebuilder:validation:Minimum=0
	StorageNodes *int32 `json:"storageNodes,omitempty"`
	// storageNodesOk is the number of connected storage nodes in the layout.
	// +required
	// +kubebuilder:validation:Minimum=0
	StorageNodesOK *int32 `json:"storageNodesOk,omitempty"`
	// partitions is the number of partitions, 256 once there is a layout.
	// +required
	// +kubebuilder:validation:Minimum=0
	Partitions *int32 `json:"partitions,omitempty"`
	// partitionsQuorum is the number of partitions that can be read and written.
	// +required
	// +kubebuilder:validation:Minimum=0
	PartitionsQuorum *int32 `json:"partitionsQuorum,omitempty"`
	// partitionsAllOk is the number of partitions whose replicas are all on connected nodes.
	// +required
	// +kubebuilder:validation:Minimum=0
	PartitionsAllOK *int32 `json:"partitionsAllOk,omitempty"`
}

// LayoutHistory lists the layout versions that Garage still tracks.
type LayoutHistory struct {
	// currentVersion is the version of the applied layout.
	// +required
	// +kubebuilder:validation:Minimum=0
	CurrentVersion *int64 `json:"currentVersion,omitempty"`
	// minAck is the highest layout version that every node has acknowledged.
	// +required
	// +kubebuilder:validation:Minimum=0
	MinAck *int64 `json:"minAck,omitempty"`
	// versions lists up to 64 of the most recent layout versions, oldest first.
	// +optional
	// +listType=map
	// +listMapKey=version
	// +kubebuilder:validation:MaxItems=64
	Versions []LayoutVersion `json:"versions,omitempty"`
}

// LayoutChange records a layout change that the operator started.
type LayoutChange struct {
	// version is the layout version that the change creates.
	// +required
	// +kubebuilder:validation:Minimum=1
	Version int64 `json:"version,omitempty"`
	// hash is a hash of the staged changes.
	// +required
	// +kubebuilder:validation:MinLength=64
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:Pattern=`^[0-9a-f]{64}$`
	Hash string `json:"hash,omitempty"`
	// refused is the error with which Garage rejected the change. The operator retries only after the layout or the
	// desired change differs.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Refused string `json:"refused,omitempty"`
}

// StorageRollout records the replacement of one node's Pod, so that it can resume after an operator restart.
type StorageRollout struct {
	// garageNodeName is the name of the GarageNode being restarted.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	GarageNodeName string `json:"garageNodeName,omitempty"`
	// garageNodeUid is the GarageNode's UID.
	// +required
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	GarageNodeUID types.UID `json:"garageNodeUid,omitempty"`
	// garageNodeId is the node ID that the new Pod must report.
	// +required
	// +kubebuilder:validation:MinLength=64
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:Pattern=`^[0-9a-f]{64}$`
	GarageNodeID string `json:"garageNodeId,omitempty"`
	// previousPodUid is the UID of the Pod being replaced.
	// +required
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	PreviousPodUID types.UID `json:"previousPodUid,omitempty"`
	// workloadUid is the UID of the StatefulSet that creates the new Pod.
	// +required
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	WorkloadUID types.UID `json:"workloadUid,omitempty"`
	// desiredConfigHash is the hash of the new Pod's garage.toml.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	DesiredConfigHash string `json:"desiredConfigHash,omitempty"`
	// desiredPodSpecHash is the hash of the new Pod's template, excluding garage.toml.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	DesiredPodSpecHash string `json:"desiredPodSpecHash,omitempty"`
	// persistentVolumeClaims lists the node's PVCs. A finalizer protects them until the new Pod has rejoined.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=64
	PersistentVolumeClaims []KeptClaim `json:"persistentVolumeClaims,omitempty"`
	// retiredWorkloadUids lists the UIDs of the node's StatefulSets that were replaced during this restart. The rollout
	// stops at 32 entries.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=63
	RetiredWorkloadUIDs []string `json:"retiredWorkloadUids,omitempty"`
	// recoveryRequest is the last handled value of the recover-storage-rollout annotation.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	RecoveryRequest string `json:"recoveryRequest,omitempty"`
}

// KeptClaim identifies a PVC that is protected from deletion while its Pod is replaced.
type KeptClaim struct {
	// name is the name of the PVC.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name,omitempty"`
	// uid is the UID of the PVC.
	// +required
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	UID types.UID `json:"uid,omitempty"`
}

// LayoutVersion summarizes one version of the layout.
type LayoutVersion struct {
	// version is the layout version number.
	// +required
	// +kubebuilder:validation:Minimum=0
	Version *int64 `json:"version,omitempty"`
	// status is Current, Draining or Historical.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	Status string `json:"status,omitempty"`
	// storageNodes is the number of storage nodes in the layout.
	// +required
	// +kubebuilder:validation:Minimum=0
	StorageNodes *int32 `json:"storageNodes,omitempty"`
	// gatewayNodes is the number of gateway nodes in the layout. Gateways store no data.
	// +required
	// +kubebuilder:validation:Minimum=0
	GatewayNodes *int32 `json:"gatewayNodes,omitempty"`
}

// Endpoints are the network addresses of the Garage cluster. They follow the spec only once the Services do.
// +kubebuilder:validation:MinProperties=1
type Endpoints struct {
	// s3 is the URL of the S3 API.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	S3 string `json:"s3,omitempty"`
	// admin is the URL of the Admin API.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	Admin string `json:"admin,omitempty"`
	// rpc is the host:port that resolves to the RPC addresses of the nodes.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	RPC string `json:"rpc,omitempty"`
	// webPort is the Service's port for websites.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	WebPort int32 `json:"webPort,omitempty"`
	// webDomain is the domain that follows a bucket's name in the host of its website.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	WebDomain string `json:"webDomain,omitempty"`
}

// BuildInfo describes the running Garage build.
// +kubebuilder:validation:MinProperties=1
type BuildInfo struct {
	// version is the Garage version reported by the first connected node.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	Version string `json:"version,omitempty"`
}

// LastOperation records an operation requested by annotation. It is written before the operation runs, so that each
// request runs once. The operator then removes the annotation, even after a failure. Set it again to retry.
type LastOperation struct {
	// type is the annotation name without its prefix.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Type string `json:"type,omitempty"`
	// value is the annotation value, truncated to fit this field.
	// +required
	// +kubebuilder:validation:MinLength=0
	// +kubebuilder:validation:MaxLength=1024
	Value *string `json:"value,omitempty"`
	// hash identifies the layout state that a layout operation applies to.
	// +optional
	// +kubebuilder:validation:MinLength=64
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:Pattern=`^[0-9a-f]{64}$`
	Hash string `json:"hash,omitempty"`
	// triggeredAt is when the operation started.
	// +required
	TriggeredAt metav1.Time `json:"triggeredAt,omitzero"`
	// succeeded reports whether the operation succeeded. It is unset while the operation is running.
	// +optional
	Succeeded *bool `json:"succeeded,omitempty"`
	// error describes why the operation failed.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Error string `json:"error,omitempty"`
	// consumed reports whether the annotation has been removed. After that, an identical annotation is a new request.
	// +optional
	Consumed *bool `json:"consumed,omitempty"`
}

// Membership is the part of the spec that determines which storage nodes the operator creates.
type Membership struct {
	// replicas is the value of spec.storage.replicas.
	// +required
	// +kubebuilder:validation:Minimum=0
	Replicas *int32 `json:"replicas,omitempty"`
	// nodeLocalPools are the pools and their selectors.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=32
	NodeLocalPools []PoolMembership `json:"nodeLocalPools,omitempty"`
}

// PoolMembership is the selector of one node-local pool.
type PoolMembership struct {
	// name is the name of the pool.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name,omitempty"`
	// selector is the pool's selector.
	// +required
	Selector *metav1.LabelSelector `json:"selector,omitempty"`
}
