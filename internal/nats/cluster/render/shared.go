package render

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
)

// Network returns the shared objects and all Services as far as the spec determines them. They lack what the
// installation adds for the controller and a service mesh, so they serve only to compare two specs.
func Network(cluster *v1beta1.NatsCluster) []client.Object {
	p := plan{
		cluster:   cluster,
		listeners: Listeners(cluster),
		exporter:  exporter{enabled: defaultTrue(cluster.Spec.Exporter.Enabled)},
	}
	return append(sharedObjects(p), listenerServices(p)...)
}

// sharedObjects returns Output.Shared.
func sharedObjects(p plan) []client.Object {
	shared := []client.Object{clientService(p), headlessService(p)}
	if p.cluster.Spec.PodDisruptionBudget.IsEnabled() {
		shared = append(shared, DisruptionBudget(p.cluster))
	}
	if defaultTrue(p.cluster.Spec.Monitor.NetworkPolicy) {
		shared = append(shared, networkPolicy(p))
	}
	return shared
}

// clientService exposes the client port and spec.servicePorts. The monitoring port has no authentication, so it never
// leaves the Kubernetes cluster.
func clientService(p plan) *corev1.Service {
	service := serviceFrom(p, p.cluster.Name, p.cluster.Spec.Service, servicePort(nameClient, PortClient))
	for _, l := range p.listeners {
		if slices.Contains(p.cluster.Spec.ServicePorts, v1beta1.ServicePort(l.Name)) {
			service.Spec.Ports = append(service.Spec.Ports, l.servicePort())
		}
	}

	if slices.Contains(p.cluster.Spec.ServicePorts, nameMonitor) && !isExternal(p.cluster.Spec.Service) {
		service.Spec.Ports = append(service.Spec.Ports, servicePort(nameMonitor, PortMonitor))
	}
	return service
}

// InternalService returns the client Service with only the client port, and without the settings of spec.service.
func InternalService(cluster *v1beta1.NatsCluster) *corev1.Service {
	return serviceFrom(plan{cluster: cluster}, cluster.Name, nil, servicePort(nameClient, PortClient))
}

// headlessService provides the Pods' DNS names. It publishes unready addresses, because a server becomes ready only
// after it has reached its peers.
func headlessService(p plan) *corev1.Service {
	ports := []corev1.ServicePort{
		servicePort(nameClient, PortClient),
		servicePort(nameRoute, portRoute),
		servicePort(nameMonitor, PortMonitor),
	}

	if p.exporter.enabled {
		ports = append(ports, servicePort(nameMetrics, portMetrics))
	}

	for _, l := range p.listeners {
		if l.Name == Gateway {
			ports = append(ports, servicePort(l.Name, l.Port))
		}
	}

	// The controller dials Pod IPs. A mesh uses its own TLS only for the ports of a Service, and would route HTTP by the
	// Host header, which names none.
	if p.mesh != "" {
		if p.scrubs {
			ports = append(ports, servicePort(agent.Command, agent.Port))
		}
		for i := range ports {
			ports[i].AppProtocol = new("tcp")
		}
	}

	return &corev1.Service{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Service"},
		ObjectMeta: meta(p.cluster, headlessName(p.cluster)),
		Spec: corev1.ServiceSpec{
			Type:                     corev1.ServiceTypeClusterIP,
			ClusterIP:                corev1.ClusterIPNone,
			PublishNotReadyAddresses: true,
			Selector:                 selectServers(p.cluster.Name),
			Ports:                    ports,
		},
	}
}

// servicePort declares the application protocol, which service meshes cannot detect. NATS is opaque TCP even with TLS,
// because the server sends a plaintext line first.
func servicePort(name string, port int32) corev1.ServicePort {
	protocol := "tcp"
	if name == nameMonitor || name == nameMetrics || name == WebSocket {
		protocol = "http"
	}

	return corev1.ServicePort{
		Name:        name,
		Protocol:    corev1.ProtocolTCP,
		AppProtocol: &protocol,
		Port:        port,
		TargetPort:  intstr.FromInt32(port),
	}
}

// DisruptionBudget returns the budget of a healthy cluster, which by default allows one unavailable server.
func DisruptionBudget(cluster *v1beta1.NatsCluster) *policyv1.PodDisruptionBudget {
	budget := &policyv1.PodDisruptionBudget{
		TypeMeta:   metav1.TypeMeta{APIVersion: "policy/v1", Kind: "PodDisruptionBudget"},
		ObjectMeta: meta(cluster, cluster.Name),
		Spec: policyv1.PodDisruptionBudgetSpec{
			MaxUnavailable: new(intstr.FromInt32(1)),
			Selector:       &metav1.LabelSelector{MatchLabels: selectServers(cluster.Name)},
		},
	}

	if spec := cluster.Spec.PodDisruptionBudget.DeepCopy(); spec.IsFixed() {
		budget.Spec.MinAvailable = spec.MinAvailable
		budget.Spec.MaxUnavailable = spec.MaxUnavailable
	}
	return budget
}
