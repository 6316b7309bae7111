package controller

import (
	"context"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/status"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/discard"
)

// Synced has the most specific reason in every state, so it is the only source of transition events.
var resourceStatus = status.Kind[v1beta1.ResourceStatus]{
	Conditions: func(s v1beta1.ResourceStatus) []metav1.Condition { return s.Conditions },
	EventRules: events.Rules{Types: []string{v1beta1.ConditionSynced}, Warnings: append([]string{
		v1beta1.ReasonReferenceNotPermitted, v1beta1.ReasonConnectionNotFound, v1beta1.ReasonConnectionFailed,
		v1beta1.ReasonStreamNotFound, v1beta1.ReasonDataLossSuspected, v1beta1.ReasonNotFound,
		v1beta1.ReasonSyncFailed, v1beta1.ReasonDriftCorrected, v1beta1.ReasonWouldDiscard,
	}, terminalReasons...)},
}

// writeStatus reports the result of the reconcile, if it changed. p is nil after a successful sync.
func (s *session) writeStatus(ctx context.Context, p *problem) error {
	now, generation := time.Now().Truncate(time.Second), s.object.GetGeneration()
	next := *s.status
	next.Name, next.ObservedGeneration, next.NextCheckTime = s.spec.Name, &generation, nil
	if s.seen.owner.UID == s.uid() {
		next.Ownership = s.seen.owner
		if s.isServerStatusDue(now, p == nil) {
			next.Server = s.serverStatus()
		}
	}
	next.Conditions = status.Set(next.Conditions, generation, now, s.conditions(p, next.Ownership)...)
	writer := resourceStatus
	if p == nil {
		declared, _ := s.spec.Declared() // valid, because it was applied
		next.Transfer, next.Applied = s.transfer, discard.Record(generation, declared)
		if !equality.Semantic.DeepEqual(next, *s.status) {
			next.LastSyncedTime = new(metav1.NewTime(now))
		}
		if len(s.status.Conditions) == 0 {
			writer.EventRules = events.Rules{} // the Created or Adopted event is enough
		}
	} else if p.isTerminal() && s.TerminalPolicy == v1beta1.TerminalRetry {
		next.NextCheckTime = new(metav1.NewTime(now.Add(s.ResyncPeriod)))
	}
	return client.IgnoreNotFound(writer.Write(ctx, s.client, s.events, s.object, s.status, next))
}

// serverStatus keeps hadMessages for the lifetime of a stream, because a recovering replica can report an empty state.
func (s *session) serverStatus() v1beta1.ServerStatus {
	server := s.seen.server
	if server.HadMessages == nil && server.Created == s.status.Server.Created {
		server.HadMessages = s.status.Server.HadMessages
	}
	return server
}

// isServerStatusDue limits the writes that traffic on a stream causes to one per resync period.
func (s *session) isServerStatusDue(now time.Time, synced bool) bool {
	last, seen := s.status.Server, s.seen.server
	switch {
	case last.Created != seen.Created, last.HadMessages == nil && seen.HadMessages != nil:
		return true
	case !synced:
		return false
	case !s.has(v1beta1.ConditionSynced), isCatchingUp(last) && !isCatchingUp(seen):
		return true
	}
	return s.status.LastSyncedTime == nil || s.status.LastSyncedTime.Time.Before(now.Truncate(s.ResyncPeriod))
}

func isCatchingUp(server v1beta1.ServerStatus) bool {
	return slices.ContainsFunc(server.Replicas, func(r v1beta1.ReplicaStatus) bool { return !ptr.Deref(r.Current, false) })
}

func (s *session) conditions(p *problem, owner v1beta1.Ownership) []metav1.Condition {
	var list []metav1.Condition
	if p != nil {
		list = p.conditions()
	} else {
		message := "The server's configuration matches the spec."
		if s.memo.overridden != "" {
			message = "The spec is applied, but the server overrides: " + s.memo.overridden + "."
		}
		synced := condition(v1beta1.ConditionSynced, true, v1beta1.ReasonMatchesSpec, message)
		if s.drift != "" {
			synced = condition(v1beta1.ConditionSynced, false, v1beta1.ReasonDriftCorrected, s.drift)
		} else if s.transfer.To != "" {
			synced = condition(v1beta1.ConditionSynced, false, v1beta1.ReasonMoving,
				"The "+s.title()+" is moving to NATS cluster "+s.transfer.To+". See status.transfer.")
		}
		list = append(list, condition(v1beta1.ConditionReady, true, v1beta1.ReasonSynced, message), synced)
	}
	if p != nil && p.reason == v1beta1.ReasonNotFound {
		return append(list, condition(v1beta1.ConditionAdopted, false, p.reason, p.message))
	}
	if owner.Origin == v1beta1.OriginAdopted {
		list = append(list,
			condition(v1beta1.ConditionAdopted, true, v1beta1.ReasonFoundUnowned, "Adopted the existing "+s.title()+"."))
	}
	return list
}

func (p *problem) conditions() []metav1.Condition {
	ready := condition(v1beta1.ConditionReady, false, p.reason, p.message)
	synced := condition(v1beta1.ConditionSynced, false, p.reason, p.message)
	stalled := condition(v1beta1.ConditionStalled, true, p.reason, p.message)
	switch {
	case p.isTerminal():
		ready.Reason = v1beta1.ReasonTerminal
		return []metav1.Condition{ready, synced, stalled, condition(v1beta1.ConditionTerminal, true, p.reason, p.message)}
	case p.reason == v1beta1.ReasonDataLossSuspected, p.reason == v1beta1.ReasonWouldDiscard:
		return []metav1.Condition{ready, synced, stalled}
	case p.reason == v1beta1.ReasonReferenceNotPermitted:
		denied := condition(v1beta1.ConditionReferencesResolved, false, v1beta1.ReasonNoGrant, p.message)
		return []metav1.Condition{ready, synced, denied}
	}
	return []metav1.Condition{ready, synced}
}

func condition(conditionType string, isTrue bool, reason, message string) metav1.Condition {
	c := metav1.Condition{Type: conditionType, Status: metav1.ConditionFalse, Reason: reason, Message: message}
	if isTrue {
		c.Status = metav1.ConditionTrue
	}
	return c
}
