package workload

import (
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/neighbours"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

var system = neighbours.System{
	Label: v1beta1.LabelCluster, Chart: "nats", Takeover: "nats-helm", MonitoringPorts: []string{"monitor", "metrics"},
}

// findNeighbours returns what the first server of a cluster would collide with. It sends no request once there is one.
func findNeighbours(
	ctx context.Context, env step.Env, snap observe.Snapshot, rendered render.Output,
) (neighbours.Conflicts, error) {
	if len(snap.Known().Running()) > 0 {
		return neighbours.Conflicts{}, nil
	}

	identity := env.Applier.Identity(snap.Cluster)
	cluster := neighbours.Cluster{
		System:   system,
		Resource: snap.Cluster,
		Objects:  slices.Concat(rendered.Shared, rendered.Optional),
		Owns:     func(object client.Object) bool { return identity.Relation(snap.Cluster, object) != owner.Unrelated },
	}
	for _, server := range rendered.Servers {
		cluster.Objects = append(cluster.Objects, server.ConfigMap, server.StatefulSet)
		cluster.Pods = append(cluster.Pods, server.StatefulSet.Spec.Template)
	}
	return neighbours.Find(ctx, env.Live, cluster)
}
