package controller

import (
	"cmp"
	"context"
	"errors"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/gates"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	kitstatus "github.com/holdfast-dev/holdfast/internal/kit/status"
)

// clusterKind and nodeKind are what all GarageClusters, and all GarageNodes, have in common.
var (
	clusterKind = kitstatus.Kind[v1beta2.GarageClusterStatus]{Conditions: func(s v1beta2.GarageClusterStatus) []metav1.Condition { return s.Conditions }, Told: events.Rules{
		Types:    []string{v1beta2.ConditionReady, v1beta2.ConditionStorageTopologyReady, v1beta2.ConditionStorageRolloutReady, v1beta2.ConditionStorageDrainReady, v1beta2.ConditionStorageScaleDownBlocked, v1beta2.ConditionQuorumAtRisk, v1beta2.ConditionPeerUnreachable, v1beta2.ConditionSuspended},
		Warnings: []string{v1beta2.ReasonReconcileFailed, v1beta2.ReasonPartitionsBelowQuorum, v1beta2.ReasonSustainedUnreachable, v1beta2.ReasonWouldDropBelowReplicationFactor},
	}}
	nodeKind = kitstatus.Kind[v1beta1.GarageNodeStatus]{Conditions: func(s v1beta1.GarageNodeStatus) []metav1.Condition { return s.Conditions }, Told: events.Rules{
		Types:    []string{v1beta1.ConditionReady, v1beta1.ConditionDrainPrepared, v1beta1.ConditionSuspended},
		Warnings: []string{v1beta1.ReasonReconcileFailed, v1beta1.ReasonPreparationBlocked},
	}}
)

// hold reports what a person has to see to.
func (p *pass) hold(why string) outcome.Outcome {
	p.report.Failure.Text = why
	return outcome.Retry(whenUnsettled, why)
}

// failed reports what stands in the way.
func (p *pass) failed(err error) outcome.Outcome {
	why, out := apply.Stopped(err, *metav1.NewControllerRef(p.cluster, v1beta2.GroupVersion.WithKind(v1beta2.KindGarageCluster)), whenUnsettled)
	if answer, is := errors.AsType[*adminapi.Error](err); is {
		why = answer.Error() // also of a member that takes too long: nothing says that it will not go on doing so
	}
	p.report.Failure.Text = cmp.Or(why, p.report.Failure.Text)
	return out
}

// wake is when to look again if nothing happens.
func (p *pass) wake() time.Duration {
	drain := p.report.Drain
	switch {
	case drain == nil || drain.Wake == 0:
		return p.wakeWithout()
	case drain.Journal != nil && !p.busy: // for which everything else waits
		return drain.Wake
	}
	return min(drain.Wake, p.wakeWithout())
}

// wakeWithout is when to look again without a drain.
func (p *pass) wakeWithout() time.Duration {
	rolling := p.report.Rollout
	switch {
	case p.busy:
		return whenActed
	case p.moves():
		return p.restful()
	case rolling != nil && rolling.Wake > 0:
		return rolling.Wake
	case rolling != nil && rolling.Journal != nil:
		return p.restful()
	case p.cluster.Status.Phase == v1beta2.PhaseRunning:
		return cmp.Or(p.ResyncPeriod, whenSettled)
	}
	return whenUnsettled
}

// restful is when to look again at what goes on by itself. Each question costs a member a password hash, and one that is short of processors
// has better things to do: who answers slowly is asked less often.
func (p *pass) restful() time.Duration { return max(whenBusy, min(whenUnsettled, 4*p.asking)) }

// moves says that the layout is not what it is to be, that nodes are still to be made, or that something did not work.
func (p *pass) moves() bool {
	layout := p.report.Layout
	return p.undone || layout == nil || layout.Wanted || !layout.Settled || len(p.report.Workload.Later) > 0
}

// writeStatus writes the statuses that changed, those of the nodes first: the store's counts them. It says the same as figures.
func (p *pass) writeStatus(ctx context.Context) error {
	now := p.Clock.Now()
	nodes := map[string]v1beta1.GarageNodeStatus{}
	for _, node := range p.nodes {
		next := p.report.Node(node, now)
		nodes[node.Name()] = next
		if err := nodeKind.Write(ctx, p.Client, p.Events, node.GarageNode, &node.GarageNode.Status, next); err != nil {
			return err
		}
	}
	defer p.tellFigures()
	return clusterKind.Write(ctx, p.Client, p.Events, p.cluster, &p.cluster.Status, p.report.Build(nodes, now))
}

// tellFigures says as metrics what the status says, and every gate that holds. What the pass did not come to stays as it was.
func (p *pass) tellFigures() {
	key := client.ObjectKeyFromObject(p.cluster)
	p.Metrics.Conditions(v1beta2.KindGarageCluster, key, p.cluster.Status.Conditions)
	if plan := p.report.Layout; plan != nil {
		p.Metrics.Gates(v1beta2.KindGarageCluster, key, metrics.Layout, gates.Names(plan.Gates)...)
	}
	if plan := p.report.Drain; plan != nil {
		p.Metrics.Gates(v1beta2.KindGarageCluster, key, metrics.Drain, gates.Names(plan.Gates)...)
	}
	if plan := p.report.Rollout; plan != nil {
		p.Metrics.Rollout(v1beta2.KindGarageCluster, key, len(plan.Behind), gates.Names(plan.Gates)...)
	}
}
