package controller

import (
	"cmp"
	"context"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/gates"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	kitstatus "github.com/holdfast-dev/holdfast/internal/kit/status"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/status"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload"
)

// kind configures status writes and condition events. Settled emits no events because every restart flips it.
var kind = kitstatus.Kind[v1beta1.NatsClusterStatus]{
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
			v1beta1.ReasonAwaitingConfirmation, v1beta1.ReasonNoEffect,
			v1beta1.ReasonUserSecretNotReady, v1beta1.ReasonAccountInUse, v1beta1.ReasonAccountsNotLoaded,
		},
	},
}

func (rc *reconciliation) setRemoval(plan *removal.Plan) {
	if rc.report.Removal = plan; plan != nil && plan.ForeignPVC {
		rc.report.Failure.Text = plan.Waiting
	}
}

func (rc *reconciliation) setRollout(result rollout.Result) {
	rc.report.Rollout, rc.report.Restarts = result.Plan, result.Restarts
	if result.Plan != nil && result.Plan.Next != nil {
		rc.report.RestartReason = result.Restarts[result.Plan.Next.Server]
	}
	if result.Skipped {
		rc.report.Failure.KeepPrevious()
	}
}

func (rc *reconciliation) journalRemoval(ctx context.Context, plan *removal.Plan) error {
	if rc.setRemoval(plan); rc.env.DryRun {
		rc.cluster.Status.Removals = plan.Journal
		return nil
	}
	return rc.writeStatus(ctx)
}

func (rc *reconciliation) journalRollout(ctx context.Context, result rollout.Result) error {
	rc.setRollout(result)
	return rc.report.Failure.Journal(ctx, rc.writeStatus)
}

// explain reports the problem that ended the steps. For a blocked cluster it returns outcome.Continue, which leaves the
// polling interval to the report.
func (rc *reconciliation) explain(out outcome.Outcome) outcome.Outcome {
	reason, message := out.Problem()
	if reason == "" || reason == v1beta1.ReasonReconcileFailed {
		rc.report.Failure.Text = cmp.Or(message, rc.report.Failure.Text)
		return out
	}
	rc.report.Blocker = &workload.Blocker{Reason: reason, Message: message}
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
	out = rc.explain(out)
	return outcome.Finish(out, rc.report.Failure.Text, func() error { return rc.writeStatus(ctx) },
		func() time.Duration { return status.NextPoll(rc.report, rc.ResyncPeriod, rc.Clock.Now()) })
}

// writeStatus writes the status if it changed, updates the metrics, and reports changes to the closed gates.
func (rc *reconciliation) writeStatus(ctx context.Context) error {
	next := status.Build(rc.report, rc.Clock.Now())
	key := client.ObjectKeyFromObject(rc.cluster)
	defer func() {
		rc.Metrics.Conditions(v1beta1.KindNatsCluster, key, rc.cluster.Status.Conditions)
		if rc.report.Rollout != nil { // keep the previous values if the rollout step did not run
			pending := 0
			if journal := rc.report.Rollout.Journal; journal != nil {
				pending = len(journal.Pending)
			}
			closed := rc.report.Rollout.Gates
			if rc.Metrics.Rollout(v1beta1.KindNatsCluster, key, pending, gates.Names(closed)...) {
				rc.Events.Gates(rc.cluster, "Rollout", closed)
			}
		}
	}()
	emptied, removals := status.EmptiedServers(rc.cluster, next), slices.Clone(rc.cluster.Status.Removals)
	if err := kind.Write(ctx, rc.Client, rc.Events, rc.cluster, &rc.cluster.Status, next); err != nil {
		return err
	}
	removal.Record(rc.Events, rc.cluster, removals)
	if len(emptied) > 0 {
		rc.Events.Warning(rc.cluster, nil, "VolumeReplaced", "Observe", msgfmt.Names(emptied)+" started on a new volume. "+
			"Replicated streams are copied from other servers. Messages stored only on the old volume are lost.")
	}
	return nil
}
