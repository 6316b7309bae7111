package stuckrestart

import (
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/settled"
)

// state has two servers that have not loaded a stream.
type state struct {
	cluster   v1beta1.NatsCluster
	servers   [2]observe.Server
	processes [2]settled.ServerFacts
}

func recorded(uid string) func(*state) {
	return func(s *state) {
		s.servers[0].StatefulSet.Annotations = map[string]string{v1beta1.AnnotationRecoveryRestart: uid}
	}
}

func TestDecide(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*state)
		want   string
	}{
		"lowest ordinal":        {func(*state) {}, "a"},
		"interrupted":           {recorded("pod"), "a"},
		"already restarted":     {recorded("earlier"), "b"},
		"account still missing": {func(s *state) { s.processes[0].Health.AccountMissing = true }, "b"},
		"catching up":           {func(s *state) { s.processes[0].Health.Problem = "catching up" }, "b"},
		"out of space":          {func(s *state) { s.processes[0].Health.Problem = "JetStream not enabled (10076)" }, "a"},
		"serves clients":        {func(s *state) { s.servers[0].Pod.Status.ContainerStatuses[0].Ready = true }, "b"},
		"no PVC":                {func(s *state) { s.servers[0].StatefulSet.Spec.VolumeClaimTemplates = nil }, "b"},
		"sole memory stream":    {func(s *state) { s.processes[0].InMemory = loss.Loss{loss.Whole("stream", "S")} }, "b"},
		"last memory replica":   {func(s *state) { s.processes[0].Memory.Used = 1 }, "b"},
		"peer is starting":      {func(s *state) { s.processes[1].Uptime = time.Second }, ""},
		"peer has no Pod":       {func(s *state) { s.servers[1].Pod = nil }, ""},
		"peer is stopping":      {func(s *state) { s.servers[1].Pod.DeletionTimestamp = &metav1.Time{} }, ""},
		"paused":                {func(s *state) { s.cluster.Spec.Rollout.Paused = new(true) }, ""},
	} {
		var s state
		for i, server := range []string{"a", "b"} {
			s.servers[i] = observe.Server{
				Name: server, PVC: &corev1.PersistentVolumeClaim{},
				StatefulSet: &appsv1.StatefulSet{
					Spec: appsv1.StatefulSetSpec{VolumeClaimTemplates: make([]corev1.PersistentVolumeClaim, 1)},
				},
				Pod: &corev1.Pod{ObjectMeta: metav1.ObjectMeta{UID: "pod"}, Status: corev1.PodStatus{
					ContainerStatuses: []corev1.ContainerStatus{
						{Name: observe.Container, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}},
					},
				}},
			}
			s.processes[i] = settled.ServerFacts{Uptime: time.Hour, Health: settled.Health{Problem: "group node missing"}}
		}
		test.change(&s)
		got := Decide(observe.Snapshot{
			Cluster: &s.cluster, Servers: fact.Known(observe.Servers(s.servers[:])),
			Settled: settled.Verdict{Servers: map[string]settled.ServerFacts{"a": s.processes[0], "b": s.processes[1]}},
		})
		if got != test.want {
			t.Errorf("%s: restarts %q, want %q", name, got, test.want)
		}
	}
}
