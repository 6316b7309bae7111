package v1beta2

// Labels, annotations, scheduling gates and layout tags of node-local pools.
const (
	// LabelNodeLocalPool is the name of the pool that an object belongs to.
	LabelNodeLocalPool = "garage.rajsingh.info/node-local-pool"
	// LabelKubernetesNode is the name of a pool member's Kubernetes Node, or its hash if the name is too long for a
	// label. The annotation with the same key always has the full name.
	LabelKubernetesNode = "garage.rajsingh.info/kubernetes-node"
	// LabelCapabilityProbe marks the Pod that tests whether scheduling gates work.
	LabelCapabilityProbe = "garage.rajsingh.info/node-local-capability-probe"
	// StorageGroupNodeLocal is the LabelStorageGroup value of pool members.
	StorageGroupNodeLocal = "node-local"
	// NodeKeyPrefix starts the keys of all labels and annotations that the operator sets on Kubernetes Nodes.
	NodeKeyPrefix = "garage.rajsingh.info/gc-"

	// AnnotationDiskLayout records a pool's mounts on its DaemonSet and ConfigMaps.
	AnnotationDiskLayout = "garage.rajsingh.info/storage-disk-layout"
	// AnnotationPoolSpec records on a DaemonSet the pool that it was rendered from, so that a removed pool can still be
	// updated while it drains.
	AnnotationPoolSpec = "garage.rajsingh.info/node-local-pool-spec"
	// AnnotationRecoveryNodeID is the node ID that a recreated pool GarageNode must report.
	AnnotationRecoveryNodeID = "garage.rajsingh.info/node-local-pool-recovery-node-id"
	// AnnotationPoolRetiring is "true" on a pool GarageNode that the operator will delete once it is drained.
	AnnotationPoolRetiring = "garage.rajsingh.info/node-local-pool-retiring"
	// AnnotationOutOfService stops one pool member, so that its disks can be serviced. The member keeps its role.
	//   - On: GarageCluster
	//   - Value: `POOL/NODE`, the names of the pool and of the Kubernetes Node
	//   - Cancel: Remove it, which starts the member again
	AnnotationOutOfService = "garage.rajsingh.info/node-local-out-of-service"

	// SchedulingGateActivation keeps a pool Pod from starting until no other Pod can be using its disks.
	SchedulingGateActivation = "garage.rajsingh.info/node-local-pool-activation"
	// SchedulingGateCapability keeps the probe Pod from starting.
	SchedulingGateCapability = "garage.rajsingh.info/node-local-pool-capability"

	// TagNodeLocalPool is followed by the name of the member's pool.
	TagNodeLocalPool = "node-local-pool:"
	// TagKubernetesNode is followed by the name of the member's Kubernetes Node.
	TagKubernetesNode = "kubernetes-node:"
)

// ConditionNodeLocalPoolsReady reports whether exactly the selected Kubernetes Nodes are in the layout. It is absent
// if the cluster has no pools.
const ConditionNodeLocalPoolsReady = "NodeLocalPoolsReady"

// ReasonNodeLocalPoolsNotReady is the reason for Ready=False while NodeLocalPoolsReady is False.
const ReasonNodeLocalPoolsNotReady = "NodeLocalPoolsNotReady"

// Reasons for NodeLocalPoolsReady=False. The condition also uses ReasonWaitingForLayoutSync, ReasonDraining and
// ReasonConverged.
const (
	// ReasonWaitingForMembers means that a selector matches no Node, or that a selected Node is not a ready member.
	ReasonWaitingForMembers = "WaitingForMembers"
	// ReasonWaitingForReplacement means that an unselected member stays until the pool's selected Nodes have joined.
	ReasonWaitingForReplacement = "WaitingForReplacement"
	// ReasonWaitingForDrainSafety means that the preflight checks block a member's drain.
	ReasonWaitingForDrainSafety = "WaitingForDrainSafety"
	// ReasonReplicationUnsafe means that a drain would leave fewer nodes than the replication factor.
	ReasonReplicationUnsafe = "ReplicationUnsafe"
	// ReasonDirectNodeLocalPoolMoveBlocked means that a pool selects a Node that is still a member of another pool.
	ReasonDirectNodeLocalPoolMoveBlocked = "DirectNodeLocalPoolMoveBlocked"
	// ReasonWaitingForPreviousNodeLocalPoolPod means that an earlier pool Pod has not terminated yet.
	ReasonWaitingForPreviousNodeLocalPoolPod = "WaitingForPreviousNodeLocalPoolPod"
	// ReasonIdentityCollision means that members share a node ID, or that the records of a member's ID disagree.
	ReasonIdentityCollision = "IdentityCollision"
	// ReasonSelectorConflict means that several pools select one Node.
	ReasonSelectorConflict = "SelectorConflict"
	// ReasonHostPathConflict means that a host directory overlaps another one, or differs from the recorded one.
	ReasonHostPathConflict = "HostPathConflict"
	// ReasonUnsupportedKubernetesVersion means that the API server is older than 1.27.
	ReasonUnsupportedKubernetesVersion = "UnsupportedKubernetesVersion"
	// ReasonSchedulingGatesUnavailable means that Kubernetes dropped or ignored a scheduling gate.
	ReasonSchedulingGatesUnavailable = "SchedulingGatesUnavailable"
	// ReasonSchedulingGateCapabilityUnknown means that the scheduling gate probe was inconclusive.
	ReasonSchedulingGateCapabilityUnknown = "SchedulingGateCapabilityUnknown"
	// ReasonSchedulingGateProbePending means that the probe Pod is not reported as SchedulingGated yet.
	ReasonSchedulingGateProbePending = "SchedulingGateProbePending"
	// ReasonMemberLimitExceeded means that the pools select more than 255 Nodes.
	ReasonMemberLimitExceeded = "MemberLimitExceeded"
	// ReasonGarageRoleLimitExceeded means that the layout has no room for another storage node.
	ReasonGarageRoleLimitExceeded = "GarageRoleLimitExceeded"
)
