package replicationfactor

import (
	"context"
	"fmt"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Preview returns the migration that the spec requests, if any, and what already shows that it would not start.
func Preview(ctx context.Context, env step.Env, snap observe.Snapshot, layoutPlan layout.Plan) (steps preview.Steps) {
	if !Pending(snap.Cluster) {
		return nil
	}

	from := render.Factor(snap.Cluster)
	to := render.DesiredFactor(snap.Cluster)
	steps.Note(preview.Migrate, fmt.Sprintf(
		"Changing the replication factor from %d to %d stops all nodes, so S3 is unavailable.", from, to))

	// Only the operator can try the task Pods, and follow the blocks over several observations.
	const anyImage = "operator" // a preview may not know the operator's image
	in := Input{
		Snapshot:  snap,
		Layout:    layoutPlan,
		Image:     anyImage,
		Contents:  readContents(ctx, env, snap),
		Unhealthy: fact.Known(health.WhyUnhealthy(health.Members(snap))),
		Unsynced:  fact.Known(wait.Wait{}),
	}
	if len(wait.Check(in, specChecks...)) == 0 {
		in.PVCProblems = pvcProblems(ctx, env.Live, snap)
	}
	steps.Gates(in.closedGates()...)

	if !steps.Has(preview.Blocked) {
		lost, consent := Discards(snap.Cluster, from, to)
		steps.Discard(consent, lost)
	}
	return steps
}
