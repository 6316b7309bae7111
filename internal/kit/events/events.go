// Package events reports actions, condition transitions and blocking gates as Kubernetes events and log lines.
package events

import (
	"cmp"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/events"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/redact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// maxNote is the API server's limit for an event note, in bytes.
const maxNote = 1024

// An Event describes a change to an object, usually a condition transition.
type Event struct {
	// Type is Normal or Warning.
	Type string
	// Reason is the condition's reason.
	Reason string
	// Note is the condition's message.
	Note string
	// Condition is the condition type, if any. It becomes the event's action, so that client-go does not merge events
	// of different conditions that share a reason.
	Condition string
}

// Rules select the condition transitions to report and their severity.
type Rules struct {
	// Types lists the condition types to report, in order.
	Types []string
	// Warnings are the reasons that are reported as Warning; all others are Normal.
	Warnings []string
}

// Transitions returns an event for each condition in rules.Types that is new or whose status or reason changed. Changes
// to the message alone are ignored. A condition that starts as Unknown is never a Warning.
func Transitions(previous, next []metav1.Condition, rules Rules) []Event {
	var found []Event
	for _, conditionType := range rules.Types {
		after := meta.FindStatusCondition(next, conditionType)
		if after == nil {
			continue
		}
		before := meta.FindStatusCondition(previous, conditionType)
		if before != nil && before.Status == after.Status && before.Reason == after.Reason {
			continue
		}
		event := Event{Type: corev1.EventTypeNormal, Reason: after.Reason, Note: after.Message, Condition: conditionType}
		initiallyUnknown := before == nil && after.Status == metav1.ConditionUnknown
		if slices.Contains(rules.Warnings, after.Reason) && !initiallyUnknown {
			event.Type = corev1.EventTypeWarning
		}
		found = append(found, event)
	}
	return found
}

// ReasonWaiting is the reason of the event that lists the gates blocking an operation.
const ReasonWaiting = "Waiting"

// A Recorder emits Kubernetes events and logs each of them once. It is stateless and never blocks: an event that
// cannot be sent is dropped. Notes must not contain secrets.
type Recorder struct {
	// Events is the manager's event recorder.
	Events events.EventRecorder
	// Log receives one line per event, with the keys kind, namespace, name, reason and action. It is optional.
	Log logr.Logger
}

// Report emits and logs the events that Transitions returned for obj.
func (r Recorder) Report(obj runtime.Object, found []Event) {
	for _, event := range found {
		if event.Condition == "" {
			r.emit(obj, nil, "Reconcile", event)
			continue
		}
		r.emit(obj, nil, event.Condition, event, "condition", event.Condition)
	}
}

// Action emits and logs a Normal event for an action taken while reconciling obj. related is the target of the action
// and may be nil. action is a CamelCase verb.
//
// client-go merges events that differ only in their note unless obj was updated in between, so an action on several
// objects must pass each of them as related.
func (r Recorder) Action(obj, related runtime.Object, reason, action, note string) {
	r.emit(obj, related, action, Event{Type: corev1.EventTypeNormal, Reason: reason, Note: note})
}

// Warning is like Action, but emits a Warning event and logs at warn level.
func (r Recorder) Warning(obj, related runtime.Object, reason, action, note string) {
	r.emit(obj, related, action, Event{Type: corev1.EventTypeWarning, Reason: reason, Note: note})
}

// ReasonDiscarding is the reason of the event that states a loss.
const ReasonDiscarding = "Discarding"

// Discard emits and logs a Warning event for an action that discards something with the user's consent. cause is a
// clause such as "spec.maxMsgs is lowered". The event names five items, and the log line all of them. Discard does
// nothing if lost is empty.
func (r Recorder) Discard(obj, related runtime.Object, cause string, lost loss.Loss) {
	if len(lost) == 0 {
		return
	}
	note := "Discarding " + lost.String() + ", because " + cause
	// The digest keeps client-go from merging two different losses into one event.
	action := "Discard-" + digest.Of(note)[:8]
	r.emit(obj, related, action, Event{Type: corev1.EventTypeWarning, Reason: ReasonDiscarding, Note: note},
		"lost", strings.Join(lost.Phrases(), "; "))
}

// ReasonActionNeeded is the reason of the event about a wait that needs the user.
const ReasonActionNeeded = "ActionNeeded"

// Waits emits and logs one event for each operation that has reached another gate, or has come to need the user.
// Call it after writing status.waits.
func (r Recorder) Waits(obj runtime.Object, previous, next common.Waits) {
	reported := map[string]bool{}
	for _, w := range next {
		before := wait.Find(previous, w)
		unchanged := before != nil && before.NeedsUser == w.NeedsUser
		routine := w.Gate == wait.GateProgress.Name && !w.NeedsUser // the step has its own event
		if unchanged || routine || reported[w.Operation] {
			continue
		}
		reported[w.Operation] = true
		waits := wait.Of(next, w.Operation)
		event := Event{Type: corev1.EventTypeNormal, Reason: ReasonWaiting}
		if wait.NeedsUser(waits) {
			event = Event{Type: corev1.EventTypeWarning, Reason: ReasonActionNeeded}
		}
		event.Note = strings.TrimSpace(w.Operation+" "+w.Step) + " is waiting for " + w.Gate + ": " + wait.Message(waits)
		r.emit(obj, nil, w.Operation, event, "gate", w.Gate)
	}
}

func (r Recorder) emit(obj, related runtime.Object, action string, event Event, keys ...any) {
	if value := reflect.ValueOf(related); value.Kind() == reflect.Pointer && value.IsNil() {
		related = nil // client-go would dereference a typed nil
	}
	event.Note = redact.Text(event.Note)
	r.Events.Eventf(obj, related, event.Type, event.Reason, action, "%s", truncate(event.Note))
	if target, ok := related.(metav1.Object); ok {
		keys = append(keys, "related", kindOf(related)+"/"+target.GetName())
	}
	r.log(obj, action, event, keys...)
}

// log writes through slog, because logr has no warn level.
func (r Recorder) log(obj runtime.Object, action string, event Event, keys ...any) {
	object, ok := obj.(metav1.Object)
	if !ok || r.Log.IsZero() {
		return
	}

	logger := slog.New(logr.ToSlogHandler(r.Log)).With(
		"kind", kindOf(obj), "namespace", object.GetNamespace(), "name", object.GetName(),
		"reason", event.Reason, "action", action,
	)
	write := logger.Info
	if event.Type == corev1.EventTypeWarning {
		write = logger.Warn
	}
	write(cmp.Or(truncate(event.Note), event.Reason), keys...)
}

// kindOf falls back to the Go type name, because typed objects usually have an empty TypeMeta.
func kindOf(obj runtime.Object) string {
	return cmp.Or(obj.GetObjectKind().GroupVersionKind().Kind, reflect.Indirect(reflect.ValueOf(obj)).Type().Name())
}

// truncate shortens note to maxNote bytes, including an ellipsis, without splitting a rune.
func truncate(note string) string {
	if len(note) <= maxNote {
		return note
	}
	const mark = "…"
	end := maxNote - len(mark)
	for !utf8.RuneStart(note[end]) {
		end--
	}
	return note[:end] + mark
}
