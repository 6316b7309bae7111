package credentials

import (
	"context"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
)

// Run ensures that the cluster's Secrets exist, and blocks the reconcile while one is missing or invalid.
// nodesMayRun must be true if any node may already have started with the RPC secret.
func Run(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster, nodesMayRun bool) (Plan, step.Result) {
	plan, err := Ensure(ctx, env, cluster, nodesMayRun)
	if err != nil {
		return Plan{}, step.Fail(cluster, err)
	}
	var result step.Result
	if plan.Wait != "" {
		result = step.Block(plan.Wait)
	}
	if plan.Warning != "" {
		result.Warnings = []string{plan.Warning}
	}
	return plan, result
}
