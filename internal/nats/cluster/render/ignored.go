package render

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
)

// Ignored returns a sorted clause for each setting that another one, or the controller, makes ineffective.
func Ignored(cluster *v1beta1.NatsCluster) []string {
	spec := cluster.Spec
	var clauses []string
	add := func(applies bool, because string, set map[string]bool) {
		for path, isSet := range set {
			if applies && isSet {
				clauses = append(clauses, fmt.Sprintf("spec.%s, because %s", path, because))
			}
		}
	}

	exporter := spec.Exporter
	routes := spec.Routes.TLS
	add(!defaultTrue(exporter.Enabled), "the exporter is disabled", map[string]bool{
		"exporter.consumerMetrics": exporter.ConsumerMetrics != nil,
		"exporter.image":           exporter.Image != v1beta1.ExporterImage{},
		"exporter.from":            len(exporter.From) > 0,
		"exporter.resources":       exporter.Resources != nil,
		"exporter.podMonitor":      exporter.PodMonitor != nil,
	})
	add(!defaultTrue(spec.Monitor.NetworkPolicy), "without the NetworkPolicy the port is open to every peer",
		map[string]bool{
			"exporter.from": len(exporter.From) > 0 && defaultTrue(exporter.Enabled),
			"monitor.from":  len(spec.Monitor.From) > 0,
		})
	add(spec.Replicas == 1, "a single server has no routes", map[string]bool{
		"routes.tls.secretRef": routes.SecretRef.Name != "", "routes.tls.certManager": routes.CertManager != nil,
	})
	add(!HasSystemUser(spec), "the controller has no system user",
		map[string]bool{"tls.serverName": ptr.Deref(spec.TLS, v1beta1.ListenerTLS{}).ServerName != ""})

	add(true, "that listener is disabled", map[string]bool{
		"servicePorts[websocket]": spec.WebSocket == nil && slices.Contains(spec.ServicePorts, WebSocket),
		"servicePorts[mqtt]":      spec.MQTT == nil && slices.Contains(spec.ServicePorts, MQTT),
	})

	add(isExternal(spec.Service), "that port has no authentication, and the Service is reachable from outside",
		map[string]bool{"servicePorts[monitor]": slices.Contains(spec.ServicePorts, nameMonitor)})

	hasReplicas := spec.Replicas > 1 && spec.JetStream != nil && spec.JetStream.VolumeClaimTemplate != nil
	canReplace := spec.Replicas > 2 && HasSystemUser(spec)
	add(!hasReplicas, "no data is replicated on PVCs",
		map[string]bool{"automaticRecovery": spec.AutomaticRecovery.Enabled})
	add(hasReplicas && !canReplace, "a replacement needs three servers and a system user",
		map[string]bool{"automaticRecovery for a lost server": spec.AutomaticRecovery.Enabled})

	add(true, "the controller sets it", overridden(cluster))
	slices.Sort(clauses)
	return clauses
}

// overridden returns the paths of the labels and annotations in the spec, and whether the controller replaces each.
func overridden(cluster *v1beta1.NatsCluster) map[string]bool {
	found := map[string]bool{}
	spec := cluster.Spec
	add := func(path string, given, own map[string]string) {
		for key := range given {
			replaced := IsOwnKey(key)
			if value, set := own[key]; set {
				replaced = value != given[key]
			}
			found[path+"["+key+"]"] = replaced
		}
	}

	add("podTemplate.metadata.labels", spec.PodTemplate.Metadata.Labels, Labels(cluster.Name))
	add("podTemplate.metadata.annotations", spec.PodTemplate.Metadata.Annotations, nil)
	if spec.JetStream != nil && spec.JetStream.VolumeClaimTemplate != nil {
		metadata := spec.JetStream.VolumeClaimTemplate.Metadata
		add("jetstream.volumeClaimTemplate.metadata.labels", metadata.Labels, selectServers(cluster.Name))
		add("jetstream.volumeClaimTemplate.metadata.annotations", metadata.Annotations, nil)
	}

	if monitor := spec.Exporter.PodMonitor; monitor != nil {
		add("exporter.podMonitor.labels", monitor.Labels, Labels(cluster.Name))
	}
	return found
}

// IsOwnKey reports whether a label or annotation key belongs to the controller.
func IsOwnKey(key string) bool { return strings.HasPrefix(key, v1beta1.GroupVersion.Group+"/") }
