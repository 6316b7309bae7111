package housekeeping

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

func resync(count, tranquility string) map[string]string {
	return map[string]string{resyncWorkerCount: count, adminapi.ResyncTranquility: tranquility}
}

func nodeWithRecord(record string) observe.Node {
	node := &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{
		Name: "a", Annotations: map[string]string{v1beta2.AnnotationTunedWorkers: record},
	}}
	node.Status.NodeID = "id"
	return observe.Node{GarageNode: node}
}

func TestBlocksMoveAtFullSpeedUnlessTheSpecHasAValue(t *testing.T) {
	const accelerated = "resync-tranquility,resync-worker-count=3"
	unchanged := map[string]string{}
	for name, tc := range map[string]struct {
		drain    v1beta2.StorageDrain
		recovery v1beta2.RecoveryPhase
		state    v1beta1.ReplicationState
		backlog  int64
		spec     v1beta2.WorkersSpec
		record   string
		want     map[string]string
	}{
		"steady state": {state: v1beta1.ReplicationVerified, want: unchanged},
		"destination":  {drain: v1beta2.StorageDrain{GarageNodeName: "b"}, want: fullSpeed},
		"source":       {drain: v1beta2.StorageDrain{GarageNodeName: "a"}, want: fullSpeed},
		"empty source": {
			drain: v1beta2.StorageDrain{GarageNodeName: "a", Checks: []v1beta2.DrainRepair{{}}},
			state: v1beta1.ReplicationResyncing, record: accelerated, want: resync("3", "2"),
		},
		"completed drain": {
			drain:  v1beta2.StorageDrain{GarageNodeName: "b", CompletedAt: &metav1.Time{}},
			record: accelerated, want: resync("3", "2"),
		},
		"drain with a pause in the spec": {
			drain: v1beta2.StorageDrain{GarageNodeName: "b"}, spec: v1beta2.WorkersSpec{ResyncTranquility: new(int32(5))},
			want: resync("8", "5"),
		},
		"recovery": {recovery: v1beta2.RecoveryResyncing, want: fullSpeed},
		"recovery with a count in the spec": {
			recovery: v1beta2.RecoveryResyncing, spec: v1beta2.WorkersSpec{ResyncWorkerCount: 2}, want: resync("2", "0"),
		},
		"completed recovery": {recovery: v1beta2.RecoveryCompleted, record: accelerated, want: resync("3", "2")},
		"new node":           {state: v1beta1.ReplicationJoining, backlog: 1000, want: fullSpeed},
		"long outage":        {state: v1beta1.ReplicationResyncing, backlog: 1000, want: fullSpeed},
		"short restart":      {state: v1beta1.ReplicationResyncing, backlog: smallBacklog, want: unchanged},
		"nearly caught up":   {state: v1beta1.ReplicationResyncing, backlog: 1, record: accelerated, want: fullSpeed},
		"caught up":          {state: v1beta1.ReplicationVerified, record: accelerated, want: resync("3", "2")},
	} {
		cluster := &v1beta2.GarageCluster{}
		cluster.Spec.Workers = tc.spec
		cluster.Status.StorageDrain = tc.drain
		if tc.recovery != "" {
			cluster.Status.LostNodes = []v1beta2.LostNode{{GarageNodeName: "lost", Step: tc.recovery}}
		}
		node := nodeWithRecord(tc.record)
		node.GarageNode.Status.Replication = v1beta1.NodeReplication{State: tc.state, Backlog: tc.backlog}

		got := withResets(desiredOn(observe.Snapshot{Cluster: cluster}, node), cluster, node)

		if diff := cmp.Diff(tc.want, got); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
}

func TestVariablesReturnToTheValueFromBeforeTheOperatorSetThem(t *testing.T) {
	for name, tc := range map[string]struct {
		record, has, want string
		spec              *int32
		paced             []v1beta2.PacedNode
	}{
		"set with Garage's CLI": {has: "7", want: "7"},
		"already recorded":      {record: "resync-tranquility=7", has: "0", want: "7"},
		"recorded by name":      {record: "resync-tranquility", has: "0", want: "2"},
		"in the spec":           {spec: new(int32(5)), has: "7", want: "2"},
		"in a drain's journal":  {paced: []v1beta2.PacedNode{{NodeID: "id", ResyncTranquility: 4}}, has: "0", want: "4"},
		"unknown":               {want: ""},
	} {
		cluster := &v1beta2.GarageCluster{}
		cluster.Spec.Workers.ResyncTranquility = tc.spec
		cluster.Status.StorageDrain.Paced = tc.paced
		has := fact.Unknown[string]("no reply")
		if tc.has != "" {
			has = fact.Known(tc.has)
		}

		resets := resetValues(cluster, nodeWithRecord(tc.record), map[string]fact.Fact[string]{
			adminapi.ResyncTranquility: has,
		})

		if got := resets[adminapi.ResyncTranquility]; got != tc.want {
			t.Errorf("%s: reset = %q, want %q", name, got, tc.want)
		}
	}
}
