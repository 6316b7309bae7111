package controller

import (
	"context"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	kitstatus "github.com/holdfast-dev/holdfast/internal/kit/status"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/disk"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/verify"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/status"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
)

// kind configures status writes and condition events. Settled emits no events because every restart flips it.
var kind = kitstatus.Kind[*v1beta1.NatsCluster, v1beta1.NatsClusterStatus]{
	Status:     func(c *v1beta1.NatsCluster) *v1beta1.NatsClusterStatus { return &c.Status },
	Waits:      func(s v1beta1.NatsClusterStatus) common.Waits { return s.Waits },
	Conditions: func(s v1beta1.NatsClusterStatus) []metav1.Condition { return s.Conditions },
	EventRules: events.Rules{
		Types: []string{
			v1beta1.ConditionReady, v1beta1.ConditionProgressing, v1beta1.ConditionStoragePressure, v1beta1.ConditionDeleting,
			v1beta1.ConditionGatewaysConnected, v1beta1.ConditionLeafnodesConnected, v1beta1.ConditionMonitoringReady,
			v1beta1.ConditionCARotation, v1beta1.ConditionSettingsIgnored, v1beta1.ConditionSuspended,
			v1beta1.ConditionAccessRestricted, v1beta1.ConditionEphemeralStorage,
		},
		Warnings: []string{
			v1beta1.ReasonReconcileFailed, v1beta1.ReasonInvalidSpec, v1beta1.ReasonScaleDownBlocked,
			v1beta1.ReasonReplacementBlocked, v1beta1.ReasonQuorumUnavailable,
			v1beta1.ReasonGateBlocked, v1beta1.ReasonReferenceNotPermitted,
			v1beta1.ReasonReferenceNotFound, v1beta1.ReasonInvalidReference,
			v1beta1.ReasonJetStreamDataRemains, v1beta1.ReasonLimitBelowUsage, v1beta1.ReasonExpansionBlocked,
			v1beta1.ReasonWriteFailed, v1beta1.ReasonFull, v1beta1.ReasonAlmostFull, v1beta1.ReasonLimitExceedsCapacity,
			v1beta1.ReasonGatewayWithoutTLS, v1beta1.ReasonOwnMetaGroup, v1beta1.ReasonMembersUnreachable,
			v1beta1.ReasonRemotesDisconnected, v1beta1.ReasonSecretNotReady, v1beta1.ReasonPodMonitorUnavailable,
			v1beta1.ReasonNeededForQuorum, v1beta1.ReasonEncryptionKeyChanged,
			v1beta1.ReasonAwaitingConfirmation, v1beta1.ReasonNoEffect, v1beta1.ReasonZoneUnknown,
			v1beta1.ReasonAccountInUse, v1beta1.ReasonAccountsNotLoaded, v1beta1.ReasonAccountAlmostFull,
			v1beta1.ReasonExporterTooSmall, v1beta1.ReasonConsumerLimitNear, v1beta1.ReasonEmptyDirsKept,
		},
	},
}

func (r *reconciliation) setRollout(result rollout.Result) {
	r.rollout = result.Plan
	r.report.Rollout = result.Plan
	r.report.Restarts = result.Restarts
	r.report.Unschedulable = result.Unschedulable
	if result.Plan != nil && result.Plan.Next != nil {
		r.report.RestartReason = result.Restarts[result.Plan.Next.Server]
	}
}

func (r *reconciliation) journalRemoval(ctx context.Context, plan *removal.Plan) error {
	r.report.Removal = plan
	if r.env.DryRun {
		r.cluster.Status.Removals = plan.Journal
		return nil
	}
	return r.journal(ctx)
}

// journalRepair writes only status.repair, because the steps that the rest of the status depends on have not run.
func (r *reconciliation) journalRepair(ctx context.Context, journal *v1beta1.RepairStatus) error {
	next := *r.cluster.Status.DeepCopy()
	next.Repair = journal
	if r.env.DryRun {
		r.cluster.Status = next
		return nil
	}
	return kind.Write(ctx, r.Client, r.Events, r.cluster, next)
}

func (r *reconciliation) journalRollout(ctx context.Context, result rollout.Result) error {
	r.setRollout(result)
	return r.journal(ctx)
}

// journal writes the status before an action.
func (r *reconciliation) journal(ctx context.Context) error {
	report := r.report
	report.Unfinished = true
	return r.writeStatus(ctx, report)
}

// noteFailure reports the failure of a step that lets the reconcile continue.
func (r *reconciliation) noteFailure(out outcome.Outcome) {
	if !out.Stops() {
		r.report.Failure = step.First(r.report.Failure, step.First(out.Waits...))
	}
}

// noteError reports that access could not be ended, even if the error may pass. The next poll tries again. A preview
// knows the reason for the block without that.
func (r *reconciliation) noteError(err error) {
	if !r.env.DryRun {
		failed := step.Fail(r.cluster, err)
		r.report.Failure = step.First(r.report.Failure, step.First(failed.Waits...), failed.Outage)
	}
}

// explain reports the problem that ended the steps. For a blocked cluster it returns outcome.Continue, which leaves the
// polling interval to the report.
func (r *reconciliation) explain(out outcome.Outcome) outcome.Outcome {
	w := step.First(out.Waits...)
	if !w.Blocks() || step.IsFailure(w) {
		r.report.Failure = step.First(w, r.report.Failure)
		return out
	}
	r.report.Blocker = w
	return outcome.Continue()
}

// finish writes the status and schedules the next reconcile.
func (r *reconciliation) finish(ctx context.Context, out outcome.Outcome) (reconcile.Result, error) {
	if isReleased(out) {
		return reconcile.Result{}, nil // owned objects are garbage collected, and PVCs remain
	}

	if out.Skipped && r.rendered == nil {
		return outcome.Result(out) // the steps that the status depends on have not run
	}
	r.report.Unfinished = out.Skipped

	// A force-step annotation must not stay until a later rollout if this reconcile did not reach that step.
	isRetried := out.Skipped || out.Kind() == outcome.KindFailed
	if r.report.Rollout == nil && !isRetried {
		if err := rollout.ConsumeForceStep(ctx, r.env, r.cluster, false /* used */); err != nil {
			return outcome.Result(outcome.Failed(err))
		}
	}

	outage := r.outages.Report(client.ObjectKeyFromObject(r.cluster), out, r.Clock.Now())
	out = r.explain(out.With(outage))

	write := func() error { return r.writeStatus(ctx, r.report) }
	nextPoll := func() time.Duration { return status.NextPoll(r.report, r.ResyncPeriod, r.Clock.Now()) }
	return outcome.End(out, write, nextPoll)
}

// writeStatus writes the status if it changed, and updates the metrics.
func (r *reconciliation) writeStatus(ctx context.Context, report status.Report) error {
	report.Disks = disk.Decide(r.snap) // for each write, because an earlier one may have journalled a change
	next := status.Build(report, r.Clock.Now())
	key := client.ObjectKeyFromObject(r.cluster)
	defer func() {
		r.Metrics.Conditions(v1beta1.KindNatsCluster, key, r.cluster.Status.Conditions)
		r.Metrics.Waits(v1beta1.KindNatsCluster, key, r.cluster.Status.Waits)
		r.Metrics.Verification(v1beta1.KindNatsCluster, key, r.cluster.Status.Verification)
		r.Metrics.VerificationOverdue(v1beta1.KindNatsCluster, key, verify.OverdueAt(r.cluster, r.ScrubImage != ""))
		r.Metrics.Recovery(v1beta1.KindNatsCluster, key, r.cluster.Status.AutomaticRecovery)
		r.Metrics.Lost(v1beta1.KindNatsCluster, key, lostContents(r.cluster.Status.MessageLoss))
		r.Metrics.Rollout(v1beta1.KindNatsCluster, key, len(ptr.Deref(next.Rollout, v1beta1.RolloutStatus{}).Pending))
	}()

	// The events below compare with the previous status, which the write replaces.
	diskWarnings := describeDiskChanges(r.cluster, next)
	removals := slices.Clone(r.cluster.Status.Removals)
	reported := replicas.Entries(r.cluster.Status)
	if err := kind.Write(ctx, r.Client, r.Events, r.cluster, next); err != nil {
		return err
	}

	removal.Record(r.Events, r.cluster, removals)
	for _, d := range replicas.Entries(next) {
		previous := replicas.EntryOf(reported, d.GroupReference)
		switch {
		case previous.ID == d.ID && replicas.IsSuspected(previous) == replicas.IsSuspected(d):
		case replicas.IsSuspected(d):
			r.Events.Warning(r.cluster, nil, v1beta1.ReasonDamageSuspected, "Compare", d.Message)
		default:
			r.Events.Warning(r.cluster, nil, d.Reason, "Compare", d.Message)
		}
	}
	for _, warning := range diskWarnings {
		r.Events.Warning(r.cluster, nil, "DiskLost", "Observe", warning)
	}
	return nil
}

// describeDiskChanges returns a message for each server that has another disk in the next status, or is now known to
// have lost more with its old one.
func describeDiskChanges(cluster *v1beta1.NatsCluster, next v1beta1.NatsClusterStatus) (messages []string) {
	var described []string
	for _, gone := range next.MessageLoss.Disks {
		if !equality.Semantic.DeepEqual(&gone, damage.LostDiskOf(cluster.Status.MessageLoss, gone.Server)) {
			messages = append(messages, damage.DescribeDisk(gone))
			described = append(described, gone.Server)
		}
	}

	for _, server := range next.Servers {
		if !status.HasChangedDisk(cluster, server) || slices.Contains(described, server.Name) {
			continue
		}

		lost := status.OnlyOn(cluster, server.Name)
		if len(lost.Streams)+len(lost.Consumers) > 0 || lost.Incomplete != nil {
			messages = append(messages, damage.DescribeDisk(lost))
		} else {
			messages = append(messages, server.Name+" has lost its disk, and copies its replicas from the other servers")
		}
	}
	return messages
}

func lostContents(lost v1beta1.MessageLoss) map[string]string {
	byServer := map[string]string{}
	for _, gone := range lost.Disks {
		byServer[gone.Server] = damage.DescribeContents(gone)
	}
	return byServer
}
