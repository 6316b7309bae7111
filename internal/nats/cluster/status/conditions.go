package status

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// ready returns the Ready condition. Surplus servers count until they are removed.
func ready(r Report, next v1beta1.NatsClusterStatus) metav1.Condition {
	servers, known := r.Servers.Get()
	count := countReady(next.Servers)
	wanted := len(next.Servers)
	members := countMembers(next)
	var causes []string
	for _, entry := range next.Servers {
		if servers.Get(entry.Name).Cause != "" || slices.Contains(r.Settled.WriteFailed, entry.Name) {
			causes = append(causes, entry.Message)
		}
	}
	message := msgfmt.Because(fmt.Sprintf("%d of %d servers ready", count, wanted), joinCauses(causes))

	failed := failures(next.Waits)
	switch {
	case len(failed) > 0:
		return fromWaits(v1beta1.ConditionReady, metav1.ConditionFalse, failed)
	case r.Blocker.Gate.Reason == v1beta1.ReasonGatewayWithoutTLS:
		return fromWaits(v1beta1.ConditionReady, metav1.ConditionFalse, wait.Of(next.Waits, opValidation))
	case !known:
		return condition(v1beta1.ConditionReady, metav1.ConditionUnknown, v1beta1.ReasonObservationFailed, r.Servers.Why())
	case count >= wanted:
		return condition(v1beta1.ConditionReady, metav1.ConditionTrue, v1beta1.ReasonAllServersReady, message)
	case isMajority(count, members):
		return condition(v1beta1.ConditionReady, metav1.ConditionTrue, v1beta1.ReasonQuorumAvailable, message)
	case r.Blocker.Gate == step.GateSupported: // the servers may not start because of the spec
		message += ". " + wait.Message(wait.Of(next.Waits, opValidation))
	}
	return condition(v1beta1.ConditionReady, metav1.ConditionFalse, v1beta1.ReasonQuorumUnavailable, message)
}

func failures(waits common.Waits) common.Waits {
	return lists.Filter(waits, func(w common.Wait) bool { return w.Reason == v1beta1.ReasonReconcileFailed })
}

func fromWaits(kind string, value metav1.ConditionStatus, waits common.Waits) metav1.Condition {
	return condition(kind, value, wait.Reason(waits), wait.Message(waits))
}

func settledCondition(r Report) metav1.Condition {
	value := metav1.ConditionFalse
	switch {
	case !r.Settled.Known:
		value = metav1.ConditionUnknown
	case r.Settled.Settled && r.Cluster.Spec.JetStream == nil && len(r.missingRoutes()) > 0:
		// Without JetStream, no Raft group reveals a partition.
		return condition(v1beta1.ConditionSettled, value, v1beta1.ReasonMembersOffline,
			msgfmt.Reasons(r.missingRoutes())+": messages do not reach clients on the disconnected servers")
	case r.Settled.Settled:
		value = metav1.ConditionTrue
	}
	return condition(v1beta1.ConditionSettled, value, r.Settled.Reason, r.Settled.Message)
}

// progressing returns the Progressing condition with the first reason that applies.
func progressing(r Report, waits common.Waits, now time.Time) metav1.Condition {
	const kind = v1beta1.ConditionProgressing
	failed := failures(wait.Of(waits, wait.Reconcile, opReplacement))
	switch {
	case len(failed) > 0:
		return fromWaits(kind, metav1.ConditionFalse, failed)
	case r.Cluster.Spec.Maintenance.IsSuspended():
		return fromWaits(kind, metav1.ConditionFalse, wait.Of(waits, wait.Maintenance))
	case r.Blocker.Blocks():
		return fromWaits(kind, metav1.ConditionFalse, wait.Of(waits, opValidation))
	case r.Deletion.Wait.Blocks() && r.Rendered == nil:
		return condition(kind, metav1.ConditionFalse, v1beta1.ReasonUpToDate,
			"Reconciliation has stopped: Kubernetes is deleting or has orphaned the servers.")
	case len(wait.Of(waits, opValidation)) > 0:
		return fromWaits(kind, metav1.ConditionUnknown, wait.Of(waits, opValidation))
	case len(wait.Of(waits, opCertificates)) > 0:
		return fromWaits(kind, metav1.ConditionTrue, wait.Of(waits, opCertificates))
	case len(wait.Of(waits, opCreation)) > 0:
		return creating(wait.Of(waits, opCreation))
	case removalLeads(r):
		return removing(r, wait.Of(waits, opScaling, opReplacement)[:1])
	case isRolling(r):
		return rolling(r, wait.Of(waits, rolloutOperation(r).Name), now)
	}
	return updating(waits)
}

func creating(waits common.Waits) metav1.Condition {
	w := waits[0]
	message := wait.Message(waits)
	if w.Gate == gateStarted.Name {
		message = fmt.Sprintf("creating servers (%d of %d are up); %s", w.Done, w.Total, message)
	}
	return condition(v1beta1.ConditionProgressing, metav1.ConditionTrue, cmp.Or(w.Reason, v1beta1.ReasonCreating), message)
}

// updating returns the Progressing condition for the changes that restart no server.
func updating(waits common.Waits) metav1.Condition {
	const kind = v1beta1.ConditionProgressing
	waits = append(wait.Of(waits, opReload), wait.Of(waits, opExpansion)...)
	switch wait.Reason(waits) {
	case "":
		return condition(kind, metav1.ConditionFalse, v1beta1.ReasonUpToDate, "All servers match the spec.")
	case v1beta1.ReasonReloadPending, v1beta1.ReasonExpandingVolumes:
		return fromWaits(kind, metav1.ConditionTrue, waits)
	}
	return fromWaits(kind, metav1.ConditionFalse, waits)
}

// kstatusConditions returns Stalled if a wait needs the user, and otherwise Reconciling while a change waits. Ready
// stays True during a rollout, so Flux would otherwise consider the spec applied.
func kstatusConditions(progress metav1.Condition, waits common.Waits) []metav1.Condition {
	if wait.NeedsUser(waits) || progress.Reason == v1beta1.ReasonUpToDate {
		return wait.Stalled(waits)
	}
	progress.Type = v1beta1.ConditionReconciling
	progress.Status = metav1.ConditionTrue
	return []metav1.Condition{progress}
}
