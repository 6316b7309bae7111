package v1beta1

// Condition types of a GarageNode.
const (
	// ConditionReady reports whether the node has a known ID, is connected and has a role in the layout.
	ConditionReady = "Ready"
	// ConditionDrainPrepared reports whether the node can be deleted without losing data.
	ConditionDrainPrepared = "DrainPrepared"
	// ConditionSuspended is True while maintenance mode suspends changes to the node. It is absent otherwise.
	ConditionSuspended = "Suspended"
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
	// ReasonNodeDisconnected (False) means that the other nodes cannot reach this node.
	ReasonNodeDisconnected = "NodeDisconnected"
	// ReasonNotInLayout (False) means that the node has no role in the applied layout.
	ReasonNotInLayout = "NotInLayout"
	// ReasonDiskFull (False) means that the node cannot write, because a volume has no free space.
	ReasonDiskFull = "DiskFull"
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
)
