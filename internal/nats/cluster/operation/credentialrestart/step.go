package credentialrestart

import (
	"context"
	"errors"
	"fmt"

	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/recreate"
	"github.com/holdfast-dev/holdfast/internal/kit/transaction"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/disruption"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// Run restarts the next server, if one is due.
func Run(ctx context.Context, env step.Env, snap observe.Snapshot, wanted Credentials) (Plan, error) {
	plan := decide(snap, wanted, findUnschedulable(ctx, env, snap, wanted), env.Clock.Now())
	if plan.next == "" || env.DryRun {
		return plan, nil
	}

	// It needs no journal, because the start time of a server shows whether it has restarted.
	err := transaction.Run(ctx, transaction.Steps[observed, string]{
		Name:   "the restart of " + plan.next,
		Action: plan.next,
		Reread: func(ctx context.Context) (observed, error) { return observeLive(ctx, env, wanted) },
		Decide: func(live observed) []string {
			return []string{decide(live.snap, wanted, live.unschedulable, env.Clock.Now()).next}
		},
		Act: func(ctx context.Context, live observed) error { return restart(ctx, env, live.snap, wanted, plan) },
	})

	if stopped := recreate.WaitOf(err); stopped.Blocks() {
		plan.Waits = append(plan.Waits, stopped)
	} else if err != nil && !errors.Is(err, transaction.ErrStale) {
		return plan, fmt.Errorf("restarting %s to apply its credentials: %w", plan.next, err)
	}
	return plan, nil
}

// observed has the inputs of decide that are read from the cluster.
type observed struct {
	snap          observe.Snapshot
	unschedulable map[string]wait.Wait
}

func observeLive(ctx context.Context, env step.Env, wanted Credentials) (observed, error) {
	fresh, err := env.NATS.Reread(ctx)
	if err != nil {
		return observed{}, err
	}
	return observed{snap: fresh, unschedulable: findUnschedulable(ctx, env, fresh, wanted)}, nil
}

func restart(ctx context.Context, env step.Env, snap observe.Snapshot, wanted Credentials, plan Plan) error {
	// A template that was edited by hand can keep every new Pod from loading the Secrets.
	pod := snap.Known().Get(plan.next).Pod
	if err := env.Recreations.Count(recreate.Of(pod, wanted, "it "+plan.why)); err != nil {
		return err
	}
	if err := env.Applier.Delete(ctx, pod, apply.At(pod)); err != nil {
		return err
	}

	env.Events.Action(snap.Cluster, pod, "CredentialsChanged", "Restart",
		"Restarting server "+plan.next+", which "+plan.why+" and cannot be reloaded")
	lost := disruption.StartLoss(snap.Known().Get(plan.next), snap.Settled)
	env.Events.Discard(snap.Cluster, pod, "server "+plan.next+" restarts", lost)
	return nil
}

// findUnschedulable sends no request unless a server needs a restart.
func findUnschedulable(
	ctx context.Context,
	env step.Env,
	snap observe.Snapshot,
	wanted Credentials,
) map[string]wait.Wait {
	found := map[string]wait.Wait{}
	for _, server := range snap.Known().Existing() {
		if whyOutdated(snap, server, wanted, env.Clock.Now()) != "" {
			found[server.Name] = rollout.CheckSchedulable(ctx, env.Live, server)
		}
	}
	return found
}
