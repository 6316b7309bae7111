package access

import (
	"testing"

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
