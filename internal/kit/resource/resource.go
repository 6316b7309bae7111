// Package resource is the reconcile loop of every kind that is not a cluster: buckets, keys, streams, accounts, users
// and so on.
//
// A Kind starts a Handler for each reconcile. The handler's Sync and Finalize edit the object's status in place and
// return an error, which the loop turns into conditions, one status write, events, metrics and the next reconcile:
//
//	nil                     Ready=True     after Env.ResyncPeriod
//	Waiting(...)            Ready=False    after Env.RetryPeriod, and Stalled=True once it is overdue
//	Stalled(...)            Ready=False    after Env.ResyncPeriod, and Stalled=True
//	out of time, advancing  Ready=False    at once, and the status has the progress
//	Skip(...), a conflict   no write       after the given delay
//	a brief API outage      no write       with backoff
//	any other error         Ready=False    with backoff; observedGeneration does not advance
//
// The status is written only if it changed, so a steady state writes nothing. docs/architecture.md has an example.
package resource

import (
	"cmp"
	"context"
	"errors"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilwait "k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

// The conditions that the loop sets, as kstatus defines them.
const (
	ConditionReady   = "Ready"
	ConditionStalled = common.ConditionStalled
)

// resyncJitter spreads the resyncs of objects that were reconciled together, as a fraction of the period.
const resyncJitter = 0.1

// Env has the dependencies that the kinds of one operator share.
type Env struct {
	// Client reads from the cache, and Live from the API server.
	Client  client.Client
	Live    client.Reader
	Events  events.Recorder
	Metrics *metrics.Recorder
	Clock   clock.PassiveClock
	// OwnerID is the installation in the identity of every resource.
	OwnerID owner.ID
	// ClusterID is the Kubernetes cluster that markers record with their holder.
	ClusterID owner.Cluster
	// ResyncPeriod is the longest interval between two reconciles of an object, not counting up to 10% of jitter.
	ResyncPeriod time.Duration
	// RetryPeriod is the interval while an object is waiting. It defaults to ResyncPeriod.
	RetryPeriod time.Duration
	// FailureReason is the reason of Ready after an error that is not a Problem.
	FailureReason string
}

// EventRules selects the condition transitions of one status write that are reported as events.
type EventRules func(previous, next []metav1.Condition) events.Rules

// Always returns EventRules that do not depend on the conditions.
func Always(rules events.Rules) EventRules {
	return func(_, _ []metav1.Condition) events.Rules { return rules }
}

// A Kind describes one kind to the loop. T is a pointer to a struct whose Status field has Conditions, Waits and
// ObservedGeneration, or an interface that holds such a pointer.
type Kind[T client.Object] struct {
	// Name is the kind, such as "GarageBucket". Object is an empty object of the kind.
	Name   string
	Object T
	// Finalizer, if set, is removed when Finalize succeeds. Sync adds it with Session.AddFinalizer. Without it, an
	// object that is being deleted is synced like any other.
	Finalizer string
	// PendingAnnotation, if set, marks a deletion that has to wait. If the manifest is applied after that, the object is
	// created again: when Finalize has succeeded, or earlier if it calls Session.CancelDeletion.
	PendingAnnotation string
	// ReadyReason and ReadyMessage are reported when Sync returns nil. If they are empty, the handler sets Ready.
	ReadyReason, ReadyMessage string
	// EventRules defaults to every transition of Ready, as a warning if the object is stalled or a request failed.
	EventRules EventRules
	// Start returns the handler for one reconcile of the object.
	Start func(*Session, T) Handler
	// Forget, if set, releases what the controller keeps in memory for an object that no longer exists.
	Forget func(client.ObjectKey)
}

// A Handler is the behaviour of a kind during one reconcile. Only Sync is required.
type Handler struct {
	// Sync makes the server match the spec. It must be idempotent.
	Sync func(context.Context) error
	// Finalize runs instead of Sync while the object is being deleted, and returns nil when the finalizer may go.
	Finalize func(context.Context) error
	// Explain converts an error of Sync or Finalize, such as that of a server, to a Problem or a Skip. It returns other
	// errors unchanged.
	Explain func(error) error
	// Report completes the status after the loop has set Ready and observedGeneration, and before it is
	// written. The problem is nil if Sync succeeded.
	Report func(*Problem)
	// Done runs last in every reconcile, after the status is written. It releases what Start acquired.
	Done func()
}

// NewReconciler returns the reconciler of a kind.
func NewReconciler[T client.Object](env Env, kind Kind[T]) reconcile.Reconciler {
	if kind.EventRules == nil {
		kind.EventRules = env.defaultEventRules
	}
	return &reconciler[T]{env: env, kind: kind}
}

func (e Env) defaultEventRules(_, next []metav1.Condition) events.Rules {
	rules := events.Rules{Types: []string{ConditionReady}, Warnings: []string{e.FailureReason}}
	if stalled := meta.FindStatusCondition(next, ConditionStalled); stalled != nil {
		rules.Warnings = append(rules.Warnings, stalled.Reason)
	}
	return rules
}

type reconciler[T client.Object] struct {
	env     Env
	kind    Kind[T]
	outages apply.Outages
}

// Reconcile syncs or finalizes one object and reports the result.
func (r *reconciler[T]) Reconcile(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	ctx, lease := memlimit.OpenFor(ctx, request.Namespace)
	defer lease.Release()

	object := r.kind.Object.DeepCopyObject().(T)
	err := r.env.Client.Get(ctx, request.NamespacedName, object)
	if apierrors.IsNotFound(err) {
		r.env.Metrics.Forget(r.kind.Name, request.NamespacedName)
		r.outages.Forget(request.NamespacedName)
		if r.kind.Forget != nil {
			r.kind.Forget(request.NamespacedName)
		}
		return reconcile.Result{}, nil
	}

	if err != nil {
		return reconcile.Result{}, err
	}

	s := &Session{
		Env:          r.env,
		finalizer:    r.kind.Finalizer,
		eventRules:   r.kind.EventRules,
		object:       object,
		saved:        object.DeepCopyObject().(T),
		requeueAfter: utilwait.Jitter(r.env.ResyncPeriod, resyncJitter),

		pendingAnnotation: r.kind.PendingAnnotation,
	}

	defer func() {
		r.env.Metrics.Conditions(r.kind.Name, request.NamespacedName, *conditionsOf(s.saved))
		r.env.Metrics.Waits(r.kind.Name, request.NamespacedName, *waitsOf(s.saved))
	}()

	h := r.kind.Start(s, object)
	if h.Done != nil {
		defer h.Done()
	}
	if object.GetDeletionTimestamp() == nil || r.kind.Finalizer == "" {
		err := s.run(ctx, h.Sync)
		return r.finish(ctx, s, h, err)
	}
	if !controllerutil.ContainsFinalizer(object, r.kind.Finalizer) {
		return reconcile.Result{}, nil
	}

	if err := s.finalize(ctx, h); err != nil {
		return r.finish(ctx, s, h, err)
	}
	return reconcile.Result{}, nil
}

// finish reports the error of Sync or Finalize, which may be nil, and schedules the next reconcile.
func (r *reconciler[T]) finish(ctx context.Context, s *Session, h Handler, err error) (reconcile.Result, error) {
	if err != nil && h.Explain != nil && !IsSkip(err) {
		err = h.Explain(err)
	}
	if skip, found := errors.AsType[*skipError](err); found {
		return reconcile.Result{RequeueAfter: skip.after}, nil
	}

	problem := cmp.Or(s.timeoutProblem(err), r.classify(s.object, err))
	if problem == nil && err != nil {
		return outcome.Result(outcome.Failed(err))
	}

	// After an unexplained failure, nothing is known about this generation.
	unexplained := problem != nil && problem.Cause != nil && ReasonOf(err) == ""
	if !unexplained {
		setObservedGeneration(s.object)
	}

	r.setConditions(s, problem)
	if h.Report != nil {
		h.Report(problem)
	}

	s.publishWaits(problem)
	if err := s.SaveStatus(ctx); client.IgnoreNotFound(err) != nil {
		return outcome.Result(outcome.Failed(err))
	}
	return r.schedule(s, problem)
}

func (r *reconciler[T]) schedule(s *Session, problem *Problem) (reconcile.Result, error) {
	if problem != nil {
		if problem.Cause != nil {
			return outcome.Result(outcome.Failed(problem.Cause))
		}
		if problem.Wait.Gate == gateWork { // the work keeps its priority, because it may be a revocation
			return reconcile.Result{RequeueAfter: turnPause}, nil
		}
		s.RequeueAfter(r.retryDelay(problem))
	}
	// A low priority keeps periodic reconciles from delaying the response to a change, such as a revocation.
	return reconcile.Result{RequeueAfter: s.requeueAfter, Priority: new(handler.LowPriority)}, nil
}

// classify returns the problem to report for err, or nil if there is no error or only a transient one.
func (r *reconciler[T]) classify(object client.Object, err error) *Problem {
	key := client.ObjectKeyFromObject(object)
	if err == nil {
		r.outages.Forget(key)
		return nil
	}
	if problem, found := errors.AsType[*Problem](err); found {
		r.outages.Forget(key)
		return problem
	}

	kind, _ := r.env.Client.GroupVersionKindFor(object) // the object was read, so the scheme has its kind
	out := apply.Classify(err, *metav1.NewControllerRef(object, kind), r.env.ResyncPeriod)
	outage := r.outages.Report(key, out, r.env.Clock.Now())
	out = out.With(outage)
	if len(out.Waits) == 0 {
		return nil
	}

	failure := out.Waits[0]
	failure.Gate.Reason = r.env.FailureReason
	problem := Blocked(failure)
	if out.Kind() == outcome.KindFailed {
		problem.Cause = err
	}
	return problem
}

func (r *reconciler[T]) setConditions(s *Session, problem *Problem) {
	if problem != nil {
		s.SetCondition(ConditionReady, false, problem.Reason, problem.Message)
	} else if r.kind.ReadyReason != "" {
		s.SetCondition(ConditionReady, true, r.kind.ReadyReason, r.kind.ReadyMessage)
	}
}

func (r *reconciler[T]) retryDelay(problem *Problem) time.Duration {
	if problem.IsStalled() {
		return cmp.Or(problem.RetryAfter, r.env.ResyncPeriod)
	}
	return cmp.Or(problem.RetryAfter, r.env.RetryPeriod, r.env.ResyncPeriod)
}
