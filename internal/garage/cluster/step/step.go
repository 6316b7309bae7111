// Package step defines what the steps of a GarageCluster reconcile have in common: their dependencies, their outcome,
// journalling, and the re-read that precedes an irreversible action.
//
// A step is a function Run(ctx, env, snapshot, inputs...) that returns its result and an Outcome, or only the Outcome.
// Its inputs are the results of earlier steps. It has no access to the status that the reconcile is building.
package step

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/discovery"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/backing"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/autorecovery"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/recreate"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Requeue intervals. The operator has to poll, because Garage's state and referenced Secrets are not watched.
const (
	// WhenInvalid applies while only invalid Pod extras block a cluster. An edit does not wait for it.
	WhenInvalid = 5 * time.Minute
	// WhenSettled applies in steady state.
	WhenSettled = time.Minute
	// WhenUnsettled applies while the cluster is degraded or blocked.
	WhenUnsettled = 10 * time.Second
	// WhenBusy applies while an operation is in progress.
	WhenBusy = 2 * time.Second
	// WhenActed applies after an action, to observe its effect.
	WhenActed = 300 * time.Millisecond
)

// Env contains the clients that steps use for I/O.
type Env struct {
	// Client reads from the cache and writes to the API server.
	Client client.Client
	// Live reads from the API server.
	Live    client.Reader
	Applier *apply.Applier
	Backing backing.Backing
	Admin   observe.Admin
	// Events emits and logs events.
	Events events.Recorder
	Clock  clock.PassiveClock
	// Version reports the Kubernetes version. It is nil if the operator has no access to Kubernetes Nodes.
	Version discovery.ServerVersionInterface
	// OperatorImage runs the disk-scan and task Pods.
	OperatorImage string
	// AutomaticRecovery is true if the operator may act on spec.automaticRecovery.
	AutomaticRecovery bool
	// RecoveryStart, if set, makes the grace period of automatic recovery start again with this process.
	RecoveryStart *autorecovery.Start
	// Writers holds the locks of LockLayout.
	Writers *Locks
	// Recreations limits how often a step deletes an object for one spec.
	Recreations *recreate.Ledger
}

var (
	// GateSpec waits for the user to correct a spec that the operator cannot apply.
	GateSpec = wait.Gate{Name: "SpecValid", Reason: v1beta2.ReasonReconcileFailed}
	// GateAdminAPI waits for a request that Garage did not answer, or not in time, to succeed when it is retried.
	GateAdminAPI = wait.Gate{Name: "AdminAPIResponds", Patience: wait.Startup, Reason: v1beta2.ReasonReconcileFailed}
)

// Block ends the reconcile if any gate is closed. The Ready condition reports the waits of an outcome as
// ReconcileFailed, so the ordinary waits of an operation belong in its plan instead.
func Block(waits ...wait.Wait) outcome.Outcome {
	closed := wait.Closed(waits...)
	if len(closed) == 0 {
		return outcome.Continue()
	}
	return outcome.Blocked(WhenUnsettled, closed...)
}

// RejectSpec ends the reconcile with a problem in the spec.
func RejectSpec(cause string) outcome.Outcome {
	return Block(GateSpec.Closed(cause).With(wait.EditSpec("Correct or revert the spec")))
}

// Abort ends the reconcile with an error and without writing the status.
func Abort(err error) outcome.Outcome { return outcome.Failed(err) }

// ErrSnapshotOutdated marks an error that only means that the snapshot is outdated. Unlike a stale transaction, it
// ends the reconcile without a status write.
var ErrSnapshotOutdated = errors.New("changed since it was read")

// isOutdated reports whether err is ErrSnapshotOutdated, or shows that a Pod or GarageNode was deleted after it was
// read.
func isOutdated(err error) bool {
	if status, ok := errors.AsType[*apierrors.StatusError](err); ok && apierrors.IsNotFound(err) {
		details := status.Status().Details
		return details != nil && (details.Kind == "pods" || details.Kind == "garagenodes")
	}
	return errors.Is(err, ErrSnapshotOutdated)
}

// Fail ends the reconcile unless err is nil. The status reports the error unless it is a transient API server error.
func Fail(cluster *v1beta2.GarageCluster, err error) outcome.Outcome {
	if err == nil {
		return outcome.Continue()
	}
	if isOutdated(err) {
		return Abort(err)
	}

	if garageErr, ok := errors.AsType[*adminapi.Error](err); ok {
		gate := apply.GateRequest
		if garageErr.Class == adminapi.Unavailable || garageErr.Class == adminapi.Ambiguous {
			gate = GateAdminAPI // timeouts are reported too, because a slow member may stay slow
		}
		return outcome.Failed(err).With(gate.Closed(garageErr.Error()).With(wait.Do("Check Garage's load and logs")))
	}

	owner := metav1.NewControllerRef(cluster, v1beta2.GroupVersion.WithKind(v1beta2.KindGarageCluster))
	return apply.Classify(err, *owner, WhenUnsettled)
}

// A Journal persists a step's plan in the status during a reconcile. Both functions fail with a conflict if the
// GarageCluster has changed since it was read, which fences a stale leader.
type Journal[Plan any] struct {
	// Intend persists the plan before its action is attempted. A previously reported failure stays in the status.
	Intend func(context.Context, Plan) error
	// Record persists the plan and clears a previously reported failure.
	Record func(context.Context, Plan) error
}

// A Builder derives the input of a decision from a snapshot.
type Builder[Input any] func(context.Context, observe.Snapshot) (Input, error)

// Live is the input of a decision, built without the cache, and the nodes from which an action takes its preconditions.
type Live[Input any] struct {
	Input Input
	Nodes observe.Nodes
}

// A Rereader is the Reread of a transaction.
type Rereader[Input any] func(context.Context) (Live[Input], error)

// Reread returns the function that builds the input of a decision from live state.
//
// The objects are read before and after querying Garage, so a response from a process that has since restarted is
// discarded. The GarageCluster is checked last: if it is unchanged, no other leader has journalled an operation.
func Reread[Input any](env Env, snap observe.Snapshot, build Builder[Input]) Rereader[Input] {
	return func(ctx context.Context) (Live[Input], error) {
		live, err := env.observeLive(ctx, snap)
		if err != nil {
			return Live[Input]{}, err
		}

		input, err := build(ctx, live)
		if err != nil {
			return Live[Input]{}, err
		}
		if err := apply.CheckUnchanged(ctx, env.Live, snap.Cluster); err != nil {
			return Live[Input]{}, err
		}
		return Live[Input]{Input: input, Nodes: live.Nodes}, nil
	}
}

// observeLive returns the snapshot with nodes, processes and sites that it has just read.
func (e Env) observeLive(ctx context.Context, snap observe.Snapshot) (observe.Snapshot, error) {
	queried, err := observe.Read(ctx, e.Live, e.Backing, snap.Cluster)
	if err != nil {
		return observe.Snapshot{}, err
	}

	snap.Sites = observe.ObserveSites(ctx, snap.Sites)
	e.Admin.FindClosedS3Ports(ctx, queried)
	processes := e.Admin.Observe(ctx, queried)
	snap.Nodes, err = observe.Read(ctx, e.Live, e.Backing, snap.Cluster)
	if err != nil {
		return observe.Snapshot{}, err
	}

	snap.Nodes.KeepClosedS3Ports(queried)
	snap.Processes = processes.StillRunning(snap.Nodes)
	return snap, nil
}

// EditStatus writes a change to the node's status, and on success updates the node.
func (e Env) EditStatus(ctx context.Context, node *v1beta1.GarageNode, edit func(*v1beta1.GarageNodeStatus)) error {
	next := node.DeepCopy()
	edit(&next.Status)
	if err := e.Client.Status().Update(ctx, next); err != nil {
		return err
	}
	*node = *next
	return nil
}

// DeletePodsExcept deletes the Pods other than keep, which may be nil.
func (e Env) DeletePodsExcept(ctx context.Context, all []corev1.Pod, keep *corev1.Pod) error {
	var failed error
	for i := range all {
		pod := &all[i]
		isKept := keep != nil && pod.Name == keep.Name
		if pod.DeletionTimestamp == nil && !isKept {
			err := e.Applier.Delete(ctx, pod, apply.At(pod))
			failed = errors.Join(failed, err)
		}
	}
	return failed
}

// Reserve returns a context that expires d before ctx does, leaving that time for later work. If ctx has no
// deadline, neither does the result.
func Reserve(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok {
		return context.WithDeadline(ctx, deadline.Add(-d))
	}
	return context.WithCancel(ctx)
}

// Locks has a channel for each locked key, which is closed on unlocking. Keys never share a lock, because its holder
// waits for servers. The zero value is ready to use.
type Locks struct{ sync.Map }

// LockLayout excludes the other writers of the snapshot's layout, and returns the function that admits them again.
// Several GarageClusters can share a layout, such as a cluster and its edge gateways.
func (e Env) LockLayout(snap observe.Snapshot) (unlock func()) {
	key := layoutKey(snap)
	unlocked := make(chan struct{})
	for {
		other, taken := e.Writers.LoadOrStore(key, unlocked)
		if !taken {
			break
		}
		<-other.(chan struct{})
	}
	return func() {
		e.Writers.Delete(key)
		close(unlocked)
	}
}

// layoutKey identifies the layout. Garage has no cluster ID, so the lowest ID of a storage role stands for it.
func layoutKey(snap observe.Snapshot) string {
	views := slices.Collect(maps.Values(snap.Processes))
	for _, site := range snap.Sites {
		views = append(views, site.View)
	}

	var ids []string
	for _, view := range views {
		process, _ := view.Get()
		for _, role := range process.Layout.StorageRoles() {
			ids = append(ids, string(role.ID))
		}
	}
	if len(ids) == 0 {
		return string(snap.Cluster.UID)
	}
	return slices.Min(ids)
}
