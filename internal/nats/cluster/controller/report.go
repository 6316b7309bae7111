package controller

import (
	"cmp"
	"context"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/gates"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	kitstatus "github.com/holdfast-dev/holdfast/internal/kit/status"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/status"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload"
)

// kind configures status writes and condition events. Settled emits no events because every restart flips it.
var kind = kitstatus.Kind[v1beta1.NatsClusterStatus]{
	Conditions: func(s v1beta1.NatsClusterStatus) []metav1.Condition { return s.Conditions }, EventRules: events.Rules{
		Types: []string{
			v1beta1.ConditionReady, v1beta1.ConditionProgressing, v1beta1.ConditionStoragePressure, v1beta1.ConditionDeleting,
			v1beta1.ConditionGatewaysConnected, v1beta1.ConditionLeafnodesConnected, v1beta1.ConditionPodMonitorReady,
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
		},
	},
}

func (rc *reconciliation) block(blocker workload.Blocker) outcome.Outcome {
	rc.report.Blocker = &blocker
	return outcome.Retry(rc.requeueAfter(), blocker.Reason)
}

// failed records a non-transient error for the status and stops the reconcile.
func (rc *reconciliation) failed(err error) outcome.Outcome {
	why, out := apply.ClassifyError(err,
		*metav1.NewControllerRef(rc.cluster, v1beta1.GroupVersion.WithKind(v1beta1.KindNatsCluster)), unsettledInterval)
	rc.report.Failure.Text = cmp.Or(why, rc.report.Failure.Text)
	return out
}

// requeueAfter returns the delay until the next poll.
func (rc *reconciliation) requeueAfter() time.Duration {
	switch {
	case rc.report.Withdrawal.Open != "":
		return busyInterval
	case rc.report.Removal != nil:
		return rc.removalInterval()
	case len(rc.report.Workload.Create) > 0 || len(rc.report.Reload.Pending()) > 0 || rc.budgetStale:
		return busyInterval
	case rc.report.Rollout != nil && rc.report.Rollout.Journal != nil:
		return rc.rolloutInterval()
	case rc.steady():
		return cmp.Or(rc.ResyncPeriod, defaultResyncPeriod)
	}
	return unsettledInterval
}

// steady reports whether the cluster is healthy and nothing is blocked.
func (rc *reconciliation) steady() bool {
	return rc.report.Settled.Settled && len(rc.report.Settled.MissingRoutes("")) == 0 && rc.report.Blocker == nil &&
		rc.report.Deletion.Reason == "" && len(rc.report.Expansion.Refused) == 0 && !rc.linksDown()
}

// removalInterval returns the polling interval during a scale-down or replacement.
func (rc *reconciliation) removalInterval() time.Duration {
	plan := rc.report.Removal
	active := removal.Active(plan.Journal)
	if plan.Waiting == "" || active != nil && active.Phase != v1beta1.RemovalRejoining &&
		rc.Clock.Since(active.Since.Time) < fastPollWindow {
		return busyInterval
	}
	return unsettledInterval
}

// fastPollWindow limits how long a closed gate is polled rapidly, because each poll reads every stream's state.
const fastPollWindow = 10 * time.Minute

// rolloutInterval returns the polling interval during a rollout.
func (rc *reconciliation) rolloutInterval() time.Duration {
	gate := rc.report.Rollout.Journal.Gate
	if rc.report.Rollout.Paused || gate != nil && rc.Clock.Since(gate.Since.Time) >= fastPollWindow {
		return unsettledInterval
	}
	return busyInterval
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
	rc.recordRemovals(removals)
	if len(emptied) > 0 {
		rc.Events.Warning(rc.cluster, nil, "VolumeReplaced", "Observe", msgfmt.Names(emptied)+" started on a new volume. "+
			"Replicated streams are copied from other servers. Messages stored only on the old volume are lost.")
	}
	return nil
}
