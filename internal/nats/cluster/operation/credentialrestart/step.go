package credentialrestart

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/recreate"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// Run restarts the next server, if one is due. It logs an error, because the plan reports the pending restart.
func Run(ctx context.Context, env step.Env, snap observe.Snapshot, wanted Credentials) Plan {
	plan := decide(snap, wanted, findUnschedulable(ctx, env, snap, wanted), env.Clock.Now())
	if plan.next == "" || env.DryRun {
		return plan
	}

	fresh := env.NATS.Reread(ctx)
	if decide(fresh, wanted, findUnschedulable(ctx, env, fresh, wanted), env.Clock.Now()).next != plan.next {
		return plan
	}

	// A template that was edited by hand can keep every new Pod from loading the Secrets.
	pod := fresh.Known().Get(plan.next).Pod
	restart := recreate.Of(pod, wanted, "it "+plan.why)
	if stopped := recreate.WaitOf(env.Recreations.Count(restart)); stopped.Blocks() {
		plan.Waits = append(plan.Waits, stopped)
		return plan
	}

	if err := env.Applier.Delete(ctx, pod, apply.At(pod)); err != nil {
		log.FromContext(ctx).Error(err, "Cannot restart a server to apply its credentials", "server", plan.next)
		return plan
	}

	env.Events.Action(snap.Cluster, pod, "CredentialsChanged", "Restart",
		"Restarting server "+plan.next+", which "+plan.why+" and cannot be reloaded")
	return plan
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
