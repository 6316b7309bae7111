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
		spec, nodeImage          string
		isOld, keeps, isExternal bool
		want                     time.Duration
	}{
		"new cluster":                  {want: ShortRPCTimeout},
		"existing cluster":             {isOld: true},
		"own value":                    {spec: "network: {rpcTimeout: 7m}", want: 7 * time.Minute},
		"older Garage":                 {spec: "image: 'garage:v2.5.0'"},
		"unknown version":              {spec: "image: 'garage:latest'"},
		"one older node":               {nodeImage: "garage:v2.5.0"},
		"external node":                {isExternal: true},
		"kept":                         {isOld: true, keeps: true, want: ShortRPCTimeout},
		"kept beside a digest":         {isOld: true, keeps: true, nodeImage: "garage@sha256:ab", want: ShortRPCTimeout},
		"kept beside an external node": {isOld: true, keeps: true, isExternal: true, want: ShortRPCTimeout},
		"ended by an older node":       {isOld: true, keeps: true, nodeImage: "garage:v2.5.0"},
		"SQLite":                       {spec: "database: {engine: sqlite}"},
		"federation":                   {spec: "remoteClusters: [{name: east, zone: east}]"},
	} {
		cluster := &v1beta2.GarageCluster{}
		if err := yaml.UnmarshalStrict([]byte("{"+tc.spec+"}"), &cluster.Spec); err != nil {
			t.Fatal(err)
		}
		node := &v1beta1.GarageNode{Spec: v1beta1.GarageNodeSpec{Image: tc.nodeImage}}
		if tc.isExternal {
			node.Spec.External = &v1beta1.ExternalNode{}
		}

		plan, _ := NewPlan(Input{ // the spec lacks volumes, which does not matter for the settings
			Cluster: cluster, DefaultImage: "garage:v2.6.0", IsNew: !tc.isOld, KeepsShortRPCTimeout: tc.keeps,
			Nodes: []*v1beta1.GarageNode{node},
		})

		if got := plan.RPCTimeout(); got != tc.want {
			t.Errorf("%s: RPCTimeout() = %s, want %s", name, got, tc.want)
		}
	}
}
