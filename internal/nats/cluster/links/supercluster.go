package links

import (
	"context"
	"maps"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload"
)

// Supercluster returns what is known about the other members of the cluster's supercluster.
func Supercluster(cluster *v1beta1.NatsCluster, resolved Resolved, observed Observation) workload.Supercluster {
	s := workload.Supercluster{
		Name: cluster.Name, UID: string(cluster.UID), Neighbors: resolved.Neighbors,
		Consent: cluster.Annotations[v1beta1.AnnotationAllowMetaGroupChange],
	}
	for _, reply := range observed.Gateways {
		s.Connected = slices.AppendSeq(s.Connected, maps.Keys(reply.Outbound))
	}
	return s
}

func (r Resolver) neighbors(ctx context.Context) (map[string]*v1beta1.NatsCluster, *workload.Blocker) {
	if r.Cluster.Spec.Gateway == nil {
		return nil, nil
	}
	var list v1beta1.NatsClusterList
	if err := r.Client.List(ctx, &list, client.InNamespace(r.Cluster.Namespace)); err != nil {
		return nil, block(v1beta1.ReasonObservationFailed, "Cannot list the NatsClusters of the namespace: %v", err)
	}
	found := map[string]*v1beta1.NatsCluster{}
	for _, cluster := range list.Items {
		if cluster.Spec.Gateway != nil && cluster.Name != r.Cluster.Name {
			found[cluster.Name] = &cluster
		}
	}
	return found, nil
}
