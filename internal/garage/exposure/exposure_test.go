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
		"just added":     {2, nil, "garage"},
		"none is ready":  {2, new(int32(0)), "garage"},
		"one is ready":   {2, new(int32(1)), "garage-gateway"},
		"scaled to zero": {0, new(int32(2)), "garage"},
	} {
		cluster := &v1beta2.GarageCluster{}
		cluster.Name, cluster.Status.GatewayReadyReplicas = "garage", c.ready
		cluster.Spec.Gateway = &v1beta2.GatewaySpec{Replicas: &c.replicas}
		if got := Service(cluster); got != c.want {
			t.Errorf("%s: the route leads to %s, want %s", name, got, c.want)
		}
	}
}
