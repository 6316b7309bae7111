package render

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	backupv1alpha1 "github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
)

// networkPolicy admits routes from the servers, and clients from the peers that the spec lists. A listener without
// peers is open to all, unless the servers are isolated.
//
// The unauthenticated monitoring port is open only to the controller's namespace and spec.monitor.from. The exporter
// serves the same data, so its port admits only that namespace and spec.exporter.from. Loopback traffic and kubelet
// probes are not subject to the policy.
func networkPolicy(p plan) *networkingv1.NetworkPolicy {
	controller := controllerPeers(p.controllerNamespace)
	servers := []networkingv1.NetworkPolicyPeer{{PodSelector: &metav1.LabelSelector{
		MatchLabels: selectServers(p.cluster.Name),
	}}}
	rules := append(listenerRules(p),
		networkingv1.NetworkPolicyIngressRule{Ports: policyPort(portRoute), From: servers})
	// A rule without peers admits all traffic, so omit it instead.
	if monitors := slices.Concat(controller, p.cluster.Spec.Monitor.From); len(monitors) > 0 {
		rules = append(rules, networkingv1.NetworkPolicyIngressRule{Ports: policyPort(PortMonitor), From: monitors})
	}

	scrapers := append(slices.Clip(controller), p.cluster.Spec.Exporter.From...)
	if p.exporter.enabled && len(scrapers) > 0 {
		rules = append(rules, networkingv1.NetworkPolicyIngressRule{Ports: policyPort(portMetrics), From: scrapers})
	}

	if p.scrubs && len(controller) > 0 {
		rules = append(rules, networkingv1.NetworkPolicyIngressRule{Ports: policyPort(agent.Port), From: controller})
	}

	rules = p.mesh.admit(rules, len(p.cluster.Spec.ClientsFrom) > 0)
	if p.isolated {
		return IsolatedPolicy(p.cluster, rules, p.controllerNamespace, p.mesh)
	}
	return policyWith(p.cluster, rules)
}

// IsolatedPolicy returns the cluster's NetworkPolicy with the rules, except those that admit every peer. Policies add
// up, so such a rule would defeat any other policy. Holdfast's own components keep the client port.
func IsolatedPolicy(
	cluster *v1beta1.NatsCluster, rules []networkingv1.NetworkPolicyIngressRule, controllerNamespace string, mesh Mesh,
) *networkingv1.NetworkPolicy {
	var kept []networkingv1.NetworkPolicyIngressRule
	for _, rule := range rules {
		switch {
		case len(rule.From) > 0:
			kept = append(kept, rule)
		case hasPort(rule.Ports, PortClient):
			kept = append(kept, networkingv1.NetworkPolicyIngressRule{
				Ports: append(policyPort(PortClient), mesh.tunnel()...),
				From:  ownClients(controllerNamespace),
			})
		}
	}
	return policyWith(cluster, kept)
}

// ReopenedPolicy undoes IsolatedPolicy. It opens each listener for which neither the spec nor the rules list peers, and
// returns nil if there is none. The rules count because the servers may not have the spec yet, or its logins.
func ReopenedPolicy(
	cluster *v1beta1.NatsCluster, rules []networkingv1.NetworkPolicyIngressRule, controllerNamespace string, mesh Mesh,
) *networkingv1.NetworkPolicy {
	unrestricted := listenerRules(plan{cluster: cluster, listeners: Listeners(cluster)})[0]
	if len(unrestricted.From) > 0 {
		return nil
	}

	open := slices.DeleteFunc(unrestricted.Ports, func(port networkingv1.NetworkPolicyPort) bool {
		return slices.ContainsFunc(rules, func(rule networkingv1.NetworkPolicyIngressRule) bool {
			isOnlyOurs := equality.Semantic.DeepEqual(rule.From, ownClients(controllerNamespace))
			return hasPort(rule.Ports, port.Port.IntVal) && !isOnlyOurs
		})
	})
	if len(open) == 0 {
		return nil
	}
	if hasPort(open, PortClient) {
		open = append(open, mesh.tunnel()...)
	}
	return policyWith(cluster, append([]networkingv1.NetworkPolicyIngressRule{{Ports: open}}, rules...))
}

func hasPort(ports []networkingv1.NetworkPolicyPort, number int32) bool {
	return slices.ContainsFunc(ports, func(port networkingv1.NetworkPolicyPort) bool {
		return ptr.Equal(port.Port, new(intstr.FromInt32(number)))
	})
}

func policyWith(
	cluster *v1beta1.NatsCluster, rules []networkingv1.NetworkPolicyIngressRule,
) *networkingv1.NetworkPolicy {
	return &networkingv1.NetworkPolicy{
		TypeMeta:   metav1.TypeMeta{APIVersion: "networking.k8s.io/v1", Kind: "NetworkPolicy"},
		ObjectMeta: meta(cluster, cluster.Name),
		Spec: networkingv1.NetworkPolicySpec{
			PodSelector: metav1.LabelSelector{MatchLabels: selectServers(cluster.Name)},
			PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress},
			Ingress:     rules,
		},
	}
}

// controllerPeers returns the controllers' namespace, or nothing if that is "".
func controllerPeers(namespace string) []networkingv1.NetworkPolicyPeer {
	if namespace == "" {
		return nil
	}
	return []networkingv1.NetworkPolicyPeer{{NamespaceSelector: &metav1.LabelSelector{
		MatchLabels: map[string]string{corev1.LabelMetadataName: namespace},
	}}}
}

// ownClients returns the components of Holdfast that use the client port. Backup Jobs count only in the cluster's own
// namespace, because any tenant can set their label.
func ownClients(controllerNamespace string) []networkingv1.NetworkPolicyPeer {
	backupJobs := &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{
		{Key: backupv1alpha1.LabelOperation, Operator: metav1.LabelSelectorOpExists},
	}}
	return append(controllerPeers(controllerNamespace), networkingv1.NetworkPolicyPeer{PodSelector: backupJobs})
}

// UnrestrictedListeners returns the names of the listeners for which the spec lists no peers, beginning with Client.
func UnrestrictedListeners(cluster *v1beta1.NatsCluster) (names []string) {
	if len(cluster.Spec.ClientsFrom) == 0 {
		names = append(names, Client)
	}
	for _, l := range Listeners(cluster) {
		if len(l.peers(cluster)) == 0 {
			names = append(names, l.Name)
		}
	}
	return names
}

// peers returns the peers that the spec lists for the listener.
func (l Listener) peers(cluster *v1beta1.NatsCluster) []networkingv1.NetworkPolicyPeer {
	if len(l.From) == 0 && (l.Name == WebSocket || l.Name == MQTT) {
		return cluster.Spec.ClientsFrom
	}
	return l.From
}

// PodLabels returns the labels that the controller and Kubernetes give the Pod of a server.
func PodLabels(cluster *v1beta1.NatsCluster, server string) map[string]string {
	labels := podspec.Overlay(cluster.Spec.PodTemplate.Metadata.Labels, serverLabels(cluster.Name, server))
	labels[appsv1.StatefulSetPodNameLabel] = PodName(server)
	labels[appsv1.PodIndexLabel] = "0"
	return labels
}

// listenerRules returns the rules for the client port and the optional listeners, the unrestricted ports first.
func listenerRules(p plan) []networkingv1.NetworkPolicyIngressRule {
	var rules []networkingv1.NetworkPolicyIngressRule
	var open []networkingv1.NetworkPolicyPort
	add := func(port int32, from, also []networkingv1.NetworkPolicyPeer) {
		if len(from) == 0 {
			open = append(open, policyPort(port)...)
			return
		}
		rules = append(rules, networkingv1.NetworkPolicyIngressRule{Ports: policyPort(port), From: slices.Concat(also, from)})
	}

	add(PortClient, p.cluster.Spec.ClientsFrom, ownClients(p.controllerNamespace))
	for _, l := range p.listeners {
		add(l.Port, l.peers(p.cluster), nil)
	}

	if len(open) == 0 { // a rule without ports would open all of them
		return rules
	}
	return slices.Insert(rules, 0, networkingv1.NetworkPolicyIngressRule{Ports: open})
}

func policyPort(port int32) []networkingv1.NetworkPolicyPort {
	return []networkingv1.NetworkPolicyPort{{Protocol: ptr.To(corev1.ProtocolTCP), Port: new(intstr.FromInt32(port))}}
}
