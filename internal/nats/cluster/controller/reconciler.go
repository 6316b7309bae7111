// Package controller reconciles NatsClusters. It observes the cluster, runs the steps in order and writes the status.
// Each step's package documents its guarantees and crash safety.
package controller

import (
	"context"
	"sync"
	"time"

	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/settled"
	"github.com/holdfast-dev/holdfast/internal/nats/sysapi"
)

// Owner is the controller's field owner and user agent.
const Owner = "nats-cluster-controller"

// Polling intervals. Changes inside the servers and in referenced Secrets trigger no watch event.
const (
	defaultResyncPeriod = time.Minute
	unsettledInterval   = 10 * time.Second
	busyInterval        = 2 * time.Second
)

// System queries the servers of one cluster through its system account. sysapi.Client implements it.
type System interface {
	settled.MonitorAPI
	reload.Reloader
	// Denied returns the last permissions violation that a server reported, or "".
	Denied() string
	// MarkSuspect requests a new connection, because the connected server may be partitioned from the others.
	MarkSuspect()
}

// SystemAccounts returns the connection cached under key, dialing if needed. trust is the CA bundle of options.TLS.
type SystemAccounts func(ctx context.Context, key string, options sysapi.Options, trust []byte) (System, error)

// Pooled returns a SystemAccounts that reuses the pool's connection to each cluster's NATS system account.
func Pooled(pool *sysapi.Pool) SystemAccounts {
	return func(ctx context.Context, key string, options sysapi.Options, trust []byte) (System, error) {
		client, err := pool.Get(ctx, key, options, trust)
		if err != nil {
			return nil, err
		}
		return client, nil
	}
}

// A Reconciler reconciles NatsClusters.
type Reconciler struct {
	// Client reads from the cache and writes.
	Client client.Client
	// Live bypasses the cache. It reads Secrets and re-reads state before a rollout step.
	Live client.Reader
	// Monitor queries the HTTP monitoring ports of clusters without spec.auth.systemCredentials.
	Monitor settled.MonitorAPI
	// System connects to clusters with spec.auth.systemCredentials.
	System SystemAccounts
	// Disconnect, if set, closes the System connections of a deleted cluster. Their keys start with keyPrefix.
	Disconnect func(keyPrefix string)
	// Events and Metrics report actions and conditions.
	Events  events.Recorder
	Metrics *metrics.Recorder
	// Clock supplies the current time.
	Clock clock.PassiveClock
	// ResyncPeriod is the interval between reconciles of a healthy, unchanged cluster. Zero means one minute.
	ResyncPeriod time.Duration
	// Namespace is the controller's namespace, which the NetworkPolicy admits. It is empty outside a Pod.
	Namespace string
	// Exporter is the default Prometheus exporter image.
	Exporter render.ExporterDefaults
	// AllowGatewayWithoutTLS permits unauthenticated gateways.
	AllowGatewayWithoutTLS bool

	// debouncers maps each cluster's key to its *disruption.Debouncer.
	debouncers sync.Map
}

// Reconcile moves a NatsCluster towards its spec, performing at most one rollout step.
func (r *Reconciler) Reconcile(ctx context.Context, cluster *v1beta1.NatsCluster) (reconcile.Result, error) {
	rc := newReconciliation(r, cluster)
	rc.timeouts = timeoutsFor(ctx)
	stepsCtx, cancel := withTimeout(ctx, rc.timeouts.steps)
	defer cancel()
	steps := []func(context.Context) outcome.Outcome{
		rc.withdrawGrants, // first, so that no other step can delay it
		rc.readDeleting,
		rc.syncFinalizer, // before any server is created
		rc.readServers,
		rc.syncBudget,
		rc.recordEncryptionKeys,
		rc.observeLinks,
		rc.readTrust,
		rc.resolveLinks,
		rc.readExtraConfig,
		rc.readEncryptionKeys,
		rc.validate,
		rc.ensureCertificates,
		rc.render,
		rc.ensureWorkloads,
		rc.expandVolumes,
		rc.reload,
		rc.consumeReplaceRequest,
		rc.advanceRemoval,
		rc.advanceRollout,
	}
	out := outcome.RunSteps(stepsCtx, steps...)
	rc.renewWhileBlocked(stepsCtx)
	if discarded := rc.discardForceStep(ctx, out); discarded.Stops() {
		return outcome.Result(discarded)
	}
	if rc.released {
		return reconcile.Result{}, nil // owned objects are garbage collected; PVCs remain
	}
	return outcome.Finish(out, rc.report.Failure.Text, func() error { return rc.writeStatus(ctx) }, rc.requeueAfter)
}

func (r *Reconciler) applier() *apply.Applier {
	return &apply.Applier{Client: r.Client, Reader: r.Live, Owner: Owner, DigestAnnotation: v1beta1.AnnotationSpecDigest}
}
