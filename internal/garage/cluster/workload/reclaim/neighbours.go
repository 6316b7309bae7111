package reclaim

import (
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/volumecheck"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/neighbours"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

var system = neighbours.System{
	Label: v1beta2.LabelCluster, Chart: "garage", Takeover: "garage-helm", MonitoringPorts: []string{render.PortAdmin},
	OtherWayIn: volumecheck.WayIn,
}

// findNeighbours returns what the first Pod of a cluster would collide with. It finds nothing once there is a workload
// or a Pod, which includes those that a takeover has handed over.
func findNeighbours(ctx context.Context, env step.Env, in Input) (neighbours.Conflicts, error) {
	if !in.isNew() || slices.ContainsFunc(in.Children, isWorkload) {
		return neighbours.Conflicts{}, nil
	}

	var pods corev1.PodList
	if err := observe.ListLabelled(ctx, env.Client, in.Cluster, &pods); err != nil {
		return neighbours.Conflicts{}, fmt.Errorf("listing Pods: %w", err)
	}
	if len(pods.Items) > 0 {
		return neighbours.Conflicts{}, nil
	}

	cluster := neighbours.Cluster{System: system, Resource: in.Cluster, Owns: in.owns}
	cluster.Objects, cluster.Pods = render.Footprint(in.Cluster, in.Nodes)
	if env.Version == nil { // the operator may not read DaemonSets, and will not create any
		cluster.Objects = slices.DeleteFunc(cluster.Objects, isDaemonSet)
	}
	return neighbours.Find(ctx, env.Live, cluster)
}

func isDaemonSet(object client.Object) bool {
	_, is := object.(*appsv1.DaemonSet)
	return is
}

func isWorkload(object client.Object) bool {
	_, isStatefulSet := object.(*appsv1.StatefulSet)
	return isStatefulSet || isDaemonSet(object)
}

// owns reports whether the object belongs to the cluster, or to the GarageNode with its name.
func (in Input) owns(object client.Object) bool {
	node := &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Namespace: in.Cluster.Namespace, Name: object.GetName()}}
	return in.identity().Relation(in.Cluster, object) != owner.Unrelated ||
		in.OwnerID.Of(v1beta1.KindGarageNode, node).Relation(node, object) != owner.Unrelated
}
