package v1beta1

const (
	// Finalizer delays the deletion of a resource until its deletion policy has run. Retain does not need it.
	Finalizer = "jetstream.nats.mikluko.io/finalizer"
	// AnnotationDeletionPending is the UID of a resource whose deletion can be cancelled by applying its manifest.
	AnnotationDeletionPending = "jetstream.nats.mikluko.io/deletion-pending"
	// AnnotationAcceptStreamLoss accepts the loss of a stream and requests an empty one. The controller removes it.
	//   - On: NatsStream, NatsKeyValue, NatsObjectStore
	//   - Value: The time in the condition's message, so that it cannot apply to a later loss
	AnnotationAcceptStreamLoss = "jetstream.nats.mikluko.io/accept-stream-loss"
	// AnnotationAcceptMessageLoss lets the controller delete or recreate a consumer whose Interest stream then drops
	// messages.
	//   - On: NatsConsumer
	//   - Value: The value that the status gives
	AnnotationAcceptMessageLoss = "jetstream.nats.mikluko.io/accept-message-loss"
	// AnnotationAcceptMirrorLag lets the controller promote a mirror that is behind or cannot reach its origin. The
	// stream never receives the missing messages.
	//   - On: NatsStream, NatsKeyValue
	//   - Value: The value that the status gives, or in the same edit the name of an unreachable or external origin
	AnnotationAcceptMirrorLag = "jetstream.nats.mikluko.io/accept-mirror-lag"
	// AnnotationAcceptLaggingReplicas applies an edit of what a stream keeps, or adds a consumer to an Interest stream,
	// without waiting for a replica that is behind. That replica can delete messages under the old settings.
	//   - On: NatsStream, NatsKeyValue, NatsObjectStore, NatsConsumer
	//   - Value: The value that the status gives, which applies to one edit
	AnnotationAcceptLaggingReplicas = "jetstream.nats.mikluko.io/accept-lagging-replicas"
	// AnnotationReleased lists the streams and consumers that no resource may create, mark, change or delete through a
	// NatsConnection. `kubectl holdfast release` sets it, and also removes their markers.
	//   - On: NatsConnection
	//   - Value: Names on the server, as `STREAM` or `STREAM/CONSUMER`, separated by spaces
	//   - Cancel: Remove the name
	AnnotationReleased = "jetstream.nats.mikluko.io/released"
	// AnnotationHadMessages is set by the controller, to status.server.created, once a stream has stored a message. It
	// keeps loss detection working after a restore that drops the status.
	AnnotationHadMessages = "jetstream.nats.mikluko.io/had-messages"
	// MetadataOwner is the metadata key on the server object that contains the UID of the owning resource.
	MetadataOwner = "jetstream.nats.mikluko.io/owner"
	// MetadataOrigin is the metadata key on the server object that contains its Origin.
	MetadataOrigin = "jetstream.nats.mikluko.io/origin"
	// MetadataIdentity is the metadata key on the server object that contains the owner ID and the kind, namespace and
	// name of the owning resource.
	MetadataIdentity = "jetstream.nats.mikluko.io/identity"
	// MetadataFields is the metadata key on the server object that lists the fields that the resource has set.
	MetadataFields = "jetstream.nats.mikluko.io/fields"
	// MetadataCluster is the metadata key on the server object that identifies the owner's Kubernetes cluster.
	MetadataCluster = "jetstream.nats.mikluko.io/kubernetes-cluster"
	// MetadataReclaimed is the metadata key on the server object that is set if an earlier resource with the same
	// identity owned it.
	MetadataReclaimed = "jetstream.nats.mikluko.io/reclaimed"
)

// Condition types. docs/troubleshooting/jetstream.md explains them and their reasons.
const (
	ConditionReady              = "Ready"
	ConditionSynced             = "Synced"
	ConditionTerminal           = "Terminal"
	ConditionStalled            = "Stalled"
	ConditionAdopted            = "Adopted"
	ConditionDisplaced          = "Displaced"
	ConditionReferencesResolved = "ReferencesResolved"
	ConditionQuotaAvailable     = "QuotaAvailable"
	ConditionFailing            = "Failing"
	ConditionHolding            = "Holding"
	ConditionOverlapping        = "Overlapping"
	ConditionProgressing        = "Progressing"
)

// ReasonNoGrant is the reason of the ReferencesResolved condition.
const ReasonNoGrant = "NoGrant"

// Reasons of the Ready condition.
const (
	ReasonSynced   = "Synced"
	ReasonTerminal = "Terminal"
	// ReasonReferenceNotPermitted means that no NatsReferenceGrant permits a reference to another namespace.
	ReasonReferenceNotPermitted = "ReferenceNotPermitted"
	ReasonStreamNotFound        = "StreamNotFound"
	// ReasonStreamNotReady means that the referenced NatsStream is not Ready.
	ReasonStreamNotReady     = "StreamNotReady"
	ReasonConnectionNotFound = "ConnectionNotFound"
	// ReasonConnectionFailed means that the controller cannot connect with the NatsConnection's current settings.
	ReasonConnectionFailed = "ConnectionFailed"
	// ReasonDataLossSuspected means that a stream that had messages is gone, was replaced or has started over.
	ReasonDataLossSuspected = "DataLossSuspected"
	// ReasonWouldDiscard means that the change would discard data without consent.
	ReasonWouldDiscard = "WouldDiscard"
	// ReasonReplicaBehind means that a change of what a stream keeps waits for a replica that is down or catching up.
	ReasonReplicaBehind = "ReplicaBehind"
	// ReasonReleased means that the server object was handed back to its application. See AnnotationReleased.
	ReasonReleased = "Released"
	// ReasonDisplaced means that a copy of the resource in another Kubernetes cluster now owns the object.
	ReasonDisplaced = "Displaced"
	// ReasonConflict means that the configuration conflicts with another stream, a consumer or a limit.
	ReasonConflict = "Conflict"
	// ReasonUnsupportedByServer means that the spec needs a newer nats-server.
	ReasonUnsupportedByServer = "UnsupportedByServer"
	ReasonNoLeader            = "NoLeader"
	ReasonOriginConnecting    = "OriginConnecting"
	ReasonOriginUnreachable   = "OriginUnreachable"
	// ReasonPositionInvalid means that a consumer's leader has acknowledged more than it has delivered.
	ReasonPositionInvalid = "PositionInvalid"
	// ReasonDeadLettersUnavailable means that the consumer works, but its list of dead letters cannot be set up.
	ReasonDeadLettersUnavailable = "DeadLettersUnavailable"
	// ReasonNotFound means that the object to adopt does not exist on the servers.
	ReasonNotFound      = "NotFound"
	ReasonReconfiguring = "Reconfiguring"
	ReasonRestoring     = "Restoring"
	// ReasonReconcileFailed means that a request to the servers failed or was not answered. Balancers and evacuations
	// also use it.
	ReasonReconcileFailed = "ReconcileFailed"
)

// Reasons of the Synced condition while the resource is Ready.
const (
	ReasonMatchesSpec    = "MatchesSpec"
	ReasonValuesKept     = "ValuesKept"
	ReasonDriftCorrected = "DriftCorrected"
	ReasonMoving         = "Moving"
)

// Reasons of the Terminal condition.
const (
	// ReasonOwnedByOther means that another resource manages the object.
	ReasonOwnedByOther = "OwnedByOther"
	// ReasonNotABucket means that a stream that is not a bucket has the name of the bucket's stream.
	ReasonNotABucket = "NotABucket"
	// ReasonExistsUnowned means that the object exists, and the adoption policy does not permit taking it.
	ReasonExistsUnowned = "ExistsUnowned"
	// ReasonSpecDiffers means that the object to adopt does not match the spec.
	ReasonSpecDiffers = "SpecDiffers"
	// ReasonImmutableField means that the spec changes a setting that the servers cannot change.
	ReasonImmutableField = "ImmutableField"
	// ReasonRejected means that the servers or the controller refuse the configuration.
	ReasonRejected = "Rejected"
)

// Reasons of the QuotaAvailable condition, which covers the limits of a stream and the storage of its account.
const (
	ReasonQuotaReached       = "QuotaReached"
	ReasonQuotaNearlyReached = "QuotaNearlyReached"
	ReasonWithinQuota        = "WithinQuota"
)

// Reasons of a consumer's Failing condition, which describes its application and does not affect Ready.
const (
	// ReasonMessagesGivenUp means that the server has stopped delivering messages that were not processed.
	ReasonMessagesGivenUp = "MessagesGivenUp"
	// ReasonNotAdvancing means that the consumer has a backlog, and acknowledges nothing.
	ReasonNotAdvancing = "NotAdvancing"
	// ReasonNoRecentFailure means that an earlier failure has ended.
	ReasonNoRecentFailure = "NoRecentFailure"
)

// ReasonFoundUnowned is a reason of the Adopted condition.
const ReasonFoundUnowned = "FoundUnowned"

// Reasons of a balancer's Ready condition. Evacuations also use the last one.
const (
	ReasonBalancing = "Balancing"
	// ReasonInvalidSpec means that the spec has an error that the schema cannot detect.
	ReasonInvalidSpec = "InvalidSpec"
	// ReasonNotClustered means that the servers do not run JetStream as a cluster.
	ReasonNotClustered = "NotClustered"
	// ReasonDuplicateBalancer means that another balancer already covers the same streams.
	ReasonDuplicateBalancer = "DuplicateBalancer"
	ReasonMoveRefused       = "MoveRefused"
)

// Reasons of the Holding condition. Evacuations also use DryRun.
const (
	ReasonMovePending              = "MovePending"
	ReasonUnsettled                = "Unsettled"
	ReasonDryRun                   = "DryRun"
	ReasonYieldingToSystemBalancer = "YieldingToSystemBalancer"
	ReasonMoveLeaseHeld            = "MoveLeaseHeld"
	ReasonSettled                  = "Settled"
)

// Reasons of the Overlapping condition.
const (
	ReasonStreamsInSeveralPools = "StreamsInSeveralPools"
	ReasonPoolsDisjoint         = "PoolsDisjoint"
)

// Reasons of an evacuation's Ready and Progressing conditions.
const (
	ReasonEvacuated = "Evacuated"
	// ReasonSourceRemoved means that the source left the meta group before the evacuation had seen it empty.
	ReasonSourceRemoved      = "SourceRemoved"
	ReasonServersDown        = "ServersDown"
	ReasonSourceUnverified   = "SourceUnverified"
	ReasonTargetTagsInSource = "TargetTagsInSource"
	ReasonPinnedObjects      = "PinnedObjects"
	ReasonAwaitingOwners     = "AwaitingOwners"
	ReasonStreamDamaged      = "StreamDamaged"
	ReasonNothingMovable     = "NothingMovable"
)

// ConditionQuorumAtRisk is true on a NatsClusterEvacuation if the meta group would lose its quorum without the source.
const ConditionQuorumAtRisk = "QuorumAtRisk"

// Reasons of the QuorumAtRisk condition.
const (
	ReasonSourceNeededForQuorum = "SourceNeededForQuorum"
	ReasonMajorityRemains       = "MajorityRemains"
)
