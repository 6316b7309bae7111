package controller

import (
	"context"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/member/evictions"
)

// Replicas queries the servers and returns the placement and health of every Raft group. It writes nothing.
func (r *Reconciler) Replicas(ctx context.Context, cluster *v1beta1.NatsCluster) ([]redundancy.Group, error) {
	return evictions.Groups(ctx, r.Observer(cluster))
}
