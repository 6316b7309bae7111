package render

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
)

// ConfigKey is the ConfigMap's key that holds a server's configuration.
const ConfigKey = "nats.conf"

// KeyCA is the key of the CA bundle in a TLS Secret.
const KeyCA = "ca.crt"

// Server ports. Containers and Services use the same names and numbers.
const (
	// PortClient accepts NATS client connections.
	PortClient  = 4222
	portRoute   = 6222
	portMetrics = 7777
	// PortMonitor serves HTTP monitoring without authentication.
	PortMonitor = 8222

	nameClient  = "client"
	nameRoute   = "route"
	nameMetrics = "metrics"
	nameMonitor = "monitor"
)

// Paths in a server's container.
const (
	dirConfig    = "/etc/nats-config"
	dirClientTLS = "/etc/nats-client-tls"
	dirRoutesTLS = "/etc/nats-routes-tls"
	dirPID       = "/var/run/nats"
	dirData      = storecheck.VolumeDir

	filePID      = dirPID + "/nats.pid"
	dirJetStream = dirData + "/jetstream"
	dirResolver  = dirData + "/resolver"
)

// ServerName returns the name of a server and of its StatefulSet.
func ServerName(cluster string, ordinal int) string {
	return cluster + "-" + strconv.Itoa(ordinal)
}

// A server's StatefulSet has one replica, so Kubernetes names its Pod and PVC with these affixes.
const (
	PodSuffix = "-0"
	PVCPrefix = volumeData + "-"
)

// PodName returns the name of a server's Pod.
func PodName(server string) string { return server + PodSuffix }

// PVCName returns the name of a server's PVC.
func PVCName(server string) string { return PVCPrefix + PodName(server) }

// SpareName returns the name that a spare server has at the current spec.replicas.
func SpareName(cluster *v1beta1.NatsCluster) string {
	return ServerName(cluster.Name, int(cluster.Spec.Replicas))
}

// Size returns the number of planned servers: spec.replicas, and the spare server during a replacement.
func Size(cluster *v1beta1.NatsCluster) int {
	if cluster.Status.SpareServer == SpareName(cluster) {
		return int(cluster.Spec.Replicas) + 1
	}
	return int(cluster.Spec.Replicas)
}

// ServerNames returns the names of all planned servers, sorted by ordinal.
func ServerNames(cluster *v1beta1.NatsCluster) []string {
	names := make([]string, 0, cluster.Spec.Replicas)
	for ordinal := range Size(cluster) {
		names = append(names, ServerName(cluster.Name, ordinal))
	}
	return names
}

// ServerNamesWith returns ServerNames, followed by those of others that it lacks.
func ServerNamesWith(cluster *v1beta1.NatsCluster, others []string) []string {
	names := ServerNames(cluster)
	for _, name := range others {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// RoutesSecretName returns the name of the Secret for the self-signed route certificate.
func RoutesSecretName(cluster string) string { return cluster + "-routes-tls" }

// RoutesCASecretName returns the name of the Secret for the CA of the self-signed route certificate.
func RoutesCASecretName(cluster string) string { return cluster + "-routes-ca" }

// ExtraSecretName returns the name of the Secret for the settings that must not be in a ConfigMap.
func ExtraSecretName(cluster string) string { return cluster + "-" + volumeExtra }

// RoutesSecret returns the name of the route certificate Secret, or "" if route TLS is disabled.
func RoutesSecret(cluster *v1beta1.NatsCluster) string {
	routes := cluster.Spec.Routes.TLS
	if !ptr.Deref(routes.Enabled, true) {
		return ""
	}
	return cmp.Or(routes.SecretRef.Name, RoutesSecretName(cluster.Name))
}

// MountedSecretName returns the name of the Secret that the servers mount instead of a route or gateway certificate
// that the controller does not issue.
func MountedSecretName(cluster, listener string) string { return cluster + "-" + listener + "-mounted" }

// ClientCAsSecretName returns the name of the Secret with the CAs of the client certificates that may be in use.
func ClientCAsSecretName(cluster string) string { return cluster + "-client-cas" }

// MountedRoutesSecret returns the name of the route Secret that the servers mount, or "" if route TLS is disabled.
func MountedRoutesSecret(cluster *v1beta1.NatsCluster) string {
	name := RoutesSecret(cluster)
	routes := cluster.Spec.Routes.TLS
	if name != "" && (routes.SecretRef.Name != "" || routes.CertManager != nil) {
		return MountedSecretName(cluster.Name, Routes)
	}
	return name
}

// ClientHost returns the client Service's host name.
func ClientHost(cluster *v1beta1.NatsCluster) string {
	return fmt.Sprintf("%s.%s.svc", cluster.Name, cluster.Namespace)
}

// RouteDomain returns the parent domain of all route host names.
func RouteDomain(cluster *v1beta1.NatsCluster) string {
	return fmt.Sprintf("%s.%s.svc", headlessName(cluster), cluster.Namespace)
}

// RouteHost returns the host name that peers use to dial a server. The route certificate must cover it.
func RouteHost(cluster *v1beta1.NatsCluster, ordinal int) string {
	return PodName(ServerName(cluster.Name, ordinal)) + "." + RouteDomain(cluster)
}

func headlessName(cluster *v1beta1.NatsCluster) string { return cluster.Name + "-headless" }

func configMapName(server string) string { return server + "-config" }

// Labels returns the labels shared by all objects of a NatsCluster except PVCs.
func Labels(cluster string) map[string]string {
	return PVCLabels(map[string]string{"app.kubernetes.io/instance": cluster, v1beta1.LabelCluster: cluster})
}

// PVCLabels returns the standard labels of a PVC, overlaid with the given ones. They lack app.kubernetes.io/instance:
// Argo CD would treat an ownerless PVC with that label as a leftover of the Application of that name.
func PVCLabels(labels map[string]string) map[string]string {
	return podspec.Overlay(
		map[string]string{podspec.LabelName: "nats", podspec.LabelManagedBy: "cluster-controller"}, labels)
}

func serverLabels(cluster, server string) map[string]string {
	return podspec.Overlay(Labels(cluster), map[string]string{v1beta1.LabelServer: server})
}

func selectServers(cluster string) map[string]string {
	return map[string]string{v1beta1.LabelCluster: cluster}
}

func selectServer(cluster, server string) map[string]string {
	return map[string]string{v1beta1.LabelCluster: cluster, v1beta1.LabelServer: server}
}

func meta(cluster *v1beta1.NatsCluster, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Name: name, Namespace: cluster.Namespace, Labels: Labels(cluster.Name)}
}
