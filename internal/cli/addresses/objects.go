package addresses

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/reach"
)

// annotationHostname has the comma-separated names that external-dns publishes for a Service.
const annotationHostname = "external-dns.alpha.kubernetes.io/hostname"

// A surface is what one version of a resource offers to clients.
type surface struct {
	addresses    []address
	certificates []certificate
	// ports has the ports of the Services, to which the user's own routes can refer.
	ports []servicePort
}

// addServices adds the addresses of the Services among the rendered objects. live has the existing Services, with the
// ports and IPs that Kubernetes has allocated. The certificates must already be added.
func (s *surface) addServices(objects []client.Object, live []corev1.Service) {
	var policy *networkingv1.NetworkPolicy
	var services []*corev1.Service
	for _, object := range objects {
		switch object := object.(type) {
		case *networkingv1.NetworkPolicy:
			policy = object
		case *corev1.Service:
			services = append(services, object)
		}
	}

	for _, service := range services {
		existing := lists.FirstOrZero(live, func(other corev1.Service) bool { return other.Name == service.Name })
		for _, port := range service.Spec.Ports {
			base := address{listener: cmp.Or(port.TargetPort.StrVal, port.Name), port: strconv.Itoa(int(port.Port))}
			base.policy = admittedBy(policy, port)
			base.hasTLS = slices.ContainsFunc(s.certificates, func(c certificate) bool { return c.listener == base.listener })

			s.ports = append(s.ports, servicePort{service: service.Name, listener: base.listener, ServicePort: port})

			named := base
			named.host = service.Name + "." + service.Namespace + ".svc"
			named.portName = port.Name
			s.addresses = slices.Concat(s.addresses, []address{named},
				secondFamily(base, service, existing), external(base, service, existing, port))
		}
	}
}

// admittedBy returns the filter that the policy, which may be nil, applies to a port.
func admittedBy(policy *networkingv1.NetworkPolicy, port corev1.ServicePort) filter {
	if policy == nil {
		return filter{}
	}

	peers, isOpen := reach.PeersOf(policy.Spec.Ingress, networkingv1.NetworkPolicyPort{Port: &port.TargetPort})
	return filter{namespace: policy.Namespace, peers: peers, isClosed: !isOpen}
}

// secondFamily returns the second cluster IP of a dual-stack Service. The first one cannot change.
func secondFamily(base address, service *corev1.Service, existing corev1.Service) []address {
	policy := ptr.Deref(service.Spec.IPFamilyPolicy, corev1.IPFamilyPolicySingleStack)
	if policy == corev1.IPFamilyPolicySingleStack || len(existing.Spec.ClusterIPs) < 2 {
		return nil
	}
	base.host = existing.Spec.ClusterIPs[1]
	base.via = "Service " + service.Name
	return []address{base}
}

// external returns the addresses of a port outside Kubernetes. Capitals stand for what is not allocated yet.
func external(base address, service *corev1.Service, existing corev1.Service, port corev1.ServicePort) []address {
	isBalanced := service.Spec.Type == corev1.ServiceTypeLoadBalancer
	if !isBalanced && service.Spec.Type != corev1.ServiceTypeNodePort {
		return nil
	}
	base.isExternal = true
	base.via = "Service " + service.Name

	// Kubernetes keeps an allocated node port for as long as the port keeps its name.
	allocated := lists.FirstOrZero(existing.Spec.Ports, func(p corev1.ServicePort) bool { return p.Name == port.Name })
	node := base
	node.isLocal = service.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal
	node.port = "NODE-PORT"
	if number := cmp.Or(port.NodePort, allocated.NodePort); number != 0 {
		node.port = strconv.Itoa(int(number))
	}

	published := strings.Fields(strings.ReplaceAll(service.Annotations[annotationHostname], ",", " "))
	if !isBalanced {
		return slices.Concat(node.at(published...), node.at("NODE"))
	}

	base.ranges = reach.SourceRanges(service.Spec.LoadBalancerSourceRanges, service.Annotations)
	settings := maps.Clone(service.Annotations)
	delete(settings, corev1.AnnotationLoadBalancerSourceRangesKey)
	delete(settings, annotationHostname)
	assigned := base
	assigned.balancer = fmt.Sprint(service.Spec.LoadBalancerIP, settings)
	return slices.Concat(base.at(published...), assigned.at(balancerHosts(service, existing)...), node.at("NODE"))
}

// at returns a copy of the address for each host.
func (a address) at(hosts ...string) []address {
	return lists.Map(hosts, func(host string) address {
		a.host = host
		return a
	})
}

func balancerHosts(service *corev1.Service, existing corev1.Service) []string {
	assigned := existing.Status.LoadBalancer.Ingress
	if service.Spec.LoadBalancerIP != "" || len(assigned) == 0 {
		return []string{cmp.Or(service.Spec.LoadBalancerIP, "EXTERNAL-IP")}
	}
	return lists.Map(assigned, func(to corev1.LoadBalancerIngress) string { return cmp.Or(to.Hostname, to.IP) })
}

// addRoute adds the hosts and the certificate of a rendered Ingress or HTTPRoute, which may be nil.
func (s *surface) addRoute(listener string, object *unstructured.Unstructured) {
	if object == nil {
		return
	}

	var route struct {
		Spec struct {
			networkingv1.IngressSpec `json:",inline"`

			Hostnames  []string                  `json:"hostnames"`
			ParentRefs []v1beta2.ParentReference `json:"parentRefs"`
		} `json:"spec"`
	}
	_ = runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &route) // the operator has rendered it
	spec := route.Spec
	add := func(host, via string) {
		s.addresses = append(s.addresses,
			address{listener: listener, host: host, via: via, isExternal: true, hasTLS: len(spec.TLS) > 0})
	}

	for _, parent := range spec.ParentRefs {
		gateway := path.Join(cmp.Or(parent.Namespace, object.GetNamespace()), parent.Name, parent.SectionName)
		for _, host := range spec.Hostnames {
			add(host, "Gateway "+gateway)
		}
	}
	for _, rule := range spec.Rules {
		if rule.Host != "" { // only the rules of an Ingress have one
			add(rule.Host, ptr.Deref(spec.IngressClassName, "default")+" IngressClass")
		}
	}
	for _, tls := range spec.TLS {
		s.certificates = append(s.certificates, certificate{listener: object.GetKind(), secret: tls.SecretName})
	}
}

// addName adds a name that the servers or the cluster's DNS resolve, unless it is empty.
func (s *surface) addName(listener, name string) {
	if name != "" {
		s.addresses = append(s.addresses, address{listener: listener, host: name})
	}
}
