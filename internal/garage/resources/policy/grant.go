// Package policy has the pure decisions about buckets and keys: which references are allowed, which permissions to
// grant or revoke, and when a bucket may be deleted.
package policy

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
)

// A Reference leads from an object to another object, or to a bucket or key that exists only in Garage.
type Reference struct {
	FromKind, FromNamespace     string
	ToKind, ToNamespace, ToName string
	// Unmanaged means that ToName is a Garage ID and ToNamespace is the namespace of the GarageCluster. A grant must
	// name such a target, because it may contain the retained data of any tenant.
	Unmanaged bool
	// WithAllBuckets means that the target is a GarageCluster together with every bucket in it.
	WithAllBuckets bool
}

// Allows reports whether the grant allows the reference. namespaceLabels is called only for a selector. It returns the
// labels of the referring namespace.
func Allows(
	grant *v1beta1.GarageReferenceGrant, ref Reference, namespaceLabels func() (labels.Set, error),
) (bool, error) {
	if grant.Namespace != ref.ToNamespace || grant.DeletionTimestamp != nil || !coversTarget(grant.Spec.To, ref) {
		return false, nil
	}
	if slices.Contains(grant.Spec.From, v1beta1.GrantFrom{Kind: ref.FromKind, Namespace: ref.FromNamespace}) {
		return true, nil
	}

	for _, from := range grant.Spec.From {
		selector, invalid := metav1.LabelSelectorAsSelector(from.NamespaceSelector)
		if from.Kind != ref.FromKind || from.NamespaceSelector == nil || invalid != nil {
			continue
		}
		set, err := namespaceLabels()
		if err != nil {
			return false, err
		}
		if selector.Matches(set) {
			return true, nil
		}
	}
	return false, nil
}

// coversTarget reports whether spec.to of a grant includes the target. An empty list excludes GarageKeys, and only an
// entry with a name includes an unmanaged target. All buckets take an entry with the scope Cluster.
func coversTarget(targets []v1beta1.GrantTo, ref Reference) bool {
	if len(targets) == 0 {
		return !ref.Unmanaged && !ref.WithAllBuckets && ref.ToKind != v1beta1.KindGarageKey
	}
	return slices.ContainsFunc(targets, func(to v1beta1.GrantTo) bool {
		coversAnyName := to.Name == "" && !ref.Unmanaged
		coversBuckets := !ref.WithAllBuckets || to.BucketScope == v1beta1.BucketScopeCluster
		return to.Kind == ref.ToKind && coversBuckets && (to.Name == ref.ToName || coversAnyName)
	})
}

// SharesBucket reports whether the grant gives any other namespace's keys access to a GarageBucket of that name.
func SharesBucket(grant *v1beta1.GarageReferenceGrant, name string) bool {
	return coversTarget(grant.Spec.To, Reference{ToKind: v1beta1.KindGarageBucket, ToName: name}) &&
		slices.ContainsFunc(grant.Spec.From, func(from v1beta1.GrantFrom) bool { return from.Kind == v1beta1.KindGarageKey })
}
