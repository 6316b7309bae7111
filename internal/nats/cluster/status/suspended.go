package status

import (
	"cmp"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/disruption"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// suspension returns the Suspended condition, which is present only while True.
func suspension(r Report) []metav1.Condition {
	if !r.Cluster.Spec.Maintenance.IsSuspended() {
		return nil
	}
	return []metav1.Condition{condition(v1beta1.ConditionSuspended, metav1.ConditionTrue,
		v1beta1.ReasonMaintenanceSuspended, "Reconciliation is paused until spec.maintenance.suspended is unset.")}
}

// awaitedPVCs returns the waits for the PVCs that the user exchanges during a suspension. Afterwards, package workload
// reports them.
func awaitedPVCs(r Report) []wait.Wait {
	if !r.Cluster.Spec.Maintenance.IsSuspended() {
		return nil
	}
	return wait.Closed(lists.Map(r.snapshot().Known(), r.snapshot().CheckPVCProvided)...)
}

// previewSuspension names everything that the user would lose by stopping all servers. That is no Discard step,
// because the suspension itself discards nothing.
func previewSuspension(r Report) preview.Steps {
	steps := preview.Only(preview.Wait, "spec.maintenance.suspended is true")
	if r.Blocker.Blocks() && r.Blocker.Gate != step.GateResumed {
		steps = append(steps, previewBlocker(r.Blocker)...)
	}
	steps.Note(preview.Unknown, cmp.Or(wait.Describe(r.Failure), r.Servers.Why()))
	steps = append(steps, previewCredentials(r)...)

	lost := disruption.ShutdownLoss(r.snapshot())
	steps.Add(preview.Caution, "lost if you stop all servers", lost.Phrases()...)
	return steps
}
