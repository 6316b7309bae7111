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
		next.Phase = v1beta2.PhasePending
		handle.Status = metav1.ConditionFalse
		handle.Message = r.failure()
	}

	ready := condition(v1beta2.ConditionReady, metav1.ConditionTrue, v1beta2.ReasonClusterReady, handle.Message)
	if r.failure() != "" {
		ready = condition(v1beta2.ConditionReady, metav1.ConditionFalse, v1beta2.ReasonReconcileFailed, r.failure())
	}

	others := append([]metav1.Condition{handle, r.quorum(next.Health)}, r.suspension()...)
	if len(r.nodes()) == 0 && r.recoveringNode() == "" {
		next.LayoutHistory = nil
		next.LayoutVersion = nil
		next.DrainingNodes = nil
		next.LayoutDiagnosis = ""
	} else {
		noRollout := metav1.Condition{Status: metav1.ConditionTrue} // a handle has no Pods
		ready = r.readiness(next, r.topology(), noRollout)
		ready = r.withRecovery(ready)
		others = append(others, r.topology(), r.drainReady(next.StorageDrain), r.unreachableCondition())
		others = append(others, r.recoveryReady()...)
	}

	r.finish(&next, now, append([]metav1.Condition{ready}, others...))
	return next
}
