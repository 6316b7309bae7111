package controller

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/jwt/v2"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/blocked"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/revocation"
)

// restrict renews and distributes the current JWT, with the pending revocations and without the imports that are no
// longer allowed. It runs before the spec is applied, and reads none of the account's Secrets or streams.
func (a *accountRun) restrict(ctx context.Context) error {
	a.loadJWT()
	if a.current == nil || meta.IsStatusConditionTrue(a.conditions, v1beta1.ConditionRevocationsUnrecovered) {
		return nil // the JWT was never pushed
	}
	if err := a.checkKey(ctx, a.next.PublicKey); err != nil && !a.account.isSystem {
		return blocked.Ignore(err) // issue reports it
	}
	allowed := a.current.Imports
	if !a.account.isSystem {
		allowed, _ = a.resolveImports(ctx, false)
	}
	wanted := claims.Retain(a.current, allowed, nil)
	if a.disabled {
		wanted = claims.Disabled(a.next.PublicKey, a.current)
	}
	seen, err := a.observe(ctx)
	if err != nil {
		return err
	}
	token, err := a.signWithRevocations(ctx, wanted, seen)
	if err != nil {
		return err
	}
	// The account's owner can make the write fail, for example by updating the object continuously.
	stored, urgent := a.next.JWTHash, a.removesAccess(wanted, seen)
	if err := a.store(ctx, token, false); err != nil {
		if urgent && a.isStored(ctx, stored) && a.cancelsNoDeletion() {
			a.push(ctx, seen)
		}
		return err
	}
	if err := a.cancelDeletion(ctx); err != nil {
		return err
	}
	a.push(ctx, seen)
	return nil
}

func (a *accountRun) cancelsNoDeletion() bool {
	return !slices.ContainsFunc(a.operator.Status.DeletedAccounts, a.isOwnEntry)
}

// isStored reports whether the API server has the JWT with the given hash, which proves that the cache is not behind.
func (a *accountRun) isStored(ctx context.Context, hash string) bool {
	live := emptyAccount(idOf(a.account.object).kind)
	err := a.live.Get(ctx, client.ObjectKeyFromObject(a.account.object), live)
	return err == nil && viewAccount(live).status.JWTHash == hash
}

// removesAccess reports whether a revocation is pending, or wanted lacks an import that a server may have.
func (a *accountRun) removesAccess(wanted *jwt.AccountClaims, seen observation) bool {
	hasMore := func(other *jwt.AccountClaims) bool {
		return other != nil && len(claims.RetainImports(other.Imports, wanted.Imports)) < len(other.Imports)
	}
	return len(a.requests) > 0 || a.disabled || hasMore(a.current) || slices.ContainsFunc(seen.others, hasMore)
}

// dueRevocations returns the keys that the users have journalled, and those that they should have. A tenant can keep
// the controller from writing a NatsUser, but cannot change its status.
func (a *accountRun) dueRevocations(ctx context.Context) (requests []revocation.Request) {
	recorded, denied := revocation.List(a.next.Revocations), map[string]bool{}
	for i := range a.users.Items {
		user := &a.users.Items[i]
		if _, checked := denied[user.Namespace]; !checked && user.Status.PublicKey != "" {
			denied[user.Namespace] = isDenied(a.authorize(ctx, a.client, user, idOf(a.account.object))) &&
				a.confirmDenial(ctx, user, idOf(a.account.object)) == nil
		}
		requests = append(requests, revocation.Due(user, denied[user.Namespace], recorded, time.Now())...)
	}
	return requests
}

// maxJWT returns the size of the largest JWT that can be stored and pushed, in bytes.
func (r *reconciler) maxJWT(ctx context.Context) int {
	servers, err := r.roster.Servers(ctx)
	if err != nil {
		return revocation.MaxJWT
	}
	return min(revocation.MaxJWT, cmp.Or(servers.MaxPayload(), revocation.MaxJWT))
}

// makeRoom shrinks a JWT that must reach the servers and would be too large. It returns the revocations to sign.
func (a *accountRun) makeRoom(
	ctx context.Context, wanted *jwt.AccountClaims, revocations []v1beta1.Revocation,
) []v1beta1.Revocation {
	size := a.maxJWT(ctx)
	if revocation.Capacity(wanted, size) < 1 {
		wanted.Imports, wanted.Exports = nil, nil
		a.events.Discard(a.account.object, nil, "the JWT with a revocation exceeds the servers' maxPayload",
			loss.Loss{loss.Whole("the imports and exports of account", a.next.PublicKey)})
	}
	return a.compact(revocations, revocation.Capacity(wanted, size))
}

func (a *accountRun) compact(revocations []v1beta1.Revocation, capacity int) []v1beta1.Revocation {
	compacted, changed := revocation.Compact(revocations, capacity, time.Now())
	if changed {
		a.events.Discard(a.account.object, nil, "its revocation list is full, so every user is revoked and issued again",
			loss.Loss{loss.Unknown("account", a.next.PublicKey, "user JWT")})
	} else if len(revocations) > len(a.next.Revocations) && len(revocations) > capacity*3/4 {
		a.events.Warning(a.account.object, nil, "RevocationListFilling", "Revoke", fmt.Sprintf(
			"The account has %d of %d revocations. Rotate its signing key, or a full list will revoke every user.",
			len(revocations), capacity))
	}
	return compacted
}
