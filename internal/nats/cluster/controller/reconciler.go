// Package controller reconciles NatsClusters. It observes the cluster, runs the steps that order.go lists and writes
// the status. Each step's package documents its guarantees and crash safety.
package controller

import (
	"context"
	"net/http"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/autorecovery"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/localvolume"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/pdb"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/catchup"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/verify"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload/reclaim"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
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
	// AssumeDefaultDeny treats every cluster as if another NetworkPolicy selected its servers.
	AssumeDefaultDeny bool
	// Exporter is the default Prometheus exporter image.
	Exporter render.ExporterDefaults
	// PodDefaults are the installation's settings for the servers' Pods.
	PodDefaults podspec.Defaults
	// Mesh is the service mesh that the servers run in, if any.
	Mesh render.Mesh
	// StoreCheckImage is the controller's own image. If it is empty, new servers do not check their volumes.
	StoreCheckImage string
	// ScrubImage is that image too. If it is empty, servers get no sidecar that verifies their files.
	ScrubImage string
	// ScrubTransport, if set, carries the requests to those sidecars.
	ScrubTransport http.RoundTripper
	// AllowGatewayWithoutTLS permits unauthenticated gateways.
	AllowGatewayWithoutTLS bool
	// AutomaticRecovery permits spec.automaticRecovery.
	AutomaticRecovery bool
	// RecoveryStart, if set, makes the grace period of automatic recovery start again with this process.
	RecoveryStart *autorecovery.Start

	// memories has a *clusterMemory by name, because the UID of a deleted NatsCluster is no longer available.
	memories sync.Map
	outages  apply.Outages
}

// The time of a reconcile is divided into equal shares, so that slow servers cannot prevent the status write. With a
// one-minute deadline, a share is 10 seconds.
const (
	queryShares  = 2
	reloadShares = 1
	statusShares = 1
	// stepShares allows for the two observations that a rollout step needs.
	stepShares = 2*queryShares + reloadShares
)

// Reconcile moves a NatsCluster towards its spec, performing at most one rollout step.
func (r *Reconciler) Reconcile(ctx context.Context, cluster *v1beta1.NatsCluster) (reconcile.Result, error) {
	var share time.Duration
	if deadline, ok := ctx.Deadline(); ok {
		share = time.Until(deadline) / (stepShares + statusShares)
	}
	state := newReconciliation(r, cluster)
	state.env.NATS.QueryTime = queryShares * share
	state.env.NATS.ReloadTime = reloadShares * share

	stepsCtx, cancel := observe.WithTimeout(ctx, stepShares*share)
	defer cancel()
	out := state.run(stepsCtx)
	return state.finish(ctx, out)
}

// Observer returns a new observer of the cluster's servers.
func (r *Reconciler) Observer(cluster *v1beta1.NatsCluster) *observe.Observer {
	return &observe.Observer{Cluster: cluster, OwnerID: r.OwnerID, Live: r.Live, Monitor: r.Monitor, Accounts: r.System}
}

// clusterMemory is what the steps remember about one NatsCluster between reconciles.
type clusterMemory struct {
	uid      types.UID
	budget   pdb.Debouncer
	damage   damage.Tracker
	scans    verify.Memory
	copies   catchup.Memory
	spares   localvolume.Spares
	contents reclaim.Memory
}

// memoryOf returns the memory of a cluster. A recreated cluster starts with an empty one.
func (r *Reconciler) memoryOf(cluster *v1beta1.NatsCluster) *clusterMemory {
	key := client.ObjectKeyFromObject(cluster)
	stored, _ := r.memories.Load(key)
	memory, found := stored.(*clusterMemory)
	if !found || memory.uid != cluster.UID {
		memory = &clusterMemory{uid: cluster.UID}
		r.memories.Store(key, memory)
	}
	return memory
}
