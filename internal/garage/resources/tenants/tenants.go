// Package tenants records which namespaces have lost their grant for a GarageCluster. If such a namespace is deleted
// and created again, it is another team's, which does not reclaim the buckets and keys of the former one.
//
// Each GarageCluster with tenants has one ConfigMap. It has no owner, because it must last as long as the buckets.
package tenants

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/fairqueue"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

const (
	// batchDelay lets one reconcile cover the changes of many buckets and keys.
	batchDelay = time.Second
	// maxDeparted is the number of tenants without resources above which those without buckets are forgotten. That takes
	// a list of all buckets.
	maxDeparted = 256
)

type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]

// Setup registers the reconciler with the manager.
func Setup(mgr ctrlmanager.Manager, options controller.Options, env managed.Env) error {
	enqueue := func(object client.Object, q queue) {
		if cluster, isTenant := clusterOf(object); isTenant {
			q.AddAfter(reconcile.Request{NamespacedName: cluster}, batchDelay)
		}
	}
	resources := handler.Funcs{
		CreateFunc: func(_ context.Context, e event.CreateEvent, q queue) { enqueue(e.Object, q) },
		UpdateFunc: func(_ context.Context, e event.UpdateEvent, q queue) { enqueue(e.ObjectNew, q) },
	}
	grants := handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, grant client.Object) []reconcile.Request {
		return env.Requests(ctx, &v1beta2.GarageClusterList{}, client.InNamespace(grant.GetNamespace()))
	})

	build := builder.ControllerManagedBy(mgr).Named("garagetenants").
		For(&v1beta2.GarageCluster{}, managed.SpecChanges).
		Watches(&v1beta1.GarageReferenceGrant{}, grants, managed.SpecChanges).
		Watches(&v1beta1.GarageBucket{}, resources, managed.SpecChanges).
		Watches(&v1beta1.GarageKey{}, resources, managed.SpecChanges)
	return fairqueue.ByNamespace(options).Complete(build, reconciler{env})
}

// clusterOf returns the GarageCluster of a GarageBucket or GarageKey, and reports whether the object is a tenant's. It
// gets its finalizer only after a grant has admitted it.
func clusterOf(object client.Object) (cluster client.ObjectKey, isTenant bool) {
	var finalizer string
	switch object := object.(type) {
	case *v1beta1.GarageBucket:
		cluster = managed.Locate(object, object.Spec.ClusterRef)
		finalizer = v1beta1.FinalizerBucket
	case *v1beta1.GarageKey:
		cluster = managed.Locate(object, object.Spec.ClusterRef)
		finalizer = v1beta1.FinalizerKey
	}
	return cluster, cluster.Namespace != object.GetNamespace() && slices.Contains(object.GetFinalizers(), finalizer)
}

type reconciler struct{ managed.Env }

// Reconcile updates the record of one GarageCluster.
func (r reconciler) Reconcile(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	cluster := request.NamespacedName
	if r.Client.Get(ctx, cluster, &v1beta2.GarageCluster{}, client.UnsafeDisableDeepCopy) != nil {
		return reconcile.Result{}, nil //nolint:nilerr // it is missing or not watched, and its creation is an event
	}

	var grants v1beta1.GarageReferenceGrantList
	grantsErr := r.Client.List(ctx, &grants, client.InNamespace(cluster.Namespace), client.UnsafeDisableDeepCopy)
	present, presentErr := r.listPresent(ctx, cluster)
	record, entries, recordErr := managed.ReadTenancies(ctx, r.Live, cluster)
	if err := errors.Join(grantsErr, presentErr, recordErr); err != nil {
		return outcome.Result(outcome.Failed(err))
	}

	var failed error
	data := map[string]string{}
	for tenant := range present.Union(r.listDeparted(ctx, cluster, sets.KeySet(entries).Difference(present))) {
		next, err := r.observe(ctx, entries[tenant], grants.Items, cluster.Name, tenant)
		failed = errors.Join(failed, err)
		text, _ := json.Marshal(next) // it has only strings, numbers and booleans
		data[tenant] = string(text)
	}

	saveErr := r.save(ctx, record, data)
	if err := errors.Join(saveErr, failed); err != nil {
		return outcome.Result(outcome.Failed(err))
	}
	if len(data) > 0 && slices.ContainsFunc(grants.Items, hasSelector) {
		return outcome.Result(outcome.Retry(r.ResyncPeriod, "the labels of a namespace may change"))
	}
	return reconcile.Result{}, nil
}

func hasSelector(grant v1beta1.GarageReferenceGrant) bool {
	return slices.ContainsFunc(grant.Spec.From, func(from v1beta1.GrantFrom) bool { return from.NamespaceSelector != nil })
}

// listPresent returns the tenants that have a GarageBucket or GarageKey for the cluster.
func (r reconciler) listPresent(ctx context.Context, cluster client.ObjectKey) (sets.Set[string], error) {
	var buckets v1beta1.GarageBucketList
	var keys v1beta1.GarageKeyList
	bucketsErr := r.Client.List(ctx, &buckets, client.UnsafeDisableDeepCopy)
	keysErr := r.Client.List(ctx, &keys, client.UnsafeDisableDeepCopy)

	present := sets.New[string]()
	add := func(object client.Object) {
		if used, isTenant := clusterOf(object); isTenant && used == cluster {
			present.Insert(object.GetNamespace())
		}
	}
	for i := range buckets.Items {
		add(&buckets.Items[i])
	}
	for i := range keys.Items {
		add(&keys.Items[i])
	}
	return present, errors.Join(bucketsErr, keysErr)
}

// listDeparted returns those of the tenants without resources that stay in the record. All stay unless Garage answers.
func (r reconciler) listDeparted(ctx context.Context, cluster client.ObjectKey, all sets.Set[string]) sets.Set[string] {
	if len(all) <= maxDeparted {
		return all
	}

	target, err := connect.Resolve(ctx, r.Client, cluster)
	if err != nil {
		return all
	}
	garage, err := r.Pool.Connect(ctx, target.Cluster)
	if err != nil {
		return all
	}
	buckets, err := r.Inventory.Buckets(ctx, garage, time.Now())
	if err != nil {
		return all
	}

	maps.DeleteFunc(all, func(tenant string, _ sets.Empty) bool {
		return marker.CountBuckets(buckets, r.OwnerID.Of("", &metav1.ObjectMeta{Namespace: tenant})) == 0
	})
	return all
}

// observe returns a tenant's next entry. It reads the namespace only if that can change the result.
func (r reconciler) observe(
	ctx context.Context, entry policy.Tenancy, grants []v1beta1.GarageReferenceGrant, cluster, tenant string,
) (policy.Tenancy, error) {
	possible := policy.AdmittingGrants(grants, cluster, tenant, nil)
	isNamed := slices.ContainsFunc(possible, func(grant v1beta1.GarageReferenceGrant) bool { return !hasSelector(grant) })
	if (entry.Withdrawn && len(possible) == 0) || (!entry.Withdrawn && isNamed && entry.First != 0) {
		return entry, nil
	}

	namespace := &corev1.Namespace{}
	err := r.Live.Get(ctx, client.ObjectKey{Name: tenant}, namespace)
	if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) { // the operator's Role ends with a watched namespace
		return entry.Next(nil, len(possible) > 0), nil
	}
	if err != nil {
		return entry, err
	}
	return entry.Next(namespace, len(policy.AdmittingGrants(possible, cluster, tenant, namespace)) > 0), nil
}

func (r reconciler) save(ctx context.Context, record *corev1.ConfigMap, data map[string]string) error {
	if maps.Equal(record.Data, data) {
		return nil
	}
	if record.ResourceVersion != "" {
		return apply.Edit(ctx, r.Client, record, func(next *corev1.ConfigMap) { next.Data = data })
	}

	record.Data = data
	err := r.Client.Create(ctx, record)
	if apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) {
		return nil
	}
	return err
}
