package stuckrestart

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// Run restarts at most one server, and removes the records of the servers that have recovered.
func Run(ctx context.Context, env step.Env, snap observe.Snapshot) outcome.Outcome {
	if env.DryRun {
		return outcome.Continue()
	}

	for _, server := range snap.Known().Existing() {
		if _, has := server.StatefulSet.Annotations[v1beta1.AnnotationRecoveryRestart]; has && serves(server) {
			err := annotate(ctx, env, server, func(set *appsv1.StatefulSet) {
				delete(set.Annotations, v1beta1.AnnotationRecoveryRestart)
			})
			return step.Fail(snap.Cluster, err)
		}
	}

	name := Decide(snap)
	if name == "" {
		return outcome.Continue()
	}

	fresh := env.NATS.Reread(ctx)
	if Decide(fresh) != name {
		return outcome.Continue()
	}
	return step.Fail(snap.Cluster, restart(ctx, env, fresh, fresh.Known().Get(name)))
}

func restart(ctx context.Context, env step.Env, snap observe.Snapshot, server observe.Server) error {
	pod := server.Pod
	err := annotate(ctx, env, server, func(set *appsv1.StatefulSet) {
		metav1.SetMetaDataAnnotation(&set.ObjectMeta, v1beta1.AnnotationRecoveryRestart, string(pod.UID))
	})
	if err != nil {
		return err
	}
	if err := env.Client.Delete(ctx, pod, client.Preconditions{UID: &pod.UID}); err != nil {
		return client.IgnoreNotFound(fmt.Errorf("restarting %s: %w", server.Name, err))
	}

	env.Events.Action(snap.Cluster, pod, "RecoveryRestart", "Restart", fmt.Sprintf(
		"Restarting server %s once, because it reports: %s", server.Name, snap.Settled.Servers[server.Name].Health.Problem))
	return nil
}

func annotate(ctx context.Context, env step.Env, server observe.Server, change func(*appsv1.StatefulSet)) error {
	_, err := apply.Patch(ctx, env.Client, server.StatefulSet, change, client.FieldOwner(env.Applier.Owner+"-recovery"))
	if err != nil {
		return fmt.Errorf("annotating StatefulSet %s: %w", server.Name, err)
	}
	return nil
}
