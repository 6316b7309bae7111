// Package v1beta1 defines GarageNode in the garage.rajsingh.info API group. It shares field types with v1beta2.
// +kubebuilder:object:generate=true
// +groupName=garage.rajsingh.info
package v1beta1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// GroupVersion is the group and version of every kind in this package.
var GroupVersion = schema.GroupVersion{Group: "garage.rajsingh.info", Version: "v1beta1"}

// KindGarageNode is the kind name used in owner references and events.
const KindGarageNode = "GarageNode"

// AddToScheme registers the kinds of this package with scheme.
func AddToScheme(scheme *runtime.Scheme) error {
	scheme.AddKnownTypes(GroupVersion, &GarageNode{}, &GarageNodeList{})
	metav1.AddToGroupVersion(scheme, GroupVersion)
	return nil
}
