package render

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/reach"
)

// This file tells package reach what a spec admits. The spec may be invalid. A removed gateway stays open, because the
// JetStream quorum may depend on it.

// WantedRules returns the rules of the spec's NetworkPolicy, as if no other policy selected the servers, and the peers
// among them that are Holdfast's own.
func WantedRules(
	cluster *v1beta1.NatsCluster, controllerNamespace string, mesh Mesh,
) (rules []reach.Rule, own []reach.Peer) {
	rules = networkPolicy(plan{
		cluster:             cluster,
		listeners:           Listeners(cluster),
		exporter:            exporter{enabled: defaultTrue(cluster.Spec.Exporter.Enabled)},
		scrubs:              true,
		controllerNamespace: controllerNamespace,
		mesh:                mesh,
	}).Spec.Ingress
	if cluster.Spec.Gateway == nil {
		rules = append(rules, reach.Rule{Ports: policyPort(portGateway)})
	}
	return rules, ownClients(controllerNamespace)
}

// OpenPolicy returns a NetworkPolicy that opens the ports of the rules to everyone, as the lack of any policy does.
func OpenPolicy(cluster *v1beta1.NatsCluster, rules []reach.Rule) *networkingv1.NetworkPolicy {
	var open reach.Rule
	for _, rule := range rules {
		for _, port := range rule.Ports {
			if !hasPort(open.Ports, port.Port.IntVal) {
				open.Ports = append(open.Ports, port)
			}
		}
	}
	return policyWith(cluster, []reach.Rule{open})
}

// Exposures returns what the spec wants of each Service for clients or a listener, by name.
func Exposures(cluster *v1beta1.NatsCluster) map[string]reach.Exposure {
	all := map[string]reach.Exposure{}
	for _, listener := range []string{Leafnodes, WebSocket, MQTT} {
		all[cluster.Name+"-"+listener] = reach.Exposure{IsRemoved: true}
	}

	p := plan{cluster: cluster, listeners: Listeners(cluster)}
	for _, object := range append(listenerServices(p), clientService(p)) {
		spec := object.(*corev1.Service).Spec
		// These are the ports of spec.servicePorts. Someone else may have added others to the Service.
		disabled := lists.Filter([]string{nameMonitor, WebSocket, MQTT}, func(name string) bool {
			return !slices.ContainsFunc(spec.Ports, func(port corev1.ServicePort) bool { return port.Name == name })
		})
		ranges := reach.SourceRanges(spec.LoadBalancerSourceRanges, object.GetAnnotations())
		all[object.GetName()] = reach.Exposure{Type: spec.Type, Ranges: ranges, Disabled: disabled}
	}
	return all
}
