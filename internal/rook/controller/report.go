package controller

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/replace"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

const (
	// EventPrefix precedes the status reason in the reason of an event.
	EventPrefix = "OSDReplace"
	metricKind  = "Deployment"
)

// report updates the metric, and emits an event on the Deployment and the CephCluster if the status is new.
func (o *operation) report(status replace.Status) {
	if status.Reason == "" {
		return
	}
	d := o.deployment
	if d == nil {
		d = &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: o.namespace, Name: rookapi.DeploymentName(o.id)}}
	}
	last := o.reported[o.id]
	o.remember(status)
	if !needsEvent(last, status) {
		return
	}
	emit := events.Recorder.Action
	if status.IsWarning() {
		emit = events.Recorder.Warning
	}
	reason, note := EventPrefix+status.Reason, ceph.Name(o.id)+": "+status.Message
	emit(o.Events, d, nil, reason, "Replace", note)
	if o.cluster != nil {
		unlogged := events.Recorder{Events: o.Events.Events}
		emit(unlogged, &o.cluster.object, d, reason, "Replace", note)
	}
}

// remember updates the metric without emitting an event.
func (o *operation) remember(status replace.Status) {
	o.reported[o.id] = status
	progressing := metav1.ConditionTrue
	if status.IsWarning() {
		progressing = metav1.ConditionFalse
	}
	o.Metrics.Conditions(metricKind, o.key(rookapi.DeploymentName(o.id)),
		[]metav1.Condition{{Type: "Progressing", Status: progressing, Reason: status.Reason}})
}

func needsEvent(last, next replace.Status) bool {
	switch next.Reason {
	case replace.ReasonDraining, replace.ReasonRetrying, replace.ReasonCheckingReplicas, replace.ReasonBackfilling,
		replace.ReasonNoRoom:
		return last.Reason != next.Reason // these messages change with every poll
	}
	return last != next
}

func (s *scope) forgetReportsExcept(active []int) {
	for id := range s.reported {
		if !slices.Contains(active, id) {
			delete(s.reported, id)
			s.Metrics.Forget(metricKind, s.key(rookapi.DeploymentName(id)))
		}
	}
}
