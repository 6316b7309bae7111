package reload

import (
	"context"
	"errors"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// Run applies the changes that need no restart. It continues after an error on one server.
func Run(ctx context.Context, env step.Env, snap observe.Snapshot, rendered render.Output) (Plan, outcome.Outcome) {
	if err := resume(ctx, env.Rehearsing(), snap, rendered); err != nil {
		return Plan{}, step.Fail(snap.Cluster, err)
	}

	in := NewInput(env, snap, rendered)
	now := env.Clock.Now()
	plan := Decide(in, now)
	if env.DryRun {
		return plan, outcome.Continue()
	}

	var errs []error
	actor := Actor{Env: env, Reloader: env.NATS.Reloader(len(plan.Changes))}
	timeLeft := step.Budget(ctx)
	for _, change := range plan.Changes {
		if writes := change.Need == Reload || change.Need == Rewrite; !writes || timeLeft() {
			errs = append(errs, actor.applyChange(ctx, snap.Cluster, in, change, now))
		}
	}
	return plan, step.Fail(snap.Cluster, errors.Join(errs...))
}

// resume keeps the StatefulSets of an earlier NatsCluster from counting as changed if their spec is the rendered one.
func resume(ctx context.Context, env step.Env, snap observe.Snapshot, rendered render.Output) error {
	for _, wanted := range rendered.Servers {
		set := snap.Known().Get(wanted.Name).StatefulSet
		if set == nil || !env.Applier.Inherited(snap.Cluster, set) {
			continue
		}
		// The rollout reports a template that the API server rejects.
		err := env.Applier.Resume(ctx, snap.Cluster, wanted.StatefulSetLike(set), set)
		if err != nil && !apierrors.IsInvalid(err) {
			return err
		}
	}
	return nil
}
