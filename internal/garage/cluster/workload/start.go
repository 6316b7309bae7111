package workload

import (
	"context"
	"errors"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/statefulset"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// StartScaled returns the nodes that were scaled by hand to one replica, and updates snap in place. They start
// together, because each needs the others for a quorum. They keep their templates, so that neither an invalid spec nor
// a pending change can keep them down. The outcome has a wait for each node that stays down because another server uses
// its volumes. The rollout must not start those.
func StartScaled(ctx context.Context, env step.Env, snap observe.Snapshot) outcome.Outcome {
	var errs []error
	var waits []wait.Wait
	for _, node := range snap.Nodes {
		scaled, isStatefulSet := node.Workload.(statefulset.Workload)
		if !isStatefulSet || !env.Applier.WasScaled(scaled.Set) || !mayStart(snap, node, scaled) {
			continue
		}

		shared, err := checkUnsharedIfDown(ctx, env.Live, node)
		if err != nil || shared.Blocks() {
			errs = append(errs, err)
			waits = append(waits, shared)
			continue
		}

		wasStopped := scaled.IsScaledToZero()
		err = env.Applier.RestoreReplicas(ctx, scaled.Set)
		if err == nil && wasStopped {
			env.Events.Action(node.GarageNode, scaled.Set, "NodeStarted", "Scale",
				"Started node "+node.Name()+", which was scaled to zero")
		}
		errs = append(errs, err)
	}
	if err := errors.Join(errs...); err != nil {
		return step.Fail(snap.Cluster, err)
	}
	return outcome.Continue().With(waits...)
}

// mayStart reports whether the node would start on its own volumes, and no operation needs it to stay down. Package
// lostnode reports the PVCs that it lacks.
func mayStart(snap observe.Snapshot, node observe.Node, scaled statefulset.Workload) bool {
	hasPVCs := lists.All(scaled.ManagedPVCs(), func(name string) bool {
		pvc := node.PVC(name)
		return pvc != nil && pvc.DeletionTimestamp == nil
	})
	isBusy := node.Recovering() || snap.Cluster.Status.FactorMigration.Running()
	return hasPVCs && !isBusy && isStartable(snap, node)
}
