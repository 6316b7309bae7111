// Package natsconvert turns a release of the NATS Helm chart into a NatsCluster. It makes no request.
//
// Every key of nats.conf and every Pod setting is kept, is dropped with a reason, or blocks the takeover. The servers
// of the NatsCluster can share one cluster with those of the release.
package natsconvert

import (
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
)

// A Release is the state of a Helm release before the takeover.
type Release struct {
	StatefulSet *appsv1.StatefulSet
	// Services are those of the release.
	Services []corev1.Service
	// ConfigMaps and Secrets have the objects that References names, by name. A missing one is left out.
	ConfigMaps map[string]*corev1.ConfigMap
	Secrets    map[string]*corev1.Secret
	// PVCs are those of the StatefulSet.
	PVCs []corev1.PersistentVolumeClaim
	// Others are the remaining objects of the release, such as its Ingress, PodMonitor and ServiceAccount.
	Others []unstructured.Unstructured
	// Version is what the servers report, such as 2.15.3. If it is empty, the image tag is used.
	Version string
	Options Options
}

// Options are the user's choices.
type Options struct {
	// SystemCredentials selects the credentials file of a system account user, for a release with a NATS operator.
	SystemCredentials v1beta1.SecretKeyReference
}

// A Result is the replacement for a release. It is incomplete if the plan has a blocker.
type Result struct {
	// Cluster is never nil. It has the name of the StatefulSet.
	Cluster *v1beta1.NatsCluster
	// Others are further manifests for Git. They must be created before Cluster.
	Others []client.Object
	// Secrets must be created before Cluster, and never be printed.
	Secrets []*corev1.Secret
	// Keep lists the objects that Cluster or its clients need. Those of the release must survive helm uninstall.
	Keep []corev1.TypedLocalObjectReference
	// DataClaim names the volume claim template with the streams, or is "".
	DataClaim string
}

// References returns the names of the ConfigMaps and Secrets that Convert reads.
func References(set *appsv1.StatefulSet, options Options) (configMaps, secrets []string) {
	_, _ = set, options
	return nil, nil
}

// Convert adds every blocker, note and dropped setting to plan.
func Convert(release Release, plan *takeover.Plan) Result {
	plan.Block("Releases of the NATS chart cannot be converted yet")
	cluster := &v1beta1.NatsCluster{}
	cluster.Namespace = release.StatefulSet.Namespace
	cluster.Name = release.StatefulSet.Name
	return Result{Cluster: cluster}
}
