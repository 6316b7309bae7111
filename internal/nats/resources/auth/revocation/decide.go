// Package revocation decides which user keys an account revokes and when a revocation is complete. It does no I/O.
//
// A revocation moves through three places, and each is written before the previous one is cleared:
//
//  1. The NatsUser journals the key in status.replacedKeys. Its finalizer preserves the journal.
//  2. The account merges the key into status.revocations and its JWT, in a write fenced by resourceVersion.
//  3. The account pushes that JWT to the servers, and copies the revocations to its records Secret.
//
// The account also derives revocations from the spec, status and grant of each user, so a tenant that makes the first
// write fail gains nothing. For the same reason, it pushes a JWT that only removes access even if the second one fails.
// A deleted user skips the first write if that derived revocation is all it needs, and the servers confirm it promptly.
//
// After a crash, the controller repeats the current step. Merge combines all three places, so the loss of an account's
// status loses no revocation. A stale cache only delays a deletion, because a stale JWT does not revoke the key. If a
// former leader pushes an older JWT, the next reconcile finds and replaces it.
package revocation

import (
	"slices"

	"github.com/nats-io/jwt/v2"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

// Account is the observed state of a user's account. The zero value blocks every revocation.
type Account struct {
	// Gone is true if the API server confirmed that the account does not exist.
	Gone bool
	// Unsigned is true if the account is displaced, or has no JWT because no NatsOperator accepts it. An empty status
	// does not count.
	Unsigned bool
	// Recorded are the revocations in the status, and Signed are those in the current JWT.
	Recorded, Signed jwt.RevocationList
	// Distributed is true if every known server has the current JWT.
	Distributed bool
	// NoSystemConnection is true if no connection to the account's servers is configured.
	NoSystemConnection bool
	// OperatorGone is true if the NatsOperator does not exist, so that no new JWT can be signed.
	OperatorGone bool
	// OnServers is true if servers may have the account, and the controller has not removed it from them.
	OnServers bool
}

// A Phase is the next step of a revocation.
type Phase string

const (
	// Revoking waits for the account to revoke the keys.
	Revoking Phase = v1beta1.ReasonRevoking
	// Distributing waits for every server to confirm the account JWT.
	Distributing Phase = v1beta1.ReasonDistributing
	// Kicking closes the remaining connections. The servers already reject new ones.
	Kicking Phase = v1beta1.ReasonKicking
	// Done means that no further step is necessary.
	Done Phase = "Done"
	// Abandoned means that no further step is possible, although servers may still accept the keys.
	Abandoned Phase = "Abandoned"
)

// Decide returns the phase of the revocation of the pending keys.
func Decide(account Account, pending []v1beta1.RevokedKey) Phase {
	last := Done
	if account.OnServers {
		last = Abandoned
	}

	switch {
	case len(pending) == 0:
		return Done
	case account.Gone:
		return last
	// The record is enough for an account that cannot be signed: it takes effect if the account is signed again.
	case (account.Unsigned || account.OperatorGone) && Covers(account.Recorded, pending):
		return last
	case !Covers(account.Signed, pending):
		return Revoking
	case account.NoSystemConnection:
		return last
	case !account.Distributed:
		return Distributing
	}
	return Kicking
}

// Covers reports whether a list revokes all of the keys.
func Covers(list jwt.RevocationList, pending []v1beta1.RevokedKey) bool {
	return lists.All(pending, func(key v1beta1.RevokedKey) bool { return list.IsRevoked(key.PublicKey, key.At.Time) })
}

// IsRejection reports whether a reason of an account's Ready condition means that no NatsOperator accepts it.
func IsRejection(reason string) bool {
	return slices.Contains([]string{
		v1beta1.ReasonReferenceNotPermitted, v1beta1.ReasonReferenceNotFound, v1beta1.ReasonNotReferenced,
		v1beta1.ReasonPublicKeyInUse, v1beta1.ReasonDisplaced, owner.ReasonOwnedByOtherCluster,
	}, reason)
}
