// Package risks states what the settings of an object can lose in a power cut, and what a server's version means.
package risks

import (
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	garagerender "github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	natsrender "github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// OfServers returns the risks of a cluster, or of a GarageNode's own settings.
func OfServers(object client.Object) []string {
	switch object := object.(type) {
	case *natscluster.NatsCluster:
		return natsrender.Risks(object)
	case *v1beta2.GarageCluster:
		return garagerender.Risks(object)
	case *garagev1beta1.GarageNode:
		return garagerender.Risks(&v1beta2.GarageCluster{}, object)
	}
	return nil
}

// OfStream returns the risk of a NatsStream that bypasses the cluster's syncInterval.
func OfStream(object *unstructured.Unstructured) []string {
	if mode, _, _ := unstructured.NestedString(object.Object, "spec", "persistMode"); mode == "Async" {
		return []string{"With persistMode Async, a power cut or a crash can lose acknowledged messages"}
	}
	return nil
}
