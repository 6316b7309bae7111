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
	"time"

	"github.com/go-logr/logr"
	"github.com/nats-io/nats.go"
	"github.com/prometheus/client_golang/prometheus"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	utilcache "k8s.io/apimachinery/pkg/util/cache"
	"k8s.io/utils/clock"
	"k8s.io/utils/keymutex"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/pendingrevocation"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/resolver"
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
	// keyLocks is the number of mutexes that the keys of a KeyMutex share.
	keyLocks = 64
	// retriesPerSweep is the interval between sweeps of the unrevoked keys, in retry periods.
	retriesPerSweep = 3
)

// Options configure the auth controller.
type Options struct {
	// SystemConnection names the NatsConnection to the system account. Without it, JWTs are signed but not pushed.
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
	// PollPeriod is the interval between polls of the server roster. It defaults to 2s.
	PollPeriod time.Duration
	// ServerGrace is how long the controller waits for a server that has left its cluster. It defaults to 30s.
	ServerGrace time.Duration
	// OrphanGrace is how long a user or account stays valid after its object vanished without being finalized.
	OrphanGrace time.Duration
}

// shared contains the dependencies that all kinds share, besides those of the resource loop.
type shared struct {
	cache            client.Reader
	systemConnection client.ObjectKey
	unrevoked        *unrevokedTracker
	expiry           *expiryCollector
	keys             *keys.Store
	histories        *historyStore
	capacity         *storageChecker
	applier          *apply.Applier
	pool             *connect.Pool
	roster           *resolver.Roster
	quotas           *quota.Metrics
	// quotaChecks has the accounts whose usage was read recently.
	quotaChecks *utilcache.Expiring
	// rosterWatchers has one channel per kind that depends on the server roster.
	rosterWatchers []chan event.GenericEvent
	// claiming serializes the objects that are about to record the same public key.
	claiming keymutex.KeyMutex
	// deletions serializes the use of each NatsOperator's status.deletedAccounts, so that a delete request cannot
	// overtake the push of a recreated account.
	deletions keymutex.KeyMutex
}

// Cached returns the manager's cache options for the kinds that the controller watches.
func Cached() map[client.Object]cache.ByObject {
	cached := map[client.Object]cache.ByObject{}
	for _, kind := range []client.Object{
		&v1beta1.NatsOperator{}, &v1beta1.NatsSystemAccount{}, &v1beta1.NatsAccount{}, &v1beta1.NatsUser{},
		&natsv1beta1.NatsOperatorTrust{}, &natsv1beta1.NatsAccountTrust{},
		&natsv1beta1.NatsReferenceGrant{}, &natsv1beta1.NatsConnection{},
	} {
		cached[kind] = cache.ByObject{Transform: cache.TransformStripManagedFields()}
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
		cache:            env.Client,
		systemConnection: options.SystemConnection,
		expiry:           newExpiryCollector(),
		quotas:           &quota.Metrics{},
		quotaChecks:      utilcache.NewExpiring(),
		keys:             keys.NewStore(mgr.GetAPIReader(), mgr.GetClient()),
		pool: &connect.Pool{
			Preset:      string(v1beta1.PresetAuthController),
			Secrets:     mgr.GetAPIReader(),
			TryHeadless: true, // a server with streams of an unknown account is not ready until it gets the JWT
		},
		applier:   &apply.Applier{Client: env.Client, Reader: env.Live, Owner: Owner, OwnerID: env.OwnerID},
		claiming:  keymutex.NewHashed(keyLocks),
		deletions: keymutex.NewHashed(keyLocks),
	}

	r.roster = resolver.NewRoster(resolver.Options{
		Connect:  r.connect,
		OnChange: r.notifyRosterWatchers,
		Period:   cmp.Or(options.PollPeriod, defaultPollPeriod),
		Grace:    cmp.Or(options.ServerGrace, defaultServerGrace),
	})

	r.histories = newHistoryStore(r.keys, env.Client, r.roster, cmp.Or(options.OrphanGrace, DefaultOrphanGrace))
	r.unrevoked = &unrevokedTracker{
		records: pendingrevocation.Recorder{Client: env.Client, Events: env.Events, Namespace: options.Namespace},
		cache:   env.Client,
		live:    env.Live,
		lookup:  r.roster.Lookup,
		period:  retriesPerSweep * env.RetryPeriod,
	}

	r.capacity = newStorageChecker(env.Client, r.roster)
	for kind := range Cached() {
		if err := mgr.GetFieldIndexer().IndexField(ctx, kind, refs.Index, refs.IndexValues); err != nil {
			return fmt.Errorf("indexing %T: %w", kind, err)
		}
	}

	expiryErr := options.Registry.Register(r.expiry)
	quotasErr := options.Registry.Register(r.quotas)
	controllersErr := r.addControllers(mgr, workers, env)
	trackerErr := mgr.Add(r.unrevoked)
	rosterErr := mgr.Add(ctrlmanager.RunnableFunc(func(ctx context.Context) error {
		defer r.pool.Close()
		return r.roster.Start(ctx)
	}))
	return errors.Join(expiryErr, quotasErr, controllersErr, trackerErr, rosterErr)
}

// connect returns the system connection. It keeps an open connection when the Secret changes, because the servers may
// need a push before they accept the new credentials. They close the connection when the old ones become invalid.
func (r *shared) connect(ctx context.Context) (*nats.Conn, error) {
	name := r.systemConnection
	if name.Name == "" {
		return nil, fmt.Errorf("%w: set the chart value auth.systemConnection", resolver.ErrNotConfigured)
	}

	var connection natsv1beta1.NatsConnection
	err := r.cache.Get(ctx, name, &connection)
	if apierrors.IsNotFound(err) {
		r.pool.Forget(name)
		return nil, fmt.Errorf("%w: NatsConnection %s does not exist", resolver.ErrNotConfigured, name)
	}
	if err != nil {
		return nil, fmt.Errorf("reading NatsConnection %s: %w", name, err)
	}

	if conn, err := r.pool.Current(&connection); err == nil {
		return conn, nil
	}
	return r.pool.Get(ctx, &connection)
}

func isDeleting(object client.Object) bool { return object.GetDeletionTimestamp() != nil }

// lock locks key and returns the function that unlocks it.
func lock(locks keymutex.KeyMutex, key string) (unlock func()) {
	locks.LockKey(key)
	return func() { _ = locks.UnlockKey(key) } // never fails
}
