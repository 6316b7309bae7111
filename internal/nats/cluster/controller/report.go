package controller

import (
	"context"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	kitstatus "github.com/holdfast-dev/holdfast/internal/kit/status"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/status"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// kind configures status writes and condition events. Settled emits no events because every restart flips it.
var kind = kitstatus.Kind[v1beta1.NatsClusterStatus]{
	Waits:      func(s v1beta1.NatsClusterStatus) common.Waits { return s.Waits },
	Conditions: func(s v1beta1.NatsClusterStatus) []metav1.Condition { return s.Conditions }, EventRules: events.Rules{
		Types: []string{
			v1beta1.ConditionReady, v1beta1.ConditionProgressing, v1beta1.ConditionStoragePressure, v1beta1.ConditionDeleting,
			v1beta1.ConditionGatewaysConnected, v1beta1.ConditionLeafnodesConnected, v1beta1.ConditionPodMonitorReady,
			v1beta1.ConditionCARotation, v1beta1.ConditionSettingsIgnored,
		},
		Warnings: []string{
			v1beta1.ReasonReconcileFailed, v1beta1.ReasonUnsupportedSpec, v1beta1.ReasonScaleDownBlocked,
			v1beta1.ReasonReplacementBlocked, v1beta1.ReasonQuorumUnavailable,
			v1beta1.ReasonGateBlocked, v1beta1.ReasonNoGrant, v1beta1.ReasonTrustNotFound, v1beta1.ReasonTrustInvalid,
			v1beta1.ReasonJetStreamDataRemains, v1beta1.ReasonLimitBelowUsage, v1beta1.ReasonExpansionBlocked,
			v1beta1.ReasonWriteFailed, v1beta1.ReasonAlmostFull, v1beta1.ReasonLimitExceedsCapacity,
			v1beta1.ReasonGatewayWithoutTLS, v1beta1.ReasonOwnMetaGroup, v1beta1.ReasonMembersUnreachable,
			v1beta1.ReasonRemotesDisconnected, v1beta1.ReasonLeafRemoteNotFound, v1beta1.ReasonLeafRemoteInvalid,
			v1beta1.ReasonAccountTrustInvalid, v1beta1.ReasonExtraConfigNotReady, v1beta1.ReasonPodMonitorUnavailable,
			v1beta1.ReasonNeededForQuorum, v1beta1.ReasonEncryptionKeyNotReady, v1beta1.ReasonEncryptionKeyChanged,
			v1beta1.ReasonAwaitingConfirmation, v1beta1.ReasonNoEffect, v1beta1.ReasonZoneUnknown,
			v1beta1.ReasonUserSecretNotReady, v1beta1.ReasonAccountInUse, v1beta1.ReasonAccountsNotLoaded,
		},
	},
}

func (rc *reconciliation) setRollout(result rollout.Result) {
	rc.report.Rollout, rc.report.Restarts = result.Plan, result.Restarts
	if result.Plan != nil && result.Plan.Next != nil {
		rc.report.RestartReason = result.Restarts[result.Plan.Next.Server]
	}
	rc.report.Unfinished = result.Skipped
}

func (rc *reconciliation) journalRemoval(ctx context.Context, plan *removal.Plan) error {
	if rc.report.Removal = plan; rc.env.DryRun {
		rc.cluster.Status.Removals = plan.Journal
		return nil
	}
	return rc.journal(ctx)
}

// journalRepair writes only status.repair, because the steps that the rest of the status depends on have not run.
func (rc *reconciliation) journalRepair(ctx context.Context, journal *v1beta1.RepairStatus) error {
	next := *rc.cluster.Status.DeepCopy()
	if next.Repair = journal; rc.env.DryRun {
		rc.cluster.Status = next
		return nil
	}
	return kind.Write(ctx, rc.Client, rc.Events, rc.cluster, &rc.cluster.Status, next)
}

func (rc *reconciliation) journalRollout(ctx context.Context, result rollout.Result) error {
	rc.setRollout(result)
	return rc.journal(ctx)
}

// journal writes the status before an action.
func (rc *reconciliation) journal(ctx context.Context) error {
	report := rc.report
	report.Unfinished = true
	return rc.writeStatus(ctx, report)
}

// explain reports the problem that ended the steps. For a blocked cluster it returns outcome.Continue, which leaves the
// polling interval to the report.
func (rc *reconciliation) explain(out outcome.Outcome) outcome.Outcome {
	w := step.First(out.Waits...)
	if !w.Blocks() || step.IsFailure(w) {
		rc.report.Failure = step.First(w, rc.report.Failure)
		return out
	}
	rc.report.Blocker = w
	return outcome.Continue()
}

// finish writes the status and schedules the next reconcile.
func (rc *reconciliation) finish(ctx context.Context, out outcome.Outcome) (reconcile.Result, error) {
	if out.Kind() == outcome.KindWait {
		return reconcile.Result{}, nil // the cluster is released: owned objects are garbage collected, and PVCs remain
	}
	if rc.report.Rollout == nil && out.Kind() != outcome.KindFailed {
		if discarded := rollout.ConsumeForceStep(ctx, rc.env, rc.cluster, false); discarded.Stops() {
			return outcome.Result(discarded)
		}
	}
	out = out.With(rc.outages.Report(client.ObjectKeyFromObject(rc.cluster), out, rc.Clock.Now()))
	return outcome.End(rc.explain(out), func() error { return rc.writeStatus(ctx, rc.report) },
		func() time.Duration { return status.NextPoll(rc.report, rc.ResyncPeriod, rc.Clock.Now()) })
}

// writeStatus writes the status if it changed, and updates the metrics.
func (rc *reconciliation) writeStatus(ctx context.Context, report status.Report) error {
	next := status.Build(report, rc.Clock.Now())
	key := client.ObjectKeyFromObject(rc.cluster)
	defer func() {
		rc.Metrics.Conditions(v1beta1.KindNatsCluster, key, rc.cluster.Status.Conditions)
		rc.Metrics.Waits(v1beta1.KindNatsCluster, key, rc.cluster.Status.Waits)
		rc.Metrics.Rollout(v1beta1.KindNatsCluster, key, len(ptr.Deref(next.Rollout, v1beta1.RolloutStatus{}).Pending))
	}()
	emptied, removals := status.EmptiedServers(rc.cluster, next), slices.Clone(rc.cluster.Status.Removals)
	damaged := rc.cluster.Status.DamagedStreams
	if err := kind.Write(ctx, rc.Client, rc.Events, rc.cluster, &rc.cluster.Status, next); err != nil {
		return err
	}
	removal.Record(rc.Events, rc.cluster, removals)
	for _, d := range next.DamagedStreams {
		if !slices.ContainsFunc(damaged, func(old v1beta1.DamagedStream) bool { return old.ID == d.ID }) {
			rc.Events.Warning(rc.cluster, nil, d.Reason, "Compare", d.Message)
		}
	}
	if len(emptied) > 0 {
		rc.Events.Warning(rc.cluster, nil, "VolumeReplaced", "Observe", msgfmt.Names(emptied)+" started on a new volume. "+
			"Replicated streams are copied from other servers. Messages stored only on the old volume are lost.")
	}
	return nil
}
