package v1beta2

// Condition types of a GarageCluster.
const (
	// ConditionReady reports whether every node is ready and the layout matches the spec.
	ConditionReady = "Ready"
	// ConditionQuorumAtRisk reports whether any partition, or the tables of buckets and keys, have lost quorum.
	ConditionQuorumAtRisk = "QuorumAtRisk"
	// ConditionStoragePressure reports whether a volume of any node is at least 90% full, or lacks room for snapshots.
	ConditionStoragePressure = "StoragePressure"
	// ConditionReplicasColocated warns that replicas of the same data can be on one Kubernetes Node. It is absent
	// otherwise.
	ConditionReplicasColocated = "ReplicasColocated"
	// ConditionPeerUnreachable reports whether a node has been unreachable for at least ten minutes.
	ConditionPeerUnreachable = "PeerUnreachable"
	// ConditionStorageScaleDownBlocked reports whether a scale-down would leave fewer nodes than the replication
	// factor.
	ConditionStorageScaleDownBlocked = "StorageScaleDownBlocked"
	// ConditionStorageTopologyReady reports whether the membership of the default storage group matches the spec.
	ConditionStorageTopologyReady = "StorageTopologyReady"
	// ConditionStorageRolloutReady reports whether every node runs the desired configuration and Pod template.
	ConditionStorageRolloutReady = "StorageRolloutReady"
	// ConditionStorageDrainReady is False while a drain is running or blocked.
	ConditionStorageDrainReady = "StorageDrainReady"
	// ConditionPodExtrasValid reports whether all initContainers, extraContainers and extraVolumes are valid.
	ConditionPodExtrasValid = "PodExtrasValid"
	// ConditionSuspended is True while maintenance mode suspends changes to the cluster. It is absent otherwise.
	ConditionSuspended = "Suspended"
)

// ReasonMaintenanceSuspended is the reason of the Suspended condition when spec.maintenance.suspended is set.
const ReasonMaintenanceSuspended = "MaintenanceSuspended"

// Reasons for the Ready condition.
const (
	// ReasonDeleting (False) means that the GarageCluster is being deleted.
	ReasonDeleting = "Deleting"
	// ReasonReconcileFailed (False) means that the last reconcile returned an error.
	ReasonReconcileFailed = "ReconcileFailed"
	// ReasonNotAllReplicasReady (False) means that at least one node is not ready.
	ReasonNotAllReplicasReady = "NotAllReplicasReady"
	// ReasonStorageScaleDownBlocked (False) means that the StorageScaleDownBlocked condition is True.
	ReasonStorageScaleDownBlocked = "StorageScaleDownBlocked"
	// ReasonStorageTopologyNotReady (False) means that the StorageTopologyReady condition is False.
	ReasonStorageTopologyNotReady = "StorageTopologyNotReady"
	// ReasonStorageRolloutNotReady (False) means that the StorageRolloutReady condition is False.
	ReasonStorageRolloutNotReady = "StorageRolloutNotReady"
	// ReasonLayoutNotReady (False) means that at least one node in the layout is down.
	ReasonLayoutNotReady = "LayoutNotReady"
	// ReasonNoServiceEndpoints (False) means that the nodes are healthy, but the S3 Service or the gateways' Service has
	// no Ready Pod.
	ReasonNoServiceEndpoints = "NoServiceEndpoints"
	// ReasonClusterReady (True) means that every node is ready and the layout matches the spec.
	ReasonClusterReady = "ClusterReady"
)

// Reasons for the PodExtrasValid condition.
const (
	// ReasonValid (True) means that every extra container and volume is valid.
	ReasonValid = "Valid"
	// ReasonDecodeError (False) means that an extra has an unknown field or a value of the wrong type.
	ReasonDecodeError = "DecodeError"
	// ReasonInvalidContainer (False) means that an extra container or volume has a missing or unsupported setting.
	ReasonInvalidContainer = "InvalidContainer"
	// ReasonReservedName (False) means that an extra has a name that the operator uses.
	ReasonReservedName = "ReservedName"
	// ReasonUnknownVolume (False) means that a container mounts a volume that is not in extraVolumes.
	ReasonUnknownVolume = "UnknownVolume"
	// ReasonOperatorVolumeMount (False) means that an extra container mounts one of Garage's volumes.
	ReasonOperatorVolumeMount = "OperatorVolumeMount"
	// ReasonManagedClaimReuse (False) means that an extra volume refers to the PVC of a Garage node.
	ReasonManagedClaimReuse = "ManagedClaimReuse"
)

// Reasons for the QuorumAtRisk condition.
const (
	// ReasonPartitionsBelowQuorum (True) means that some partitions have too few connected nodes to serve requests.
	ReasonPartitionsBelowQuorum = "PartitionsBelowQuorum"
	// ReasonRolesBelowQuorum (True) means that no majority of the layout's nodes, including gateways, is connected.
	// Buckets and keys then cannot change.
	ReasonRolesBelowQuorum = "RolesBelowQuorum"
	// ReasonAllPartitionsQuorate (False) means that every partition has quorum.
	ReasonAllPartitionsQuorate = "AllPartitionsQuorate"
)

// Reasons for the StoragePressure condition.
const (
	// ReasonDiskFull (True) means that a volume has no room for writes.
	ReasonDiskFull = "DiskFull"
	// ReasonLowDiskSpace (True) means that a volume is at least 90% full, or lacks room for metadata snapshots.
	ReasonLowDiskSpace = "LowDiskSpace"
	// ReasonSufficientDiskSpace (False) means that no node reports a volume that is 90% full.
	ReasonSufficientDiskSpace = "SufficientDiskSpace"
)

// Reasons for the PeerUnreachable condition.
const (
	// ReasonSustainedUnreachable (True) means that a node has been unreachable for at least ten minutes.
	ReasonSustainedUnreachable = "SustainedUnreachable"
	// ReasonAllReachable (False) means that no node has been unreachable for ten minutes.
	ReasonAllReachable = "AllReachable"
)

// Reasons for the StorageScaleDownBlocked condition.
const (
	// ReasonWouldDropBelowReplicationFactor (True) means that too few nodes would remain to store every replica. It is
	// also a reason for StorageTopologyReady=False.
	ReasonWouldDropBelowReplicationFactor = "WouldDropBelowReplicationFactor"
	// ReasonScaleDownSafe (False) means that enough nodes remain for the replication factor.
	ReasonScaleDownSafe = "ScaleDownSafe"
)

// Reasons for the StorageTopologyReady condition.
const (
	// ReasonDrainingMember (False) means that a node is being drained.
	ReasonDrainingMember = "DrainingMember"
	// ReasonAddingMembers (False) means that new nodes are joining the cluster.
	ReasonAddingMembers = "AddingMembers"
	// ReasonWaitingForLayoutSync (False) means that Garage is still moving data after a layout change, or that the
	// change is waiting for PVC expansion.
	ReasonWaitingForLayoutSync = "WaitingForLayoutSync"
	// ReasonConverged (True) means that the nodes match the spec. StorageRolloutReady also uses it.
	ReasonConverged = "Converged"
)

// Reasons for the StorageRolloutReady condition.
const (
	// ReasonRollingOut (False) means that a node is restarting.
	ReasonRollingOut = "RollingOut"
	// ReasonWaiting (False) means that the next restart is blocked.
	ReasonWaiting = "Waiting"
	// ReasonInitializing (False) means that some nodes have not joined the layout yet.
	ReasonInitializing = "Initializing"
)

// Reasons for the StorageDrainReady condition.
const (
	// ReasonIdle (True) means that no drain is in progress.
	ReasonIdle = "Idle"
	// ReasonUnsupportedConsistencyMode (False) means that the drain requires consistencyMode: consistent.
	ReasonUnsupportedConsistencyMode = "UnsupportedConsistencyMode"
	// ReasonUnverifiedPeersBlocked (False) means that unverifiedPeersPolicy blocks the drain, because the operator
	// cannot inspect every node.
	ReasonUnverifiedPeersBlocked = "UnverifiedPeersBlocked"
	// ReasonWaitingForStorageRollout (False) means that the drain is waiting for a rollout to finish.
	ReasonWaitingForStorageRollout = "WaitingForStorageRollout"
	// ReasonUnsupportedVersion (False) means that the members run different minor versions of Garage, or one that
	// cannot drain safely.
	ReasonUnsupportedVersion = "UnsupportedVersion"
	// ReasonUnsupportedStorage (False) means that the drain cannot verify the node's database or scan its volumes.
	ReasonUnsupportedStorage = "UnsupportedStorage"
	// ReasonInsufficientCapacity (False) means that the remaining nodes are too few or have too little free space.
	ReasonInsufficientCapacity = "InsufficientCapacity"
	// ReasonWaitingForClusterHealth (False) means that the drain is waiting for the cluster to become healthy.
	ReasonWaitingForClusterHealth = "WaitingForClusterHealth"
	// ReasonDraining (False) means that a drain is in progress.
	ReasonDraining = "Draining"
	// ReasonCompleted (True) means that the drained node's data is verified to be on the remaining nodes.
	ReasonCompleted = "Completed"
)

// ReasonSharedNode is the reason of the ReplicasColocated condition.
const ReasonSharedNode = "SharedNode"
