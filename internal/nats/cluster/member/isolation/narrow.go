package isolation

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// Narrow removes from the cluster's NetworkPolicy and Services the access that a blocked or suspended spec no longer
// grants. It returns the objects that it changes, as Kind/name, and continues after an error.
func Narrow(
	ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster, controllerNamespace string, mesh render.Mesh,
) (changed []string, err error) {
	var errs []error
	change := func(kind string, object client.Object, write func() error) {
		changed = append(changed, kind+"/"+object.GetName())
		if !env.DryRun {
			errs = append(errs, write())
		}
	}

	live := &networkingv1.NetworkPolicy{}
	if err := env.Client.Get(ctx, client.ObjectKeyFromObject(cluster), live); client.IgnoreNotFound(err) != nil {
		errs = append(errs, fmt.Errorf("reading NetworkPolicy %s: %w", cluster.Name, err))
	}
	if hasPolicy(cluster) && metav1.IsControlledBy(live, cluster) {
		if policy := render.NarrowedPolicy(cluster, live.Spec.Ingress, controllerNamespace, mesh); policy != nil {
			change("NetworkPolicy", policy, func() error { return env.Apply(ctx, cluster, policy) })
		}
	}

	var services corev1.ServiceList
	ofCluster := client.MatchingLabels{v1beta1.LabelCluster: cluster.Name}
	if err := env.Client.List(ctx, &services, client.InNamespace(cluster.Namespace), ofCluster); err != nil {
		errs = append(errs, fmt.Errorf("listing the Services: %w", err))
	}
	for i := range services.Items {
		service := &services.Items[i]
		if !metav1.IsControlledBy(service, cluster) || service.DeletionTimestamp != nil {
			continue
		}

		if render.IsRemovedService(cluster, service.Name) {
			change("Service", service, func() error { return env.Delete(ctx, cluster, "Service", service) })
		} else if narrowed := render.NarrowedService(cluster, service); narrowed != nil {
			change("Service", service, func() error { return env.Apply(ctx, cluster, narrowed) })
		}
	}
	return changed, errors.Join(errs...)
}
