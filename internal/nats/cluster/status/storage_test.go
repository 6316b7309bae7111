package status

import (
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
)

func TestKeptEmptyDirsNameAWayThatTheClusterCanTake(t *testing.T) {
	for replicas, want := range map[int32]string{
		1: "back them up and restore them",
		2: "raise spec.replicas first",
		3: "set spec.jetstream.ephemeral to false",
	} {
		cluster := &v1beta1.NatsCluster{Spec: v1beta1.NatsClusterSpec{Replicas: replicas, JetStream: &v1beta1.JetStream{}}}

		got := ephemeralStorage(Report{Cluster: cluster})

		if len(got) != 1 || !strings.Contains(got[0].Message, want) {
			t.Errorf("%d servers: conditions = %v, want one with %q", replicas, got, want)
		}
	}
}
