package plan

import (
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	garagerender "github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	natsrender "github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// ignoredSettings describes the settings of a cluster or a GarageNode that its operator accepts, but does not use.
func (p Planner) ignoredSettings(ctx context.Context, object *Object, accepted client.Object) []string {
	switch accepted := accepted.(type) {
	case *natscluster.NatsCluster:
		return natsrender.Ignored(natsrender.AssumeStorage(accepted))
	case *garagev1beta1.GarageNode:
		return garagerender.IneffectiveNodeSettings(accepted)
	case *v1beta2.GarageCluster:
		var explicit []string
		if object.setsReplicas {
			explicit = append(explicit, "storage.replicas")
		}
		return garagerender.IneffectiveSettings(accepted, p.mayHaveStatefulNodes(ctx, accepted), explicit...)
	}
	return nil
}

// mayHaveStatefulNodes reports whether a storage GarageNode outside the pools exists, or that cannot be told.
func (p Planner) mayHaveStatefulNodes(ctx context.Context, cluster *v1beta2.GarageCluster) bool {
	var nodes garagev1beta1.GarageNodeList
	err := p.Session.List(ctx, &nodes, client.InNamespace(cluster.Namespace))
	nodes.Items = append(nodes.Items, withPlanned[garagev1beta1.GarageNode](p.commit, cluster.Namespace, nil)...)

	return err != nil || slices.ContainsFunc(nodes.Items, func(node garagev1beta1.GarageNode) bool {
		return node.Spec.ClusterRef.Name == cluster.Name && garagerender.IsStatefulStorage(&node)
	})
}
