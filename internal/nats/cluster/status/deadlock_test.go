package status

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

func TestDeadlockOnAnUntestedVersionNamesTheManualWayOut(t *testing.T) {
	id := settled.Group{Account: "A", Stream: "S"}
	health := settled.Health{Groups: map[settled.Group]string{id: "not current: stream catching up"}}
	pod := &corev1.Pod{Status: corev1.PodStatus{Phase: corev1.PodRunning, PodIP: "192.0.2.1"}}
	r := Report{
		Cluster: &v1beta1.NatsCluster{},
		Servers: fact.Known(observe.Servers{{Name: "a", StatefulSet: &appsv1.StatefulSet{}, Pod: pod}}),
		Settled: settled.Verdict{
			Servers:  map[string]settled.ServerFacts{"a": {Version: "2.16.0", Health: health}},
			Replicas: map[settled.Group]replicas.Group{id: {Size: 1, Replicas: []replicas.Replica{{Server: "a"}}}},
		},
	}

	got := wait.Describe(checkElectable(r))

	for _, want := range []string{"untested nats-server 2.16.0", "Read the files of a replica", "nats stream rm"} {
		if !strings.Contains(got, want) {
			t.Errorf("wait = %q, want it to contain %q", got, want)
		}
	}
}
