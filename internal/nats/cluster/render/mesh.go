package render

import (
	"errors"

	networkingv1 "k8s.io/api/networking/v1"
)

// A Mesh is the service mesh that the servers run in. The zero value is none. It changes no Pod.
type Mesh string

// The supported meshes.
const (
	MeshIstio   Mesh = "istio"
	MeshLinkerd Mesh = "linkerd"
)

// tunnelPorts has the port on which each mesh's proxy accepts connections for all other ports of its Pod.
var tunnelPorts = map[Mesh]int32{MeshIstio: 15008, MeshLinkerd: 4143}

// Set parses the value of a flag.
func (m *Mesh) Set(name string) error {
	if _, known := tunnelPorts[Mesh(name)]; !known && name != "" {
		return errors.New("must be istio or linkerd")
	}
	*m = Mesh(name)
	return nil
}

// tunnel returns the port of the mesh's tunnel, or nothing without a mesh.
func (m Mesh) tunnel() []networkingv1.NetworkPolicyPort {
	if m == "" {
		return nil
	}
	return policyPort(tunnelPorts[m])
}

// admit returns the rules with what the mesh needs. The tunnel leads to every port. If the clients are restricted, it
// therefore admits only the peers that some rule names, even if another listener is open to all.
func (m Mesh) admit(
	rules []networkingv1.NetworkPolicyIngressRule, restrictsClients bool,
) []networkingv1.NetworkPolicyIngressRule {
	if m == "" {
		return rules
	}

	for i := range rules {
		if len(rules[i].From) > 0 || !restrictsClients {
			rules[i].Ports = append(rules[i].Ports, m.tunnel()...)
		}
	}
	if m == MeshIstio {
		// In ambient mode, the kubelet's probes come from these addresses instead of the Node's.
		rules = append(rules, networkingv1.NetworkPolicyIngressRule{
			Ports: policyPort(PortMonitor),
			From: []networkingv1.NetworkPolicyPeer{
				{IPBlock: &networkingv1.IPBlock{CIDR: "169.254.7.127/32"}},
				{IPBlock: &networkingv1.IPBlock{CIDR: "fd16:9254:7127:1337:ffff:ffff:ffff:ffff/128"}},
			},
		})
	}
	return rules
}
