package controller

import (
	"context"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
)

// Cached are the kinds to cache.
func Cached() map[client.Object]cache.ByObject {
	return manager.Cached(v1beta2.LabelCluster, []client.Object{&v1beta2.GarageCluster{}, &v1beta1.GarageNode{}}, labelled())
}

// labelled are the kinds that carry the cluster label, whoever controls them.
func labelled() []client.Object {
	return []client.Object{
		&appsv1.StatefulSet{}, &corev1.ConfigMap{}, &corev1.Service{}, &policyv1.PodDisruptionBudget{},
		&corev1.Pod{}, &corev1.PersistentVolumeClaim{},
	}
}

// Setup adds the reconciler to the manager.
func (r *Reconciler) Setup(mgr ctrlmanager.Manager, options controller.Options) error {
	build := builder.ControllerManagedBy(mgr).
		Named("garagecluster").
		WithOptions(options).
		// The status is our own. An annotation may be an order.
		For(&v1beta2.GarageCluster{}, builder.WithPredicates(manager.News)).
		Watches(&v1beta1.GarageNode{}, handler.EnqueueRequestsFromMapFunc(byReference), builder.WithPredicates(manager.News))
	for _, object := range labelled() {
		var options []builder.WatchesOption
		switch object.(type) {
		case *appsv1.StatefulSet, *policyv1.PodDisruptionBudget: // how a Pod is, its own status says
			options = append(options, builder.WithPredicates(manager.News))
		}
		build = build.Watches(object, manager.ByLabel(v1beta2.LabelCluster), options...)
	}
	return build.Complete(r.ByName())
}

// ByName is the reconciler of GarageClusters by their names, and of what those leave behind that are gone.
func (r *Reconciler) ByName() reconcile.Reconciler { return manager.ByName(r.Client, r, r.forget) }

// byReference finds the GarageCluster of a GarageNode.
func byReference(_ context.Context, object client.Object) []reconcile.Request {
	node, is := object.(*v1beta1.GarageNode)
	if !is {
		return nil
	}
	return []reconcile.Request{{NamespacedName: types.NamespacedName{Namespace: node.Namespace, Name: node.Spec.ClusterRef.Name}}}
}
