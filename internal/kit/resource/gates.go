package resource

import (
	"cmp"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// gateFor returns the gate that is closed while a resource reports the reason.
func gateFor(reason string, patience time.Duration) wait.Gate {
	return wait.Gate{Name: cmp.Or(gateNames[reason], reason), Patience: patience, Reason: reason}
}

// gateNames maps the reasons of Waiting and Stalled, which name a problem, to their gates, which name the awaited
// state. All controllers share it, so that one problem has one gate. make generate fails if a reason is missing.
var gateNames = map[string]string{
	"AccountNotAdmitted":    "AccountAdmitted",
	"AdoptionBlocked":       "AdoptionSafe",
	"BucketConflict":        "BucketAvailable",
	"BucketMissing":         "BucketFound",
	"BucketNotEmpty":        "BucketEmpty",
	"BucketNotReady":        "BucketReady",
	"ClusterNotReady":       "ClusterReady",
	"Conflict":              "NoConflict",
	"ConnectionFailed":      "Connected",
	"DataLossSuspected":     "DataPresent",
	"Disconnected":          "Reconnected",
	"Displaced":             "StillOwned",
	"Distributing":          "RevocationDistributed",
	"DuplicateBalancer":     "OnlyOneBalancer",
	"ExistsUnowned":         "AdoptionPermitted",
	"GrantLimitExceeded":    "WithinGrantLimits",
	"HostnameConflict":      "HostnameAvailable",
	"ImmutableField":        "ImmutableFieldsKept",
	"ImportsUnresolved":     "ImportsResolved",
	"InvalidJWT":            "JWTValid",
	"InvalidKeys":           "KeysValid",
	"InvalidSecret":         "SecretValid",
	"InvalidSpec":           "SpecValid",
	"JetStreamDataRemains":  "AccountEmpty",
	"KeyConflict":           "KeyIDAvailable",
	"KeyExpired":            "KeyValid",
	"KeyNotReady":           "KeyReady",
	"KeysPending":           "KeysAvailable",
	"Kicking":               "UserDisconnected",
	"LeafnodePort":          "ServerAcceptsClients",
	"LimitsExceedServer":    "LimitsFitServer",
	"NoSystemConnection":    "SystemConnectionConfigured",
	"NotABucket":            "StreamIsBucket",
	"NotClustered":          "JetStreamClustered",
	"NotFound":              "ObjectFound",
	"ObservationFailed":     "AccountStreamsReported",
	"OperatorMismatch":      "OperatorMatches",
	"OwnedByOther":          "NoOtherOwner",
	"PartlyDeleted":         "PartialDeletionResolved",
	"Pending":               "JWTSigned",
	"PublicKeyInUse":        "PublicKeyUnique",
	"ReconcileFailed":       "ReconcileSucceeds",
	"RecoveringRevocations": "RevocationsRecovered",
	"ReferenceNotFound":     "ReferenceFound",
	"ReferenceNotPermitted": "ReferencePermitted",
	"Rejected":              "ConfigAccepted",
	"Released":              "StillManaged",
	"RevocationShareUsed":   "RoomForRevocations",
	"Revoking":              "CredentialRevoked",
	"RoleNotFound":          "RoleFound",
	"RoleNotPermitted":      "RolePermitted",
	"SecretConflict":        "SecretNameAvailable",
	"SecretNotFound":        "SecretFound",
	"SecretNotReady":        "SecretsReady",
	"SeedLost":              "SeedPresent",
	"ServersBehind":         "ServersCurrent",
	"SpecDiffers":           "SpecMatches",
	"StreamNotReady":        "StreamReady",
	"TakeoverDropsClaims":   "AdoptionSafe",
	"TokenInUse":            "TokenDeletable",
	"TokenNotUsed":          "TokenReferenced",
	"TooManyAccounts":       "RoomForAccounts",
	"Unreachable":           "ServersReachable",
	"UnsupportedByServer":   "SupportedByServer",
	"UntrustedSigner":       "SignerTrusted",
	"WebsiteNotServed":      "WebsiteServed",
	"WouldDiscard":          "DiscardAccepted",
}
