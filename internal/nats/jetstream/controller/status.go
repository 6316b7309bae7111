package controller

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// terminalReasons stop all requests until the spec changes or the terminal policy allows a retry.
var terminalReasons = []string{
	v1beta1.ReasonOwnedByOther, v1beta1.ReasonNotABucket, v1beta1.ReasonExistsUnowned, v1beta1.ReasonSpecDiffers,
	v1beta1.ReasonImmutableField, v1beta1.ReasonRejected,
}

// eventRules report only Synced, which has the most specific reason in every state.
func eventRules(previous, next []metav1.Condition) events.Rules {
	if len(previous) == 0 && meta.IsStatusConditionTrue(next, v1beta1.ConditionReady) {
		return events.Rules{} // the Created or Adopted event is enough
	}
	return events.Rules{Types: []string{v1beta1.ConditionSynced}, Warnings: append([]string{
		v1beta1.ReasonReferenceNotPermitted, v1beta1.ReasonConnectionNotFound, v1beta1.ReasonConnectionFailed,
		v1beta1.ReasonStreamNotFound, v1beta1.ReasonDataLossSuspected, v1beta1.ReasonNotFound,
		v1beta1.ReasonSyncFailed, v1beta1.ReasonDriftCorrected, v1beta1.ReasonWouldDiscard,
	}, terminalReasons...)}
}

// report completes the status and schedules the next reconcile. p is nil after a successful sync.
func (s *session) report(p *resource.Problem, previous *v1beta1.ResourceStatus) {
	now, next := s.Clock.Now().Truncate(time.Second), s.Status
	next.Name, next.NextCheckTime = s.Spec.Name, nil
	if s.seen.owner.UID == s.UID() {
		next.Ownership = s.seen.owner
		if s.isServerStatusDue(now, p == nil) {
			next.Server = s.serverStatus()
		}
	}
	s.RemoveConditions(v1beta1.ConditionTerminal, v1beta1.ConditionReferencesResolved, v1beta1.ConditionAdopted)
	if p == nil {
		s.reportSynced()
	} else {
		s.reportProblem(p, now)
	}
	if p != nil && p.Reason == v1beta1.ReasonNotFound {
		s.SetCondition(v1beta1.ConditionAdopted, false, p.Reason, p.Message)
	} else if next.Ownership.Origin == v1beta1.OriginAdopted {
		s.SetCondition(v1beta1.ConditionAdopted, true, v1beta1.ReasonFoundUnowned, "Adopted the existing "+s.Title()+".")
	}
	if p != nil {
		return
	}
	next.Transfer, next.Applied = s.transfer, s.applied
	if !equality.Semantic.DeepEqual(next, previous) {
		next.LastSyncedTime = new(metav1.NewTime(now))
	}
	s.scheduleResync()
}

func (s *session) reportSynced() {
	message := "The server's configuration matches the spec."
	if s.memo.overridden != "" {
		message = "The spec is applied, but the server overrides: " + s.memo.overridden + "."
	}
	s.SetCondition(v1beta1.ConditionReady, true, v1beta1.ReasonSynced, message)
	switch {
	case s.drift != "":
		s.SetCondition(v1beta1.ConditionSynced, false, v1beta1.ReasonDriftCorrected, s.drift)
	case s.transfer.To != "":
		s.SetCondition(v1beta1.ConditionSynced, false, v1beta1.ReasonMoving,
			"The "+s.Title()+" is moving to NATS cluster "+s.transfer.To+". See status.transfer.")
	default:
		s.SetCondition(v1beta1.ConditionSynced, true, v1beta1.ReasonMatchesSpec, message)
	}
}

func (s *session) reportProblem(p *resource.Problem, now time.Time) {
	s.SetCondition(v1beta1.ConditionSynced, false, p.Reason, p.Message)
	switch {
	case slices.Contains(terminalReasons, p.Reason):
		s.SetCondition(v1beta1.ConditionReady, false, v1beta1.ReasonTerminal, p.Message)
		s.SetCondition(v1beta1.ConditionTerminal, true, p.Reason, p.Message)
		if s.TerminalPolicy == v1beta1.TerminalRetry {
			s.Status.NextCheckTime = new(metav1.NewTime(now.Add(s.ResyncPeriod)))
		}
	case p.Stalled: // a restore or a consumer's progress can end it
		s.RequeueAfter(recheckInterval)
	case p.Reason == v1beta1.ReasonReferenceNotPermitted:
		s.SetCondition(v1beta1.ConditionReferencesResolved, false, v1beta1.ReasonNoGrant, p.Message)
	}
}

// serverStatus keeps hadMessages for the lifetime of a stream, because a recovering replica can report an empty state.
func (s *session) serverStatus() v1beta1.ServerStatus {
	server := s.seen.server
	if server.HadMessages == nil && server.Created == s.Status.Server.Created {
		server.HadMessages = s.Status.Server.HadMessages
	}
	return server
}

// isServerStatusDue limits the writes that traffic on a stream causes to one per resync period.
func (s *session) isServerStatusDue(now time.Time, synced bool) bool {
	last, seen := s.Status.Server, s.seen.server
	switch {
	case last.Created != seen.Created, last.HadMessages == nil && seen.HadMessages != nil:
		return true
	case !synced:
		return false
	case !s.Has(v1beta1.ConditionSynced), isCatchingUp(last) && !isCatchingUp(seen):
		return true
	}
	return s.Status.LastSyncedTime == nil || s.Status.LastSyncedTime.Time.Before(now.Truncate(s.ResyncPeriod))
}

func isCatchingUp(server v1beta1.ServerStatus) bool {
	return slices.ContainsFunc(server.Replicas, func(r v1beta1.ReplicaStatus) bool { return !ptr.Deref(r.Current, false) })
}
