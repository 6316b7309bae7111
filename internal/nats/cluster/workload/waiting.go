package workload

import (
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// keepShared is applyShared for an edit that waits. It changes no object that could admit new clients.
func keepShared(ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster, shared []client.Object) error {
	var errs []error
	for _, object := range shared {
		switch kind := object.GetObjectKind().GroupVersionKind().Kind; {
		case kind == "NetworkPolicy":
			errs = append(errs, env.Applier.ReclaimName(ctx, cluster, object))
		case kind == "Service" && object.GetName() == cluster.Name:
			errs = append(errs, keepClientService(ctx, env, cluster, object))
		default:
			errs = append(errs, env.Apply(ctx, cluster, object))
		}
	}
	return errors.Join(errs...)
}

// keepClientService leaves the Service as it is, because even an annotation can expose it. One that was deleted returns
// for the clients in the Kubernetes cluster.
func keepClientService(ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster, wanted client.Object) error {
	err := env.Live.Get(ctx, client.ObjectKeyFromObject(wanted), &corev1.Service{})
	if apierrors.IsNotFound(err) {
		return env.Apply(ctx, cluster, render.InternalService(cluster))
	}
	if err != nil {
		return err
	}
	return env.Applier.ReclaimName(ctx, cluster, wanted)
}
