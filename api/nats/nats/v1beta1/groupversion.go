// Package v1beta1 defines the nats.mikluko.io API group, whose kinds and field types all NATS controllers share.
// +kubebuilder:object:generate=true
// +groupName=nats.mikluko.io
package v1beta1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// GroupVersion is the group and version of every kind in this package.
var GroupVersion = schema.GroupVersion{Group: "nats.mikluko.io", Version: "v1beta1"}

// Kind names used in references and grants.
const (
	KindNatsConnection     = "NatsConnection"
	KindNatsOperatorTrust  = "NatsOperatorTrust"
	KindNatsReferenceGrant = "NatsReferenceGrant"
)

// AddToScheme registers the kinds of this package with scheme.
func AddToScheme(scheme *runtime.Scheme) error {
	scheme.AddKnownTypes(GroupVersion,
		&NatsConnection{}, &NatsConnectionList{},
		&NatsAccountTrust{}, &NatsAccountTrustList{},
		&NatsOperatorTrust{}, &NatsOperatorTrustList{},
		&NatsReferenceGrant{}, &NatsReferenceGrantList{},
	)
	metav1.AddToGroupVersion(scheme, GroupVersion)
	return nil
}
