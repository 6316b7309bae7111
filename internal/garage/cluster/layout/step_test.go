package layout

import (
	"testing"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
)

func annotatedNodeSnapshot(t *testing.T) (observe.Snapshot, observe.Node) {
	t.Helper()
	cluster := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "garage"}}
	cluster.Spec.Replication.Factor = 3
	snap := observe.Snapshot{Cluster: cluster}
	var err error
	snap.Plan, err = render.NewPlan(render.Input{
		Cluster: cluster, DefaultImage: "dxflrs/garage:v2.3.0", RPC: render.SecretKey{Name: "s", Key: "k"},
		Admin: render.SecretKey{Name: "s", Key: "k"},
	})
	if err != nil {
		t.Fatal(err)
	}

	size := resource.MustParse("1Gi")
	node := observe.Node{GarageNode: &v1beta1.GarageNode{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: "ns", Name: "n", Annotations: map[string]string{v1beta2.AnnotationDrain: "true"},
		},
		Spec: v1beta1.GarageNodeSpec{
			ClusterRef: v1beta1.ClusterReference{Name: "garage"}, Zone: "z", Capacity: &size, NodeID: "0a",
			External: &v1beta1.ExternalNode{Address: "n"},
		},
	}}

	snap.Nodes = observe.Nodes{node}
	return snap, node
}

func TestNodeAnnotatedForDrainGetsNoRole(t *testing.T) {
	snap, node := annotatedNodeSnapshot(t)
	for label, c := range map[string]struct {
		change  func(*v1beta1.GarageNode)
		leaving bool
		since   uint64
	}{
		"never had a role": {change: func(*v1beta1.GarageNode) {}, leaving: true, since: 0},
		"had a role":       {change: func(n *v1beta1.GarageNode) { n.Status.RoleVersion = 3 }, leaving: true, since: 3},
		"not annotated":    {change: func(n *v1beta1.GarageNode) { n.Annotations = nil }, leaving: false, since: 0},
	} {
		one := observe.Node{GarageNode: node.GarageNode.DeepCopy()}
		c.change(one.GarageNode)
		got := buildNode(snap, one, Constraints{})
		if got.Blocked != "" {
			t.Errorf("%s: got.Blocked = %q, want it empty", label, got.Blocked)
		}
		if got.Leaving != c.leaving {
			t.Errorf("%s: got.Leaving = %t, want %t", label, got.Leaving, c.leaving)
		}
		if got.Since != c.since {
			t.Errorf("%s: got.Since = %v, want %v", label, got.Since, c.since)
		}
	}
}

func TestSuspensionBlocksRoleChange(t *testing.T) {
	const why = "spec.maintenance.suspended of GarageNode n is true"
	snap, node := annotatedNodeSnapshot(t)
	node.GarageNode.Status = v1beta1.GarageNodeStatus{NodeID: "0a", EverInLayout: new(true)}

	for _, suspended := range []bool{false, true} {
		node.GarageNode.Spec.Maintenance.Suspended = &suspended
		if got, want := buildNode(snap, node, Constraints{}).Blocked, map[bool]string{true: why}[suspended]; got != want {
			t.Errorf("suspended %t: blocked by %q, want %q", suspended, got, want)
		}
	}
}

func TestDeletedMemberJoinsTheFirstLayoutOfAMigration(t *testing.T) {
	for name, c := range map[string]struct {
		migrating, member, joins bool
	}{
		"member":       {migrating: true, member: true, joins: true},
		"no member":    {migrating: true},
		"no migration": {member: true},
	} {
		snap, node := annotatedNodeSnapshot(t)
		node.GarageNode.Annotations = nil
		node.GarageNode.DeletionTimestamp = &metav1.Time{}
		node.GarageNode.Status.InLayout = &c.member
		if c.migrating {
			snap.Cluster.Status.FactorMigration.StartedAt = &metav1.Time{}
		}

		got := buildNode(snap, node, Constraints{})

		if got.Leaving == c.joins || (got.Blocked == "") != c.joins {
			t.Errorf("%s: Leaving = %t and Blocked = %q, want joining = %t", name, got.Leaving, got.Blocked, c.joins)
		}
	}
}
