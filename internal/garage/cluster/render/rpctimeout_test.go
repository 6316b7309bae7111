package render

import (
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

func TestShortRPCTimeoutAppliesOnlyWhereItIsSafe(t *testing.T) {
	for name, tc := range map[string]struct {
		spec, nodeImage string
		isOld           bool
		want            time.Duration
	}{
		"new cluster":      {want: ShortRPCTimeout},
		"existing cluster": {isOld: true},
		"own value":        {spec: "network: {rpcTimeout: 7m}", want: 7 * time.Minute},
		"older Garage":     {spec: "image: 'garage:v2.5.0'"},
		"unknown version":  {spec: "image: 'garage:latest'"},
		"one older node":   {nodeImage: "garage:v2.5.0"},
		"SQLite":           {spec: "database: {engine: sqlite}"},
		"federation":       {spec: "remoteClusters: [{name: east, zone: east}]"},
	} {
		cluster := &v1beta2.GarageCluster{}
		if err := yaml.UnmarshalStrict([]byte("{"+tc.spec+"}"), &cluster.Spec); err != nil {
			t.Fatal(err)
		}

		plan, _ := NewPlan(Input{ // the spec lacks volumes, which does not matter for the settings
			Cluster: cluster, DefaultImage: "garage:v2.6.0", AllowsShortRPCTimeout: !tc.isOld,
			Nodes: []*v1beta1.GarageNode{{Spec: v1beta1.GarageNodeSpec{Image: tc.nodeImage}}},
		})

		if got := plan.RPCTimeout(); got != tc.want {
			t.Errorf("%s: RPCTimeout() = %s, want %s", name, got, tc.want)
		}
	}
}
