package stuckrestart

import (
	"encoding/json"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// deadlocked returns a snapshot in which all three replicas of a stream wait for a leader.
func deadlocked(running, wanted string) observe.Snapshot {
	id := settled.Group{Account: "A", Stream: "S"}
	verdict := settled.Verdict{Servers: map[string]settled.ServerFacts{}}
	group := replicas.Group{Size: 3, RaftGroup: "S-R3F"}
	for _, server := range []string{"a", "b", "c"} {
		health := settled.Health{Groups: map[settled.Group]string{id: "not current: stream catching up"}}
		verdict.Servers[server] = settled.ServerFacts{Version: running, Health: health}
		group.Replicas = append(group.Replicas, replicas.Replica{Server: server, Contents: replicas.Sample(1, 3, 3)})
	}
	verdict.Replicas = map[settled.Group]replicas.Group{id: group}

	cluster := &v1beta1.NatsCluster{Spec: v1beta1.NatsClusterSpec{Version: wanted}}
	return observe.Snapshot{Cluster: cluster, Settled: verdict}
}

func TestStreamIsAdvancedOnlyOnATestedVersion(t *testing.T) {
	const tested, untested = "2.15.4", "2.16.0"
	earlier := decideAdvances(deadlocked(tested, tested), observe.Server{Name: "a"})
	server := observe.Server{Name: "a", ConfigMap: &corev1.ConfigMap{
		BinaryData: map[string][]byte{storecheck.AdvanceKey: must.Return(json.Marshal(earlier))(t)},
	}}

	for name, test := range map[string]struct {
		running, wanted string
		want            int
	}{
		"tested":              {running: tested, wanted: tested, want: 1},
		"untested":            {running: untested, wanted: untested},
		"before an upgrade":   {running: tested, wanted: untested},
		"before the way back": {running: untested, wanted: tested},
		"a similar beginning": {running: "2.150.0", wanted: "2.150.0"},
	} {
		snap := deadlocked(test.running, test.wanted)

		if got := decideAdvances(snap, server); len(got) != test.want {
			t.Errorf("%s: requests = %v, want %d", name, got, test.want)
		}
		if got := snap.Advanceable(server); len(got) != test.want {
			t.Errorf("%s: a restart is promised to help %v, want %d streams", name, got, test.want)
		}
	}
}
