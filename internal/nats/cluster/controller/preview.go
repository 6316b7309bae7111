package controller

import (
	"cmp"
	"context"
	"slices"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/autorecovery"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/status"
)

// Preview returns what reconciling the cluster would do. The clients of r must refuse any write.
func (r *Reconciler) Preview(ctx context.Context, cluster *v1beta1.NatsCluster) preview.Steps {
	state := newReconciliation(r, cluster.DeepCopy())
	state.env.DryRun = true
	state.cluster.UID = cmp.Or(state.cluster.UID, "preview") // owner references need one

	out := state.run(ctx)
	out = state.explain(out)
	if rendered := state.rendered; rendered != nil {
		preview.Rendered(ctx, slices.Concat(rendered.Shared, rendered.Optional)...)
		for _, server := range rendered.Servers[:min(len(rendered.Servers), 1)] { // all have the same template
			preview.Rendered(ctx, server.StatefulSet)
		}
	}

	steps := status.Preview(state.report, out.Kind() == outcome.KindFailed)
	if !cluster.Spec.Maintenance.IsSuspended() {
		steps.Gates(autorecovery.CheckInstalled(cluster.Spec.AutomaticRecovery.AutomaticRecoverySpec, r.AutomaticRecovery))
	}
	return steps
}
