package controller

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/leader"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/kit/pendingrevocation"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/resolver"
)

const (
	serverPrefix = "the servers of "
	sweepTimeout = time.Minute
)

// An unrevokedTracker records the keys that could not be revoked, and deletes each record when the servers show that
// the key is revoked or belongs to a resource again. While there is no record, it sends only one request, at its start.
type unrevokedTracker struct {
	records     pendingrevocation.Recorder
	cache, live client.Reader
	rosters     *rosters
	// period is the interval between two sweeps.
	period time.Duration

	idle atomic.Bool
}

// record reports that the servers of parent may still accept a key of the object id.
func (t *unrevokedTracker) record(
	ctx context.Context, id refs.ID, key v1beta1.RevokedKey, parent refs.ID, cause string,
) error {
	defer t.idle.Store(false)
	return t.records.Record(ctx, pendingrevocation.Credential{
		Kind:        id.Kind,
		Namespace:   id.Namespace,
		Name:        id.Name,
		ID:          key.PublicKey,
		IssuedUntil: key.At.Time,
		Cause:       cause,
		Server:      serverPrefix + parent.String(),
	})
}

func parentOfUnrevoked(record pendingrevocation.Credential) (id refs.ID) {
	var key string
	id.Kind, key, _ = strings.Cut(strings.TrimPrefix(record.Server, serverPrefix), " ")
	id.Namespace, id.Name, _ = strings.Cut(key, "/")
	return id
}

// Start sweeps until ctx is done.
func (t *unrevokedTracker) Start(ctx context.Context) error {
	for {
		if wasIdle := t.idle.Swap(true); !wasIdle {
			var remaining int
			var err error
			completed := leader.Act(ctx, func(ctx context.Context) { remaining, err = t.sweepOnce(ctx) })
			if err != nil && ctx.Err() == nil {
				log.FromContext(ctx).Error(err, "Cannot review the records of unrevoked keys")
			}
			if remaining > 0 || err != nil || !completed {
				t.idle.Store(false)
			}
		}

		select {
		case <-ctx.Done():
			return nil
		case <-time.After(t.period):
		}
	}
}

// sweepOnce deletes the records that are settled, and returns the number of the others.
func (t *unrevokedTracker) sweepOnce(ctx context.Context) (remaining int, err error) {
	ctx, cancel := context.WithTimeout(ctx, sweepTimeout)
	defer cancel()

	records, err := t.records.List(ctx, t.live, v1beta1.KindNatsAccount, v1beta1.KindNatsUser)
	s := sweep{unrevokedTracker: t, stored: map[string]resolver.Stored{}, failing: sets.New[refs.ID]()}
	for _, record := range records {
		if !s.isSettled(ctx, record) {
			remaining++
			continue
		}
		log.FromContext(ctx).Info("Deleting the record of a key that is revoked or in use again", "publicKey", record.ID)
		resolveErr := t.records.Resolve(ctx, record)
		err = errors.Join(err, resolveErr)
	}
	return remaining, err
}

// A sweep asks the servers once for each account. Whatever it cannot read counts as not settled.
type sweep struct {
	*unrevokedTracker
	// stored is keyed by the NatsOperator and the account's public key.
	stored map[string]resolver.Stored
	// failing has the NatsOperators whose servers are not asked again, so that they do not use up the sweep's time.
	failing sets.Set[refs.ID]
}

// isSettled reports whether the recorded key is revoked on every server, or belongs to its object again.
func (s sweep) isSettled(ctx context.Context, record pendingrevocation.Credential) bool {
	id := refs.ID{Kind: record.Kind, ObjectKey: client.ObjectKey{Namespace: record.Namespace, Name: record.Name}}
	parent := parentOfUnrevoked(record)
	if record.Kind == v1beta1.KindNatsUser {
		return s.isUserSettled(ctx, record, id, parent)
	}
	view, ok := s.served(ctx, id)
	if ok && view.Status.PublicKey == record.ID && view.Operator() == parent {
		return view.Object.GetDeletionTimestamp() == nil
	}
	return s.isRemoved(ctx, record.ID, parent)
}

func (s sweep) isUserSettled(ctx context.Context, record pendingrevocation.Credential, id, parent refs.ID) bool {
	view, ok := s.served(ctx, parent)
	if !ok {
		return false
	}

	signed := claims.DecodeAccount(view.JWT, view.Status.PublicKey)
	if signed == nil {
		return false
	}

	_, revoked := signed.Revocations[record.ID]
	if !record.IssuedUntil.IsZero() {
		revoked = signed.Revocations.IsRevoked(record.ID, record.IssuedUntil)
	}
	if revoked {
		return true
	}

	var user v1beta1.NatsUser
	if err := s.cache.Get(ctx, id.ObjectKey, &user); err != nil {
		return false
	}

	return user.DeletionTimestamp == nil &&
		user.Status.PublicKey == record.ID && refs.AccountTarget(&user, user.Spec.AccountRef) == parent
}

// served returns an account, and reports whether it is ready and admitted, and every server has its JWT.
func (s sweep) served(ctx context.Context, id refs.ID) (refs.Account, bool) {
	object := refs.EmptyAccount(id.Kind)
	operator := &v1beta1.NatsOperator{}
	if err := s.cache.Get(ctx, id.ObjectKey, object); err != nil {
		return refs.Account{}, false
	}
	if err := refs.Resolve(ctx, s.cache, object, refs.View(object).Operator(), operator); err != nil {
		return refs.Account{}, false
	}

	view := refs.View(object).In(operator)
	if !view.Is(v1beta1.ConditionReady) || view.JWT == "" {
		return view, false
	}
	isCurrent := func(token string) bool { return token == view.JWT }
	return view, s.onEveryServer(ctx, operator, view.Status.PublicKey, isCurrent)
}

// isRemoved reports whether the NatsOperator's own servers have deleted or disabled an account.
func (s sweep) isRemoved(ctx context.Context, key string, id refs.ID) bool {
	var operator v1beta1.NatsOperator
	if err := s.cache.Get(ctx, id.ObjectKey, &operator); err != nil {
		return false
	}

	hasKey := func(entry v1beta1.DeletedAccount) bool { return entry.PublicKey == key }
	if !slices.ContainsFunc(operator.Status.DeletedAccounts, hasKey) {
		return false
	}

	_, connected := s.served(ctx, refs.SystemAccountOf(&operator))
	if !connected {
		return false
	}

	return s.onEveryServer(ctx, &operator, key, func(token string) bool {
		stored := claims.DecodeAccount(token, key)
		disabled := stored != nil && stored.Limits.Conn == 0 && stored.Limits.LeafNodeConn == 0
		return token == "" || disabled
	})
}

// onEveryServer reports whether every server replied with a JWT of the account that satisfies holds.
func (s sweep) onEveryServer(
	ctx context.Context, operator *v1beta1.NatsOperator, account string, holds func(token string) bool,
) bool {
	id := refs.Of(operator)
	key := id.String() + " " + account
	stored, known := s.stored[key]
	if !known && !s.failing.Has(id) {
		stored = s.lookup(ctx, operator, account)
		s.stored[key] = stored
	}
	if !stored.Complete {
		s.failing.Insert(id)
	}
	return stored.Complete && len(stored.JWTs) > 0 &&
		!slices.ContainsFunc(stored.JWTs, func(token string) bool { return !holds(token) })
}

// lookup returns the servers' JWTs of an account. The result is incomplete if some servers were left behind.
func (s sweep) lookup(ctx context.Context, operator *v1beta1.NatsOperator, account string) (stored resolver.Stored) {
	ctx, lease := memlimit.OpenFor(ctx, operator.Namespace)
	defer lease.Release()

	servers, err := s.rosters.servers(ctx, refs.Of(operator))
	if err == nil && len(leftBehind(operator, servers)) == 0 {
		stored, _ = servers.Lookup(ctx, account)
	}
	return stored
}
