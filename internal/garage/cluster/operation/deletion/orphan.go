package deletion

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
)

// Orphaning reports whether the GarageCluster is being deleted with orphan propagation. That stops no node, so
// the deletion policy does not apply.
//
// The garbage collector removes its finalizer as soon as it has removed the owner references, possibly before the
// operator has seen it. The headless Service, which every cluster with Pods controls, then has no owner. It must be
// read after the cluster, so that one of the two shows the orphan deletion.
func Orphaning(ctx context.Context, live client.Reader, cluster *v1beta2.GarageCluster) (bool, error) {
	if cluster.DeletionTimestamp == nil {
		return false, nil
	}
	if slices.Contains(cluster.Finalizers, metav1.FinalizerOrphanDependents) {
		return true, nil
	}

	var service corev1.Service
	key := client.ObjectKey{Namespace: cluster.Namespace, Name: render.HeadlessName(cluster.Name)}
	if err := client.IgnoreNotFound(live.Get(ctx, key, &service)); err != nil {
		return false, fmt.Errorf("reading Service %s: %w", key.Name, err)
	}

	name, labelled := service.Labels[v1beta2.LabelCluster]
	return labelled && name == cluster.Name && metav1.GetControllerOf(&service) == nil, nil
}

// isOrphaningNode is like Orphaning, for a GarageNode and its workload. A pool member owns no workload to orphan.
func isOrphaningNode(ctx context.Context, env step.Env, node observe.Node) (bool, error) {
	object := node.GarageNode
	switch {
	case object.DeletionTimestamp == nil || object.InPool() || node.External():
		return false, nil
	case slices.Contains(object.Finalizers, metav1.FinalizerOrphanDependents):
		return true, nil
	}
	return env.Backing.Orphaned(ctx, env.Live, node.GarageNode)
}
