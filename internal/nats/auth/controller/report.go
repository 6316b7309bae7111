package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/status"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/blocked"
)

// errRetry ends a reconcile without a status update and requeues it at the start of the next second. JWTs and
// revocations have a resolution of one second, so two of them in the same second cannot be ordered.
var errRetry = errors.New("retry in the next second")

func untilNextSecond() time.Duration { return time.Second - time.Duration(time.Now().Nanosecond()) }

// A report collects the conditions of one reconcile. Conditions that are not set keep their previous value.
type report struct {
	conditions []metav1.Condition
	// waiting selects the retry period instead of the resync period.
	waiting bool
	// deadline, if set, is the latest time for the next reconcile.
	deadline time.Time
}

func newReport(previous []metav1.Condition) report { return report{conditions: slices.Clone(previous)} }

func (p *report) set(conditionType string, value metav1.ConditionStatus, reason, message string) {
	meta.SetStatusCondition(&p.conditions,
		metav1.Condition{Type: conditionType, Status: value, Reason: reason, Message: message})
}

func (p *report) remove(conditionTypes ...string) {
	for _, conditionType := range conditionTypes {
		meta.RemoveStatusCondition(&p.conditions, conditionType)
	}
}

// setFalse sets a condition to False, with the reason and message of err.
func (p *report) setFalse(conditionType string, err error) {
	p.set(conditionType, metav1.ConditionFalse, cmp.Or(blocked.Reason(err), v1beta1.ReasonReconcileError), err.Error())
}

// setReferences sets ReferencesResolved from the result of resolving a reference.
func (p *report) setReferences(err error) {
	switch {
	case err == nil:
		p.set(v1beta1.ConditionReferencesResolved, metav1.ConditionTrue, v1beta1.ReasonResolved, "")
	case isDenied(err):
		p.set(v1beta1.ConditionReferencesResolved, metav1.ConditionFalse, v1beta1.ReasonNoGrant, err.Error())
	default:
		p.setFalse(v1beta1.ConditionReferencesResolved, err)
	}
}

// setRetiring sets RetiringKeysInUse from the names of the objects that still depend on a retiring key.
func (p *report) setRetiring(dependents []string) {
	if len(dependents) == 0 {
		p.set(v1beta1.ConditionRetiringKeysInUse, metav1.ConditionFalse, v1beta1.ReasonNoneInUse, "")
		return
	}
	slices.Sort(dependents)
	p.waiting = true
	p.set(v1beta1.ConditionRetiringKeysInUse, metav1.ConditionTrue, v1beta1.ReasonInUse, fmt.Sprintf(
		"%d JWTs still depend on a retiring key: %s. They are re-signed when every server accepts the new key.",
		len(dependents), msgfmt.Names(dependents)))
}

// findCondition returns the condition of the given type, or the zero value.
func findCondition(conditions []metav1.Condition, conditionType string) metav1.Condition {
	return ptr.Deref(meta.FindStatusCondition(conditions, conditionType), metav1.Condition{})
}

// finish reports err in Ready, writes the status and schedules the next reconcile.
func (r *reconciler) finish(
	ctx context.Context, p *report, err error, write func(context.Context) error,
) (reconcile.Result, error) {
	switch {
	case errors.Is(err, errRetry):
		return reconcile.Result{RequeueAfter: untilNextSecond()}, nil
	case apierrors.IsConflict(err), apierrors.IsAlreadyExists(err):
		return outcome.Result(outcome.Stale(err.Error()))
	case err != nil:
		p.waiting = true
		p.setFalse(v1beta1.ConditionReady, err)
	}
	if err := errors.Join(blocked.Ignore(err), client.IgnoreNotFound(write(ctx))); err != nil {
		return outcome.Result(outcome.Failed(err))
	}
	after := wait.Jitter(r.options.ResyncPeriod, 0.1)
	if p.waiting {
		after = min(after, r.options.RetryPeriod)
	}
	if !p.deadline.IsZero() {
		after = min(after, time.Until(p.deadline))
	}
	// A low priority keeps periodic reconciles from delaying a revocation.
	return reconcile.Result{RequeueAfter: max(after, time.Millisecond), Priority: new(handler.LowPriority)}, nil
}

// progressReasons describe a normal wait, so their events are not warnings.
var progressReasons = []string{
	v1beta1.ReasonPending, v1beta1.ReasonRevoking, v1beta1.ReasonDistributing, v1beta1.ReasonKicking,
	v1beta1.ReasonNoSystemConnection,
}

// eventRules selects the conditions that are or were abnormal, so that creating a valid object emits no event.
func eventRules(previous, next []metav1.Condition) events.Rules {
	var rules events.Rules
	for _, abnormal := range []metav1.Condition{
		{Type: v1beta1.ConditionReady, Status: metav1.ConditionFalse},
		{Type: v1beta1.ConditionDistributed, Status: metav1.ConditionFalse},
		{Type: v1beta1.ConditionRetiringKeysInUse, Status: metav1.ConditionTrue},
	} {
		after := findCondition(next, abnormal.Type)
		if after.Status == abnormal.Status || findCondition(previous, abnormal.Type).Status == abnormal.Status {
			rules.Types = append(rules.Types, abnormal.Type)
		}
		failing := after.Status == metav1.ConditionFalse && after.Status == abnormal.Status
		if failing && !slices.Contains(progressReasons, after.Reason) {
			rules.Warnings = append(rules.Warnings, after.Reason)
		}
	}
	return rules
}

// writeStatus replaces *current, the status of object, with next and the conditions of p. fields returns the conditions
// and the observed generation of a status.
func writeStatus[S any](
	ctx context.Context, r *reconciler, object client.Object, p *report, current, next *S,
	fields func(*S) (*[]metav1.Condition, *int64),
) error {
	previous, _ := fields(current)
	conditions, observed := fields(next)
	*conditions = status.Set(*previous, object.GetGeneration(), time.Now(), p.conditions...)
	if ready := findCondition(*conditions, v1beta1.ConditionReady); ready.Reason != v1beta1.ReasonReconcileError {
		*observed = cmp.Or(ready.ObservedGeneration, *observed)
	}
	kind := status.Kind[S]{EventRules: eventRules(*previous, *conditions), Conditions: func(s S) []metav1.Condition {
		list, _ := fields(&s)
		return *list
	}}
	if err := kind.Write(ctx, r.client, r.events, object, current, *next); err != nil {
		return err
	}
	r.metrics.Conditions(idOf(object).kind, client.ObjectKeyFromObject(object), *conditions)
	return nil
}

// bounded fits external text into a status list of at most count entries of size bytes.
func bounded(list []string, count, size int) []string {
	var result []string
	for _, entry := range list[:min(len(list), count)] {
		result = append(result, msgfmt.Truncate(entry, size))
	}
	return result
}
