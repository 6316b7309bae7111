// Package controller reconciles a GarageCluster together with its GarageNodes. It takes a snapshot, runs the steps
// that order.go lists and writes the status. Each step's package has its decisions and crash-safety argument.
//
// One reconciler handles both kinds, so each layout has one writer: a GarageCluster is never reconciled
// concurrently, and only the elected leader reconciles.
package controller

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/discovery"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/backing"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/housekeeping"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/serving"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/deletion"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/replicationfactor"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/monitor"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/progress"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/status"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/nodepool"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/statefulset"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/autorecovery"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/localvolume"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/kit/recreate"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Owner is the operator's field manager and user agent.
const Owner = "garage-operator"

// A Reconciler reconciles GarageClusters.
type Reconciler struct {
	// Client reads from the cache and writes to the API server.
	Client client.Client
	// Live reads from the API server. It is used for Secrets and for the re-read before an action.
	Live client.Reader
	// Transport carries Admin API requests. If nil, the adminapi default is used.
	Transport http.RoundTripper
	// Events emits and logs actions and condition changes.
	Events  events.Recorder
	Metrics *metrics.Recorder
	Clock   clock.PassiveClock
	// ScanImage is the operator's own image, which runs the disk-scan Pod. Drains are blocked without it.
	ScanImage string
	// DefaultImage is the Garage image for a new GarageCluster that does not specify one.
	DefaultImage string
	// PodDefaults are the installation's settings for the Pods of nodes, scans and tasks.
	PodDefaults podspec.Defaults
	// ResyncPeriod is the interval between reconciles of a healthy, unchanged cluster. Zero means one minute.
	ResyncPeriod time.Duration
	// StepTime is the lowest time limit of the steps of a reconcile, which rises while they are slow. Zero means one
	// minute.
	StepTime time.Duration
	// OwnerID is the installation in ownership markers.
	OwnerID owner.ID
	// Pools enables node-local pools and zoneFrom, and reports the Kubernetes version for them. It requires the cache
	// entries of CachedForPools. If it is nil, Kubernetes Nodes and DaemonSets are not watched.
	Pools discovery.ServerVersionInterface
	// AutomaticRecovery lets spec.automaticRecovery take effect. It requires permission to patch PersistentVolumes.
	AutomaticRecovery bool
	// RecoveryStart, if set, makes the grace period of automatic recovery start again with this process.
	RecoveryStart *autorecovery.Start
	// RevokeAgain, if set, runs before a node joins the S3 Service, and after it restarts.
	RevokeAgain serving.RevokeFunc

	// memories has a *clusterMemory by name, because the UID of a deleted GarageCluster is no longer available.
	memories sync.Map
	writers  step.Locks
	outages  apply.Outages
}

// overdueAfter is how long reconciles may keep ending early before the status stops repeating earlier results.
const overdueAfter = time.Minute

// Reconcile moves one GarageCluster towards its spec.
func (r *Reconciler) Reconcile(ctx context.Context, cluster *v1beta2.GarageCluster) (reconcile.Result, error) {
	orphaning, err := deletion.Orphaning(ctx, r.Live, cluster)
	if err != nil {
		return outcome.Result(outcome.Failed(err))
	}
	if orphaning || cluster.MayTearDown() {
		return r.tearDown(ctx, cluster)
	}

	memory := r.memoryOf(cluster)
	memory.audit.Revoke = r.RevokeAgain
	if memory.unfinished.IsZero() {
		memory.unfinished = r.Clock.Now()
	}

	env := r.env()
	env.Recreations = recreate.Open(cluster.Generation, cluster.Status.Recreations)
	out := r.newReporter(env, cluster)
	out.resyncPeriod = r.ResyncPeriod
	out.report.Overdue = r.Clock.Since(memory.unfinished) > overdueAfter
	state := reconciliation{
		env:          env,
		out:          out,
		memory:       memory,
		defaultImage: r.DefaultImage,
		podDefaults:  r.PodDefaults,
		snap:         observe.Snapshot{Cluster: cluster},
	}

	stepCtx, done := memory.limit.start(ctx, r.StepTime)
	state.run(stepCtx)
	if errors.Is(stepCtx.Err(), context.DeadlineExceeded) {
		out.reportTimeout()
	}
	done()

	memory.ineffective = out.reportIneffective(workload.IneffectiveSettings(state.snap), memory.ineffective)
	out.measure(&memory.meter)
	result, err := out.finish(ctx)
	if out.report.Complete {
		memory.unfinished = time.Time{}
	}
	return result, err
}

func (r *Reconciler) env() step.Env {
	workloads := backing.Backing(statefulset.Backing{})
	if r.Pools != nil {
		workloads = nodepool.Backing{Backing: workloads}
	}
	return step.Env{
		Client: r.Client, Live: r.Live, Events: r.Events, Clock: r.Clock, Writers: &r.writers,
		Backing: workloads, Version: r.Pools, OperatorImage: r.ScanImage, AutomaticRecovery: r.AutomaticRecovery,
		RecoveryStart: r.RecoveryStart,
		Admin:         observe.Admin{Live: r.Live, Transport: r.Transport},
		Applier: &apply.Applier{
			Client: r.Client, Reader: r.Live, Owner: Owner, DigestAnnotation: v1beta2.AnnotationSpecDigest,
			OwnerID: r.OwnerID,
		},
	}
}

// tearDown finalizes a GarageCluster that is being deleted and reports what the deletion is waiting for.
func (r *Reconciler) tearDown(ctx context.Context, cluster *v1beta2.GarageCluster) (reconcile.Result, error) {
	key := client.ObjectKeyFromObject(cluster)
	var out outcome.Outcome
	waits, err := r.prepareTearDown(ctx, cluster)
	if err == nil && len(waits) > 0 {
		err = deletion.AllowCancellation(ctx, r.env(), cluster)
	}

	switch {
	case err != nil:
		out = step.Fail(cluster, err)
	case len(waits) > 0:
		out = step.Block(waits...)
	default:
		out = deletion.TearDown(ctx, r.env(), key)
	}
	if len(out.Waits) == 0 {
		return outcome.Result(out)
	}

	next := status.Deleting(cluster, out.Waits, r.Clock.Now())
	if err := clusterKind.Write(ctx, r.Client, r.Events, cluster, next); err != nil {
		return outcome.Result(outcome.Failed(err))
	}
	r.Metrics.Forget(v1beta2.KindGarageCluster, key) // the rollout metric no longer applies
	r.Metrics.Waits(v1beta2.KindGarageCluster, key, cluster.Status.Waits)
	r.Metrics.Conditions(v1beta2.KindGarageCluster, key, cluster.Status.Conditions)
	return outcome.Result(out)
}

// prepareTearDown stops the pools or removes the edge gateways' roles, unless the Pods are to be orphaned. It returns
// what it is waiting for.
func (r *Reconciler) prepareTearDown(ctx context.Context, cluster *v1beta2.GarageCluster) ([]wait.Wait, error) {
	orphaning, err := deletion.Orphaning(ctx, r.Live, cluster)
	if err != nil {
		return nil, err
	}
	if orphaning {
		return nil, nil
	}
	if cluster.IsEdge() {
		return r.removeEdgeRoles(ctx, cluster)
	}
	return r.tearDownPools(ctx, cluster)
}

// forget drops the in-memory state of a GarageCluster that no longer exists and finalizes its remaining nodes.
func (r *Reconciler) forget(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	r.memories.Delete(request.NamespacedName)
	r.Metrics.Forget(v1beta2.KindGarageCluster, request.NamespacedName)
	r.outages.Forget(request.NamespacedName)
	return outcome.Result(deletion.TearDown(ctx, r.env(), request.NamespacedName))
}

// clusterMemory is all in-memory state of one GarageCluster. Only that cluster's reconcile accesses it.
type clusterMemory struct {
	observations

	uid       types.UID
	baseline  observe.Baseline
	factor    replicationfactor.Memory
	limit     timeLimit
	meter     progress.Meter
	sampler   progress.Sampler
	pools     nodepool.Memory
	replicas  monitor.Memory
	audit     serving.Audit
	snapshots housekeeping.Snapshots
	spares    localvolume.Spares
	// otherMembers tracks the health of the other nodes while the stop of a pool member is requested.
	otherMembers health.Memory
	// background has the wait for the routine work of the replication monitor, published or not.
	background common.Waits
	// unfinished is when the first reconcile after the last complete one began, or zero.
	unfinished time.Time
	// ineffective is the last event about settings without effect.
	ineffective string
}

// memoryOf returns the memory of a cluster. A recreated cluster starts with an empty one.
func (r *Reconciler) memoryOf(cluster *v1beta2.GarageCluster) *clusterMemory {
	key := client.ObjectKeyFromObject(cluster)
	stored, _ := r.memories.Load(key)
	memory, found := stored.(*clusterMemory)
	if !found || memory.uid != cluster.UID {
		memory = &clusterMemory{uid: cluster.UID, snapshots: housekeeping.Snapshots{}}
		memory.factor = replicationfactor.Memory{Health: &memory.Health, Resync: &memory.Resync, Counters: &memory.Counters}
		memory.replicas.Counters = &memory.Counters
		r.memories.Store(key, memory)
	}
	return memory
}
