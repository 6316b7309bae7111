package workload

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/neighbours"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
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

// checkVolumesUnshared returns a wait for each of the starting servers whose PVC a Pod outside the cluster can write
// to. It sends no request unless one has a PVC.
func checkVolumesUnshared(
	ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster, starting ...observe.Server,
) ([]wait.Wait, error) {
	starting = lists.Filter(starting, func(s observe.Server) bool {
		keepsPod := s.Pod != nil && s.StatefulSet != nil && !s.ScaledToZero()
		return s.PVC != nil && !keepsPod
	})
	if len(starting) == 0 {
		return nil, nil
	}

	var all corev1.PodList
	if err := env.Live.List(ctx, &all, client.InNamespace(cluster.Namespace)); err != nil {
		return nil, fmt.Errorf("listing other users of the PVCs: %w", err)
	}

	others := lists.Filter(all.Items, func(pod corev1.Pod) bool {
		return pod.Labels[v1beta1.LabelCluster] != cluster.Name
	})
	return wait.Closed(lists.Map(starting, func(server observe.Server) wait.Wait {
		writers := others
		hasRun := server.StatefulSet != nil || server.Pod != nil || server.History().Version != ""
		if hasRun {
			writers = neighbours.Running(others, "nats", "nats-server")
		}
		return neighbours.CheckWriters(server.Name, neighbours.Volume{PVC: server.PVC.Name}, writers)
	})...), nil
}
