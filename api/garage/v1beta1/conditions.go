package v1beta1

// Condition types of a GarageNode.
const (
	// ConditionReady reports whether the node has a known ID, is connected and has a role in the layout.
	ConditionReady = "Ready"
	// ConditionDrainPrepared reports whether the node can be deleted without losing data.
	ConditionDrainPrepared = "DrainPrepared"
	// ConditionCycling is True while the node is being replaced. It is absent unless a cycle was requested.
	ConditionCycling = "Cycling"
	// ConditionSuspended is True while maintenance mode suspends changes to the node. It is absent otherwise.
	ConditionSuspended = "Suspended"
	// ConditionOutOfService reports whether a pool member has stopped, so that its disks can be serviced. It is absent
	// unless the GarageCluster's annotation node-local-out-of-service names the member.
	ConditionOutOfService = "OutOfService"
)

// Reasons for the OutOfService condition.
const (
	// ReasonStopped (True) means that no Pod uses the member's disks.
	ReasonStopped = "Stopped"
	// ReasonStopPending (False) means that a Pod can still use the member's disks.
	ReasonStopPending = "StopPending"
)

// Reasons for the Suspended condition.
const (
	// ReasonMaintenanceSuspended (True) means that spec.maintenance.suspended is set on the GarageNode.
	ReasonMaintenanceSuspended = "MaintenanceSuspended"
	// ReasonClusterMaintenanceSuspended (True) means that spec.maintenance.suspended is set on the GarageCluster.
	ReasonClusterMaintenanceSuspended = "ClusterMaintenanceSuspended"
)

// Reasons for the Ready condition.
const (
	// ReasonReconcileFailed (False) means that the last reconcile returned an error.
	ReasonReconcileFailed = "ReconcileFailed"
	// ReasonDiskFull (False) means that the node cannot write, because a volume has no free space.
	ReasonDiskFull = "DiskFull"
	// ReasonNodeDisconnected (False) means that the other nodes cannot reach this node.
	ReasonNodeDisconnected = "NodeDisconnected"
	// ReasonNotInLayout (False) means that the node has no role in the applied layout.
	ReasonNotInLayout = "NotInLayout"
	// ReasonNodeReady (True) means that the node is connected and has a role in the applied layout.
	ReasonNodeReady = "NodeReady"
)

// Reasons for the DrainPrepared condition.
const (
	// ReasonPreparedNotInLayout (True) means that the node never had a layout role, so it needs no drain.
	ReasonPreparedNotInLayout = "PreparedNotInLayout"
	// ReasonPreparationBlocked (False) means that a precondition of the drain is not met.
	ReasonPreparationBlocked = "PreparationBlocked"
	// ReasonPreparedForDeletion (True) means that the node's data is verified to be on the remaining nodes.
	ReasonPreparedForDeletion = "PreparedForDeletion"
	// ReasonPreparing (False) means that the drain is in progress.
	ReasonPreparing = "Preparing"
	// ReasonReplacingLostNode (False) means that the node is lost and its replicas are not restored yet.
	ReasonReplacingLostNode = "ReplacingLostNode"
	// ReasonWaitingForReplacement (False) means that the node is lost and can be deleted to make room for a new one.
	ReasonWaitingForReplacement = "WaitingForReplacement"
)

// Reasons for the Cycling condition.
const (
	// ReasonCycleBlocked (False) means that the node cannot be cycled, or not yet.
	ReasonCycleBlocked = "CycleBlocked"
	// ReasonCancelling (False) means that the request was withdrawn and the replacement is being removed.
	ReasonCancelling = "Cancelling"
	// ReasonSiblingProvisioning (True) means that the replacement has not joined the layout yet.
	ReasonSiblingProvisioning = "SiblingProvisioning"
	// ReasonSiblingSyncing (True) means that the layout with the replacement has not settled yet.
	ReasonSiblingSyncing = "SiblingSyncing"
	// ReasonDraining (True) means that the node is being drained before its deletion.
	ReasonDraining = "Draining"
)
