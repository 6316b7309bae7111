package v1beta1

// Condition types of a NatsCluster.
const (
	// ConditionReady reports whether a majority of the servers is ready and has a quorum.
	ConditionReady = "Ready"
	// ConditionSettled reports whether every Raft group has a leader and every member is online and current.
	ConditionSettled = "Settled"
	// ConditionReplicasAgree reports whether the replicas of each stream store the same messages, judging by their counts.
	ConditionReplicasAgree = "ReplicasAgree"
	// ConditionProgressing reports the change in progress, or why a change is blocked.
	ConditionProgressing = "Progressing"
	// ConditionReconciling repeats Progressing for kstatus while a change is pending. It is absent otherwise.
	ConditionReconciling = "Reconciling"
	// ConditionStalled replaces Reconciling if the controller refuses the change.
	ConditionStalled = "Stalled"
	// ConditionStoragePressure warns that JetStream storage is full or at risk. It is absent otherwise.
	ConditionStoragePressure = "StoragePressure"
	// ConditionReplicasColocated warns that replicas of the same data can be on one Kubernetes Node. It is absent
	// otherwise.
	ConditionReplicasColocated = "ReplicasColocated"
	// ConditionZoneRedundant reports whether every stream would survive the loss of a zone. It needs spec.zones.
	ConditionZoneRedundant = "ZoneRedundant"
	// ConditionGatewaysConnected reports whether every remote member of the supercluster is connected.
	ConditionGatewaysConnected = "GatewaysConnected"
	// ConditionLeafnodesConnected reports whether every server is connected to every leaf remote.
	ConditionLeafnodesConnected = "LeafnodesConnected"
	// ConditionMonitoringReady reports whether the requested PodMonitor exists, and warns of an overloaded exporter.
	ConditionMonitoringReady = "MonitoringReady"
	// ConditionCARotation reports that the servers are moving to a new route or gateway CA. It is absent otherwise.
	ConditionCARotation = "CARotation"
	// ConditionSettingsIgnored names the settings that have no effect. It is absent if there are none.
	ConditionSettingsIgnored = "SettingsIgnored"
	// ConditionAccessRestricted describes what the NetworkPolicy means for clients. It is information, and no problem.
	// It is absent if neither of its reasons applies.
	ConditionAccessRestricted = "AccessRestricted"
	// ConditionEphemeralStorage warns that JetStream runs on emptyDirs although the spec does not ask for them. It is
	// absent otherwise.
	ConditionEphemeralStorage = "EphemeralStorage"
	// ConditionSuspended is True while spec.maintenance.suspended is. It is absent otherwise.
	ConditionSuspended = "Suspended"
	// ConditionDeleting explains why deletion of the NatsCluster is blocked. It is absent otherwise.
	ConditionDeleting = "Deleting"
)

// Reasons for the Ready condition.
const (
	// ReasonAllServersReady (True) means that every server is ready.
	ReasonAllServersReady = "AllServersReady"
	// ReasonQuorumAvailable (True) means that more than half of the servers are ready.
	ReasonQuorumAvailable = "QuorumAvailable"
	// ReasonQuorumUnavailable (False) means that half of the servers or fewer are ready, or that the meta group has had
	// no leader for 30 seconds. Without JetStream, the latter means that no server has had routes to a majority.
	ReasonQuorumUnavailable = "QuorumUnavailable"
	// ReasonReconcileFailed (False) means that the API server rejected a write, or that a required object name is in
	// use by another owner. Progressing also uses it.
	ReasonReconcileFailed = "ReconcileFailed"
)

// Reasons for the ReplicasAgree condition.
const (
	// ReasonCountsMatch (True) means that no unexplained difference has lasted.
	ReasonCountsMatch = "CountsMatch"
	// ReasonNotCompared (Unknown) means that some replicas are unavailable, or that a difference is not confirmed yet.
	ReasonNotCompared = "NotCompared"
	// ReasonDamageSuspected (Unknown) means that replicas differ without an explanation, and without proof of damage.
	ReasonDamageSuspected = "DamageSuspected"
	// ReasonMessagesMissing (False) means that the intact replicas have every message of the damaged ones.
	ReasonMessagesMissing = "MessagesMissing"
	// ReasonMessagesLost (False) means that the replicas agree again, because the last good one was lost.
	ReasonMessagesLost = "MessagesLost"
	// ReasonFilesDamaged (False) means that a scan found damage, and no other replica is known to have every message.
	ReasonFilesDamaged = "FilesDamaged"
	// ReasonReplicasDiffer (False) means that the counts differ, but do not prove which replica is right.
	ReasonReplicasDiffer = "ReplicasDiffer"
	// ReasonPurgeMissed is the reason of a suspected stream whose replica has purged messages again after a crash.
	ReasonPurgeMissed = "PurgeMissed"
	// ReasonReplicasDiverged (False) means that a replica does not follow the others, and may have other messages.
	ReasonReplicasDiverged = "ReplicasDiverged"
	// ReasonRaftStateCorrupt (False) means that a server cannot load the Raft state of a group, or has an impossible
	// position for a consumer.
	ReasonRaftStateCorrupt = "RaftStateCorrupt"
	// ReasonConsumerAhead (False) means that a consumer's position is beyond the end of its stream.
	ReasonConsumerAhead = "ConsumerAhead"
)

// Reasons for the Settled condition, worst first.
const (
	// ReasonObservationFailed (Unknown) means that no server responded.
	ReasonObservationFailed = "ObservationFailed"
	// ReasonWriteFailed (False) means that a server cannot write to its storage.
	ReasonWriteFailed = "WriteFailed"
	// ReasonServersSilent (False) means that at least one server did not respond, or did not complete its health check.
	ReasonServersSilent = "ServersSilent"
	// ReasonGroupsLeaderless (False) means that a Raft group has no leader.
	ReasonGroupsLeaderless = "GroupsLeaderless"
	// ReasonMembersOffline (False) means that a member of a Raft group is offline, or without JetStream a server has no
	// route to another.
	ReasonMembersOffline = "MembersOffline"
	// ReasonGroupsCatchingUp (False) means that a member of a Raft group is not current.
	ReasonGroupsCatchingUp = "GroupsCatchingUp"
	// ReasonAllGroupsCurrent (True) means that every Raft group has a leader and all members are current.
	ReasonAllGroupsCurrent = "AllGroupsCurrent"
)

// Reasons for the Progressing condition, in order of precedence. ReconcileFailed precedes all of them, and
// ObservationFailed precedes the certificate reasons.
const (
	// ReasonMaintenanceSuspended (False) means that spec.maintenance.suspended is true. Suspended also uses it.
	ReasonMaintenanceSuspended = "MaintenanceSuspended"
	// ReasonReferenceNotPermitted (False) means that no NatsReferenceGrant allows a cross-namespace reference.
	ReasonReferenceNotPermitted = "ReferenceNotPermitted"
	// ReasonReferenceNotFound (False) means that an object that spec.auth or spec.leafRemotes names does not exist.
	ReasonReferenceNotFound = "ReferenceNotFound"
	// ReasonReferenceNotReady (False) means that such an object cannot be read, or lacks a JWT or a Secret.
	ReasonReferenceNotReady = "ReferenceNotReady"
	// ReasonInvalidReference (False) means that such an object has a JWT, URL or Secret that nats-server cannot use.
	ReasonInvalidReference = "InvalidReference"
	// ReasonGatewayWithoutTLS (False) means that spec.gateway has no tls. Ready also uses it.
	ReasonGatewayWithoutTLS = "GatewayWithoutTLS"
	// ReasonSecretNotReady (False) means that a Secret key named by spec.extraConfig, spec.staticAuth or
	// spec.jetstream.encryption is missing or invalid.
	ReasonSecretNotReady = "SecretNotReady"
	// ReasonAccountInUse (False) means that a change would or may take JetStream from an account that has streams, or
	// would lock all users out of an account.
	ReasonAccountInUse = "AccountInUse"
	// ReasonAccountsNotLoaded (False) means that a server refused to reload spec.staticAuth.
	ReasonAccountsNotLoaded = "AccountsNotLoaded"
	// ReasonEncryptionKeyChanged (False) means that a new or removed encryption key would lose stored data.
	ReasonEncryptionKeyChanged = "EncryptionKeyChanged"
	// ReasonOwnMetaGroup (False) means that joining a supercluster could delete existing streams.
	ReasonOwnMetaGroup = "OwnMetaGroup"
	// ReasonInvalidSpec (False) means that the controller cannot apply the spec as written.
	ReasonInvalidSpec = "InvalidSpec"
	// ReasonScaleDownBlocked (False) means that servers beyond spec.replicas cannot be removed safely.
	ReasonScaleDownBlocked = "ScaleDownBlocked"
	// ReasonReplacementBlocked (False) means that a server needs a new volume but cannot be replaced safely.
	ReasonReplacementBlocked = "ReplacementBlocked"
	// ReasonLimitBelowUsage (False) means that a lowered JetStream limit is less than a server uses or has reserved.
	ReasonLimitBelowUsage = "LimitBelowUsage"
	// ReasonCertificateNotReady (True) means that a listener other than the gateway has no usable certificate yet.
	ReasonCertificateNotReady = "CertificateNotReady"
	// ReasonGatewayCertificateNotReady (True) means that spec.gateway.tls has no usable certificate yet.
	ReasonGatewayCertificateNotReady = "GatewayCertificateNotReady"
	// ReasonWaitingForMembers (True) means that only one server runs until it has joined the supercluster.
	ReasonWaitingForMembers = "WaitingForMembers"
	// ReasonTakingOver (True) means that a takeover from the Helm chart has not finished.
	ReasonTakingOver = "TakingOver"
	// ReasonClaimTerminating (True) means that a server cannot be created until its previous PVC is deleted.
	ReasonClaimTerminating = "ClaimTerminating"
	// ReasonCreating (True) means that servers are being created.
	ReasonCreating = "Creating"
	// ReasonRolloutPaused (True) means that spec.rollout.paused blocks the next restart.
	ReasonRolloutPaused = "RolloutPaused"
	// ReasonGateBlocked (True) means that a safety gate has blocked the next restart for at least ten minutes.
	ReasonGateBlocked = "GateBlocked"
	// ReasonScalingDown (True) means that servers beyond spec.replicas are being removed.
	ReasonScalingDown = "ScalingDown"
	// ReasonReplacingServer (True) means that a server is being recreated with a new volume.
	ReasonReplacingServer = "ReplacingServer"
	// ReasonRollingRestart (True) means that servers are being restarted one at a time.
	ReasonRollingRestart = "RollingRestart"
	// ReasonReloadPending (True) means that some servers have not reloaded the new configuration yet.
	ReasonReloadPending = "ReloadPending"
	// ReasonWaitingForPVCs (False) means that a stopped server's PVC was deleted, and no new one is adopted yet.
	ReasonWaitingForPVCs = "WaitingForPVCs"
	// ReasonExpansionBlocked (False) means that Kubernetes or the storage driver refuses to expand a PVC.
	ReasonExpansionBlocked = "ExpansionBlocked"
	// ReasonExpandingVolumes (True) means that some PVCs do not have the requested capacity yet.
	ReasonExpandingVolumes = "ExpandingVolumes"
	// ReasonUpToDate (False) means that the servers match the spec.
	ReasonUpToDate = "UpToDate"
)

// Reasons for the StoragePressure condition. WriteFailed (True) precedes them. ObservationFailed (Unknown) means that a
// responding server did not report whether it can write.
const (
	// ReasonFull (True) means that a server has reached maxFileStore or maxMemoryStore, and refuses writes.
	ReasonFull = "Full"
	// ReasonAlmostFull (True) means that a server is close to a JetStream limit or to the size of its volume.
	ReasonAlmostFull = "AlmostFull"
	// ReasonLimitExceedsCapacity (True) means that a JetStream limit is more than the Pod's volume or memory can hold.
	ReasonLimitExceedsCapacity = "LimitExceedsCapacity"
	// ReasonAccountAlmostFull (True) means that an account of spec.staticAuth is at or near its storage limit.
	ReasonAccountAlmostFull = "AccountAlmostFull"
	// ReasonConsumerLimitNear (True) means that a stream is at or near the servers' default limit of consumers.
	ReasonConsumerLimitNear = "ConsumerLimitNear"
)

// Reasons for the Deleting condition. ObservationFailed (True) is also used, when the controller cannot check for
// streams.
const (
	// ReasonJetStreamDataRemains (True) means that deletion is blocked because streams still exist.
	ReasonJetStreamDataRemains = "JetStreamDataRemains"
	// ReasonNeededForQuorum (True) means that the rest of the supercluster would lose its JetStream quorum.
	ReasonNeededForQuorum = "NeededForQuorum"
)

// Reasons for the GatewaysConnected condition.
const (
	// ReasonAllMembersReachable (True) means that every responding server is connected to every member.
	ReasonAllMembersReachable = "AllMembersReachable"
	// ReasonMembersUnreachable (False) means that a server has no connection to a member.
	ReasonMembersUnreachable = "MembersUnreachable"
)

// Reasons for the LeafnodesConnected condition.
const (
	// ReasonAllRemotesConnected (True) means that every server is connected to every remote.
	ReasonAllRemotesConnected = "AllRemotesConnected"
	// ReasonRemotesDisconnected (False) means that a connection is missing.
	ReasonRemotesDisconnected = "RemotesDisconnected"
)

// Reasons for the MonitoringReady condition.
const (
	// ReasonPodMonitorApplied (True) means that the PodMonitor is up to date.
	ReasonPodMonitorApplied = "PodMonitorApplied"
	// ReasonPodMonitorUnavailable (False) means that the PodMonitor CRD is not installed.
	ReasonPodMonitorUnavailable = "PodMonitorUnavailable"
	// ReasonExporterTooSmall (False) means that a server's streams and consumers are outgrowing its exporter's limits.
	ReasonExporterTooSmall = "ExporterTooSmall"
)

// Reasons for the CARotation condition.
const (
	// ReasonTrustingNewCA (True) means that the servers keep their route certificate until all of them trust the new CA.
	ReasonTrustingNewCA = "TrustingNewCA"
	// ReasonRetiringOldCA (True) means that the servers trust the old route CA until none of them uses its certificate.
	ReasonRetiringOldCA = "RetiringOldCA"
	// ReasonAwaitingConfirmation (True) means that the user must confirm the state of the other supercluster members.
	ReasonAwaitingConfirmation = "AwaitingConfirmation"
)

// Reasons for the ZoneRedundant condition.
const (
	// ReasonSpreadOverZones (True) means that every stream keeps its quorum without any one zone.
	ReasonSpreadOverZones = "SpreadOverZones"
	// ReasonQuorumNeedsZone (False) means that the loss of one zone would stop a stream or the meta group.
	ReasonQuorumNeedsZone = "QuorumNeedsZone"
	// ReasonZoneUnknown (Unknown) means that the zone or the streams of a server are unknown. Ready also uses it.
	ReasonZoneUnknown = "ZoneUnknown"
)

// ReasonNoEffect is the reason of the SettingsIgnored condition.
const ReasonNoEffect = "NoEffect"

// Reasons for the AccessRestricted condition, which is always True.
const (
	// ReasonOtherNetworkPolicy means that a listener without peers in the spec is not opened, because another policy
	// isolates the servers.
	ReasonOtherNetworkPolicy = "OtherNetworkPolicy"
	// ReasonNoLogins means that only the network restricts the clients, which does not separate tenants.
	ReasonNoLogins = "NoLogins"
)

// ReasonEmptyDirsKept is the reason of the EphemeralStorage condition.
const ReasonEmptyDirsKept = "EmptyDirsKept"

// ReasonSharedNode is the reason of the ReplicasColocated condition.
const ReasonSharedNode = "SharedNode"
