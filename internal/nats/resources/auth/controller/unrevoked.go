package controller

import (
	"context"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	clusterv1beta1 "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/kit/pendingrevocation"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/resolver"
)

const serverPrefix = "the servers of "

// An unrevokedTracker records the keys that could not be revoked, and deletes each record when the servers show that
// the key is revoked or belongs to a resource again, or when nothing is left of their NatsCluster.
type unrevokedTracker struct {
	*pendingrevocation.Tracker
	cache   client.Reader
	rosters *rosters
}

func newUnrevokedTracker(env resource.Env, rosters *rosters, namespace string) *unrevokedTracker {
	t := &unrevokedTracker{cache: env.Client, rosters: rosters}
	t.Tracker = &pendingrevocation.Tracker{
		Recorder: pendingrevocation.Recorder{Client: env.Client, Events: env.Events, Namespace: namespace},
		Live:     env.Live,
		Kinds:    []string{v1beta1.KindNatsAccount, v1beta1.KindNatsUser},
		Period:   retriesPerSweep * env.RetryPeriod,
		Cluster: pendingrevocation.ClusterKind{
			Kind:   clusterv1beta1.GroupVersion.WithKind(clusterv1beta1.KindNatsCluster),
			Label:  clusterv1beta1.LabelCluster,
			Record: clusterv1beta1.AnnotationHistory,
		},
		NewCheck: func() pendingrevocation.Check {
			return sweep{unrevokedTracker: t, stored: map[string]resolver.Stored{}, failing: sets.New[refs.ID]()}.isSettled
		},
	}
	return t
}

func serversOf(id refs.ID) string { return serverPrefix + id.String() }

// noteHome remembers whether one NatsCluster runs all the servers that the NatsOperator's system connection has just
// reached.
func (t *unrevokedTracker) noteHome(ctx context.Context, operator *v1beta1.NatsOperator, servers *resolver.Servers) {
	id := refs.Of(operator)
	home, err := connect.SoleCluster(ctx, t.cache, t.Live, servers.Connection())
	isStopping := apierrors.IsNotFound(err) && home == t.HomeOf(serversOf(id))
	if len(leftBehind(operator, servers)) > 0 || (err != nil && !isStopping) {
		home = client.ObjectKey{}
	}
	t.SetHome(serversOf(id), home)
	if system := refs.SystemAccountOf(operator); refs.Authorize(ctx, t.cache, operator, system) == nil {
		t.SetHome(serversOf(system), home)
	}
}

// record reports that the servers of parent may still accept a key of the object id.
func (t *unrevokedTracker) record(
	ctx context.Context, id refs.ID, key v1beta1.RevokedKey, parent refs.ID, cause string,
) error {
	var home client.ObjectKey
	account := &v1beta1.NatsAccount{}
	if parent.Kind == v1beta1.KindNatsAccount && t.cache.Get(ctx, parent.ObjectKey, account) == nil {
		home = t.HomeOf(serversOf(refs.View(account).Operator()))
	}

	return t.Record(ctx, pendingrevocation.Credential{
		Kind:        id.Kind,
		Namespace:   id.Namespace,
		Name:        id.Name,
		ID:          key.PublicKey,
		IssuedUntil: key.At.Time,
		Cause:       cause,
		Server:      serversOf(parent),
		Home:        home,
	})
}

func parentOfUnrevoked(record pendingrevocation.Credential) (id refs.ID) {
	var key string
	id.Kind, key, _ = strings.Cut(strings.TrimPrefix(record.Server, serverPrefix), " ")
	id.Namespace, id.Name, _ = strings.Cut(key, "/")
	return id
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

	if indexOfRemoval(&operator, key) < 0 {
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
	return stored.Complete && len(stored.JWTs) > 0 && lists.All(stored.JWTs, holds)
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
