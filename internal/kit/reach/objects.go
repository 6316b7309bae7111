package reach

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// labelClosed is in the selector of a Service that the spec no longer has. No Pod has it, so the Service has no
// endpoints, but keeps its addresses in case the edit is reverted.
const labelClosed = "holdfast.dev/closed"

// serviceTypes lists the types by how far they reach.
var serviceTypes = []corev1.ServiceType{
	corev1.ServiceTypeClusterIP, corev1.ServiceTypeNodePort, corev1.ServiceTypeLoadBalancer,
}

// An Exposure is what a spec, which may be invalid, says about the clients of one Service.
type Exposure struct {
	// Type defaults to ClusterIP.
	Type   corev1.ServiceType
	Ranges []string
	// Disabled has the names of the ports, or of their target ports, that the spec does not have.
	Disabled []string
	// IsRemoved is true if the spec does not have the Service.
	IsRemoved bool
}

// A Loss describes the access that one object loses.
type Loss struct {
	// Removed names the ports, ranges and peers.
	Removed []string
	// ShutOut has a predicate for the object, such as "admits no client", for each part that is left without clients
	// although the spec has some.
	ShutOut []string

	// isAdapted is true if the object must change although it loses nothing to the edit.
	isAdapted bool
}

// Service returns the running Service with only the reach, ports and source ranges that are also wanted. It has only
// the fields that the operators set.
func Service(running corev1.ServiceSpec, wanted Exposure) (both corev1.ServiceSpec, loss Loss) {
	both = corev1.ServiceSpec{
		Type: running.Type, Selector: maps.Clone(running.Selector),
		PublishNotReadyAddresses: running.PublishNotReadyAddresses,
		IPFamilies:               running.IPFamilies, IPFamilyPolicy: running.IPFamilyPolicy,
	}
	wantsClients := !wanted.IsRemoved && !slices.Equal(wanted.Ranges, []string{Nobody})
	if wanted.IsRemoved {
		both.Selector = labels.Merge(both.Selector, labels.Set{labelClosed: "true"})
		loss.Removed = append(loss.Removed, "all clients")
		wanted = Exposure{Type: running.Type}
	}
	wanted.Type = cmp.Or(wanted.Type, corev1.ServiceTypeClusterIP)
	if slices.Index(serviceTypes, wanted.Type) < slices.Index(serviceTypes, running.Type) {
		both.Type = wanted.Type
		loss.Removed = append(loss.Removed, "the type "+string(running.Type))
	}

	for _, port := range running.Ports {
		if both.Type == corev1.ServiceTypeClusterIP {
			port.NodePort = 0
		}
		if slices.Contains(wanted.Disabled, cmp.Or(port.TargetPort.StrVal, port.Name)) {
			loss.Removed = append(loss.Removed, "the port "+port.Name)
		} else {
			both.Ports = append(both.Ports, port)
		}
	}

	if both.Type != corev1.ServiceTypeClusterIP {
		both.ExternalTrafficPolicy = running.ExternalTrafficPolicy
	}
	if both.Type == corev1.ServiceTypeLoadBalancer {
		ranges, lost := Ranges(running.LoadBalancerSourceRanges, wanted.Ranges)
		both.LoadBalancerSourceRanges = ranges
		both.LoadBalancerClass = running.LoadBalancerClass
		both.LoadBalancerIP = running.LoadBalancerIP
		loss.Removed = append(loss.Removed, lost...)
		if wantsClients && slices.Equal(ranges, []string{Nobody}) {
			loss.ShutOut = []string{"admits no client of its load balancer"}
		}
	}
	return both, loss
}

// A Rule is an ingress rule of a NetworkPolicy. Those of the operators have ports with numbers.
type Rule = networkingv1.NetworkPolicyIngressRule

// Rules returns the running rules of a NetworkPolicy in the namespace, for only the ports and peers that are also
// wanted. wanted is nil if the spec has no policy. own has the operator's components, which do not count as clients.
func Rules(running, wanted []Rule, own []Peer, namespace string) (both []Rule, loss Loss) {
	if wanted == nil {
		return running, loss
	}

	var reduced []networkingv1.NetworkPolicyPort
	for _, rule := range running {
		unchanged := Rule{From: rule.From}
		for _, port := range rule.Ports {
			allowed, isOpen := PeersOf(wanted, port)
			peers, lost := Peers(rule.From, allowed, namespace)
			switch {
			case port.Port == nil || (isOpen && len(lost) == 0): // a port without a number is a manual edit
				unchanged.Ports = append(unchanged.Ports, port)
				continue
			case !isOpen:
				loss.Removed = append(loss.Removed, "the port "+port.Port.String())
				continue
			case len(peers) > 0: // a rule without peers admits all
				both = append(both, Rule{Ports: []networkingv1.NetworkPolicyPort{port}, From: peers})
			}
			loss.Removed = append(loss.Removed, fmt.Sprintf("%s on port %s", msgfmt.Names(lost), port.Port))
			reduced = append(reduced, port)
		}
		if len(unchanged.Ports) > 0 || len(rule.Ports) == 0 { // and one without ports opens all
			both = append(both, unchanged)
		}
	}

	for _, port := range reduced {
		if hasClients(wanted, port, own, namespace) && !hasClients(both, port, own, namespace) {
			loss.ShutOut = append(loss.ShutOut, "admits no client on port "+port.Port.String())
		}
	}
	return both, loss
}

// hasClients reports whether the rules admit a peer to the port that is not among own.
func hasClients(rules []Rule, port networkingv1.NetworkPolicyPort, own []Peer, namespace string) bool {
	peers, isOpen := PeersOf(rules, port)
	isOwn := func(peer Peer) bool { return isAmong(peer, own, namespace) }
	return isOpen && (len(peers) == 0 || !lists.All(peers, isOwn))
}

// PeersOf returns the peers that the rules admit to the port, which are none if they admit all, and whether any rule
// has the port.
func PeersOf(rules []Rule, port networkingv1.NetworkPolicyPort) (peers []Peer, isOpen bool) {
	isPort := func(other networkingv1.NetworkPolicyPort) bool { return ptr.Equal(other.Port, port.Port) }
	for _, rule := range rules {
		if !slices.ContainsFunc(rule.Ports, isPort) {
			continue
		}
		if len(rule.From) == 0 {
			return nil, true
		}
		peers = append(peers, rule.From...)
	}
	return peers, len(peers) > 0
}
