package controller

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
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/account"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/record"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/revocation"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/tenancy"
)

// maxWitnesses is the number of users whose Secrets are searched for an account's earlier identity.
const maxWitnesses = 16

// issued returns the record of an account, without a request unless this process has not seen it.
func (hs *historyStore) issued(ctx context.Context, view refs.Account) (record.Record, error) {
	found, err := hs.records.Cached(ctx, view.Object)
	if key := view.Status.PublicKey; key != "" && found.PublicKey != key {
		return record.Record{}, err
	}
	return found, err
}

// hasAccount reports whether the record of a NatsOperator lists an account, which may be missing or deleted.
func (hs *historyStore) hasAccount(ctx context.Context, operator *v1beta1.NatsOperator, key string) (bool, error) {
	found, err := hs.records.Cached(ctx, operator)
	_, listed := found.Keys[key]
	return listed, err
}

// archive updates the revocations in the record of an account that no longer exists, if it left one.
func (hs *historyStore) archive(
	ctx context.Context, id refs.ID, update func([]v1beta1.Revocation) []v1beta1.Revocation,
) error {
	stored, err := hs.records.Load(ctx, refs.NamedAccount(id))
	if err != nil {
		return err
	}
	if !stored.HasSecret {
		return nil
	}
	next := stored.Record
	next.Revocations = update(slices.Clone(next.Revocations))
	return resource.IgnoreProblem(hs.records.Save(ctx, stored, next))
}

// hasUser reports whether the record has a key of the user.
func (h *history) hasUser(user *v1beta1.NatsUser) bool {
	return len(h.next.KeysOf(record.UserOwner(user))) > 0
}

// attribute returns those of a user's requests that can be for its own keys, and charges them to its tenant.
func (h *history) attribute(user *v1beta1.NatsUser, requests []revocation.Request) (own []revocation.Request) {
	for _, request := range requests {
		request.Tenant = tenancy.Of(user)
		if record.MayName(h.next.Keys, request.PublicKey, user) {
			own = append(own, request)
		}
	}
	return own
}

// mayLackRevocations reports whether the servers can have revocations that the record lacks, unless the user has
// accepted that.
func (h *history) mayLackRevocations() bool {
	recordMissing := !h.isNew && !h.stored.Exists()
	recordRestored := h.isReturning && h.stored.IsCopy
	unacceptedGap := h.next.Gap.Exists() && !h.acknowledgement().Given()
	return h.unread != nil || recordMissing || recordRestored || unacceptedGap
}

// overwriteRemedy returns the remedy of replacing a JWT on the servers that keeps the controller from connecting.
func (h *history) overwriteRemedy() wait.Remedy {
	return h.acknowledgement().Remedy("If the servers reject the restored keys, run this and then restart them").
		Discarding(loss.Whole("the unrecorded revocations of account", h.object.GetName()))
}

// reviewUsers adds the recorded revocations to the state, and requests those of the keys that lost their users.
func (h *history) reviewUsers(s *account.State, users []v1beta1.NatsUser, denied map[string]bool) {
	var due []revocation.Request
	s.Archived = h.next.Revocations
	h.review, due = record.ReviewUsers(h.next.Keys, record.Users{
		Items:    users,
		Denied:   denied,
		Requests: s.Requests,
		Account:  s.Account,
		Revoked:  revocation.List(slices.Concat(s.Status.Revocations, s.Archived)),
	}, h.grace())
	s.Requests = append(s.Requests, due...)
}

// accountKeys reads or generates the keys of an account.
func (h *history) accountKeys(
	ctx context.Context, s *account.State, operator *v1beta1.NatsOperator, users []v1beta1.NatsUser,
) (keys.Set, error) {
	knownToUsers := sync.OnceValues(func() ([]string, error) { return h.knownToUsers(ctx, users) }) // for both seeds
	set, reset, err := h.ensureKeys(ctx, keys.OwnerOf(h.object), func(ctx context.Context, id string) ([]string, error) {
		known, err := h.knownToOperator(ctx, s.Account, operator, id)
		if id != "" {
			if h.store.hasSigningKeys(ctx, s.Operator(), id) {
				known = append(known, id)
			}
		}
		issued, unread := knownToUsers()
		return append(known, issued...), cmp.Or(err, unread)
	})
	if reset {
		s.Archived = nil
		s.Requests = nil // the users repeat their requests in the next reconcile
		h.session.RequeueAfter(0)
	}
	return set, err
}

// knownToOperator returns the account's keys that are still on the servers. A disabled account has no signing key.
func (h *history) knownToOperator(
	ctx context.Context, view refs.Account, operator *v1beta1.NatsOperator, identity string,
) (known []string, err error) {
	parent, err := h.store.records.Cached(ctx, operator)
	if view.IsSystem {
		if system := operator.Status.SystemAccount; system.JWT != "" && system.Name == view.ID().Name {
			known = append(known, system.PublicKey)
		} else if parent.SystemOwner == record.AccountOwner(h.object) {
			known = append(known, parent.System)
		}
		return known, err
	}

	return slices.DeleteFunc(parent.KeysOf(record.AccountOwner(h.object)), func(key string) bool {
		removal := parent.Keys[key].Removal
		return removal != nil && (identity != "" || removal.State != v1beta1.DeletedAccountDisabled)
	}), err
}

// knownToUsers returns the accounts that the users' Secrets are for. Other namespaces could forge them.
func (h *history) knownToUsers(ctx context.Context, users []v1beta1.NatsUser) ([]string, error) {
	var known []string
	read := 0
	for i := 0; i < len(users) && read < maxWitnesses; i++ {
		if user := &users[i]; user.Namespace == h.object.GetNamespace() {
			read++
			creds, err := h.store.keys.ReadCredentials(ctx, h.session.OwnerID, user)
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
func (hs *historyStore) lookup(
	ctx context.Context, operator refs.ID, key string,
) (newest *jwt.AccountClaims, complete bool) {
	stored := hs.rosters.lookup(ctx, operator, key)
	for _, token := range stored.JWTs {
		found := claims.DecodeAccount(token, key)
		if found != nil && (newest == nil || found.IssuedAt > newest.IssuedAt) {
			newest = found
		}
	}
	return newest, stored.Complete
}

// hasSigningKeys reports whether a server has a JWT with signing keys that the controller signed for the account.
func (hs *historyStore) hasSigningKeys(ctx context.Context, operator refs.ID, key string) bool {
	signed, _ := hs.lookup(ctx, operator, key)
	return signed != nil && claims.IsManaged(signed) && len(signed.SigningKeys) > 0
}

// admit returns a problem if a NatsAccount may not have the key, because another tenant had it or its namespace has
// too many accounts. It also marks the history as missing if the NatsOperator has recorded the key before.
func (h *history) admit(ctx context.Context, s *account.State, operator *v1beta1.NatsOperator, key string) error {
	if s.WasPushed() {
		return nil
	}

	parent, err := h.store.records.Cached(ctx, operator)
	entry, recorded := parent.Keys[key]
	if gap := &h.next.Gap; recorded && h.isNew && gap.Exists() {
		gap.Reason = cmp.Or(gap.Reason, v1beta1.ReasonRecordsMissing)
	}
	if err := cmp.Or(err, s.CheckTenant(key, entry.Namespace())); err != nil {
		return err
	}
	if !h.isNew {
		return nil
	}

	siblings, err := refs.ListAccounts(ctx, h.session.Client, refs.To(s.Operator()))
	if err == nil && (!recorded || entry.Removal != nil) {
		err = tenancy.AdmitAccount(ctx, h.session.Client, s.Account, key, siblings, operator.Status.DeletedAccounts)
	}
	return cmp.Or(err, s.CheckQuota(key, siblings, operator.Status.DeletedAccounts))
}

// saveAccount writes the account's record. operator is the identity of its NATS operator, if it has one.
func (h *history) saveAccount(ctx context.Context, s *account.State, operator string) error {
	next := &h.next
	status := s.Status
	next.Gap = reviewGap(next.Gap, s.WasSignedBefore(), !s.IsRecovering())
	next.Keys = h.review.Keys
	next.Operator = cmp.Or(operator, next.Operator)
	now := h.session.Clock.Now()
	next.Revocations, _ = revocation.Compact(s.Unexpired(status.SigningKeys, now), revocation.Limit, now)
	if err := h.save(ctx, status.PublicKey, status.SigningKeys, "users"); err != nil {
		return err
	}
	if status.PublicKey == "" { // nothing was saved
		return nil
	}

	if orphaned := h.review.Orphaned; len(orphaned) > 0 {
		h.session.Events.Warning(h.object, nil, "OrphanRevoked", "Revoke", fmt.Sprintf(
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
