package controller

import (
	"cmp"
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/gates"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	kitstatus "github.com/holdfast-dev/holdfast/internal/kit/status"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/status"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload"
)

// kind configures status writes and condition events. Settled emits no events because every restart flips it.
var kind = kitstatus.Kind[v1beta1.NatsClusterStatus]{Conditions: func(s v1beta1.NatsClusterStatus) []metav1.Condition { return s.Conditions }, Told: events.Rules{
	Types: []string{v1beta1.ConditionReady, v1beta1.ConditionProgressing, v1beta1.ConditionDeleting},
	Warnings: []string{v1beta1.ReasonReconcileFailed, v1beta1.ReasonUnsupportedSpec, v1beta1.ReasonScaleDownBlocked, v1beta1.ReasonReplacementBlocked, v1beta1.ReasonQuorumUnavailable,
		v1beta1.ReasonGateBlocked, v1beta1.ReasonNoGrant, v1beta1.ReasonTrustNotFound, v1beta1.ReasonTrustInvalid,
		v1beta1.ReasonJetStreamDataRemains},
}}

func (p *pass) hold(hold workload.Hold) outcome.Outcome {
	p.report.Hold = &hold
	return outcome.Retry(p.wake(), hold.Reason)
}

// failed records a non-transient error for the status and stops the reconcile.
func (p *pass) failed(err error) outcome.Outcome {
	why, out := apply.Stopped(err, *metav1.NewControllerRef(p.cluster, v1beta1.GroupVersion.WithKind(v1beta1.KindNatsCluster)), whenUnsettled)
	p.report.Failure.Text = cmp.Or(why, p.report.Failure.Text)
	return out
}

// requeueAfter returns the delay until the next poll.
func (p *pass) wake() time.Duration {
	switch {
	case len(p.report.Workload.Create) > 0 || len(p.report.Reload.Pending()) > 0:
		return whenBusy
	case p.report.Rollout != nil && p.report.Rollout.Journal != nil:
		return p.whenRolling()
	case p.report.Settled.Settled && len(p.report.Settled.Apart("")) == 0 && p.report.Hold == nil && p.report.Deletion.Reason == "":
		return cmp.Or(p.ResyncPeriod, whenSettled)
	}
	return whenUnsettled
}

// fastPollWindow limits how long a closed gate is polled rapidly, because each poll reads every stream's state.
const patience = 10 * time.Minute

// rolloutInterval returns the polling interval during a rollout.
func (p *pass) whenRolling() time.Duration {
	gate := p.report.Rollout.Journal.Gate
	if p.report.Rollout.Paused || gate != nil && p.Clock.Since(gate.Since.Time) >= patience {
		return whenUnsettled
	}
	return whenBusy
}

// writeStatus writes the status if it changed and updates the metrics.
func (p *pass) writeStatus(ctx context.Context) error {
	next := status.Build(p.report, p.Clock.Now())
	key := client.ObjectKeyFromObject(p.cluster)
	defer func() {
		p.Metrics.Conditions(v1beta1.KindNatsCluster, key, p.cluster.Status.Conditions)
		if p.report.Rollout != nil { // keep the previous values if the rollout step did not run
			pending := 0
			if journal := p.report.Rollout.Journal; journal != nil {
				pending = len(journal.Pending)
			}
			p.Metrics.Rollout(v1beta1.KindNatsCluster, key, pending, gates.Names(p.report.Rollout.Gates)...)
		}
	}()
	return kind.Write(ctx, p.Client, p.Events, p.cluster, &p.cluster.Status, next)
}
