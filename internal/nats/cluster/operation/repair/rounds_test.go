package repair

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
)

func TestRepairEndsOnlyOnceTheStatusHasItsResult(t *testing.T) {
	id := v1beta1.GroupReference{Account: "a", Stream: "orders"}
	before := []v1beta1.DamagedStream{{GroupReference: id, ID: "1", Reason: v1beta1.ReasonMessagesMissing}}
	noFinding := map[v1beta1.GroupReference]replicas.Group{id: {}}
	differing := map[v1beta1.GroupReference]replicas.Group{
		id: {Finding: replicas.Finding{Reason: v1beta1.ReasonReplicasDiffer}},
	}

	for name, tc := range map[string]struct {
		listed []v1beta1.DamagedStream
		groups map[v1beta1.GroupReference]replicas.Group
		ends   bool
	}{
		"the entry is from before the repair": {listed: before, groups: noFinding, ends: false},
		"the entry is gone":                   {groups: noFinding, ends: true},
		"the replicas still differ":           {listed: before, groups: differing, ends: true},
		"the stream was deleted":              {listed: before, ends: true},
	} {
		snap := observe.Snapshot{Cluster: &v1beta1.NatsCluster{}}
		snap.Settled.Replicas = tc.groups
		snap.Cluster.Status.DamagedStreams = tc.listed
		snap.Cluster.Status.Repair = &v1beta1.RepairStatus{
			Server: "b", Groups: []v1beta1.RepairedGroup{{GroupReference: id, Rebuild: []string{"b"}}},
		}

		result := afterLastStep(snap, metav1.Time{})

		if ends := result.Journal == nil; ends != tc.ends {
			t.Errorf("%s: ends = %t, want %t", name, ends, tc.ends)
		}
	}
}
