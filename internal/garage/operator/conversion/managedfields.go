package conversion

import (
	"context"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/leader"
)

// Setup registers a controller that converts managedFields to v1beta2, which a conversion webhook may not do.
//
// On each write, the API server converts an object to every version in its managedFields. One v1beta1 entry would
// make server-side apply through v1beta2 depend on the webhook. The controller's own patch needs no conversion.
func Setup(mgr manager.Manager, options controller.Options) error {
	api := mgr.GetClient()
	build := builder.ControllerManagedBy(mgr).
		Named("garagecluster-managedfields").
		WithOptions(options).
		For(&v1beta2.GarageCluster{}, builder.WithPredicates(predicate.NewPredicateFuncs(hasV1beta1Manager)))
	return leader.Complete(build, reconcile.AsReconciler(api, migrator{api}))
}

type migrator struct{ api client.Client }

// Reconcile implements reconcile.ObjectReconciler.
func (m migrator) Reconcile(ctx context.Context, cluster *v1beta2.GarageCluster) (reconcile.Result, error) {
	if !hasV1beta1Manager(cluster) {
		return reconcile.Result{}, nil
	}

	entries, err := convertManagedFields(cluster)
	if err == nil {
		err = apply.Edit(ctx, m.api, cluster, func(cluster *v1beta2.GarageCluster) { cluster.ManagedFields = entries })
	}
	if apierrors.IsConflict(err) { // the newer object causes another reconcile
		err = nil
	}
	return reconcile.Result{}, client.IgnoreNotFound(err)
}

func hasV1beta1Manager(object client.Object) bool {
	return slices.ContainsFunc(object.GetManagedFields(), isV1beta1)
}

func isV1beta1(entry metav1.ManagedFieldsEntry) bool {
	return entry.APIVersion == v1beta1.GroupVersion.String()
}

// convertManagedFields returns entries that give each manager the same fields under their v1beta2 paths.
func convertManagedFields(cluster *v1beta2.GarageCluster) ([]metav1.ManagedFieldsEntry, error) {
	var entries []metav1.ManagedFieldsEntry
	for _, entry := range cluster.ManagedFields {
		owned, err := apply.Fields(entry)
		if err != nil {
			return nil, err
		}
		if isV1beta1(entry) {
			entry.APIVersion = v1beta2.GroupVersion.String()
			owned = convertPaths(owned, cluster.IsEdge())
		}

		// A manager that updated through both versions has an entry for each.
		i := slices.IndexFunc(entries, func(other metav1.ManagedFieldsEntry) bool {
			return other.Manager == entry.Manager && other.Operation == entry.Operation &&
				other.Subresource == entry.Subresource
		})
		if i >= 0 {
			earlier, err := apply.Fields(entries[i])
			if err != nil {
				return nil, err
			}
			owned = owned.Union(earlier)
			entries = slices.Delete(entries, i, i+1)
		}

		raw, err := owned.ToJSON()
		if err != nil {
			return nil, err
		}
		entry.FieldsV1 = metav1.NewFieldsV1(string(raw))
		entries = append(entries, entry)
	}
	return entries, nil
}

// convertPaths moves v1beta1 paths below spec.storage, or below spec.gateway for edge gateways.
func convertPaths(owned *fieldpath.Set, edge bool) *fieldpath.Set {
	tier := fieldpath.MakePathOrDie("spec", fieldStorage)
	if edge {
		tier = fieldpath.MakePathOrDie("spec", fieldGateway)
	}

	converted := fieldpath.NewSet()
	for path := range owned.All() {
		name := ""
		if len(path) > 1 && path[0].Equals(tier[0]) {
			name = ptr.Deref(path[1].FieldName, "")
		}
		switch {
		case name == fieldStorage:
			converted.Insert(slices.Concat(tier, path[2:]))
		case slices.Contains(topLevel, name):
			converted.Insert(slices.Concat(tier, path[1:]))
		case name != fieldGateway || edge: // the owner of gateway: false does not own unified gateways
			converted.Insert(path)
		}
	}
	return converted
}
