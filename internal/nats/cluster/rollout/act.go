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

// Actor performs rollout steps.
type Actor struct {
	// Applier writes the servers' objects.
	Applier *apply.Applier
	// Reread builds a new Input from the API server and a new observation of the servers.
	Reread func(ctx context.Context) Input
}

// Act re-reads the state and performs step if Decide still chooses it. Otherwise it returns an outcome that requeues.
// The caller must journal the step first. The error reports a failed write other than a conflict.
func (a *Actor) Act(
	ctx context.Context, cluster *v1beta1.NatsCluster, out render.Output, step Step,
) (outcome.Outcome, error) {
	in := a.Reread(ctx)
	again := Decide(in, metav1.Time{})
	if again.Step == nil || *again.Step != step {
		return outcome.Stale(fmt.Sprintf("the cluster state changed before %s of %s", step.Kind, step.Server)), nil
	}
	servers, _ := in.Servers.Get() // known, or Decide would return no step
	var err error
	switch step.Kind {
	case Restart:
		err = a.restart(ctx, cluster, out, in, servers.Get(step.Server))
	case Remove:
		err = a.remove(ctx, servers.Get(step.Server))
	}
	switch {
	case apierrors.IsConflict(err):
		return outcome.Stale(fmt.Sprintf("%s was modified concurrently", step.Server)), nil
	case err != nil:
		return outcome.Continue(), fmt.Errorf("%s of %s: %w", step.Kind, step.Server, err)
	}
	return outcome.Continue(), nil
}

// restart writes the ConfigMap before the Pod template, so that the new Pod starts with the new configuration. If the
// template is already correct but the process has drifted, an annotation forces the restart.
func (a *Actor) restart(
	ctx context.Context, cluster *v1beta1.NatsCluster, out render.Output, in Input, server observe.Server,
) error {
	wanted, planned := out.Server(server.Name)
	if !planned {
		return fmt.Errorf("%s is not rendered", server.Name)
	}
	// Dry-run the template first. If it is rejected, a server that crashes must still find its old configuration.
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
			drifted := in.drifted(server, wanted) && server.NotReady() == ""
			// a no-op apply would not fence earlier writes
			return errors.Join(err, a.annotateFence(ctx, cluster, server, drifted))
		}
	}
	return a.Applier.ApplyAt(ctx, cluster, wanted.StatefulSet, set)
}

// drifted reports whether the process runs another revision, or a manually edited ConfigMap that kept its revision.
func (in Input) drifted(server observe.Server, wanted render.Server) bool {
	process, answers := in.Settled.Servers[server.Name]
	if !answers || server.ConfigMap == nil {
		return answers && process.ConfigRevision != in.Target
	}
	had, has := server.ConfigMap.Data[render.ConfigKey], wanted.ConfigMap.Data[render.ConfigKey]
	return process.ConfigRevision != in.Target || had != has && process.ConfigDigest == reload.Digest(had)
}

// remove deletes the StatefulSet or, once that is gone, the ConfigMap.
func (a *Actor) remove(ctx context.Context, server observe.Server) error {
	if server.StatefulSet != nil {
		return a.Applier.Delete(ctx, server.StatefulSet, apply.At(server.StatefulSet))
	}
	return a.Applier.Delete(ctx, server.ConfigMap, apply.At(server.ConfigMap))
}

// Fence changes the resourceVersion of the server's StatefulSet, so that in-flight writes from an earlier leader fail
// their precondition.
func (a *Actor) Fence(ctx context.Context, cluster *v1beta1.NatsCluster, server string) error {
	servers, known := a.Reread(ctx).Servers.Get()
	if !known {
		return fmt.Errorf("fencing StatefulSet %s: the servers' objects could not be read", server)
	}
	if live := servers.Get(server); live.StatefulSet != nil {
		return a.annotateFence(ctx, cluster, live, false)
	}
	return nil // a write for a StatefulSet that is gone fails anyway
}

// annotateFence sets the fence annotation on the StatefulSet, and on its Pod template if restart is true. It uses a
// separate field owner because the annotation is not rendered.
func (a *Actor) annotateFence(
	ctx context.Context, cluster *v1beta1.NatsCluster, server observe.Server, restart bool,
) error {
	if _, err := apply.Patch(ctx, a.Applier.Client, server.StatefulSet, func(set *appsv1.StatefulSet) {
		metav1.SetMetaDataAnnotation(&set.ObjectMeta, v1beta1.AnnotationFence, cluster.ResourceVersion)
		if restart {
			metav1.SetMetaDataAnnotation(&set.Spec.Template.ObjectMeta, v1beta1.AnnotationFence, cluster.ResourceVersion)
		}
	}, client.FieldOwner(a.Applier.Owner+"-fence")); err != nil {
		return fmt.Errorf("fencing StatefulSet %s: %w", server.Name, err)
	}
	return nil
}
