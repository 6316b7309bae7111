package render

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/diskscan"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func TestSecurityPolicyListsEveryPort(t *testing.T) {
	page := string(must.Return(os.ReadFile("../../../../SECURITY.md"))(t))
	cluster := &v1beta2.GarageCluster{}
	must.Succeed(t, yaml.UnmarshalStrict([]byte(`{webApi: {}, k2vApi: {}}`), &cluster.Spec))

	ports := []int32{diskscan.Port}
	for _, l := range must.Return(listenersOf(cluster))(t).all() {
		ports = append(ports, l.port)
	}

	const row = "\n| Garage node | "
	for _, port := range ports {
		if !strings.Contains(page, fmt.Sprintf("%s%d |", row, port)) {
			t.Errorf("SECURITY.md has no row for port %d", port)
		}
	}
	if got := strings.Count(page, row); got != len(ports) {
		t.Errorf("SECURITY.md has %d ports of a Garage node, want %v", got, ports)
	}
}
