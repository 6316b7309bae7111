package workload

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// ReadStillAdvertising returns render.Input.StillAdvertising. live must not be a cache, which could miss a Service.
func ReadStillAdvertising(
	ctx context.Context, live client.Reader, cluster *v1beta1.NatsCluster,
) ([]string, outcome.Outcome) {
	var names []string
	for _, name := range render.OutsideServices(cluster) {
		var service corev1.Service
		err := live.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: name}, &service)
		if client.IgnoreNotFound(err) != nil {
			return nil, step.Fail(cluster, fmt.Errorf("reading Service %s: %w", name, err))
		}
		if err == nil && render.StillAdvertises(cluster, &service) {
			names = append(names, name)
		}
	}
	return names, outcome.Continue()
}
