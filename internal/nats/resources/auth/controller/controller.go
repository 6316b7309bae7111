// Package controller reconciles NATS operators, accounts, users and the trust objects that reference them.
//
// Packages account, user, claims and revocation make the decisions. This package reads their inputs, stores the results
// and sends them to the servers.
//
// The reconcilers communicate through status, which contains only public keys and JWTs. Signing never requires a
// running server, because servers need the signed system account to start. See package revocation for the crash-safety
// argument, and docs/how-to/nats-accounts.md for an overview.
package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/go-logr/logr"
	"github.com/prometheus/client_golang/prometheus"
	utilcache "k8s.io/apimachinery/pkg/util/cache"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/canceldeletion"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/quota"
)

// Owner is the controller's field owner and the source of its events.
const Owner = "auth-controller"

const (
	defaultRetryPeriod = 5 * time.Second
	defaultPollPeriod  = 2 * time.Second
	defaultServerGrace = 30 * time.Second
	// DefaultOrphanGrace is the default of Options.OrphanGrace.
	DefaultOrphanGrace = 5 * time.Minute
	// retriesPerSweep is the interval between sweeps of the unrevoked keys, in retry periods.
	retriesPerSweep = 3
)

// Options configure the auth controller.
type Options struct {
	// SystemConnection is the NatsConnection of the NatsOperators that have no spec.systemConnectionRef. Without
	// either, JWTs are signed but not pushed.
	SystemConnection client.ObjectKey
	// Namespace receives the records of keys that could not be revoked. It defaults to the namespace of the Pod.
	Namespace string
	// Registry receives the metrics.
	Registry prometheus.Registerer
	// Log receives one line per event.
	Log logr.Logger
	// ResyncPeriod is the interval between reconciles of a ready object. It bounds the time to notice a changed Secret.
	ResyncPeriod time.Duration
	// OwnerID is the installation in ownership markers.
	OwnerID owner.ID
	// RetryPeriod is the interval between reconciles of a waiting object. It defaults to 5s.
	RetryPeriod time.Duration
	// PollPeriod is the interval between polls of each server roster. It defaults to 2s.
	PollPeriod time.Duration
	// ServerGrace is how long the controller waits for a server that has left its cluster. It defaults to 30s.
	ServerGrace time.Duration
	// OrphanGrace is how long a user or account stays valid after its object vanished without being finalized.
	OrphanGrace time.Duration
}

// shared contains the dependencies that all kinds share, besides those of the resource loop.
type shared struct {
	cache     client.Reader
	unrevoked *unrevokedTracker
	expiry    *expiryCollector
	keys      *keys.Store
	histories *historyStore
	capacity  *storageChecker
	applier   *apply.Applier
	rosters   *rosters
	quotas    *quota.Metrics
	// quotaChecks has the accounts whose usage was read recently.
	quotaChecks *utilcache.Expiring
	// claiming serializes the objects that are about to record the same public key under one parent.
	claiming keyLocks
	// deletions serializes the use of each NatsOperator's status.deletedAccounts, so that a delete request cannot
	// overtake the push of a recreated account.
	deletions keyLocks
	// removals has the accounts that wait for that lock.
	removals removalQueue
	lookups  *sharedLookups

	clock clock.PassiveClock
	// started returns the time of its first call. Time before it does not count as an attempt to revoke.
	started func() time.Time
}

// Cached returns the manager's cache options for the kinds that the controller watches.
func Cached() map[client.Object]cache.ByObject {
	cached := map[client.Object]cache.ByObject{}
	for _, kind := range []client.Object{
		&v1beta1.NatsOperator{}, &v1beta1.NatsSystemAccount{}, &v1beta1.NatsAccount{}, &v1beta1.NatsUser{},
		&natsv1beta1.NatsOperatorTrust{}, &natsv1beta1.NatsAccountTrust{},
		&natsv1beta1.NatsReferenceGrant{}, &natsv1beta1.NatsConnection{},
	} {
		cached[kind] = cache.ByObject{Transform: canceldeletion.TrimManagedFields}
	}
	return cached
}

// Setup adds the auth controller to the manager. workers applies to each kind.
func Setup(ctx context.Context, mgr ctrlmanager.Manager, workers controller.Options, options Options) error {
	cluster, err := owner.ReadCluster(ctx, mgr.GetAPIReader())
	if err != nil {
		return err
	}

	env := resource.Env{
		OwnerID:       options.OwnerID,
		ClusterID:     cluster,
		Client:        mgr.GetClient(),
		Live:          mgr.GetAPIReader(),
		Clock:         clock.RealClock{},
		Events:        events.Recorder{Events: mgr.GetEventRecorder(Owner), Log: options.Log},
		Metrics:       metrics.New(options.Registry, "nats_operator"),
		ResyncPeriod:  options.ResyncPeriod,
		RetryPeriod:   cmp.Or(options.RetryPeriod, defaultRetryPeriod),
		FailureReason: v1beta1.ReasonReconcileFailed,
	}

	r := &shared{
		cache:       env.Client,
		clock:       env.Clock,
		started:     sync.OnceValue(env.Clock.Now),
		expiry:      newExpiryCollector(),
		quotas:      &quota.Metrics{},
		quotaChecks: utilcache.NewExpiring(),
		lookups:     &sharedLookups{confirmed: utilcache.NewExpiring()},
		keys:        keys.NewStore(mgr.GetAPIReader(), mgr.GetClient()),
		applier:     &apply.Applier{Client: env.Client, Reader: env.Live, Owner: Owner, OwnerID: env.OwnerID},
	}

	r.rosters = &rosters{
		cache: env.Client,
		pool: &connect.Pool{
			Preset:      string(v1beta1.PresetAuthController),
			Secrets:     mgr.GetAPIReader(),
			TryHeadless: true, // a server with streams of an unknown account is not ready until it gets the JWT
		},
		fallback: options.SystemConnection,
		period:   cmp.Or(options.PollPeriod, defaultPollPeriod),
		grace:    cmp.Or(options.ServerGrace, defaultServerGrace),
		started:  make(chan struct{}),
		running:  map[refs.ID]*runningRoster{},
	}

	r.histories = newHistoryStore(r.keys, env.Client, r.rosters, cmp.Or(options.OrphanGrace, DefaultOrphanGrace))
	r.unrevoked = newUnrevokedTracker(env, r.rosters, options.Namespace)

	r.capacity = newStorageChecker(env.Client, r.rosters)
	for kind := range Cached() {
		if err := mgr.GetFieldIndexer().IndexField(ctx, kind, refs.Index, refs.IndexValues); err != nil {
			return fmt.Errorf("indexing %T: %w", kind, err)
		}
	}

	expiryErr := options.Registry.Register(r.expiry)
	quotasErr := options.Registry.Register(r.quotas)
	controllersErr := r.addControllers(ctx, mgr, workers, env)
	trackerErr := mgr.Add(r.unrevoked)
	rosterErr := mgr.Add(r.rosters)
	return errors.Join(expiryErr, quotasErr, controllersErr, trackerErr, rosterErr)
}

func isDeleting(object client.Object) bool { return object.GetDeletionTimestamp() != nil }
