package v1beta1

// Condition types.
const (
	// ConditionReady is True when the current spec is signed.
	ConditionReady = "Ready"
	// ConditionStalled is True, with the reason of Ready, while the user has to act.
	ConditionStalled = "Stalled"
	// ConditionReferencesResolved is False when a reference is denied or its target is missing.
	ConditionReferencesResolved = "ReferencesResolved"
	// ConditionConnected is True when a NatsOperator's system connection reaches the servers that have its accounts.
	ConditionConnected = "Connected"
	// ConditionDistributed is True when every known server has the current account JWT.
	ConditionDistributed = "Distributed"
	// ConditionRetiringKeysInUse is True while a managed JWT depends on a retiring key.
	ConditionRetiringKeysInUse = "RetiringKeysInUse"
	// ConditionRevocationsUnrecovered is True while a signed JWT has not been compared with the servers' JWTs.
	ConditionRevocationsUnrecovered = "RevocationsUnrecovered"
	// ConditionHistoryLost is True if credentials may be valid that the controller has no record of.
	ConditionHistoryLost = "HistoryLost"
	// ConditionOrphanedKeys is True while recorded users or accounts wait for their objects to be restored.
	ConditionOrphanedKeys = "OrphanedKeys"
	// ConditionCalloutEncrypted is False while an auth callout's requests expose the clients' credentials.
	ConditionCalloutEncrypted = "CalloutEncrypted"
	// ConditionQuotaAvailable is False while an account is at or near a limit of its storage, streams or connections.
	ConditionQuotaAvailable = "QuotaAvailable"
)

// Reasons of QuotaAvailable.
const (
	// ReasonQuotaReached means that the servers refuse what needs more of a limit.
	ReasonQuotaReached = "QuotaReached"
	// ReasonQuotaNearlyReached means that the account has reached 90% of a limit, and still uses 80%.
	ReasonQuotaNearlyReached = "QuotaNearlyReached"
	// ReasonWithinQuota means that no limit is near.
	ReasonWithinQuota = "WithinQuota"
)

// Reasons of Ready.
const (
	// ReasonSigned means that the JWT matches the spec.
	ReasonSigned = "Signed"
	// ReasonDistributed means that the JWT matches the spec and every server has it.
	ReasonDistributed = "Distributed"
	// ReasonMirrored means that a trust object contains the current JWTs.
	ReasonMirrored = "Mirrored"
	// ReasonPending means that a JWT has not been signed yet.
	ReasonPending = "Pending"
	// ReasonKeysPending means that a required seed is not available.
	ReasonKeysPending = "KeysPending"
	// ReasonInvalidKeys means that a key is malformed, has the wrong type or would change the identity.
	ReasonInvalidKeys = "InvalidKeys"
	// ReasonInvalidJWT means that a supplied JWT, or the claims built from the spec, are invalid.
	ReasonInvalidJWT = "InvalidJWT"
	// ReasonSeedLost means that the Secret of a generated identity or signing key is missing.
	ReasonSeedLost = "SeedLost"
	// ReasonSecretConflict means that a Secret exists but belongs to something else.
	ReasonSecretConflict = "SecretConflict"
	// ReasonPublicKeyInUse means that another object has the same key.
	ReasonPublicKeyInUse = "PublicKeyInUse"
	// ReasonDisplaced means that a copy of the account, or another installation, has it on the servers.
	ReasonDisplaced = "Displaced"
	// ReasonGrantLimitExceeded means that the spec asks for more than a NatsReferenceGrant allows.
	ReasonGrantLimitExceeded = "GrantLimitExceeded"
	// ReasonRevocationShareUsed means that a namespace has used up its share of the account's revocation list.
	ReasonRevocationShareUsed = "RevocationShareUsed"
	// ReasonTooManyAccounts means that a namespace has used up its share of the NatsOperator's accounts.
	ReasonTooManyAccounts = "TooManyAccounts"
	// ReasonLimitsExceedServer means that a standalone server cannot reserve the account's JetStream storage limits.
	ReasonLimitsExceedServer = "LimitsExceedServer"
	// ReasonReferenceNotFound means that a referenced object does not exist.
	ReasonReferenceNotFound = "ReferenceNotFound"
	// ReasonReferenceNotPermitted means that no NatsReferenceGrant allows a reference.
	ReasonReferenceNotPermitted = "ReferenceNotPermitted"
	// ReasonOperatorMismatch means that the system account references a different NatsOperator.
	ReasonOperatorMismatch = "OperatorMismatch"
	// ReasonNotReferenced means that the NatsOperator references a different system account.
	ReasonNotReferenced = "NotReferenced"
	// ReasonAccountNotAdmitted means that the user's account may not reference its NatsOperator.
	ReasonAccountNotAdmitted = "AccountNotAdmitted"
	// ReasonRoleNotFound means that the user's account has no role with that name.
	ReasonRoleNotFound = "RoleNotFound"
	// ReasonRoleNotPermitted means that the account confines the user's namespace to other roles.
	ReasonRoleNotPermitted = "RoleNotPermitted"
	// ReasonImportsUnresolved means that the account was signed without some of its imports.
	ReasonImportsUnresolved = "ImportsUnresolved"
	// ReasonRecoveringRevocations means that the status lost its revocations and a server has not responded.
	ReasonRecoveringRevocations = "RecoveringRevocations"
	// ReasonTakeoverDropsClaims means that adoption would discard the claims in status.droppedClaims.
	ReasonTakeoverDropsClaims = "TakeoverDropsClaims"
	// ReasonJetStreamDataRemains means that streams block the deletion of an account or of its JetStream limits.
	ReasonJetStreamDataRemains = "JetStreamDataRemains"
	// ReasonObservationFailed means that a deletion is blocked because the account's streams cannot be listed.
	ReasonObservationFailed = "ObservationFailed"
	// ReasonRevoking means that the account JWT does not revoke a deleted user yet.
	ReasonRevoking = "Revoking"
	// ReasonDistributing means that a server does not have the revocation yet.
	ReasonDistributing = "Distributing"
	// ReasonKicking means that a deleted user may still have connections.
	ReasonKicking = "Kicking"
	// ReasonReconcileFailed means that a request failed and will be retried.
	ReasonReconcileFailed = "ReconcileFailed"
)

// Reasons of ReferencesResolved.
const (
	// ReasonResolved means that the referenced object exists and the reference is allowed.
	ReasonResolved = "Resolved"
	// ReasonAllImportsResolved means that the NatsOperator and every import are resolved.
	ReasonAllImportsResolved = "AllImportsResolved"
	// ReasonNoGrant means that no NatsReferenceGrant allows a reference.
	ReasonNoGrant = "NoGrant"
)

// Reasons of Connected, Distributed and RevocationsUnrecovered.
const (
	// ReasonConnected means that the system connection reaches servers that trust the NATS operator.
	ReasonConnected = "Connected"
	// ReasonSystemConnectionChanged means that the servers of an earlier system connection no longer get revocations.
	ReasonSystemConnectionChanged = "SystemConnectionChanged"
	// ReasonAllServersCurrent means that every known server has the JWT.
	ReasonAllServersCurrent = "AllServersCurrent"
	// ReasonServersBehind means that a server has not confirmed the JWT.
	ReasonServersBehind = "ServersBehind"
	// ReasonUnreachable means that servers cannot be queried.
	ReasonUnreachable = "Unreachable"
	// ReasonNoSystemConnection means that no connection to the NATS operator's servers is configured.
	ReasonNoSystemConnection = "NoSystemConnection"
	// ReasonUntrustedSigner means that a server has not confirmed that it trusts the NATS operator's signing key.
	ReasonUntrustedSigner = "UntrustedSigner"
	// ReasonUnobserved means that the JWT has not been compared with the servers yet.
	ReasonUnobserved = "Unobserved"
)

// Reasons of CalloutEncrypted.
const (
	// ReasonEncrypted means that the account JWT has an xkey.
	ReasonEncrypted = "Encrypted"
	// ReasonLoginsExposed means that other clients and the streams of the account can capture logins.
	ReasonLoginsExposed = "LoginsExposed"
)

// Reasons of RetiringKeysInUse.
const (
	// ReasonInUse means that removing the retiring keys would invalidate a managed JWT.
	ReasonInUse = "InUse"
	// ReasonNoneInUse means that no managed JWT depends on a retiring key.
	ReasonNoneInUse = "NoneInUse"
)

// Reasons of HistoryLost.
const (
	// ReasonRecordsMissing means that the keys were used before, and their records Secret was not restored.
	ReasonRecordsMissing = "RecordsMissing"
	// ReasonRecordsRestored means that the records are from a backup, and lack whatever happened after it.
	ReasonRecordsRestored = "RecordsRestored"
	// ReasonRecordsFull means that there are more keys than the records Secret can list.
	ReasonRecordsFull = "RecordsFull"
)

// ReasonAwaitingOwners is the reason of OrphanedKeys.
const ReasonAwaitingOwners = "AwaitingOwners"
