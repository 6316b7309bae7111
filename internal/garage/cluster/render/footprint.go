package render

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// Footprint returns the Services, budgets and workloads of a new cluster, and its Pod templates. It needs no Secret, so
// only their names, labels and ports are final. existing are the cluster's GarageNodes. What is invalid is left out,
// because it is never created.
func Footprint(
	cluster *v1beta2.GarageCluster, existing []*v1beta1.GarageNode,
) (objects []client.Object, pods []corev1.PodTemplateSpec) {
	secret := SecretKey{Name: cluster.Name, Key: KeyRPCSecret}
	plan, err := NewPlan(Input{
		Cluster: cluster, DefaultImage: "garage", RPC: secret, Admin: secret, Pools: cluster.Spec.Storage.NodeLocalPools,
	})
	if err != nil {
		return nil, nil
	}

	generated, _ := plan.AutoNodes()
	isNew := func(node *v1beta1.GarageNode) bool {
		return !slices.ContainsFunc(existing, func(other *v1beta1.GarageNode) bool { return other.Name == node.Name })
	}
	nodes := slices.Concat(existing, lists.Filter(slices.Concat(generated, plan.Gateways()), isNew))

	gateways := lists.Count(nodes, (*v1beta1.GarageNode).IsGateway)
	objects = slices.Concat(plan.Shared(Replicas(cluster), true /* allServe */), plan.GatewayObjects(int32(gateways)))
	for _, node := range nodes {
		if !plan.Manages(node) || node.InPool() {
			continue
		}
		if service := plan.PublicEndpoint(node).Service; service != nil {
			objects = append(objects, service)
		}
		if rendered, err := plan.Node(node); err == nil {
			objects = append(objects, rendered.StatefulSet)
			pods = append(pods, rendered.StatefulSet.Spec.Template)
		}
	}

	for _, pool := range cluster.Spec.Storage.NodeLocalPools {
		rendered, _ := plan.Pool(pool.Name)
		objects = append(objects, rendered.DaemonSet)
		pods = append(pods, rendered.DaemonSet.Spec.Template)
	}
	return objects, pods
}
