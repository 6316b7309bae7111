package render

import (
	"maps"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// This file removes from live objects the network access that a blocked spec no longer grants. It adds none, because
// the servers may lack the logins that come with it. A removed gateway stays open, because the JetStream quorum may
// depend on it.

// NarrowedPolicy returns the cluster's NetworkPolicy with the live rules, but only for the ports and peers that the
// spec also admits. It returns nil if that removes nothing.
func NarrowedPolicy(
	cluster *v1beta1.NatsCluster, live []networkingv1.NetworkPolicyIngressRule, controllerNamespace string, mesh Mesh,
) *networkingv1.NetworkPolicy {
	wanted := wantedRules(cluster, controllerNamespace, mesh)

	var rules []networkingv1.NetworkPolicyIngressRule
	isNarrowed := false
	for _, rule := range live {
		unchanged := networkingv1.NetworkPolicyIngressRule{From: rule.From}
		for _, port := range rule.Ports {
			peers, removesAny := narrowPeers(rule.From, wanted, port)
			isNarrowed = isNarrowed || removesAny
			if !removesAny {
				unchanged.Ports = append(unchanged.Ports, port)
			} else if len(peers) > 0 { // a rule without peers admits all
				rules = append(rules, networkingv1.NetworkPolicyIngressRule{Ports: policyPort(port.Port.IntVal), From: peers})
			}
		}
		if len(unchanged.Ports) > 0 { // and one without ports opens all
			rules = append(rules, unchanged)
		}
	}

	if !isNarrowed {
		return nil
	}
	return policyWith(cluster, rules)
}

// FirstPolicy is like NarrowedPolicy for servers that no NetworkPolicy selects, so that all of their ports are open.
func FirstPolicy(cluster *v1beta1.NatsCluster, controllerNamespace string, mesh Mesh) *networkingv1.NetworkPolicy {
	rules := wantedRules(cluster, controllerNamespace, mesh)
	if cluster.Spec.Gateway == nil {
		rules = append(rules, networkingv1.NetworkPolicyIngressRule{Ports: policyPort(portGateway)})
	}
	return policyWith(cluster, rules)
}

// wantedRules returns the rules of the spec's NetworkPolicy. It needs no valid spec.
func wantedRules(
	cluster *v1beta1.NatsCluster, controllerNamespace string, mesh Mesh,
) []networkingv1.NetworkPolicyIngressRule {
	return networkPolicy(plan{
		cluster:             cluster,
		listeners:           Listeners(cluster),
		exporter:            exporter{enabled: defaultTrue(cluster.Spec.Exporter.Enabled)},
		scrubs:              true,
		controllerNamespace: controllerNamespace,
		mesh:                mesh,
	}).Spec.Ingress
}

// narrowPeers returns those of the live peers of a port that the wanted rules also admit, and whether they are fewer.
// No live peers means everyone.
func narrowPeers(
	live []networkingv1.NetworkPolicyPeer,
	wanted []networkingv1.NetworkPolicyIngressRule,
	port networkingv1.NetworkPolicyPort,
) (peers []networkingv1.NetworkPolicyPeer, removesAny bool) {
	if port.Port == nil { // a manual edit
		return live, false
	}

	for _, rule := range wanted {
		if !hasPort(rule.Ports, port.Port.IntVal) {
			continue
		}
		if len(rule.From) == 0 {
			return live, false
		}
		peers = append(peers, rule.From...)
	}

	switch {
	case len(peers) == 0 && port.Port.IntVal == portGateway:
		return live, false
	case len(live) == 0:
		return peers, true
	}
	return intersect(live, peers, peerIncludes)
}

// intersect returns the items of each list that an item of the other includes, and whether wanted lacks part of live.
func intersect[T any](live, wanted []T, includes func(wide, narrow T) bool) (both []T, removesAny bool) {
	isIn := func(list []T, item T) bool {
		return slices.ContainsFunc(list, func(wide T) bool { return includes(wide, item) })
	}

	both = lists.Filter(live, func(item T) bool { return isIn(wanted, item) })
	removesAny = len(both) < len(live)
	for _, item := range wanted {
		if isIn(live, item) && !isIn(both, item) {
			both = append(both, item)
		}
	}
	return both, removesAny
}

// peerIncludes reports whether wide is known to match everything that narrow matches.
func peerIncludes(wide, narrow networkingv1.NetworkPolicyPeer) bool {
	if wide.IPBlock != nil || narrow.IPBlock != nil {
		return wide.IPBlock != nil && narrow.IPBlock != nil && blockIncludes(*wide.IPBlock, *narrow.IPBlock)
	}

	// Without a namespace selector, a peer is in the policy's namespace. An empty one selects all.
	inNamespaces := selectorIncludes(wide.NamespaceSelector, narrow.NamespaceSelector) &&
		(wide.NamespaceSelector != nil || narrow.NamespaceSelector == nil)
	return inNamespaces && selectorIncludes(wide.PodSelector, narrow.PodSelector)
}

func blockIncludes(wide, narrow networkingv1.IPBlock) bool {
	return rangeIncludes(wide.CIDR, narrow.CIDR) && lists.All(wide.Except, func(except string) bool {
		overlaps := rangeIncludes(narrow.CIDR, except) || rangeIncludes(except, narrow.CIDR)
		isExcepted := slices.ContainsFunc(narrow.Except, func(other string) bool { return rangeIncludes(other, except) })
		return !overlaps || isExcepted
	})
}

func rangeIncludes(wide, narrow string) bool {
	outer, _ := netip.ParsePrefix(wide) // an invalid prefix contains no address
	inner, _ := netip.ParsePrefix(narrow)
	return wide == narrow || (outer.Bits() <= inner.Bits() && outer.Contains(inner.Addr()))
}

// selectorIncludes reports whether narrow has every requirement of wide. A nil selector has none.
func selectorIncludes(wide, narrow *metav1.LabelSelector) bool {
	has := requirementsOf(narrow)
	return lists.All(requirementsOf(wide), func(needed metav1.LabelSelectorRequirement) bool {
		return slices.ContainsFunc(has, func(other metav1.LabelSelectorRequirement) bool {
			bothList := needed.Operator == metav1.LabelSelectorOpIn && other.Operator == metav1.LabelSelectorOpIn
			isSubset := lists.All(other.Values, func(value string) bool { return slices.Contains(needed.Values, value) })
			return equality.Semantic.DeepEqual(needed, other) || (needed.Key == other.Key && bothList && isSubset)
		})
	})
}

func requirementsOf(selector *metav1.LabelSelector) []metav1.LabelSelectorRequirement {
	if selector == nil {
		return nil
	}
	all := slices.Clone(selector.MatchExpressions)
	for key, value := range selector.MatchLabels {
		all = append(all,
			metav1.LabelSelectorRequirement{Key: key, Operator: metav1.LabelSelectorOpIn, Values: []string{value}})
	}
	return all
}

// IsRemovedService reports whether the name is that of the Service of a listener for clients or leaf nodes that the
// spec does not enable.
func IsRemovedService(cluster *v1beta1.NatsCluster, name string) bool {
	return slices.ContainsFunc([]string{Leafnodes, WebSocket, MQTT}, func(listener string) bool {
		isEnabled := slices.ContainsFunc(Listeners(cluster), func(l Listener) bool { return l.Name == listener })
		return name == cluster.Name+"-"+listener && !isEnabled
	})
}

// serviceTypes lists the types by how far they reach.
var serviceTypes = []corev1.ServiceType{
	corev1.ServiceTypeClusterIP, corev1.ServiceTypeNodePort, corev1.ServiceTypeLoadBalancer,
}

// optionalPorts names the ports that spec.servicePorts can add. Someone else may have added others to a Service.
var optionalPorts = []string{nameMonitor, WebSocket, MQTT}

// noSources is a source range that matches no client. An empty list would admit all.
const noSources = "0.0.0.0/32"

// NarrowedService returns the spec's form of a Service for clients or a listener, with only the reach, ports and source
// ranges that the live one also has, and with its annotations. It returns nil if the spec removes none of those.
func NarrowedService(cluster *v1beta1.NatsCluster, live *corev1.Service) *corev1.Service {
	p := plan{cluster: cluster, listeners: Listeners(cluster)}
	var service *corev1.Service
	for _, object := range append(listenerServices(p), clientService(p)) {
		if object.GetName() == live.Name {
			service, _ = object.(*corev1.Service)
		}
	}
	if service == nil {
		return nil
	}

	spec := &service.Spec
	spec.Ports = lists.Filter(spec.Ports, func(port corev1.ServicePort) bool {
		return slices.ContainsFunc(live.Spec.Ports, func(other corev1.ServicePort) bool { return other.Name == port.Name })
	})
	reachesLess := slices.Index(serviceTypes, spec.Type) < slices.Index(serviceTypes, live.Spec.Type)
	if !reachesLess {
		spec.Type = live.Spec.Type
	}

	wanted := spec.LoadBalancerSourceRanges
	spec.LoadBalancerSourceRanges = nil
	spec.LoadBalancerClass = nil
	removesSources := false
	if spec.Type == corev1.ServiceTypeLoadBalancer {
		spec.LoadBalancerClass = live.Spec.LoadBalancerClass
		spec.LoadBalancerSourceRanges, removesSources = narrowSources(live.Spec.LoadBalancerSourceRanges, wanted)
	}

	removesPort := slices.ContainsFunc(live.Spec.Ports, func(port corev1.ServicePort) bool {
		stays := slices.ContainsFunc(spec.Ports, func(other corev1.ServicePort) bool { return other.Name == port.Name })
		return !stays && slices.Contains(optionalPorts, port.Name)
	})
	if !reachesLess && !removesSources && !removesPort {
		return nil
	}

	// Other annotations could make a load balancer public or replace it, and would drop AnnotationLoginsChecked.
	service.Annotations = maps.Clone(live.Annotations)
	delete(service.Annotations, v1beta1.AnnotationSpecDigest)
	return service
}

// narrowSources is like intersect for the source ranges of a load balancer.
func narrowSources(live, wanted []string) (both []string, removesAny bool) {
	switch {
	case len(wanted) == 0 || slices.Equal(live, []string{noSources}):
		return live, false
	case len(live) == 0:
		return wanted, true
	}

	both, removesAny = intersect(live, wanted, rangeIncludes)
	if len(both) == 0 {
		both = []string{noSources}
	}
	return both, removesAny
}
