package v1beta1

const (
	// Finalizer delays the deletion of a resource until its deletion policy has run. Retain does not need it.
	Finalizer = "jetstream.nats.mikluko.io/finalizer"
	// AnnotationRecreate accepts the loss of a stream and requests an empty one. Its value is a time that the
	// condition's message names, so that it cannot apply to a later loss. The controller removes it.
	AnnotationRecreate = "jetstream.nats.mikluko.io/recreate"
	// AnnotationDiscardMessages lets the controller delete or recreate a consumer although its Interest stream then drops
	// unprocessed messages. Its value must equal status.server.created, so that it cannot apply to a later consumer.
	AnnotationDiscardMessages = "jetstream.nats.mikluko.io/discard-messages"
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
	ConditionHolding            = "Holding"
	ConditionOverlapping        = "Overlapping"
	ConditionProgressing        = "Progressing"
)

// Reasons of the Ready condition.
const (
	ReasonSynced                = "Synced"
	ReasonTerminal              = "Terminal"
	ReasonReferenceNotPermitted = "ReferenceNotPermitted"
	ReasonStreamNotFound        = "StreamNotFound"
	ReasonStreamNotReady        = "StreamNotReady"
	ReasonConnectionNotFound    = "ConnectionNotFound"
	ReasonConnectionFailed      = "ConnectionFailed"
	ReasonDataLossSuspected     = "DataLossSuspected"
	ReasonWouldDiscard          = "WouldDiscard"
	ReasonDisplaced             = "Displaced"
	ReasonConflict              = "Conflict"
	ReasonUnsupportedByServer   = "UnsupportedByServer"
	ReasonNoLeader              = "NoLeader"
	ReasonOriginConnecting      = "OriginConnecting"
	ReasonOriginUnreachable     = "OriginUnreachable"
	ReasonNotFound              = "NotFound"
	ReasonReconfiguring         = "Reconfiguring"
	ReasonSyncFailed            = "SyncFailed"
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
	ReasonOwnedByOther   = "OwnedByOther"
	ReasonNotABucket     = "NotABucket"
	ReasonExistsUnowned  = "ExistsUnowned"
	ReasonSpecDiffers    = "SpecDiffers"
	ReasonImmutableField = "ImmutableField"
	ReasonRejected       = "Rejected"
)

// Reasons of the Adopted and ReferencesResolved conditions.
const (
	ReasonFoundUnowned = "FoundUnowned"
	ReasonNoGrant      = "NoGrant"
)

// Reasons of a balancer's Ready condition. Evacuations also use the last two.
const (
	ReasonBalancing         = "Balancing"
	ReasonInvalidPool       = "InvalidPool"
	ReasonNotClustered      = "NotClustered"
	ReasonDuplicateBalancer = "DuplicateBalancer"
	ReasonMoveRefused       = "MoveRefused"
	ReasonPassFailed        = "PassFailed"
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
	ReasonEvacuated          = "Evacuated"
	ReasonServersDown        = "ServersDown"
	ReasonSourceUnverified   = "SourceUnverified"
	ReasonTargetTagsInSource = "TargetTagsInSource"
	ReasonPinnedObjects      = "PinnedObjects"
	ReasonAwaitingOwners     = "AwaitingOwners"
	ReasonNothingMovable     = "NothingMovable"
)

// ConditionQuorumAtRisk is true on a NatsClusterEvacuation if the meta group would lose its quorum without the source.
const ConditionQuorumAtRisk = "QuorumAtRisk"

// Reasons of the QuorumAtRisk condition.
const (
	ReasonSourceNeededForQuorum = "SourceNeededForQuorum"
	ReasonMajorityRemains       = "MajorityRemains"
)
