package nodepool

import (
	"context"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

// TrimNode is a cache transform that keeps only the labels and annotations of a Node.
func TrimNode(object any) (any, error) {
	if node, is := object.(*corev1.Node); is {
		return slimNode(node.ObjectMeta), nil
	}
	return object, nil
}

// slimNode must keep foreign labels and annotations: a merge patch that empties a map removes all its keys.
func slimNode(meta metav1.ObjectMeta) *corev1.Node {
	meta.ManagedFields = nil
	return &corev1.Node{ObjectMeta: meta}
}

// NodeChanged ignores heartbeats, and all other updates that change neither labels nor the operator's annotations.
var NodeChanged = predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
	return !maps.Equal(e.ObjectOld.GetLabels(), e.ObjectNew.GetLabels()) ||
		!maps.Equal(ownAnnotations(e.ObjectOld), ownAnnotations(e.ObjectNew))
}}

func ownAnnotations(node client.Object) map[string]string {
	own := maps.Clone(node.GetAnnotations())
	maps.DeleteFunc(own, func(key, _ string) bool {
		return !strings.HasPrefix(key, v1beta2.NodeKeyPrefix) && !strings.HasPrefix(key, v1beta2.AnnotationDiskSettings)
	})
	return own
}

// EnqueueClusters returns a handler that maps a Node to the GarageClusters that it can affect.
func EnqueueClusters(reader client.Reader) handler.EventHandler {
	return handler.EnqueueRequestsFromMapFunc(
		func(ctx context.Context, node client.Object) (requests []reconcile.Request) {
			var clusters v1beta2.GarageClusterList
			if err := reader.List(ctx, &clusters, client.UnsafeDisableDeepCopy); err != nil {
				log.FromContext(ctx).V(1).Info("A Node change is deferred to the next resync", "error", err)
			}
			for i := range clusters.Items {
				if cluster := &clusters.Items[i]; affects(node, cluster) {
					requests = append(requests, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(cluster)})
				}
			}
			return requests
		})
}

func affects(node client.Object, cluster *v1beta2.GarageCluster) bool {
	nodeLabels := labels.Set(node.GetLabels())
	selects := func(pool v1beta2.NodeLocalPoolSpec) bool { return selectorOf(&pool).Matches(nodeLabels) }
	providesZone := nodeLabels.Has(cluster.Spec.ZoneFrom.NodeLabel)
	mayBeClaimed := Used(cluster, nil) && len(ownAnnotations(node)) > 0
	return providesZone || mayBeClaimed || slices.ContainsFunc(cluster.Spec.Storage.NodeLocalPools, selects)
}
