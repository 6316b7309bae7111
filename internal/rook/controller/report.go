package controller

import (
	"cmp"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/replace"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

const (
	// EventPrefix precedes the status reason in the reason of an event.
	EventPrefix = "OSDReplace"
	// NoticeAction is the action of the events that report no wait. The others have the name of their gate.
	NoticeAction = "Replace"
	metricKind   = "Deployment"
)

// A report is what the controller last published for an OSD. The Deployment cannot always hold it.
type report struct {
	waits common.Waits
	// decided has the waits of the last step that did not fail, so that an error does not restart their clock.
	decided common.Waits
}

// regarding returns the Deployment that events and remedies refer to, even if it no longer exists.
func (o *operation) regarding() *appsv1.Deployment {
	return cmp.Or(o.deployment, rookapi.Ref(o.namespace, o.id))
}

// publish returns the wait in its published form. A wait that was reported before keeps its start time.
func (o *operation) publish(w wait.Wait) common.Waits {
	last := o.reported[o.id]
	previous := slices.Concat(rookapi.Waits(o.regarding()), last.waits, last.decided)
	return replace.Publish(o.id, previous, o.Clock.Now(), w)
}

// report updates the metrics, and emits an event if the wait is new.
func (o *operation) report(waits common.Waits) {
	if len(waits) == 0 {
		return
	}
	last := o.reported[o.id].waits
	o.remember(waits)
	if needsEvent(last, waits) {
		next := waits[0]
		o.emit(next.Gate, replace.Notice{Reason: next.Reason, Note: wait.Message(waits), Warning: isWarning(next)})
	}
}

// isWarning reports whether the wait needs the user for anything but the swap, which every replacement needs.
func isWarning(w common.Wait) bool { return w.NeedsUser && w.Reason != replace.ReasonReadyForSwap }

// emit emits the notice, if there is one, on the Deployment and the CephCluster.
func (o *operation) emit(action string, notice replace.Notice) {
	if notice.Reason == "" {
		return
	}

	emit := events.Recorder.Action
	if notice.Warning {
		emit = events.Recorder.Warning
	}

	reason := EventPrefix + notice.Reason
	note := ceph.Name(o.id) + ": " + notice.Note
	emit(o.Events, o.regarding(), nil, reason, action, note)
	if o.cluster != nil {
		unlogged := events.Recorder{Events: o.Events.Events}
		emit(unlogged, &o.cluster.object, o.regarding(), reason, action, note)
	}
}

// remember updates the metrics without emitting an event.
func (o *operation) remember(waits common.Waits) {
	next := report{waits: waits, decided: waits}
	if gate := waits[0].Gate; gate == gateRequestSucceeds.Name || gate == gateJobStarted.Name {
		next.decided = o.reported[o.id].decided
	}

	o.reported[o.id] = next
	progressing := metav1.Condition{Type: "Progressing", Status: metav1.ConditionTrue, Reason: wait.Reason(waits)}
	if isWarning(waits[0]) {
		progressing.Status = metav1.ConditionFalse
	}

	key := o.key(rookapi.DeploymentName(o.id))
	o.Metrics.Conditions(metricKind, key, []metav1.Condition{progressing})
	o.Metrics.Waits(metricKind, key, waits)
}

func needsEvent(last, next common.Waits) bool {
	if wait.Reason(last) != wait.Reason(next) || wait.NeedsUser(last) != wait.NeedsUser(next) {
		return true
	}
	switch wait.Reason(next) {
	case replace.ReasonDraining, replace.ReasonRetrying, replace.ReasonCheckingReplicas, replace.ReasonBackfilling,
		replace.ReasonNoRoom:
		return false // these messages follow Ceph's progress
	}
	return wait.Message(last) != wait.Message(next)
}

func (s *scope) forgetReportsExcept(active []int) {
	for id := range s.reported {
		if !slices.Contains(active, id) {
			delete(s.reported, id)
			s.Metrics.Forget(metricKind, s.key(rookapi.DeploymentName(id)))
		}
	}
}
