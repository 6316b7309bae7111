package status

import (
	"testing"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

func TestPreviewStatesEveryLoss(t *testing.T) {
	memory := loss.Loss{loss.Exactly("memory stream", "A/M", 2, "message")}
	file := loss.Loss{loss.Exactly("stream", "A/F", 3, "message")}
	restart := func(r *Report) { r.Restarts = map[string]string{"q-0": ""} }
	for name, tc := range map[string]struct {
		change func(*Report)
		want   string
	}{
		"a restart that ends access while the rollout waits": {
			change: func(r *Report) { r.Credentials.Loss = file }, want: file.String(),
		},
		"a restart that ends access while the edit is blocked": {
			change: func(r *Report) {
				r.Blocker = step.Invalid("the token is missing")
				r.Credentials.Loss = file
			},
			want: file.String(),
		},
		"no change":           {change: func(*Report) {}, want: ""},
		"restart":             {change: restart, want: memory.String()},
		"pending certificate": {change: func(r *Report) { r.Waiting = []wait.Wait{{}} }, want: memory.String()},
		"forced deletion": {
			change: func(r *Report) {
				r.Rendered = nil
				r.Deletion.Loss = file
			},
			want: file.String(),
		},
		"forced restart": {
			change: func(r *Report) {
				restart(r)
				r.Cluster.Annotations = map[string]string{v1beta1.AnnotationForceStep: "q-0"}
			},
			want: memory.String() + ", " + file.String(),
		},
	} {
		cluster := &v1beta1.NatsCluster{}
		pod := &corev1.Pod{}
		cluster.Name = "q"
		cluster.Spec.Replicas = 1
		cluster.Spec.JetStream = &v1beta1.JetStream{Ephemeral: new(true)}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: observe.Container, RestartCount: 1}}
		r := Report{
			Cluster: cluster, Rendered: &render.Output{}, Rollout: &rollout.Plan{},
			Servers: fact.Known(observe.Servers{{Name: "q-0", StatefulSet: &appsv1.StatefulSet{}, Pod: pod}}),
			Settled: settled.Verdict{Servers: map[string]settled.ServerFacts{"q-0": {InMemory: memory, Unreplicated: file}}},
		}
		tc.change(&r)

		if got := Preview(r, false).Loss().String(); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestPreviewOfASuspensionNamesMemoryStreamsDespiteABlocker(t *testing.T) {
	cluster := &v1beta1.NatsCluster{}
	cluster.Spec.JetStream = &v1beta1.JetStream{Ephemeral: new(true)}
	cluster.Spec.Maintenance.Suspended = new(true)

	process := settled.ServerFacts{Streams: []settled.StoredStream{{Account: "A", Name: "M", Memory: true}}}
	r := Report{
		Cluster: cluster,
		Blocker: step.Invalid("the token is missing"),
		Servers: fact.Known(observe.Servers{{Name: "q-0"}}),
		Settled: settled.Verdict{Servers: map[string]settled.ServerFacts{"q-0": process}},
	}

	gomega.NewWithT(t).Expect(Preview(r, false)).To(gomega.ContainElements(
		gomega.HaveField("Targets", []string{"memory stream A/M"}),
		gomega.HaveField("Reason", gomega.ContainSubstring("the token is missing"))))
}

func TestPreviewIsBlockedByAGateThatOnlyTheUserCanOpen(t *testing.T) {
	for gate, want := range map[wait.Gate]preview.Action{
		rollout.GateEvacuated: preview.Blocked, observe.GateSettled: preview.Wait,
	} {
		r := healthy()
		r.Restarts = map[string]string{"demo-2": "the version changes"}
		r.Rollout.Gates = []wait.Wait{gate.Closed("why")}

		if steps := previewRollout(r); !steps.Has(want) {
			t.Errorf("%s: steps = %v, want %s", gate.Name, steps, want)
		}
	}
}

func TestPreviewOfARestartIsUnknownWithoutAnAnswer(t *testing.T) {
	g := gomega.NewWithT(t)
	cluster := &v1beta1.NatsCluster{}
	cluster.Name = "q"
	cluster.Spec.Replicas = 1
	cluster.Spec.JetStream = &v1beta1.JetStream{Ephemeral: new(true)}
	pod := &corev1.Pod{}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: observe.Container}}
	r := Report{
		Cluster: cluster, Rendered: &render.Output{}, Rollout: &rollout.Plan{}, Restarts: map[string]string{"q-0": ""},
		Servers: fact.Known(observe.Servers{{Name: "q-0", StatefulSet: &appsv1.StatefulSet{}, Pod: pod}}),
	}
	g.Expect(Preview(r, false).Has(preview.Unknown, preview.Discard)).To(gomega.BeFalse(), "the server is stopped")

	pod.Status.ContainerStatuses[0].State.Running = &corev1.ContainerStateRunning{}
	steps := Preview(r, false)
	g.Expect(steps.Has(preview.Unknown)).To(gomega.BeTrue())
	g.Expect(steps.Has(preview.Discard)).To(gomega.BeFalse())
	g.Expect(steps.AtRisk().Names()).To(gomega.ConsistOf("q-0"))
}
