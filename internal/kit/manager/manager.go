// Package manager sets up an operator process: flags, caches, leader election, probes, metrics and backoff.
package manager

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/retry"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/healthz"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics/filters"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/internal/kit/leader"
)

const (
	// reconcileTimeout cancels a reconcile that is stuck on an unresponsive server.
	reconcileTimeout = time.Minute
	// cacheSyncTimeout outlasts an outage of the API server that begins while the caches fill. The replica is not ready
	// until they have synced.
	cacheSyncTimeout = 24 * time.Hour
	// crdAttempts is the number of seconds for which a missing CRD delays the start, before it is an error.
	crdAttempts = 25

	firstRetry = 250 * time.Millisecond
	lastRetry  = time.Minute
)

// RateLimiter returns a per-object backoff that doubles from 250 ms to 60 s. The controller-runtime default of 5 ms to
// 1000 s retries too fast during an outage and too slowly after it.
func RateLimiter() workqueue.TypedRateLimiter[reconcile.Request] {
	return workqueue.NewTypedItemExponentialFailureRateLimiter[reconcile.Request](firstRetry, lastRetry)
}

// New creates a manager. The process must exit as soon as Start returns, because another replica may then hold the
// Lease.
func New(cluster *rest.Config, o Options) (manager.Manager, error) {
	if err := o.checkCertificate(); err != nil {
		return nil, err
	}

	cluster = rest.CopyConfig(cluster)
	cluster.UserAgent = o.FieldOwner
	namespaces, err := o.dropDeniedNamespaces(cluster)
	if err != nil {
		return nil, err
	}

	settings, err := o.settings()
	if err != nil {
		return nil, err
	}

	tenure := leader.NewTenure()
	if o.LeaderElection {
		settings.BaseContext = tenure.Context
	}

	// Helm creates the CRDs together with the Deployment, so the API server may not serve them yet.
	var m manager.Manager
	_ = retry.OnError(wait.Backoff{Duration: time.Second, Steps: crdAttempts}, meta.IsNoMatchError, func() error {
		settings.Cache.ByObject = maps.Clone(o.Cached) // an attempt writes its defaults there
		m, err = manager.New(cluster, settings)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("creating the manager: %w", err)
	}

	synced := &syncedCaches{cache: m.GetCache(), kinds: o.Cached, done: make(chan struct{})}
	syncedErr := m.Add(synced)
	namespacesErr := m.Add(namespaces)
	livenessErr := m.AddHealthzCheck("alive", healthz.Ping)
	readinessErr := m.AddReadyzCheck("caches", synced.check)
	if err := errors.Join(syncedErr, namespacesErr, livenessErr, readinessErr); err != nil || !o.LeaderElection {
		return m, err
	}

	return leader.Elect(m, tenure, leader.Options{
		Namespace:     o.LeaderElectionNamespace,
		Name:          o.LeaderElectionID,
		LeaseDuration: cmp.Or(o.LeaseDuration, defaultLeaseDuration),
		RenewDeadline: cmp.Or(o.RenewDeadline, defaultRenewDeadline),
		RetryPeriod:   cmp.Or(o.RetryPeriod, defaultRetryPeriod),
	})
}

func (o *Options) settings() (manager.Options, error) {
	newCache, err := onlyKinds(o.Scheme, o.Cached)
	if err != nil {
		return manager.Options{}, err
	}

	namespaces := map[string]cache.Config{}
	for _, namespace := range o.WatchNamespaces {
		namespaces[namespace] = cache.Config{}
	}

	return manager.Options{
		Scheme:    o.Scheme,
		Cache:     cache.Options{DefaultNamespaces: namespaces, ReaderFailOnMissingInformer: true},
		NewCache:  newCache,
		NewClient: newCacheAwareClient(o.Cached),
		Client: client.Options{
			FieldOwner: o.FieldOwner,
			// Each reconcile sees the writes of the previous one. controller-runtime does not support this for
			// multi-namespace caches, where a stale read causes a conflict and a retry instead.
			Cache: &client.CacheOptions{EnableReadYourWritesConsistency: new(len(o.WatchNamespaces) <= 1)},
		},
		Metrics: server.Options{
			BindAddress:    o.MetricsAddress,
			CertDir:        o.MetricsCertDir,
			SecureServing:  true,
			FilterProvider: filters.WithAuthenticationAndAuthorization,
		},
		HealthProbeBindAddress: o.ProbeAddress,
		Controller: config.Controller{
			RecoverPanic:          new(true),
			EnableWarmup:          new(true),
			ReconciliationTimeout: reconcileTimeout,
			CacheSyncTimeout:      cacheSyncTimeout,
		},
	}, nil
}

// checkCertificate fails if the certificate files are missing. The metrics server would silently fall back to a
// self-signed certificate.
func (o *Options) checkCertificate() error {
	if o.MetricsCertDir == "" {
		return nil
	}
	for _, name := range []string{"tls.crt", "tls.key"} {
		if _, err := os.Stat(filepath.Join(o.MetricsCertDir, name)); err != nil {
			return fmt.Errorf("reading the metrics certificate: %w", err)
		}
	}
	return nil
}

// syncedCaches syncs all informers on every replica, so that a standby reports readiness accurately and can start
// reconciling as soon as it is elected.
type syncedCaches struct {
	cache cache.Cache
	kinds map[client.Object]cache.ByObject
	done  chan struct{}
}

// Start returns when all caches have synced or ctx is cancelled.
func (s *syncedCaches) Start(ctx context.Context) error {
	for kind := range s.kinds {
		if _, err := s.cache.GetInformer(ctx, kind); err != nil && ctx.Err() == nil {
			return fmt.Errorf("caching %T: %w", kind, err)
		}
	}
	if ctx.Err() == nil {
		close(s.done)
	}
	return nil
}

// NeedLeaderElection returns false, so that caches sync on every replica.
func (s *syncedCaches) NeedLeaderElection() bool { return false }

func (s *syncedCaches) check(*http.Request) error {
	select {
	case <-s.done:
		return nil
	default:
		return errors.New("caches have not synced yet")
	}
}
