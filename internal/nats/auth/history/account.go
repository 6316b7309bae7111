package history

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/nats-io/jwt/v2"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/account"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/record"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/revocation"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/tenancy"
)

// maxWitnesses is the number of users whose Secrets are searched for an account's earlier identity.
const maxWitnesses = 16

// Issued returns the record of an account, without a request unless this process has not seen it.
func (k *Keeper) Issued(ctx context.Context, view refs.Account) (record.Record, error) {
	found, err := k.store.Cached(ctx, view.Object)
	if key := view.Status.PublicKey; key != "" && found.PublicKey != key {
		return record.Record{}, err
	}
	return found, err
}

// HasAccount reports whether the record of a NatsOperator lists an account, which may be missing or deleted.
func (k *Keeper) HasAccount(ctx context.Context, operator *v1beta1.NatsOperator, key string) (bool, error) {
	found, err := k.store.Cached(ctx, operator)
	_, listed := found.Keys[key]
	return listed, err
}

// Archive updates the revocations in the record of an account that no longer exists, if it left one.
func (k *Keeper) Archive(
	ctx context.Context, id refs.ID, update func([]v1beta1.Revocation) []v1beta1.Revocation,
) error {
	stored, err := k.store.Load(ctx, refs.NamedAccount(id))
	if err != nil || !stored.HasSecret {
		return err
	}
	next := stored.Record
	next.Revocations = update(slices.Clone(next.Revocations))
	return resource.IgnoreProblem(k.store.Save(ctx, stored, next))
}

// HasUser reports whether the record has a key of the user.
func (b *Book) HasUser(user *v1beta1.NatsUser) bool {
	return len(b.next.KeysOf(record.UserOwner(user))) > 0
}

// Attribute returns those of a user's requests that can be for its own keys, and charges them to its tenant.
func (b *Book) Attribute(user *v1beta1.NatsUser, requests []revocation.Request) (own []revocation.Request) {
	for _, request := range requests {
		request.Tenant = tenancy.Of(user)
		if record.MayName(b.next.Keys, request.PublicKey, user) {
			own = append(own, request)
		}
	}
	return own
}

// MayLackRevocations reports whether the servers can have revocations that the record lacks, unless the user has
// accepted that.
func (b *Book) MayLackRevocations() bool {
	recordMissing := !b.isNew && !b.stored.Exists()
	recordRestored := b.isReturning && b.stored.IsCopy
	unacceptedGap := b.next.Gap.Exists() && !b.acknowledgement().Given()
	return b.unread != nil || recordMissing || recordRestored || unacceptedGap
}

// Overwrite returns the remedy of replacing a JWT on the servers that keeps the controller from connecting.
func (b *Book) Overwrite() wait.Remedy {
	return b.acknowledgement().Remedy("If the servers reject the restored keys, run this and then restart them").
		Discarding(loss.Whole("the unrecorded revocations of account", b.object.GetName()))
}

// ReviewUsers adds the recorded revocations to the state, and requests those of the keys that lost their users.
func (b *Book) ReviewUsers(s *account.State, users []v1beta1.NatsUser, denied map[string]bool) {
	var due []revocation.Request
	s.Archived = b.next.Revocations
	b.review, due = record.ReviewUsers(b.next.Keys, record.Users{
		Items:    users,
		Denied:   denied,
		Requests: s.Requests,
		Account:  s.Account,
		Revoked:  revocation.List(slices.Concat(s.Status.Revocations, s.Archived)),
	}, b.grace())
	s.Requests = append(s.Requests, due...)
}

// AccountKeys reads or generates the keys of an account.
func (b *Book) AccountKeys(
	ctx context.Context, s *account.State, operator *v1beta1.NatsOperator, users []v1beta1.NatsUser,
) (keys.Set, error) {
	knownToUsers := sync.OnceValues(func() ([]string, error) { return b.knownToUsers(ctx, users) }) // for both seeds
	set, reset, err := b.ensureKeys(ctx, keys.OwnerOf(b.object), func(ctx context.Context, id string) ([]string, error) {
		known, err := b.knownToOperator(ctx, s.Account, operator, id)
		if id != "" {
			if b.keeper.hasSigningKeys(ctx, id) {
				known = append(known, id)
			}
		}
		issued, unread := knownToUsers()
		return append(known, issued...), cmp.Or(err, unread)
	})
	if reset {
		s.Archived = nil
		s.Requests = nil // the users repeat their requests in the next reconcile
	}
	return set, err
}

// knownToOperator returns the account's keys that are still on the servers. A disabled account has no signing key.
func (b *Book) knownToOperator(
	ctx context.Context, view refs.Account, operator *v1beta1.NatsOperator, identity string,
) (known []string, err error) {
	parent, err := b.keeper.store.Cached(ctx, operator)
	if view.IsSystem {
		if system := operator.Status.SystemAccount; system.JWT != "" && system.Name == view.ID().Name {
			known = append(known, system.PublicKey)
		} else if parent.SystemOwner == record.AccountOwner(b.object) {
			known = append(known, parent.System)
		}
		return known, err
	}

	return slices.DeleteFunc(parent.KeysOf(record.AccountOwner(b.object)), func(key string) bool {
		removal := parent.Keys[key].Removal
		return removal != nil && (identity != "" || removal.State != v1beta1.DeletedAccountDisabled)
	}), err
}

// knownToUsers returns the accounts that the users' Secrets are for. Other namespaces could forge them.
func (b *Book) knownToUsers(ctx context.Context, users []v1beta1.NatsUser) ([]string, error) {
	var known []string
	read := 0
	for i := 0; i < len(users) && read < maxWitnesses; i++ {
		if user := &users[i]; user.Namespace == b.object.GetNamespace() {
			read++
			creds, err := b.keeper.keys.ReadCredentials(ctx, b.session.OwnerID, user)
			if resource.IgnoreProblem(err) != nil {
				return nil, err
			}
			if key := creds.Account(); err == nil && key != "" {
				known = append(known, key)
			}
		}
	}

	slices.Sort(known)
	return known, nil
}

// lookup returns the newest JWT that a server has for an account, or nil, and reports whether every server replied.
func (k *Keeper) lookup(ctx context.Context, key string) (newest *jwt.AccountClaims, complete bool) {
	stored := k.roster.Lookup(ctx, key)
	for _, token := range stored.JWTs {
		found := claims.DecodeAccount(token, key)
		if found != nil && (newest == nil || found.IssuedAt > newest.IssuedAt) {
			newest = found
		}
	}
	return newest, stored.Complete
}

// hasSigningKeys reports whether a server has a JWT with signing keys that the controller signed for the account.
func (k *Keeper) hasSigningKeys(ctx context.Context, key string) bool {
	signed, _ := k.lookup(ctx, key)
	return signed != nil && claims.IsManaged(signed) && len(signed.SigningKeys) > 0
}

// Admit returns a problem if a NatsAccount may not have the key, because another tenant had it or its namespace has
// too many accounts.
func (b *Book) Admit(ctx context.Context, s *account.State, operator *v1beta1.NatsOperator, key string) error {
	if s.Status.Distribution != nil {
		return nil
	}

	parent, err := b.keeper.store.Cached(ctx, operator)
	entry, recorded := parent.Keys[key]
	if gap := &b.next.Gap; recorded && b.isNew && gap.Exists() {
		gap.Reason = cmp.Or(gap.Reason, v1beta1.ReasonRecordsMissing)
	}
	if err := cmp.Or(err, s.CheckTenant(key, entry.Namespace())); err != nil || !b.isNew {
		return err
	}

	siblings, err := refs.ListAccounts(ctx, b.session.Client, refs.To(s.Operator()))
	if err == nil && (!recorded || entry.Removal != nil) {
		err = tenancy.AdmitAccount(ctx, b.session.Client, s.Account, key, siblings, operator.Status.DeletedAccounts)
	}
	return cmp.Or(err, s.CheckQuota(key, siblings, operator.Status.DeletedAccounts))
}

// SaveAccount writes the account's record. operator is the identity of its NATS operator, if it has one.
func (b *Book) SaveAccount(ctx context.Context, s *account.State, operator string) error {
	next := &b.next
	status := s.Status
	next.Gap = reviewGap(next.Gap, s.WasSignedBefore(), !s.IsRecovering())
	next.Keys = b.review.Keys
	next.Operator = cmp.Or(operator, next.Operator)
	now := b.session.Clock.Now()
	next.Revocations, _ = revocation.Compact(s.Unexpired(status.SigningKeys, now), revocation.Limit, now)
	if err := b.save(ctx, status.PublicKey, status.SigningKeys, "users"); err != nil || status.PublicKey == "" {
		return err
	}

	if orphaned := b.review.Orphaned; len(orphaned) > 0 {
		b.session.Events.Warning(b.object, nil, "OrphanRevoked", "Revoke", fmt.Sprintf(
			"Revoking %d keys whose NatsUsers no longer exist, have no grant, or changed and are not signed: %s.",
			len(orphaned), msgfmt.Names(orphaned)))
	}
	return nil
}

// reviewGap decides from what the servers showed whether supplied keys were used before.
func reviewGap(gap record.Gap, signedBefore, compared bool) record.Gap {
	switch {
	case gap.IsUndecided() && signedBefore:
		gap.Reason = v1beta1.ReasonRecordsMissing
	case gap.IsUndecided() && compared:
		return record.Gap{}
	}
	return gap
}
