// Package v1beta1 defines nodes, buckets, keys, admin tokens and grants in the garage.rajsingh.info API group. It
// shares field types with v1beta2.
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

// Kind names, as used in owner references, events and grants.
const (
	KindGarageNode           = "GarageNode"
	KindGarageBucket         = "GarageBucket"
	KindGarageKey            = "GarageKey"
	KindGarageAdminToken     = "GarageAdminToken"
	KindGarageReferenceGrant = "GarageReferenceGrant"
)

// AddToScheme registers the kinds of this package with scheme.
func AddToScheme(scheme *runtime.Scheme) error {
	scheme.AddKnownTypes(GroupVersion, &GarageNode{}, &GarageNodeList{},
		&GarageBucket{}, &GarageBucketList{},
		&GarageKey{}, &GarageKeyList{},
		&GarageAdminToken{}, &GarageAdminTokenList{},
		&GarageReferenceGrant{}, &GarageReferenceGrantList{},
	)
	metav1.AddToGroupVersion(scheme, GroupVersion)
	return nil
}
