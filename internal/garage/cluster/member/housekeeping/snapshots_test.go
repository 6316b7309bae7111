package housekeeping

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

func TestSnapshotsWaitForRoomAndKeepBetterOnes(t *testing.T) {
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		cluster, node  string
		later          time.Duration
		sampling, want bool
	}{
		{want: true},
		{later: time.Second},
		{node: `status: {lastSnapshotAt: "2026-01-01T06:00:00Z"}`, want: true},
		{node: `status: {lastSnapshotAt: "2026-01-01T06:00:01Z"}`},
		{node: "status: {dataPartition: {total: 100, available: 10}}", want: true},
		{node: "status: {dataPartition: {total: 100, available: 9}}"},
		{node: "status: {replication: {database: Incomplete}}"},
		{node: "status: {replication: {database: Unconfirmed, unknownBlock: ab}}"},
		{node: "status: {replication: {database: Unconfirmed}}", sampling: true},
		{node: "status: {replication: {database: Unconfirmed}}", want: true}, // its peers will refill it
		{node: "status: {replication: {database: Unconfirmed, uncheckedOutages: [1-2]}}"},
		{node: "status: {repair: {step: CatchingUp}}"},
		{node: "spec: {gateway: true}"},
		{cluster: `status: {factorMigration: {startedAt: "2026-01-01T00:00:00Z"}}`},
		{cluster: "spec: {storage: {metadataAutoSnapshotInterval: never}}"},
		{cluster: "spec: {storage: {metadataAutoSnapshotInterval: 1h}}"},
	} {
		node := observe.Node{
			GarageNode: &v1beta1.GarageNode{},
		}
		process := observe.Process{
			Uptime: minUptime - c.later,
		}
		snap := observe.Snapshot{Cluster: &v1beta2.GarageCluster{}, Processes: observe.Processes{"": fact.Known(process)}}

		for into, text := range map[any]string{snap.Cluster: c.cluster, node.GarageNode: c.node} {
			if err := yaml.UnmarshalStrict([]byte("{"+text+"}"), into); err != nil {
				t.Fatal(err)
			}
		}

		if c.sampling {
			node.SamplePods = []corev1.Pod{{}}
		}
		if isSnapshotDue(snap, node, now) != c.want {
			t.Errorf("%+v: got the opposite", c)
		}
	}
}
