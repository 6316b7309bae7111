package isolation

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// Narrow removes from the cluster's NetworkPolicy and Services the access that a blocked or suspended spec no longer
// grants. It returns the objects that it changes, as Kind/name, and continues after an error.
func (r Result) Narrow(
	ctx context.Context, env step.Env, snap observe.Snapshot, controllerNamespace string, mesh render.Mesh,
) (changed []string, err error) {
	cluster := snap.Cluster
	var errs []error
	change := func(kind string, object client.Object, write func() error) {
		changed = append(changed, kind+"/"+object.GetName())
		if !env.DryRun {
			errs = append(errs, write())
		}
	}

	if env.DryRun {
		ctx = preview.Optional(ctx) // the reason for the block is known without these reads
	}

	policy, err := narrowedPolicy(ctx, env, cluster, controllerNamespace, mesh)
	if apierrors.IsNotFound(err) && r.needsFirstPolicy(snap) {
		policy = render.FirstPolicy(cluster, controllerNamespace, mesh)
	}
	errs = append(errs, client.IgnoreNotFound(err))
	if policy != nil {
		change("NetworkPolicy", policy, func() error { return env.Apply(ctx, cluster, policy) })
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

	if env.DryRun {
		return changed, nil
	}
	return changed, errors.Join(errs...)
}

// needsFirstPolicy reports whether creating the missing NetworkPolicy ends any access. Beside another policy, it would
// only add some.
func (r Result) needsFirstPolicy(snap observe.Snapshot) bool {
	return hasPolicy(snap.Cluster) && !r.IsIsolated() && len(snap.Known().Existing()) > 0
}

// narrowedPolicy returns the next NetworkPolicy, or nil to keep it. A preview does not know which peers the
// installation adds, so it compares with the policy of the stored spec.
func narrowedPolicy(
	ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster, controllerNamespace string, mesh render.Mesh,
) (*networkingv1.NetworkPolicy, error) {
	live := &networkingv1.NetworkPolicy{}
	if err := env.Client.Get(ctx, client.ObjectKeyFromObject(cluster), live); err != nil {
		return nil, fmt.Errorf("reading NetworkPolicy %s: %w", cluster.Name, err)
	}
	if !hasPolicy(cluster) || !metav1.IsControlledBy(live, cluster) {
		return nil, nil
	}
	if !env.DryRun {
		return render.NarrowedPolicy(cluster, live.Spec.Ingress, controllerNamespace, mesh), nil
	}

	stored := &v1beta1.NatsCluster{}
	if err := env.Client.Get(ctx, client.ObjectKeyFromObject(cluster), stored); err != nil {
		return nil, fmt.Errorf("reading NatsCluster %s: %w", cluster.Name, err)
	}
	for _, object := range render.Network(stored) {
		if policy, isPolicy := object.(*networkingv1.NetworkPolicy); isPolicy {
			return render.NarrowedPolicy(cluster, policy.Spec.Ingress, "", ""), nil
		}
	}
	return nil, nil
}
