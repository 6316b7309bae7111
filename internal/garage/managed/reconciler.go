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
	"sigs.k8s.io/controller-runtime/pkg/client"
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

// IsFailure reports whether err is an error other than a BlockedError.
func IsFailure(err error) bool {
	var blocked *BlockedError
	return err != nil && !errors.As(err, &blocked)
}

// A Kind is the behaviour of one kind. Sync and Finalize must be idempotent, and edit the object's status in place.
type Kind[T Object] struct {
	Name, Finalizer string
	// ReadyReason and ReadyMessage are reported when Sync returns nil.
	ReadyReason, ReadyMessage string
	Sync                      func(context.Context, *Session, T) error
	// Finalize returns nil when the finalizer may be removed. It is optional if Finalizer is empty.
	Finalize func(context.Context, *Session, T) error
}

// Reconciler returns the reconciler of a kind.
func Reconciler[V any, T interface {
	*V
	Object
}](env Env, kind Kind[T]) reconcile.Reconciler {
	gone := func(_ context.Context, request reconcile.Request) (reconcile.Result, error) {
		env.Metrics.Forget(kind.Name, request.NamespacedName)
		return reconcile.Result{}, nil
	}
	return manager.ByName[V, T](env.Client, reconciler[T]{Kind: kind, env: env}, gone)
}

type reconciler[T Object] struct {
	Kind[T]
	env Env
}

// Reconcile syncs or finalizes one object and reports the result.
func (r reconciler[T]) Reconcile(ctx context.Context, object T) (reconcile.Result, error) {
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
		return errStale
	}
	if err := r.Finalize(ctx, s, object); err != nil {
		return err
	}
	return client.IgnoreNotFound(apply.Edit(ctx, s.Client, object, func(next T) {
		controllerutil.RemoveFinalizer(next, r.Finalizer)
	}))
}

var errStale = errors.New("the cached object is out of date")

var eventRules = events.Rules{
	Types: []string{v1beta1.ConditionReady, v1beta1.ConditionPermissionsConfigured},
	Warnings: []string{
		v1beta1.ReasonReconcileFailed, v1beta1.ReasonReferenceNotPermitted, v1beta1.ReasonInvalidSpec,
		v1beta1.ReasonBucketConflict, v1beta1.ReasonBucketMissing, v1beta1.ReasonBucketNotEmpty,
		v1beta1.ReasonLifecycleUnsupported, v1beta1.ReasonKeyConflict, v1beta1.ReasonKeyExpired, v1beta1.ReasonTokenInUse,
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
	case errors.Is(err, errStale):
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
