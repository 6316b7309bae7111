// Package v1beta1 defines NatsCluster in the cluster.nats.mikluko.io API group.
// CEL rules in this group must compile on Kubernetes 1.29, so they cannot use the semver library.
//
// +kubebuilder:object:generate=true
// +groupName=cluster.nats.mikluko.io
package v1beta1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// GroupVersion is the group and version of every kind in this package.
var GroupVersion = schema.GroupVersion{Group: "cluster.nats.mikluko.io", Version: "v1beta1"}

// KindNatsCluster is the kind name used in owner references and events.
const KindNatsCluster = "NatsCluster"

// AddToScheme registers the kinds of this package with scheme.
func AddToScheme(scheme *runtime.Scheme) error {
	scheme.AddKnownTypes(GroupVersion, &NatsCluster{}, &NatsClusterList{})
	metav1.AddToGroupVersion(scheme, GroupVersion)
	return nil
}
