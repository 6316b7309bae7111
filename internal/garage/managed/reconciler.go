// Package managed is the reconcile loop that buckets, keys, admin tokens and grants share. It handles finalizers,
// conditions, authorization and the connection to Garage.
package managed

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/connect"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/unrevoked"
)

// clusterPoll is the retry interval while a cluster is not ready. Such a retry sends no request to Garage.
const clusterPoll = 2 * time.Second

// Env has the dependencies of the reconcilers.
type Env struct {
	// Client reads from the cache, and Live from the API server.
	Client  client.Client
	Live    client.Reader
	Applier *apply.Applier
	Events  events.Recorder
	Metrics *metrics.Recorder
	Clock   clock.PassiveClock
	Pool    *connect.Pool
	Buckets *Observations[adminapi.Bucket]
	Keys    *Observations[adminapi.Key]
	// Unrevoked reports the credentials that outlive their objects.
	Unrevoked unrevoked.Recorder
	// ResyncPeriod is the interval between reconciles, which check Secrets and namespace labels.
	ResyncPeriod time.Duration
}

// An Object is a custom resource that this package can reconcile.
type Object interface {
	client.Object
	CommonStatus() *v1beta1.ResourceStatus
}

// A BlockedError is a state that a prompt retry would not change. It becomes the Ready condition.
type BlockedError struct{ Reason, Message string }

// Error returns the message.
func (e *BlockedError) Error() string { return e.Message }

// Blocked returns a BlockedError.
func Blocked(reason, format string, args ...any) error {
	return &BlockedError{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// IsBlocked reports whether err is a BlockedError.
func IsBlocked(err error) bool {
	var blocked *BlockedError
	return errors.As(err, &blocked)
}

// IsFailure reports whether err is an error other than a BlockedError.
func IsFailure(err error) bool { return err != nil && !IsBlocked(err) }

// A Kind is the behaviour of one kind. Sync and Finalize must be idempotent, and edit the object's status in place.
type Kind[T Object] struct {
	Name, Finalizer string
	// ReadyReason and ReadyMessage are reported when Sync returns nil.
	ReadyReason, ReadyMessage string
	Sync                      func(context.Context, *Session, T) error
	// Finalize returns nil when the finalizer may be removed. It is optional if Finalizer is empty.
	Finalize func(context.Context, *Session, T) error
	// Cluster returns the object's clusterRef. It is nil for a kind that sends no request to Garage.
	Cluster func(T) v1beta1.ObjectReference
	// Revoke is the part of Sync that must not wait for other objects. It is optional.
	Revoke func(context.Context, *Session, T) error
}

// Complete registers the reconciler of a kind. The concurrency in options applies to each namespace with
// GarageClusters, and separately to syncs, deletions and revocations.
func Complete[V any, T interface {
	*V
	Object
}](b *builder.Builder, options controller.Options, env Env, kind Kind[T]) error {
	r, turns := reconciler[T]{Kind: kind, env: env}, &lanes{width: max(options.MaxConcurrentReconciles, 1)}
	if kind.Cluster != nil {
		options.MaxConcurrentReconciles = turns.width * maxLanes
	}
	gone := func(_ context.Context, request reconcile.Request) (reconcile.Result, error) {
		turns.leave(request, nil)
		env.Metrics.Forget(kind.Name, request.NamespacedName)
		return reconcile.Result{}, nil
	}
	r.lanes = turns
	return b.WithOptions(options).WatchesRawSource(turns).Complete(manager.ByName[V, T](env.Client, r, gone))
}

type reconciler[T Object] struct {
	Kind[T]
	env   Env
	lanes *lanes
}

// Reconcile reconciles the object if it is its turn. Otherwise it only revokes access.
func (r reconciler[T]) Reconcile(ctx context.Context, object T) (reconcile.Result, error) {
	if r.Cluster == nil {
		return r.reconcile(ctx, object)
	}
	var waiting []string
	request := reconcile.Request{NamespacedName: client.ObjectKeyFromObject(object)}
	defer func() { r.lanes.leave(request, waiting) }()
	enter := func(purpose string) bool {
		lane := Locate(object, r.Cluster(object)).Namespace + "/" + purpose
		admitted := r.lanes.enter(lane, request)
		if !admitted {
			waiting = append(waiting, lane)
		}
		return admitted
	}
	if enter(fmt.Sprint("deleted=", object.GetDeletionTimestamp() != nil)) {
		return r.reconcile(ctx, object)
	}
	if r.Revoke != nil && enter("revocation") {
		s := &Session{Env: r.env, kind: r.Name, object: object}
		if err := r.Revoke(ctx, s, object); IsFailure(err) {
			s.failOver(err)
			return reconcile.Result{}, err
		}
	}
	return reconcile.Result{RequeueAfter: r.env.ResyncPeriod}, nil
}

// reconcile syncs or finalizes one object and reports the result.
func (r reconciler[T]) reconcile(ctx context.Context, object T) (reconcile.Result, error) {
	run, deleting := r.Sync, object.GetDeletionTimestamp() != nil
	if deleting {
		if !controllerutil.ContainsFinalizer(object, r.Finalizer) {
			return reconcile.Result{}, nil
		}
		run = r.finalize
	}
	s := &Session{Env: r.env, kind: r.Name, finalizer: r.Finalizer, object: object, saved: object.DeepCopyObject()}
	var err error
	for range 2 {
		if err = run(ctx, s, object); !s.failOver(err) {
			break
		}
	}
	if deleting && err == nil {
		return reconcile.Result{}, nil
	}
	return r.report(ctx, s, err)
}

func (r reconciler[T]) finalize(ctx context.Context, s *Session, object T) error {
	// The cache may not have a deletion policy that the user has just changed.
	live := &metav1.PartialObjectMetadata{}
	live.SetGroupVersionKind(v1beta1.GroupVersion.WithKind(r.Name))
	if err := s.Live.Get(ctx, client.ObjectKeyFromObject(object), live); err != nil {
		return client.IgnoreNotFound(err)
	}
	if live.ResourceVersion != object.GetResourceVersion() {
		return ErrStale
	}
	if err := r.Finalize(ctx, s, object); err != nil {
		return err
	}
	return client.IgnoreNotFound(apply.Edit(ctx, s.Client, object, func(next T) {
		controllerutil.RemoveFinalizer(next, r.Finalizer)
	}))
}

// ErrStale ends a reconcile whose inputs have changed. The next one starts at once.
var ErrStale = errors.New("the cached object is out of date")

var eventRules = events.Rules{
	Types: []string{v1beta1.ConditionReady, v1beta1.ConditionPermissionsConfigured},
	Warnings: []string{
		v1beta1.ReasonReconcileFailed, v1beta1.ReasonReferenceNotPermitted, v1beta1.ReasonInvalidSpec,
		v1beta1.ReasonBucketConflict, v1beta1.ReasonBucketMissing, v1beta1.ReasonBucketNotEmpty,
		v1beta1.ReasonLifecycleUnsupported, v1beta1.ReasonKeyConflict, v1beta1.ReasonKeyExpired, v1beta1.ReasonTokenInUse,
		v1beta1.ReasonAdoptionBlocked,
	},
}

func (r reconciler[T]) report(ctx context.Context, s *Session, err error) (reconcile.Result, error) {
	reason, message, out := r.classify(s.object, err)
	if message == "" { // a transient API server error
		return outcome.Result(out)
	}
	s.SetCondition(v1beta1.ConditionReady, err == nil, reason, message)
	status := s.object.CommonStatus()
	status.ObservedGeneration = new(s.object.GetGeneration())
	switch {
	case s.object.GetDeletionTimestamp() != nil:
		status.Phase = v1beta1.PhaseDeleting
	case err == nil:
		status.Phase = v1beta1.PhaseReady
	case reason == v1beta1.ReasonKeyExpired:
		status.Phase = v1beta1.PhaseExpired
	case slices.Contains(eventRules.Warnings, reason):
		status.Phase = v1beta1.PhaseFailed
	default:
		status.Phase = v1beta1.PhasePending
	}
	if err := s.SaveStatus(ctx); client.IgnoreNotFound(err) != nil {
		return outcome.Result(outcome.Failed(err))
	}
	s.Metrics.Conditions(r.Name, client.ObjectKeyFromObject(s.object), status.Conditions)
	return outcome.Result(out)
}

func (r reconciler[T]) classify(object Object, err error) (reason, message string, out outcome.Outcome) {
	var (
		blocked   *BlockedError
		garageErr *adminapi.Error
	)
	out = outcome.Retry(r.env.ResyncPeriod, "resync")
	switch {
	case err == nil:
		return r.ReadyReason, r.ReadyMessage, out
	case errors.Is(err, ErrStale):
		return "", "", outcome.Stale(err.Error())
	case errors.As(err, &blocked):
		if blocked.Reason == v1beta1.ReasonClusterNotReady {
			out = outcome.Retry(clusterPoll, blocked.Message)
		}
		return blocked.Reason, blocked.Message, out
	case errors.As(err, &garageErr):
		return v1beta1.ReasonReconcileFailed, err.Error(), outcome.Failed(err)
	}
	owner := metav1.NewControllerRef(object, v1beta1.GroupVersion.WithKind(r.Name))
	message, out = apply.ClassifyError(err, *owner, r.env.ResyncPeriod)
	return v1beta1.ReasonReconcileFailed, message, out
}
