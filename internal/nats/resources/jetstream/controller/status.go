package controller

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/access"
)

var (
	// gateLeader waits for the replicas of a stream or consumer to elect a leader.
	gateLeader = wait.Gate{Name: "ReplicasHaveLeader", Patience: resource.Patience, Reason: v1beta1.ReasonNoLeader}
	// gatePosition waits for a replica with a possible position to lead a consumer. A NatsCluster moves the leader itself.
	gatePosition = wait.Gate{Name: "PositionValid", Patience: wait.Brief, Reason: v1beta1.ReasonPositionInvalid}
	// gateOrigin waits for a stream to connect to its mirror or sources.
	gateOrigin = wait.Gate{
		Name:     "OriginConnected",
		Patience: resource.Patience,
		Reason:   v1beta1.ReasonOriginUnreachable,
	}
	// gateTransfer waits for the servers to copy a stream to another NATS cluster.
	gateTransfer = wait.Gate{Name: "StreamTransferred", Patience: wait.Measured, Reason: v1beta1.ReasonMoving}
	// gateOnline waits for the offline replicas of a stream that is moving or scaling.
	gateOnline = wait.Gate{Name: "MoveReplicasOnline", Patience: resource.Patience}
)

// terminalReasons stop all requests until the spec changes or the terminal policy allows a retry.
var terminalReasons = []string{
	v1beta1.ReasonOwnedByOther, v1beta1.ReasonNotABucket, v1beta1.ReasonExistsUnowned, v1beta1.ReasonSpecDiffers,
	v1beta1.ReasonImmutableField, v1beta1.ReasonRejected,
}

// eventRules report Synced, which has the most specific reason in every state but an outage of a synced object.
func eventRules(previous, next []metav1.Condition) events.Rules {
	quotaWarnings := []string{v1beta1.ReasonQuotaReached, v1beta1.ReasonQuotaNearlyReached}
	failures := []string{v1beta1.ReasonMessagesGivenUp, v1beta1.ReasonNotAdvancing}
	if len(previous) == 0 && hasReason(next, v1beta1.ReasonMatchesSpec) && !hasReason(next, quotaWarnings...) {
		// A creation has no event, and an adoption has its own.
		return events.Rules{Types: []string{v1beta1.ConditionFailing}, Warnings: failures}
	}

	types := []string{v1beta1.ConditionSynced, v1beta1.ConditionFailing}
	if hasReason(previous, quotaWarnings...) || hasReason(next, quotaWarnings...) {
		types = append(types, v1beta1.ConditionQuotaAvailable)
	}

	outages := []string{v1beta1.ReasonOriginUnreachable, v1beta1.ReasonNoLeader, v1beta1.ReasonPositionInvalid}
	recovered := hasReason(previous, outages...) && meta.IsStatusConditionTrue(next, v1beta1.ConditionReady)
	if hasReason(next, outages...) || recovered {
		types = append(types, v1beta1.ConditionReady)
	}

	return events.Rules{Types: types, Warnings: slices.Concat([]string{
		v1beta1.ReasonReferenceNotPermitted, v1beta1.ReasonConnectionNotFound, v1beta1.ReasonConnectionFailed,
		v1beta1.ReasonStreamNotFound, v1beta1.ReasonDataLossSuspected, v1beta1.ReasonNotFound,
		v1beta1.ReasonReconcileFailed, v1beta1.ReasonDriftCorrected, v1beta1.ReasonWouldDiscard, v1beta1.ReasonDisplaced,
		v1beta1.ReasonConflict, v1beta1.ReasonValuesKept, v1beta1.ReasonUnsupportedByServer,
		owner.ReasonOwnedByOtherCluster, v1beta1.ReasonDeadLettersUnavailable,
	}, outages, quotaWarnings, failures, terminalReasons)}
}

func hasReason(conditions []metav1.Condition, reasons ...string) bool {
	return slices.ContainsFunc(conditions, func(c metav1.Condition) bool { return slices.Contains(reasons, c.Reason) })
}

// report completes the status and schedules the next reconcile. p is nil after a successful sync.
func (s *session) report(p *resource.Problem, previous *v1beta1.ResourceStatus) {
	now := s.Clock.Now().Truncate(time.Second)
	next := s.Status
	next.Name = s.Spec.Name
	next.NextCheckTime = nil
	if s.seen.marker.UID == s.UID() {
		next.Ownership = s.seen.marker.Ownership
		s.RemoveConditions(v1beta1.ConditionDisplaced)
	}

	if s.seen.contents.IsEmptied(s.identity, next.Server) {
		next.Server.Emptied = new(true)
	} else if s.seen.marker.UID == s.UID() && s.isServerStatusDue(now, p == nil) {
		next.Server = s.serverStatus()
	}
	if consumer, isConsumer := s.Object.(*v1beta1.NatsConsumer); isConsumer {
		s.reportConsumer(consumer, now)
	} else {
		s.reportStream(previous, now)
	}

	s.RemoveConditions(v1beta1.ConditionTerminal, v1beta1.ConditionReferencesResolved, v1beta1.ConditionAdopted)
	if p == nil {
		s.reportSynced()
	} else {
		s.reportProblem(p, now)
	}
	if p != nil && p.Reason == v1beta1.ReasonWouldDiscard {
		next.LastBlockedGeneration = s.Object.GetGeneration()
	}

	if p != nil && p.Reason == v1beta1.ReasonNotFound {
		s.SetCondition(v1beta1.ConditionAdopted, false, p.Reason, p.Message)
	} else if next.Ownership.Origin == v1beta1.OriginAdopted {
		s.SetCondition(v1beta1.ConditionAdopted, true, v1beta1.ReasonFoundUnowned, "Adopted the existing "+s.Title()+".")
	}
	if p != nil {
		return
	}

	next.Transfer = s.transfer
	next.Applied = s.applied
	if !equality.Semantic.DeepEqual(next, previous) {
		next.LastSyncedTime = new(metav1.NewTime(now))
	}
	s.scheduleResync()
}

// reportStream reports the origins and the quotas of a stream, and dates its counters. They are never older than a
// warning about a quota.
func (s *session) reportStream(previous *v1beta1.ResourceStatus, now time.Time) {
	s.lag.set(s.kind.Name, s.key, s.seen.server.Origins)
	if s.seen.marker.UID != s.UID() {
		return
	}
	if s.seen.contents.Authoritative {
		s.reportQuota()
	}

	server := &s.Status.Server
	hasQuotaChanged := !equality.Semantic.DeepEqual(
		meta.FindStatusCondition(previous.Conditions, v1beta1.ConditionQuotaAvailable),
		meta.FindStatusCondition(s.Status.Conditions, v1beta1.ConditionQuotaAvailable))
	isRefreshed := hasQuotaChanged && server.Created == s.seen.server.Created && server.Emptied == nil
	if isRefreshed {
		server.Messages = s.seen.server.Messages
		server.Bytes = s.seen.server.Bytes
	}

	server.ObservedTime = previous.Server.ObservedTime
	last := previous.Server
	haveCountersChanged := server.Messages != last.Messages || !equality.Semantic.DeepEqual(server.Bytes, last.Bytes)
	if isRefreshed || haveCountersChanged || server.Created != last.Created {
		server.ObservedTime = new(metav1.NewTime(now))
	}
}

func (s *session) reportSynced() {
	reason, message := v1beta1.ReasonMatchesSpec, "The server's configuration matches the spec."
	if s.memo.kept != "" {
		reason, message = v1beta1.ReasonValuesKept, s.memo.kept+". Set the fields in the spec to keep or change them."
	} else if s.memo.overridden != "" {
		message = "The spec is applied, but the server overrides: " + s.memo.overridden + "."
	}

	if s.memo.notRaised != "" {
		message += " The " + s.Noun + " has fewer replicas than the default, because " + s.memo.notRaised + "."
	}

	leaderless := s.reportNoLeader()
	switch {
	case leaderless: // already reported
	case s.hasInvalidPosition:
		s.reportInvalidPosition()
	default:
		s.reportReady(message)
	}

	moving := gateTransfer.If(s.isTransferring(), "The "+s.Title()+" is moving to NATS cluster "+s.transfer.To+".")
	if moving.Blocks() {
		s.reportMove(s.measured(moving))
	}

	drift := s.recentDrift()
	switch {
	case drift != "":
		s.SetCondition(v1beta1.ConditionSynced, false, v1beta1.ReasonDriftCorrected, drift)
	case moving.Blocks():
		s.SetCondition(v1beta1.ConditionSynced, false, v1beta1.ReasonMoving, moving.Cause+" See status.transfer.")
	default:
		s.SetCondition(v1beta1.ConditionSynced, true, reason, message)
	}
}

// measured adds the progress of the stream's copies to a wait, and the ways to restart them. Its consumers move last.
func (s *session) measured(w wait.Wait) wait.Wait {
	m := s.seen.copies.Measure()
	if consumers := s.transfer.Consumers; m.Item == "" && consumers.Total != nil {
		moved := ptr.Deref(consumers.Moved, 0)
		m = wait.Measure{
			Item:     "the move",
			Position: fmt.Sprintf("consumer %d of %d", moved, *consumers.Total),
			Left:     []int64{-int64(moved)},
		}
	}
	return w.Measuring(m).With(access.RestartCopy...)
}

// reportMove adds offline replicas to the waits of a move.
func (s *session) reportMove(waits ...wait.Wait) {
	offline := gateOnline.If(len(s.seen.offline) > 0, "The replicas on "+msgfmt.Names(s.seen.offline)+" are offline.").
		On(s.seen.offline...).With(wait.Do("Restore those servers, or remove them from the meta group"))
	s.AddWaits(wait.Operation{Name: "Move"}.Waits(append(waits, offline)...)...)
}

// reportNoLeader sets Ready and returns true if the object has had no leader for longer than a brief election. Its
// replicas still answer the controller's requests then, but none of a client.
func (s *session) reportNoLeader() bool {
	if s.seen.contents.Authoritative {
		s.memo.leaderless = time.Time{}
		return false
	}

	now := s.Clock.Now()
	if s.memo.leaderless.IsZero() {
		s.memo.leaderless = now
	}

	s.RequeueAfter(retryDelay(s.Resource, v1beta1.ConditionReady, now))
	if now.Sub(s.memo.leaderless) < connectGrace && s.Ready().Reason != v1beta1.ReasonNoLeader {
		return false
	}

	s.reportOutage(v1beta1.ReasonNoLeader, gateLeader.Closedf("The %s has no leader, so clients cannot use it. "+
		"A majority of its replicas must be running and connected.", s.Title()).With(wait.Do("Check the NATS servers")))
	return true
}

// reportInvalidPosition sets Ready for a consumer whose leader has a damaged state file.
func (s *session) reportInvalidPosition() {
	s.RequeueAfter(retryDelay(s.Resource, v1beta1.ConditionReady, s.Clock.Now()))
	w := gatePosition.Closedf("The %s has acknowledged more than it has delivered, so its state is damaged and it can "+
		"skip messages.", s.Title())
	if len(s.seen.server.Replicas) > 0 {
		w = w.With(wait.Do("Move its leader, and repair that replica",
			"nats", "consumer", "cluster", "step-down", "--", s.api.Stream, s.Spec.Name))
	}

	recreate := wait.Do("If no replica is intact, delete it on the server, and create it again",
		"nats", "consumer", "rm", "--", s.api.Stream, s.Spec.Name)
	s.reportOutage(v1beta1.ReasonPositionInvalid, w.With(recreate.Discarding(loss.Whole("consumer", s.Spec.Name))))
}

// reportOutage reports an object that matches the spec, but does not work.
func (s *session) reportOutage(reason string, w wait.Wait) {
	s.SetCondition(v1beta1.ConditionReady, false, reason, wait.Describe(w))
	s.AddWaits(w)
}

// reportReady sets Ready after a successful sync. A stream that does not receive its origin's messages is not Ready.
func (s *session) reportReady(message string) {
	now := s.Clock.Now()
	causes := describeDisconnected(s.seen.server.Origins)
	if causes == "" {
		s.memo.disconnected = time.Time{}
		s.SetCondition(v1beta1.ConditionReady, true, v1beta1.ReasonSynced, message)
		return
	}

	if s.memo.disconnected.IsZero() {
		s.memo.disconnected = now
	}

	s.RequeueAfter(retryDelay(s.Resource, v1beta1.ConditionReady, now))
	switch {
	case now.Sub(s.memo.disconnected) >= connectGrace || s.Ready().Reason == v1beta1.ReasonOriginUnreachable:
		s.reportOutage(v1beta1.ReasonOriginUnreachable, gateOrigin.Closed("The "+s.Title()+" receives nothing from "+causes).
			With(wait.Do("Check the origin's name and API prefix, and the link to its servers")))
	case !s.Has(v1beta1.ConditionReady):
		s.reportOutage(v1beta1.ReasonOriginConnecting,
			gateOrigin.Closedf("The %s is connecting to its mirror or sources.", s.Title()))
	}
}

func (s *session) reportProblem(p *resource.Problem, now time.Time) {
	s.SetCondition(v1beta1.ConditionSynced, false, p.Reason, p.Message)
	if p.Reason == v1beta1.ReasonDisplaced {
		s.SetCondition(v1beta1.ConditionDisplaced, true, p.Reason, p.Message)
	}

	switch {
	case slices.Contains(terminalReasons, p.Reason):
		s.SetCondition(v1beta1.ConditionReady, false, v1beta1.ReasonTerminal, p.Message)
		s.SetCondition(v1beta1.ConditionTerminal, true, p.Reason, p.Message)
		if p.Reason == v1beta1.ReasonOwnedByOther {
			s.RequeueAfter(retryDelay(s.Resource, v1beta1.ConditionSynced, now))
		} else if s.TerminalPolicy == v1beta1.TerminalRetry {
			s.Status.NextCheckTime = new(metav1.NewTime(now.Add(s.ResyncPeriod)))
		}
	case p.Reason == v1beta1.ReasonReconfiguring:
		s.reportMove()
	case p.IsStalled(): // a restore or a consumer's progress can end it
		s.RequeueAfter(recheckInterval)
	case p.Reason == v1beta1.ReasonReferenceNotPermitted:
		s.SetCondition(v1beta1.ConditionReferencesResolved, false, v1beta1.ReasonNoGrant, p.Message)
	}
}

// serverStatus returns the next status.server. It never lowers hadMessages and the checkpoint of a stream, because a
// recovering replica can report an empty state.
func (s *session) serverStatus() v1beta1.ServerStatus {
	server := s.seen.server
	last := s.Status.Server
	server.ImmutableFields = s.memo.immutable
	if !s.seen.contents.IsSameStream(s.identity, last) {
		return server
	}
	server.HadMessages = cmp.Or(server.HadMessages, last.HadMessages)
	server.RaftGroup = cmp.Or(server.RaftGroup, last.RaftGroup)

	awaitedRestore := s.Ready().Reason == v1beta1.ReasonDataLossSuspected || s.Ready().Reason == v1beta1.ReasonRestoring
	mayBeRestored := hasNewIdentifier(last, server) || awaitedRestore
	isRestored := last.Emptied != nil || (mayBeRestored && s.seen.contents.Authoritative)
	if server.Checkpoint.Sequence <= last.Checkpoint.Sequence && !isRestored {
		server.Checkpoint = last.Checkpoint
	}
	return server
}

// isServerStatusDue reports whether to update status.server. Traffic on a stream causes one write per resync period.
func (s *session) isServerStatusDue(now time.Time, synced bool) bool {
	last := s.Status.Server
	seen := s.serverStatus()
	switch {
	case differsBeyondCounters(last, seen):
		return true
	case !synced:
		return false
	case !s.Has(v1beta1.ConditionSynced):
		return true
	case isCatchingUp(last) && !isCatchingUp(seen):
		return true
	}
	return s.Status.LastSyncedTime == nil || s.Status.LastSyncedTime.Time.Before(now.Truncate(s.ResyncPeriod))
}

func differsBeyondCounters(last, seen v1beta1.ServerStatus) bool {
	startedOver := hasNewIdentifier(last, seen) || last.Emptied != nil
	firstCheckpoint := last.Checkpoint.Sequence == 0 && seen.Checkpoint.Sequence != 0
	originsChanged := describeDisconnected(last.Origins) !=
		describeDisconnected(seen.Origins)
	reconfigured := last.ReplicaCount != seen.ReplicaCount || !slices.Equal(last.ImmutableFields, seen.ImmutableFields)
	return startedOver || firstCheckpoint || originsChanged || reconfigured
}

// hasNewIdentifier reports whether the creation time or the Raft group has changed. A restore changes at least one of
// them on a replicated stream. A server that is starting reports no group.
func hasNewIdentifier(last, seen v1beta1.ServerStatus) bool {
	return seen.Created != last.Created || (seen.RaftGroup != "" && seen.RaftGroup != last.RaftGroup)
}

func isCatchingUp(server v1beta1.ServerStatus) bool {
	return slices.ContainsFunc(server.Replicas, func(r v1beta1.ReplicaStatus) bool { return !ptr.Deref(r.Current, false) })
}
