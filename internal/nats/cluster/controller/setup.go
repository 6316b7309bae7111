package controller

import (
	"context"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fairqueue"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

// Cached returns the manager's cache options for the kinds that the controller watches.
func Cached() map[client.Object]cache.ByObject {
	unfiltered := append(referenced(), &v1beta1.NatsCluster{}, &networkingv1.NetworkPolicy{})
	return manager.Cached(v1beta1.LabelCluster, unfiltered, labelled())
}

// referenced returns the kinds that a NatsCluster's references depend on.
func referenced() []client.Object {
	return []client.Object{
		&natsv1beta1.NatsOperatorTrust{}, &natsv1beta1.NatsAccountTrust{}, &natsv1beta1.NatsConnection{},
		&natsv1beta1.NatsReferenceGrant{},
	}
}

// labelled returns the kinds that are selected by the cluster label, regardless of owner.
func labelled() []client.Object {
	return []client.Object{
		&appsv1.StatefulSet{}, &corev1.ConfigMap{}, &corev1.Service{}, &policyv1.PodDisruptionBudget{},
		&corev1.Pod{}, &corev1.PersistentVolumeClaim{},
	}
}

// Setup adds the reconciler to the manager.
func (r *Reconciler) Setup(mgr ctrlmanager.Manager, options controller.Options) error {
	build := builder.ControllerManagedBy(mgr).
		Named("natscluster").
		// Ignore the controller's own status updates. Annotation changes matter because they carry requests.
		For(&v1beta1.NatsCluster{}, builder.WithPredicates(manager.IgnoreStatusUpdates))
	for _, object := range labelled() {
		var options []builder.WatchesOption
		if isBudget(object) { // its status follows that of the Pods
			options = append(options, builder.WithPredicates(manager.IgnoreStatusUpdates))
		}
		build = build.Watches(object, manager.ByLabel(v1beta1.LabelCluster), options...)
	}
	for _, object := range referenced() {
		build = build.Watches(object, handler.EnqueueRequestsFromMapFunc(r.byReference))
	}
	build = build.Watches(&networkingv1.NetworkPolicy{}, handler.EnqueueRequestsFromMapFunc(r.byPolicy))
	return fairqueue.ByNamespace(options).Complete(build, r.ByName())
}

// ByName returns a reconcile.Reconciler that fetches the requested NatsCluster, or cleans up if it was deleted.
func (r *Reconciler) ByName() reconcile.Reconciler { return manager.ByName(r.Client, r, r.forget) }

// forget drops the in-memory state of a deleted NatsCluster.
func (r *Reconciler) forget(_ context.Context, request reconcile.Request) (reconcile.Result, error) {
	r.Metrics.Forget(v1beta1.KindNatsCluster, request.NamespacedName)
	r.outages.Forget(request.NamespacedName)
	r.memories.Delete(request.NamespacedName)
	if r.Disconnect != nil {
		r.Disconnect(observe.ConnectionPrefix(request.NamespacedName))
	}
	return reconcile.Result{}, nil
}

// byReference maps an object of a referenced kind to every NatsCluster with a reference into its namespace.
// These objects rarely change, so names are not compared.
func (r *Reconciler) byReference(ctx context.Context, object client.Object) []reconcile.Request {
	var clusters v1beta1.NatsClusterList
	if err := r.Client.List(ctx, &clusters, client.UnsafeDisableDeepCopy); err != nil {
		log.FromContext(ctx).Error(err,
			"Cannot list the NatsClusters affected by a trust change; waiting for the next resync", "object",
			client.ObjectKeyFromObject(object))
		return nil
	}

	var found []reconcile.Request
	for _, cluster := range clusters.Items {
		if refersTo(&cluster, object.GetNamespace()) {
			found = append(found, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(&cluster)})
		}
	}
	return found
}

// byPolicy maps the NetworkPolicy of a NatsCluster to that cluster, and any other to all NatsClusters in its namespace.
func (r *Reconciler) byPolicy(ctx context.Context, policy client.Object) []reconcile.Request {
	if policy.GetLabels()[v1beta1.LabelCluster] == policy.GetName() {
		return []reconcile.Request{{NamespacedName: client.ObjectKeyFromObject(policy)}}
	}

	var clusters v1beta1.NatsClusterList
	err := r.Client.List(ctx, &clusters, client.InNamespace(policy.GetNamespace()), client.UnsafeDisableDeepCopy)
	if err != nil {
		log.FromContext(ctx).Error(err,
			"Cannot list the NatsClusters affected by a NetworkPolicy; waiting for the next resync", "object",
			client.ObjectKeyFromObject(policy))
		return nil
	}
	return manager.Requests(&clusters)
}

func refersTo(cluster *v1beta1.NatsCluster, namespace string) bool {
	var refs []natsv1beta1.ObjectReference
	if auth := cluster.Spec.Auth; auth != nil {
		refs = append(slices.Clone(auth.AccountTrustRefs), auth.TrustRef)
	}
	for _, remote := range cluster.Spec.LeafRemotes {
		refs = append(refs, remote.ConnectionRef, remote.LocalAccountTrustRef)
	}
	return slices.ContainsFunc(refs, func(ref natsv1beta1.ObjectReference) bool {
		return ref.NamespaceFrom(cluster.Namespace) == namespace
	})
}

func isBudget(object client.Object) bool {
	_, is := object.(*policyv1.PodDisruptionBudget)
	return is
}
