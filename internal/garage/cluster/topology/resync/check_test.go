package resync

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
)

func TestOneReplicaStays(t *testing.T) {
	for name, c := range map[string]struct {
		factor  int32
		since   []int64 // the version in which each node joined
		version uint64
		stays   bool
	}{
		"one joined":               {3, []int64{1, 1, 1, 2}, 2, true},
		"factor minus one joined":  {3, []int64{1, 1, 1, 2, 2}, 2, true},
		"factor joined":            {3, []int64{1, 1, 1, 2, 2, 2}, 2, false},
		"joined over two versions": {2, []int64{1, 1, 2, 2, 3}, 3, false},
		"five versions ago":        {3, []int64{1, 1, 1, 2, 2, 2}, 7, true},
		"four versions ago":        {3, []int64{1, 1, 1, 2, 2, 2}, 6, false},
		"none joined":              {2, []int64{1, 1, 0}, 3, true},
		"factor 1":                 {1, []int64{1, 1}, 3, false},
	} {
		cluster := &v1beta2.GarageCluster{}
		cluster.Spec.Replication.Factor = c.factor
		var nodes observe.Nodes
		for _, since := range c.since {
			nodes = append(nodes, observe.Node{
				GarageNode: &v1beta1.GarageNode{
					ObjectMeta: metav1.ObjectMeta{Name: "n"}, Status: v1beta1.GarageNodeStatus{RoleVersion: since},
				},
			})
		}
		if got := oneReplicaStays(observe.Snapshot{Cluster: cluster, Nodes: nodes}, c.version); got != c.stays {
			t.Errorf("%s: %t", name, got)
		}
	}
}
