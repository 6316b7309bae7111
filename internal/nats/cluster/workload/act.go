package workload

import (
	"context"
	"errors"
	"slices"

	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// Act applies the shared objects and creates the servers in the plan. It checks every object first and reports all
// ownership conflicts together. After any such error it creates no server, which could otherwise load a foreign
// ConfigMap or wait for peers that cannot start.
func Act(ctx context.Context, applier *apply.Applier, cluster *v1beta1.NatsCluster, out render.Output, servers observe.Servers, plan Plan) error {
	policy := &networkingv1.NetworkPolicy{ObjectMeta: metav1.ObjectMeta{Namespace: cluster.Namespace, Name: cluster.Name}}
	errs := []error{applier.ApplyAll(ctx, cluster, out.Shared, policy)}
	for _, server := range out.Servers {
		errs = append(errs, applier.Check(ctx, cluster, server.ConfigMap), applier.Check(ctx, cluster, server.StatefulSet))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	for _, server := range out.Servers {
		if slices.Contains(plan.Create, server.Name) {
			errs = append(errs, create(ctx, applier, cluster, server, servers.Get(server.Name)))
		}
	}
	return errors.Join(errs...)
}

// create creates or completes a server's objects, provided they have not changed since they were read. The ConfigMap
// comes first, so that the Pod cannot start with an old or foreign one.
func create(ctx context.Context, applier *apply.Applier, cluster *v1beta1.NatsCluster, wanted render.Server, seen observe.Server) error {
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
	return applier.ApplyAt(ctx, cluster, wanted.StatefulSet, set)
}
