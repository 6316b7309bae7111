package observe

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

func TestRolesAreDeferredUnlessAMemberNeedsTheNewNodes(t *testing.T) {
	const (
		member = 0
		added  = 1
	)
	annotate := func(node int, key string) func(Snapshot) {
		return func(s Snapshot) { metav1.SetMetaDataAnnotation(&s.Nodes[node].GarageNode.ObjectMeta, key, "true") }
	}

	for name, c := range map[string]struct {
		change func(Snapshot)
		want   bool
	}{
		"new factor":         {change: func(Snapshot) {}, want: true},
		"same factor":        {change: func(s Snapshot) { s.Cluster.Spec.Replication.Factor = 1 }, want: false},
		"member is drained":  {change: annotate(member, v1beta2.AnnotationDrain), want: false},
		"member is replaced": {change: annotate(member, v1beta2.AnnotationCycle), want: false},
		"member is lost": {
			change: func(s Snapshot) { s.Cluster.Status.LostNodes = []v1beta2.LostNode{{GarageNodeName: "lost"}} },
			want:   false,
		},
		"new node leaves again": {change: annotate(added, v1beta2.AnnotationDrain), want: true},
	} {
		snap := Snapshot{Cluster: &v1beta2.GarageCluster{}, Nodes: Nodes{
			member: {GarageNode: &v1beta1.GarageNode{Status: v1beta1.GarageNodeStatus{EverInLayout: new(true)}}},
			added:  {GarageNode: &v1beta1.GarageNode{}},
		}}
		snap.Cluster.Status.ReplicationFactor = 1
		c.change(snap)

		if got := snap.DefersRoles(); got != c.want {
			t.Errorf("%s: DefersRoles() = %t, want %t", name, got, c.want)
		}
	}
}
