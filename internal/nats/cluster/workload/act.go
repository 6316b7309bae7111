package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"

	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// Act applies the shared objects and creates the servers in the plan. It checks every object first and reports all
// ownership conflicts together. After any such error it creates no server, which could otherwise load a foreign
// ConfigMap or wait for peers that cannot start.
func Act(
	ctx context.Context, applier *apply.Applier, recorder events.Recorder, cluster *v1beta1.NatsCluster,
	out render.Output, servers observe.Servers, plan Plan,
) error {
	errs := []error{applyShared(ctx, applier, recorder, cluster, out.Shared)}
	for _, server := range out.Servers {
		errs = append(errs, applier.Check(ctx, cluster, server.ConfigMap), applier.Check(ctx, cluster, server.StatefulSet))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	for _, object := range plan.Discard {
		if err := applier.Delete(ctx, object, apply.At(object)); err != nil {
			return err
		}
		recorder.Action(cluster, object, "ObjectDeleted", "Delete",
			"Deleted "+object.GetName()+", which has no data, to apply the corrected spec")
	}
	for ordinal, server := range out.Servers {
		if slices.Contains(plan.Create, server.Name) {
			if plan.Held != "" {
				server.ConfigMap = render.Unelectable(server.ConfigMap, ordinal)
			}
			errs = append(errs, create(ctx, applier, recorder, cluster, server, servers.Get(server.Name)))
		}
	}
	return errors.Join(errs...)
}

// create creates or completes a server's objects, provided they have not changed since they were read. The ConfigMap
// comes first, so that the Pod cannot start with an old or foreign one.
func create(
	ctx context.Context, applier *apply.Applier, recorder events.Recorder, cluster *v1beta1.NatsCluster,
	wanted render.Server, seen observe.Server,
) error {
	config, set := apply.Precondition{}, apply.Precondition{}
	if seen.ConfigMap != nil {
		config = apply.At(seen.ConfigMap)
	}
	if seen.StatefulSet != nil {
		set = apply.At(seen.StatefulSet)
	}
	if err := applier.ApplyAt(ctx, cluster, wanted.ConfigMap, config); err != nil {
		return err
	}
	if err := applier.ApplyAt(ctx, cluster, wanted.StatefulSet, set); err != nil {
		return err
	}
	recorder.Action(cluster, wanted.StatefulSet, "ServerCreated", "Create", "Created server "+wanted.Name)
	return nil
}

// applyShared applies the shared objects and deletes the NetworkPolicy if it is no longer among them.
func applyShared(
	ctx context.Context, applier *apply.Applier, recorder events.Recorder, cluster *v1beta1.NatsCluster,
	shared []client.Object,
) error {
	var errs []error
	hasPolicy := false
	for _, object := range shared {
		kind := object.GetObjectKind().GroupVersionKind().Kind
		hasPolicy = hasPolicy || kind == "NetworkPolicy"
		changed, err := applier.Apply(ctx, cluster, object)
		if changed && err == nil {
			recorder.Action(cluster, object, "ObjectApplied", "Apply", "Applied "+kind+" "+object.GetName())
		}
		errs = append(errs, err)
	}
	if !hasPolicy {
		errs = append(errs, deletePolicy(ctx, applier, recorder, cluster))
	}
	return errors.Join(errs...)
}

func deletePolicy(
	ctx context.Context, applier *apply.Applier, recorder events.Recorder, cluster *v1beta1.NatsCluster,
) error {
	policy := &networkingv1.NetworkPolicy{}
	if err := applier.Client.Get(ctx, client.ObjectKeyFromObject(cluster), policy); err != nil {
		return client.IgnoreNotFound(fmt.Errorf("reading NetworkPolicy %s: %w", cluster.Name, err))
	}
	if !metav1.IsControlledBy(policy, cluster) || policy.DeletionTimestamp != nil {
		return nil
	}
	if err := applier.Delete(ctx, policy, apply.At(policy)); err != nil {
		return err
	}
	recorder.Action(cluster, policy, "ObjectDeleted", "Delete", "Deleted NetworkPolicy "+policy.Name)
	return nil
}
