package audit

import (
	"cmp"
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// openPorts names those of the servers' ports that the NetworkPolicies leave open to every Pod.
func (c cluster) openPorts(ctx context.Context, names ...string) (string, error) {
	var policies networkingv1.NetworkPolicyList
	pods, err := c.pods()
	listErr := c.session.List(ctx, &policies, client.InNamespace(c.Namespace))
	err = cmp.Or(err, listErr)
	var open []string
	for _, pod := range pods {
		for _, port := range server(pod).Ports {
			if slices.Contains(names, port.Name) && isOpen(pod, port, policies.Items) {
				open = append(open, port.Name)
			}
		}
	}
	return affecting("Every Pod can connect to these ports", open), err
}

// isOpen reports whether the policies let every Pod connect to the port.
func isOpen(pod *corev1.Pod, port corev1.ContainerPort, policies []networkingv1.NetworkPolicy) bool {
	isolated := false
	for _, policy := range policies {
		spec := policy.Spec
		if !selects(&spec.PodSelector, pod) || !slices.Contains(spec.PolicyTypes, networkingv1.PolicyTypeIngress) {
			continue
		}

		isolated = true
		for _, rule := range spec.Ingress {
			if admitsAll(rule.From) && includes(rule.Ports, port) {
				return true
			}
		}
	}
	return !isolated || pod.Spec.HostNetwork
}

func admitsAll(peers []networkingv1.NetworkPolicyPeer) bool {
	return len(peers) == 0 || slices.ContainsFunc(peers, func(peer networkingv1.NetworkPolicyPeer) bool {
		if peer.IPBlock != nil {
			return strings.HasSuffix(peer.IPBlock.CIDR, "/0")
		}
		hasEmptySelectors := peer.NamespaceSelector.Size() == 0 && peer.PodSelector.Size() == 0
		return peer.NamespaceSelector != nil && hasEmptySelectors
	})
}

// includes reports whether the ports of a rule cover the container's port, by number or by name.
func includes(ports []networkingv1.NetworkPolicyPort, port corev1.ContainerPort) bool {
	return len(ports) == 0 || slices.ContainsFunc(ports, func(p networkingv1.NetworkPolicyPort) bool {
		first := ptr.Deref(p.Port, intstr.FromString(port.Name))
		inRange := first.IntVal <= port.ContainerPort && port.ContainerPort <= ptr.Deref(p.EndPort, first.IntVal)
		return inRange || first.StrVal == port.Name
	})
}
