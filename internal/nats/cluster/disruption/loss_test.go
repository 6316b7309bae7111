package disruption

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

func TestLossNamesWhatOnlyThePodStores(t *testing.T) {
	const (
		memory, file = "2 messages of memory stream A/M", "3 messages of stream A/F"
		unknown      = "an unknown number of streams of server q-0"
	)
	for name, tc := range map[string]struct {
		emptyDir, ungated, silent, stopped, unlisted, noJetStream bool
		want                                                      string
	}{
		"PVC":                      {ungated: true, want: memory},
		"the gate protects files":  {emptyDir: true, want: memory},
		"forced on emptyDir":       {emptyDir: true, ungated: true, want: memory + ", " + file},
		"silent":                   {silent: true, want: unknown},
		"stopped":                  {silent: true, stopped: true, ungated: true},
		"stopped on emptyDir":      {silent: true, stopped: true, emptyDir: true, ungated: true, want: unknown},
		"silent without JetStream": {silent: true, noJetStream: true},
		"unloaded stream on a PVC": {unlisted: true, ungated: true, want: memory},
		"unloaded stream in the Pod": {
			unlisted: true, emptyDir: true, ungated: true, want: memory + ", " + file + ", " + unknown,
		},
	} {
		cluster := &v1beta1.NatsCluster{}
		if !tc.noJetStream {
			cluster.Spec.JetStream = &v1beta1.JetStream{}
		}
		container := corev1.ContainerStatus{Name: observe.Container, RestartCount: 1}
		if !tc.stopped {
			container.State.Running = &corev1.ContainerStateRunning{}
		}
		server := observe.Server{Name: "q-0", StatefulSet: &appsv1.StatefulSet{}, Pod: &corev1.Pod{
			Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{container}},
		}}
		if !tc.emptyDir {
			server.StatefulSet.Spec.VolumeClaimTemplates = make([]corev1.PersistentVolumeClaim, 1)
		}
		process := settled.ServerFacts{
			InMemory:     loss.Loss{loss.Exactly("memory stream", "A/M", 2, "message")},
			Unreplicated: loss.Loss{loss.Exactly("stream", "A/F", 3, "message")},
		}
		if tc.unlisted {
			process.Health.Unlisted = "it lacks an account"
		}
		var verdict settled.Verdict
		if !tc.silent {
			verdict.Servers = map[string]settled.ServerFacts{"q-0": process}
		}

		if got := Loss(cluster, server, verdict, tc.ungated).String(); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestEmptyMemoryStreamIsLostOnlyWithASingleServer(t *testing.T) {
	verdict := settled.Verdict{Servers: map[string]settled.ServerFacts{
		"q-0": {InMemory: loss.Loss{loss.Exactly("memory stream", "A/M", 0, "message")}},
	}}
	for replicas, want := range map[int32]string{1: "memory stream A/M", 3: ""} {
		cluster := &v1beta1.NatsCluster{Spec: v1beta1.NatsClusterSpec{Replicas: replicas, JetStream: &v1beta1.JetStream{}}}

		got := Loss(cluster, observe.Server{Name: "q-0", Pod: &corev1.Pod{}}, verdict, Gated).WithoutEmpty().String()

		if got != want {
			t.Errorf("%d servers: got %q, want %q", replicas, got, want)
		}
	}
}
