package retiresite

import (
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
)

type snapshot = observe.Snapshot

// retiringSite returns a federated site with the drain annotation and one node that never had a role.
func retiringSite() snapshot {
	cluster, node := &v1beta2.GarageCluster{}, &v1beta1.GarageNode{}
	cluster.Name, cluster.Annotations = "g", map[string]string{v1beta2.AnnotationDrain: "true"}
	cluster.Spec.DeletionPolicy, cluster.Spec.Storage.Replicas = v1beta2.DeletionPolicyDrain, new(int32(1))
	cluster.Spec.RemoteClusters = []v1beta2.RemoteCluster{{Name: "other", Zone: "other"}}
	node.Name = render.NodeName(cluster.Name, 0)
	return snapshot{Cluster: cluster, Nodes: observe.Nodes{{GarageNode: node}}, Slots: map[int]string{0: node.Name}}
}

func TestEveryNodeThatMayHaveDataNeedsADrain(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*snapshot)
		want   bool
	}{
		"never had a role": {func(*snapshot) {}, false},
		"had a role":       {func(s *snapshot) { s.Nodes[0].GarageNode.Status.EverInLayout = new(true) }, true},
		"role was planned": {func(s *snapshot) { s.Nodes[0].GarageNode.Status.RoleVersion = 1 }, true},
		"only PVCs remain": {func(s *snapshot) { s.Nodes = nil }, true},
		"never created":    {func(s *snapshot) { s.Nodes, s.Slots = nil, nil }, false},
	} {
		snap := retiringSite()
		c.change(&snap)
		if nodes := buildInput(snap).Nodes; slices.ContainsFunc(nodes, func(n Node) bool { return n.HadRole }) != c.want {
			t.Errorf("%s: got %+v", name, nodes)
		}
	}
}

func TestSpecMustAllowTheRetirement(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*snapshot)
		want   string
	}{
		"allowed":   {func(*snapshot) {}, ""},
		"no policy": {func(s *snapshot) { s.Cluster.Spec.DeletionPolicy = "" }, "spec.deletionPolicy"},
		"only site": {func(s *snapshot) { s.Cluster.Spec.RemoteClusters = nil }, "spec.remoteClusters"},
		"follower": {
			func(s *snapshot) { s.Cluster.Spec.LayoutManagement.SiteRole = v1beta2.SiteRoleFollower }, layout.ReadOnlyReason,
		},
		"read-only": {func(s *snapshot) { s.Cluster.Spec.LayoutManagement.ReadOnly = new(true) }, layout.ReadOnlyReason},
		"suspended": {func(s *snapshot) { s.Nodes[0].GarageNode.Spec.Maintenance.Suspended = new(true) }, "suspended"},
	} {
		snap := retiringSite()
		c.change(&snap)
		if got := refusal(snap); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
