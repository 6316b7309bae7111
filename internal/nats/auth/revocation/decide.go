// Package revocation decides which user keys an account revokes and when a revocation is complete. It does no I/O.
//
// A revocation moves through three durable places, and each is written before the previous one is cleared:
//
//  1. The NatsUser journals the key in status.replacedKeys. Its finalizer preserves the journal.
//  2. The account merges the key into status.revocations and its JWT, in a write fenced by resourceVersion.
//  3. The account pushes that JWT to the servers.
//
// After a crash, the controller repeats the current step. Merge combines all three places, so the loss of an account's
// status loses no revocation. A stale cache only delays a deletion, because a stale JWT does not revoke the key. If a
// former leader pushes an older JWT, the next reconcile finds and replaces it.
package revocation

import (
	"slices"

	"github.com/nats-io/jwt/v2"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
)

// Account is the observed state of a user's account. The zero value blocks every revocation.
type Account struct {
	// Gone is true if the API server confirmed that the account does not exist.
	Gone bool
	// Unsigned is true if the account has no JWT because no NatsOperator accepts it. An empty status does not count.
	Unsigned bool
	// Recorded are the revocations in the status, and Signed are those in the current JWT.
	Recorded, Signed jwt.RevocationList
	// Distributed is true if every known server has the current JWT.
	Distributed bool
	// NoSystemConnection is true if no connection to the account's servers is configured.
	NoSystemConnection bool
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
	// Done means that no further step is necessary or possible.
	Done Phase = "Done"
)

// Decide returns the phase of the revocation of the pending keys.
func Decide(account Account, pending []v1beta1.RevokedKey) Phase {
	if len(pending) == 0 || account.Gone {
		return Done
	}
	// The record is enough for an unsigned account: it takes effect if the account is signed again.
	if account.Unsigned && covers(account.Recorded, pending) {
		return Done
	}
	switch {
	case !covers(account.Signed, pending):
		return Revoking
	case account.NoSystemConnection:
		return Done
	case !account.Distributed:
		return Distributing
	}
	return Kicking
}

func covers(list jwt.RevocationList, pending []v1beta1.RevokedKey) bool {
	return !slices.ContainsFunc(pending, func(key v1beta1.RevokedKey) bool {
		return !list.IsRevoked(key.PublicKey, key.At.Time)
	})
}
