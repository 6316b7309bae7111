// Package v1beta2 defines GarageCluster and the shared field types of the garage.rajsingh.info API group.
// CEL rules in this group must fit the cost budget of Kubernetes 1.25, which "make compat" checks. Some rules compare
// [a] == [b] instead of a == b, because older API servers estimate an unbounded size for enums and map() results.
//
// +kubebuilder:object:generate=true
// +groupName=garage.rajsingh.info
package v1beta2

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// GroupVersion is the group and version of every kind in this package.
var GroupVersion = schema.GroupVersion{Group: "garage.rajsingh.info", Version: "v1beta2"}

// KindGarageCluster is the kind name used in owner references and events.
const KindGarageCluster = "GarageCluster"

// AddToScheme registers the kinds of this package with scheme.
func AddToScheme(scheme *runtime.Scheme) error {
	scheme.AddKnownTypes(GroupVersion, &GarageCluster{}, &GarageClusterList{})
	metav1.AddToGroupVersion(scheme, GroupVersion)
	return nil
}
