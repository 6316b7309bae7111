package sites

import (
	"testing"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

var federated = &v1beta2.GarageCluster{Spec: v1beta2.GarageClusterSpec{
	Zone: "east", Replication: v1beta2.ReplicationSpec{Factor: 1},
	RemoteClusters: []v1beta2.RemoteCluster{{Name: "west", Zone: "west", Connection: v1beta2.RemoteConnection{
		StorageRPCEndpointTemplate: "s{ordinal}:1", GatewayRPCEndpointTemplate: "g:390{ordinal}",
	}}},
}}

func TestRemoteAddressPrefersTagThenTemplate(t *testing.T) {
	for want, role := range map[string]adminapi.Role{
		"tagged:1":   {Zone: "west", Tags: []string{"x-storage-2-0", "rpc-address:tagged:1"}},
		"s2:1":       {Zone: "west", Tags: []string{"x-storage-2-0"}},
		"g:3903":     {Zone: "west", Tags: []string{"x-gateway-3-0"}},
		"observed:1": {Zone: "north", Tags: []string{"x-storage-2-0"}},
	} {
		node := adminapi.NodeStatus{ID: "n", Addr: fact.Known("observed:1")}
		staged := addressOf(federated, adminapi.Layout{Staged: []adminapi.RoleChange{adminapi.Assign("n", role)}}, node)
		node.Role = &role
		if applied := addressOf(federated, adminapi.Layout{}, node); applied != want || staged != want {
			t.Errorf("got %s for the applied role and %s for the staged one, want %s", applied, staged, want)
		}
	}
}

func TestNewSiteDoesNotBridgeClusters(t *testing.T) {
	withFactor := func(factor uint64) fact.Fact[observe.Process] {
		return fact.Known(observe.Process{Layout: adminapi.Layout{
			Version: 1, Roles: []adminapi.NodeRole{{StoredPartitions: fact.Known(256 * factor)}},
		}})
	}
	empty := fact.Known(observe.Process{})

	for name, c := range map[string]struct {
		a, b fact.Fact[observe.Process]
		want string
	}{
		"no layouts":     {a: empty, b: empty, want: "ab"},
		"one layout":     {a: empty, b: withFactor(1), want: "b"},
		"two layouts":    {a: withFactor(1), b: withFactor(1), want: "a"},
		"another factor": {a: empty, b: withFactor(2), want: ""},
		"unreachable":    {a: empty, b: fact.Unknown[observe.Process]("timeout"), want: ""},
	} {
		snap := observe.Snapshot{Cluster: federated, Sites: []observe.Site{{Name: "a", View: c.a}, {Name: "b", View: c.b}}}
		got := ""
		for _, site := range snap.Sites {
			if mayConnect(snap, site) {
				got += site.Name
			}
		}

		if got != c.want {
			t.Errorf("%s: connects to %q, want %q", name, got, c.want)
		}
	}
}
