// Package controller reconciles NatsClusters. It observes the cluster, runs the steps in order and writes the status.
// Each step's package documents its guarantees and crash safety.
package controller

import (
	"cmp"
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
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/member/evictions"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/status"
	"github.com/holdfast-dev/holdfast/internal/nats/settled"
)

// Owner is the controller's field owner and user agent.
const Owner = "nats-cluster-controller"

// A Reconciler reconciles NatsClusters.
type Reconciler struct {
	// Client reads from the cache and writes.
	Client client.Client
	// Live bypasses the cache. It reads Secrets and re-reads state before a rollout step.
	Live client.Reader
	// Monitor queries the HTTP monitoring ports of clusters without spec.auth.systemCredentials.
	Monitor settled.MonitorAPI
	// System connects to the system account of a cluster.
	System observe.SystemAccounts
	// Disconnect, if set, closes the System connections of a deleted cluster. Their keys start with keyPrefix.
	Disconnect func(keyPrefix string)
	// Events and Metrics report actions and conditions.
	Events  events.Recorder
	Metrics *metrics.Recorder
	// Clock supplies the current time.
	Clock clock.PassiveClock
	// ResyncPeriod is the interval between reconciles of a healthy, unchanged cluster. Zero means one minute.
	ResyncPeriod time.Duration
	// OwnerID is the installation in ownership markers.
	OwnerID owner.ID
	// Namespace is the controller's namespace, which the NetworkPolicy admits. It is empty outside a Pod.
	Namespace string
	// Exporter is the default Prometheus exporter image.
	Exporter render.ExporterDefaults
	// StoreCheckImage is the controller's own image. If it is empty, new servers do not check their volumes.
	StoreCheckImage string
	// AllowGatewayWithoutTLS permits unauthenticated gateways.
	AllowGatewayWithoutTLS bool

	// debouncers maps each cluster's key to its *disruption.Debouncer, and trackers to its *damage.Tracker.
	debouncers, trackers sync.Map
	outages              apply.Outages
}

// Reconcile moves a NatsCluster towards its spec, performing at most one rollout step.
func (r *Reconciler) Reconcile(ctx context.Context, cluster *v1beta1.NatsCluster) (reconcile.Result, error) {
	// Slow servers must not prevent the status write. A one-minute deadline reserves 10 seconds for that, and gives
	// reloads 10 and each observation 20. A rollout step needs two observations.
	var sixth time.Duration
	if deadline, ok := ctx.Deadline(); ok {
		sixth = time.Until(deadline) / 6
	}
	rc := newReconciliation(r, cluster)
	rc.env.NATS.QueryTime, rc.env.NATS.ReloadTime = 2*sixth, sixth
	stepsCtx, cancel := observe.WithTimeout(ctx, 5*sixth)
	defer cancel()
	return rc.finish(ctx, rc.run(stepsCtx))
}

// Preview returns what reconciling the cluster would do. r.Client must be a dry-run client.
func (r *Reconciler) Preview(ctx context.Context, cluster *v1beta1.NatsCluster) preview.Steps {
	rc := newReconciliation(r, cluster.DeepCopy())
	rc.env.DryRun = true
	rc.cluster.UID = cmp.Or(rc.cluster.UID, "preview") // owner references need one
	out := rc.explain(rc.run(ctx))
	return status.Preview(rc.report, out.Kind() == outcome.KindFailed)
}

// Replicas queries the servers and returns the placement and health of every Raft group. It writes nothing.
func (r *Reconciler) Replicas(ctx context.Context, cluster *v1beta1.NatsCluster) ([]redundancy.Group, error) {
	return evictions.Groups(ctx, r.Observer(cluster))
}

// Observer returns a new observer of the cluster's servers.
func (r *Reconciler) Observer(cluster *v1beta1.NatsCluster) *observe.Observer {
	return &observe.Observer{Cluster: cluster, OwnerID: r.OwnerID, Live: r.Live, Monitor: r.Monitor, Accounts: r.System}
}
