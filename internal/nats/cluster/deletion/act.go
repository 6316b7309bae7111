package deletion

import (
	"context"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
)

// Act adds or removes the finalizer with a resourceVersion precondition and updates cluster in place.
func Act(ctx context.Context, writer client.Client, cluster *v1beta1.NatsCluster, action Action) error {
	err := apply.Edit(ctx, writer, cluster, func(cluster *v1beta1.NatsCluster) {
		switch action {
		case Hold:
			controllerutil.AddFinalizer(cluster, v1beta1.FinalizerJetStreamData)
		case Release:
			controllerutil.RemoveFinalizer(cluster, v1beta1.FinalizerJetStreamData)
		}
	})
	if err != nil {
		return fmt.Errorf("%s on %s: %w", action, cluster.Name, err)
	}
	return nil
}
