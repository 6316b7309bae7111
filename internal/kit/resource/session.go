package resource

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/canceldeletion"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/status"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// A Session gives a Handler the loop's services for one reconcile of one object.
type Session struct {
	Env

	finalizer         string
	pendingAnnotation string
	eventRules        EventRules
	// saved is a copy of object with the status that the API server has.
	object, saved client.Object
	requeueAfter  time.Duration
	waits         []wait.Wait
	// progress is nil until long work has advanced in this reconcile.
	progress *Progress
	// turn is how long that work may run. turnEnd is when it should pause, and is zero until it has begun.
	turn    time.Duration
	turnEnd time.Time
	// isOutOfTime is true if the deadline of Sync or Finalize has passed.
	isOutOfTime bool
}

// AddFinalizer adds the kind's finalizer, unless the object has it. Call it before creating anything on a server.
func (s *Session) AddFinalizer(ctx context.Context) error {
	if controllerutil.ContainsFinalizer(s.object, s.finalizer) {
		return nil
	}
	return apply.Edit(ctx, s.Client, s.object, func(next client.Object) { controllerutil.AddFinalizer(next, s.finalizer) })
}

// RemoveFinalizer removes the kind's finalizer, if the object has it. The loop calls it when Finalize succeeds.
func (s *Session) RemoveFinalizer(ctx context.Context) error {
	if !controllerutil.ContainsFinalizer(s.object, s.finalizer) {
		return nil
	}
	err := apply.Edit(ctx, s.Client, s.object, func(next client.Object) {
		controllerutil.RemoveFinalizer(next, s.finalizer)
	})
	return client.IgnoreNotFound(err)
}

// CancelDeletion creates the object again if its manifest was applied while its deletion waited, and then returns a
// Skip. Call it from a Finalize that must wait for the user, or is about to delete data. The garbage collector does not
// delete the dependents, which the successor reclaims.
func (s *Session) CancelDeletion(ctx context.Context, dependents ...client.Object) error {
	isCancelled, err := s.canceller().Cancel(ctx, s.Live, s.object, dependents...)
	switch {
	case errors.Is(err, canceldeletion.ErrOutdated):
		return ErrReadAgain
	case isCancelled:
		return Skip(s.RetryPeriod, "the deletion was cancelled")
	}
	return err
}

// AllowCancellation lets a later apply cancel the deletion. The loop calls it when Finalize does not finish.
func (s *Session) AllowCancellation(ctx context.Context) error {
	if s.pendingAnnotation == "" {
		return nil
	}
	return s.canceller().Mark(ctx, s.object)
}

func (s *Session) canceller() canceldeletion.Canceller {
	return canceldeletion.Canceller{
		Client:     s.Client,
		Events:     s.Events,
		Finalizer:  s.finalizer,
		Annotation: s.pendingAnnotation,
	}
}

// finalize runs the kind's Finalize, and then removes the finalizer or creates the object again.
func (s *Session) finalize(ctx context.Context, h Handler) error {
	var unfinished error
	if h.Finalize != nil {
		unfinished = s.run(ctx, h.Finalize)
	}
	if IsSkip(unfinished) {
		return unfinished
	}
	if unfinished != nil {
		if err := s.AllowCancellation(ctx); err != nil { // the retry repeats it
			log.FromContext(ctx).V(1).Info("Cannot mark the deletion as waiting", "error", err)
		}
		return unfinished
	}

	if err := s.CancelDeletion(ctx); err != nil {
		return err
	}
	return s.RemoveFinalizer(ctx)
}

// CheckCurrent returns ErrReadAgain if the object has changed on the API server. Call it before destroying anything,
// because the cache may not have a deletion policy that the user has just set.
func (s *Session) CheckCurrent(ctx context.Context) error {
	kind, err := s.Client.GroupVersionKindFor(s.object)
	if err != nil {
		return err
	}

	live := &metav1.PartialObjectMetadata{}
	live.SetGroupVersionKind(kind)
	if err := s.Live.Get(ctx, client.ObjectKeyFromObject(s.object), live); client.IgnoreNotFound(err) != nil {
		return err
	}
	if live.ResourceVersion != s.object.GetResourceVersion() {
		return ErrReadAgain
	}
	return nil
}

// SaveStatus writes the status if it changed, and emits the events of its transitions. The loop calls it last. It
// returns a conflict if the object changed after it was read, so a journal entry fences the action that follows it.
func (s *Session) SaveStatus(ctx context.Context) error {
	if equality.Semantic.DeepEqual(statusOf(s.saved).Addr().Interface(), statusOf(s.object).Addr().Interface()) {
		return nil
	}

	// The response is decoded into a copy, so that it does not overwrite what the handler still refers to.
	next := s.object.DeepCopyObject().(client.Object)
	if err := s.Client.Status().Update(ctx, next); err != nil {
		return fmt.Errorf("writing the status: %w", err)
	}

	s.object.SetResourceVersion(next.GetResourceVersion())
	before := *conditionsOf(s.saved)
	after := *conditionsOf(s.object)
	s.Events.Report(s.object, events.Transitions(before, after, s.eventRules(before, after)))

	// A new wait is already reported by its condition's event, so only earlier waits get an event here.
	overdue := slices.DeleteFunc(wait.ForUser(*waitsOf(s.object)), func(w common.Wait) bool {
		return wait.Find(*waitsOf(s.saved), w) == nil
	})
	s.Events.Waits(s.object, *waitsOf(s.saved), overdue)
	s.saved = s.object.DeepCopyObject().(client.Object)
	return nil
}

// AddWaits publishes waits that do not affect Ready. Call it in every reconcile while they last.
func (s *Session) AddWaits(waits ...wait.Wait) { s.waits = append(s.waits, waits...) }

// publishWaits sets status.waits and the Stalled condition, and schedules a reconcile for the next deadline.
func (s *Session) publishWaits(problem *Problem) {
	if problem != nil {
		s.waits = slices.Insert(s.waits, 0, problem.Wait)
	}
	previous := *waitsOf(s.saved)
	ready := meta.FindStatusCondition(*conditionsOf(s.saved), ConditionReady)
	if ready != nil && ready.ObservedGeneration != s.object.GetGeneration() { // an edit has ended the other waits
		previous = lists.Filter(previous, func(w common.Wait) bool { return slices.Contains(wait.Names(s.waits), w.Gate) })
	}

	waits := wait.Publish(s.object, previous, s.Clock.Now(), s.waits, nil)
	*waitsOf(s.object) = waits
	s.SetConditions(wait.Stalled(waits)...)
	if !wait.NeedsUser(waits) {
		s.RemoveConditions(ConditionStalled)
	}
	s.requeueAfter = wait.Poll(waits, s.Clock.Now(), s.requeueAfter)
}

// SetCondition sets one condition for the current generation. Conditions that a reconcile does not set keep their
// previous value.
func (s *Session) SetCondition(conditionType string, isTrue bool, reason, message string) {
	condition := metav1.Condition{Type: conditionType, Status: metav1.ConditionFalse, Reason: reason, Message: message}
	if isTrue {
		condition.Status = metav1.ConditionTrue
	}
	s.SetConditions(condition)
}

// SetConditions is like SetCondition, for conditions that are already built.
func (s *Session) SetConditions(conditions ...metav1.Condition) {
	list := conditionsOf(s.object)
	for _, next := range status.Set(*conditionsOf(s.saved), s.object.GetGeneration(), s.Clock.Now(), conditions...) {
		if existing := meta.FindStatusCondition(*list, next.Type); existing != nil {
			*existing = next
		} else {
			*list = append(*list, next)
		}
	}
}

// RemoveConditions removes the conditions of the given types.
func (s *Session) RemoveConditions(conditionTypes ...string) {
	for _, conditionType := range conditionTypes {
		meta.RemoveStatusCondition(conditionsOf(s.object), conditionType)
	}
}

// RequeueAfter makes the next reconcile happen within the given delay. The shortest of several delays applies.
func (s *Session) RequeueAfter(delay time.Duration) {
	s.requeueAfter = min(s.requeueAfter, max(delay, time.Millisecond))
}

// Emit reports an action as a Normal event and a log line.
func (s *Session) Emit(reason, format string, args ...any) {
	s.Events.Action(s.object, nil, reason, "Sync", fmt.Sprintf(format, args...))
}

// statusOf returns the object's Status field. The kinds share no status type, and their API packages must not import
// this one. Reflection saves each of them the same accessors.
func statusOf(object client.Object) reflect.Value {
	return reflect.ValueOf(object).Elem().FieldByName("Status")
}

func conditionsOf(object client.Object) *[]metav1.Condition {
	return statusOf(object).FieldByName("Conditions").Addr().Interface().(*[]metav1.Condition)
}

func waitsOf(object client.Object) *common.Waits {
	return statusOf(object).FieldByName("Waits").Addr().Interface().(*common.Waits)
}

func setObservedGeneration(object client.Object) {
	field := statusOf(object).FieldByName("ObservedGeneration")
	generation := object.GetGeneration()
	if field.Kind() == reflect.Pointer {
		field.Set(reflect.ValueOf(&generation))
	} else {
		field.SetInt(generation)
	}
}
