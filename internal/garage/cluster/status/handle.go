package status

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

// finishHandle completes the status of a management handle. Its phase depends only on the Admin API.
func (r Report) finishHandle(next v1beta2.GarageClusterStatus, now time.Time) v1beta2.GarageClusterStatus {
	handle := condition(v1beta2.ConditionManagementHandleReady, metav1.ConditionTrue, r.HandleReason,
		"The Admin API responds.")
	next.Phase = v1beta2.PhaseRunning
	if r.HandleReason != v1beta2.ReasonReconcileSuccess {
		next.Phase, handle.Status, handle.Message = v1beta2.PhasePending, metav1.ConditionFalse, r.failure()
	}
	ready := condition(v1beta2.ConditionReady, metav1.ConditionTrue, v1beta2.ReasonClusterReady, handle.Message)
	if r.failure() != "" {
		ready = condition(v1beta2.ConditionReady, metav1.ConditionFalse, v1beta2.ReasonReconcileFailed, r.failure())
	}
	others := append([]metav1.Condition{handle, r.quorum(next.Health)}, r.suspension()...)
	if len(r.nodes()) == 0 && r.recovering() == "" {
		next.LayoutHistory, next.LayoutVersion, next.DrainingNodes, next.LayoutDiagnosis = nil, nil, nil, ""
	} else {
		ready = r.withRecovery(r.readiness(next, r.topology(), metav1.Condition{Status: metav1.ConditionTrue}))
		others = append(others, r.topology(), r.drainReady(next.StorageDrain), r.unreachable())
		others = append(others, r.recoveryReady()...)
	}
	r.finish(&next, now, append([]metav1.Condition{ready}, others...))
	return next
}
