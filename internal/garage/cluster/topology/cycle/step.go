package cycle

import (
	"context"
	"fmt"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
)

// Run takes at most one action that advances or cancels a cycle.
func Run(ctx context.Context, env step.Env, snap observe.Snapshot, settled bool) (Plan, step.Result) {
	plan, result := Decide(snap, settled), step.Result{}
	for _, name := range slices.Sorted(maps.Keys(plan)) {
		state := plan[name]
		if state.Action == "" {
			// The decision reads statuses, whose updates trigger no reconcile.
			result.Incomplete = result.Incomplete || state.Sibling != ""
			continue
		}
		target, _ := snap.Nodes.Get(state.Target)
		note, err := act(ctx, env, snap, state, target.GarageNode)
		if err != nil {
			return plan, step.Fail(snap.Cluster, fmt.Errorf("cycling GarageNode %s: %w", name, err))
		}
		env.Events.Action(snap.Cluster, target.GarageNode, "NodeCycle", string(state.Action), note)
		return plan, step.Requeue(step.WhenActed, "a cycle advanced")
	}
	return plan, result
}

func act(
	ctx context.Context, env step.Env, snap observe.Snapshot, state State, target *v1beta1.GarageNode,
) (note string, err error) {
	switch state.Action {
	case Create:
		sibling, err := snap.Plan.Sibling(target)
		if err != nil {
			return "", err
		}
		// With the operator's own field manager, its next apply would remove the user's overrides.
		return "Created GarageNode " + sibling.Name + " to replace " + target.Name,
			env.Client.Create(ctx, sibling, client.FieldOwner(env.Applier.Owner+"-cycle"))
	case Drain:
		return "Requested a drain of " + target.Name, apply.Edit(ctx, env.Client, target, func(node *v1beta1.GarageNode) {
			metav1.SetMetaDataAnnotation(&node.ObjectMeta, v1beta2.AnnotationDrain, "true")
		}, client.FieldOwner(env.Applier.Owner+"-cycle"))
	default:
		return "Deleted drained GarageNode " + target.Name, env.Applier.Delete(ctx, target, apply.At(target))
	}
}
