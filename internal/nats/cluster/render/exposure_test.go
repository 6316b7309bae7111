package render_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func TestMonitoringPortStaysOffAnExternalService(t *testing.T) {
	for kind, want := range map[corev1.ServiceType]bool{
		corev1.ServiceTypeClusterIP: true, corev1.ServiceTypeNodePort: false, corev1.ServiceTypeLoadBalancer: false,
	} {
		in := quickstartWith(func(_ *render.Input, spec *v1beta1.NatsClusterSpec) {
			spec.Service = &v1beta1.ServiceTemplate{Type: kind}
			spec.ServicePorts = []v1beta1.ServicePort{"monitor"}
		})

		service := mustRender(t, in).Shared[0].(*corev1.Service)

		isMonitor := func(port corev1.ServicePort) bool { return port.Port == render.PortMonitor }
		if got := slices.ContainsFunc(service.Spec.Ports, isMonitor); got != want {
			t.Errorf("%s: has the monitoring port = %t, want %t", kind, got, want)
		}
		if got := render.Ignored(in.Cluster); (len(got) == 0) != want {
			t.Errorf("%s: ignored settings = %q, want none: %t", kind, got, want)
		}
	}
}

func TestSecurityPolicyListsEveryPort(t *testing.T) {
	page := string(must.Return(os.ReadFile("../../../../SECURITY.md"))(t))
	in := quickstartWith(func(_ *render.Input, spec *v1beta1.NatsClusterSpec) {
		spec.Gateway = &v1beta1.Gateway{}
		spec.Leafnodes = &v1beta1.AdvertisedListener{}
		spec.WebSocket = &v1beta1.AdvertisedListener{}
		spec.MQTT = &v1beta1.Listener{}
	})

	ports := []int32{agent.Port} // the sidecar is added after the rendering
	for _, container := range mustRender(t, in).Servers[0].StatefulSet.Spec.Template.Spec.Containers {
		for _, port := range container.Ports {
			ports = append(ports, port.ContainerPort)
		}
	}

	const row = "\n| NATS server | "
	for _, port := range ports {
		if !strings.Contains(page, fmt.Sprintf("%s%d |", row, port)) {
			t.Errorf("SECURITY.md has no row for port %d", port)
		}
	}
	if got := strings.Count(page, row); got != len(ports) {
		t.Errorf("SECURITY.md has %d ports of a NATS server, want %v", got, ports)
	}
}
