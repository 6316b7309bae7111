package exposure

import (
	"testing"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

func TestRoutesLeadToGatewaysOnlyWhileOneIsReady(t *testing.T) {
	for name, c := range map[string]struct {
		replicas int32
		ready    *int32
		want     string
	}{
		"just added":     {replicas: 2, want: "garage"},
		"none is ready":  {replicas: 2, ready: new(int32(0)), want: "garage"},
		"one is ready":   {replicas: 2, ready: new(int32(1)), want: "garage-gateway"},
		"scaled to zero": {replicas: 0, ready: new(int32(2)), want: "garage"},
	} {
		cluster := &v1beta2.GarageCluster{}
		cluster.Name = "garage"
		cluster.Status.GatewayReadyReplicas = c.ready
		cluster.Spec.Gateway = &v1beta2.GatewaySpec{Replicas: &c.replicas}
		if got := Service(cluster); got != c.want {
			t.Errorf("%s: the route leads to %s, want %s", name, got, c.want)
		}
	}
}
