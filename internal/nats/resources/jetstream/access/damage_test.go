package access

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	clusterv1beta1 "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
)

func TestDamageIncludesARestoredStreamUnderEitherCreationTime(t *testing.T) {
	var cluster clusterv1beta1.NatsCluster
	cluster.Name = "demo"
	cluster.Status.DamagedStreams = []clusterv1beta1.DamagedStream{{
		GroupReference: clusterv1beta1.GroupReference{Stream: "orders"},
		Created:        "received",
		OtherCreated:   "assigned",
	}}

	for created, want := range map[v1beta1.Timestamp]bool{"received": true, "assigned": true, "namesake": false} {
		if got := (Damage{cluster}).Includes("demo", "orders", created); got != want {
			t.Errorf("%s: got %t", created, got)
		}
	}
}

func TestSuspicionOnlyNamesTheReplicasThatMustNotLead(t *testing.T) {
	var cluster clusterv1beta1.NatsCluster
	cluster.Name = "demo"

	cluster.Status.SuspectedStreams = []clusterv1beta1.DamagedStream{{
		GroupReference: clusterv1beta1.GroupReference{Stream: "orders"},
		Created:        "now",
		Damaged:        []string{"demo-1"},
		Intact:         []string{"demo-0", "demo-2"},
	}}

	reported := Damage{cluster}

	if reported.Includes("demo", "orders", "now") {
		t.Error("a suspicion counts as damage")
	}
	if got := reported.Lacking("demo", "orders", "now"); len(got) != 1 || got[0] != "demo-1" {
		t.Errorf("got %v", got)
	}
	if got := reported.Lacking("other", "orders", "now"); got != nil {
		t.Errorf("in another cluster: got %v", got)
	}
}

func TestToleranceCoversOnlyItsOwnStream(t *testing.T) {
	var cluster clusterv1beta1.NatsCluster
	cluster.Name = "demo"
	cluster.Status.ToleratedDifferences = []clusterv1beta1.ToleratedDifference{
		{Account: "shop", Stream: "orders", Messages: 1},
	}

	for path, want := range map[[3]string]bool{
		{"demo", "shop", "orders"}:  true,
		{"other", "shop", "orders"}: false,
		{"demo", "other", "orders"}: false,
		{"demo", "shop", "other"}:   false,
	} {
		if got := (Damage{cluster}).Tolerates(path[0], path[1], path[2]); got != want {
			t.Errorf("%v: got %t", path, got)
		}
	}
}

func TestSuspicionDoesNotEndTheComparisonOfOtherStreams(t *testing.T) {
	for _, isSettled := range []metav1.ConditionStatus{metav1.ConditionTrue, metav1.ConditionFalse} {
		status := clusterv1beta1.NatsClusterStatus{
			SuspectedStreams: make([]clusterv1beta1.DamagedStream, 1),
			Conditions: []metav1.Condition{
				{Type: clusterv1beta1.ConditionReplicasAgree, Status: metav1.ConditionUnknown},
				{Type: clusterv1beta1.ConditionSettled, Status: isSettled},
			},
		}

		if got := comparesReplicas(status); got != (isSettled == metav1.ConditionTrue) {
			t.Errorf("with Settled=%s: got %t", isSettled, got)
		}
	}
}
