package rollout

import (
	"context"
	"errors"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// An Actor takes steps.
type Actor struct {
	// Applier writes.
	Applier *apply.Applier
	// Reread makes the World afresh: objects from the API server, a new observation of the servers.
	Reread func(ctx context.Context) World
}

// Act takes the step if the facts, read once more, still allow it. The journal must have been written before. The error
// is a refusal of the API server.
func (a *Actor) Act(ctx context.Context, cluster *v1beta1.NatsCluster, out render.Output, step Step) (outcome.Outcome, error) {
	world := a.Reread(ctx)
	again := Decide(world, metav1.Time{})
	if again.Step == nil || *again.Step != step {
		return outcome.Moved(fmt.Sprintf("the facts moved before %s of %s", step.Kind, step.Server)), nil
	}
	servers, _ := world.Servers.Get() // known: a step was decided on them
	var err error
	switch step.Kind {
	case Restart:
		err = a.restart(ctx, cluster, out, world, servers.Get(step.Server))
	case Remove:
		err = a.remove(ctx, servers.Get(step.Server))
	}
	switch {
	case apierrors.IsConflict(err):
		return outcome.Moved(fmt.Sprintf("%s was written by somebody else", step.Server)), nil
	case err != nil:
		return outcome.Continue(), fmt.Errorf("%s of %s: %w", step.Kind, step.Server, err)
	}
	return outcome.Continue(), nil
}

// restart writes the configuration, then the template: the StatefulSet restarts the Pod when the template
// changes, and the new Pod must find the new configuration. Where the template is as it should be and the process is not, the
// template gets a mark: otherwise nothing would restart it.
func (a *Actor) restart(ctx context.Context, cluster *v1beta1.NatsCluster, out render.Output, world World, server observe.Server) error {
	wanted, planned := out.Server(server.Name)
	if !planned {
		return fmt.Errorf("%s is not rendered", server.Name)
	}
	// A template that is refused must leave the configuration alone: a server that ends by itself comes back with it.
	if err := a.Applier.Try(ctx, cluster, wanted.StatefulSet); err != nil {
		return err
	}
	config, set := apply.Precondition{}, apply.Precondition{}
	if server.ConfigMap != nil {
		config = apply.At(server.ConfigMap)
	}
	if server.StatefulSet != nil {
		set = apply.At(server.StatefulSet)
	}
	if err := a.Applier.ApplyAt(ctx, cluster, wanted.ConfigMap, config); err != nil {
		return err
	}
	if server.StatefulSet != nil {
		if same, err := a.Applier.Matches(cluster, wanted.StatefulSet, server.StatefulSet); same || err != nil {
			strayed := world.strayed(server, wanted) && server.NotReady() == ""
			return errors.Join(err, a.mark(ctx, cluster, server, strayed)) // nothing would be written, and an earlier write not be told
		}
	}
	return a.Applier.ApplyAt(ctx, cluster, wanted.StatefulSet, set)
}

// strayed says that the server's process runs something else than it was ever given: another revision, or what somebody has made of its
// ConfigMap, which may still name the revision that it was.
func (w World) strayed(server observe.Server, wanted render.Server) bool {
	process, answers := w.Settled.Servers[server.Name]
	if !answers || server.ConfigMap == nil {
		return answers && process.ConfigRevision != w.Target
	}
	had, has := server.ConfigMap.Data[render.ConfigKey], wanted.ConfigMap.Data[render.ConfigKey]
	return process.ConfigRevision != w.Target || had != has && process.ConfigDigest == reload.Digest(had)
}

// remove deletes the StatefulSet, and with it the Pod, and then the configuration.
func (a *Actor) remove(ctx context.Context, server observe.Server) error {
	if server.StatefulSet != nil {
		return a.Applier.Delete(ctx, server.StatefulSet, apply.At(server.StatefulSet))
	}
	return a.Applier.Delete(ctx, server.ConfigMap, apply.At(server.ConfigMap))
}

// Fence makes every write fail that an earlier leader has sent for a step of the server and that has not arrived yet: it
// carries a resourceVersion from before. The facts are read from the API server.
func (a *Actor) Fence(ctx context.Context, cluster *v1beta1.NatsCluster, server string) error {
	servers, known := a.Reread(ctx).Servers.Get()
	if !known {
		return fmt.Errorf("marking StatefulSet %s: the servers' objects are not known", server)
	}
	if live := servers.Get(server); live.StatefulSet != nil {
		return a.mark(ctx, cluster, live, false)
	}
	return nil // a write for a StatefulSet that is gone fails anyway
}

// mark changes the StatefulSet, and nothing that its Pod is made of unless the Pod is to be restarted. It is no part of what is
// applied, and so has a field owner of its own.
func (a *Actor) mark(ctx context.Context, cluster *v1beta1.NatsCluster, server observe.Server, restart bool) error {
	if _, err := apply.Patch(ctx, a.Applier.Client, server.StatefulSet, func(set *appsv1.StatefulSet) {
		metav1.SetMetaDataAnnotation(&set.ObjectMeta, v1beta1.AnnotationFence, cluster.ResourceVersion)
		if restart {
			metav1.SetMetaDataAnnotation(&set.Spec.Template.ObjectMeta, v1beta1.AnnotationFence, cluster.ResourceVersion)
		}
	}, client.FieldOwner(a.Applier.Owner+"-fence")); err != nil {
		return fmt.Errorf("marking StatefulSet %s: %w", server.Name, err)
	}
	return nil
}
