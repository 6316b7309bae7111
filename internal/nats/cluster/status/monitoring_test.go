package status

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

func TestOutgrownExporterIsReported(t *testing.T) {
	usual := podspec.Resources("500m", "256Mi")
	for name, tc := range map[string]struct {
		detail             string
		limits             corev1.ResourceList
		streams, consumers int
		previous           string
		want               bool
	}{
		"default":         {detail: "streams", limits: usual, streams: 500, consumers: 50_000},
		"many streams":    {detail: "streams", limits: usual, streams: 3001, want: true},
		"many consumers":  {detail: "all", limits: usual, consumers: 3001, want: true},
		"fewer consumers": {detail: "all", limits: usual, consumers: 2800},
		"little CPU":      {detail: "all", limits: podspec.Resources("100m", "1Gi"), consumers: 1000, want: true},
		"raised limits":   {detail: "all", limits: podspec.Resources("2", "1Gi"), consumers: 10_000},
		"no limits":       {detail: "all", consumers: 50_000},
		"after a warning": {
			detail: "all", limits: usual, consumers: 2800, previous: v1beta1.ReasonExporterTooSmall, want: true,
		},
	} {
		pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{
			Name: "exporter", Args: []string{"-jsz=" + tc.detail}, Resources: corev1.ResourceRequirements{Limits: tc.limits},
		}}}}
		r := Report{Cluster: &v1beta1.NatsCluster{}, Servers: fact.Known(observe.Servers{{Name: "q-0", Pod: pod}})}
		r.Cluster.Status.Conditions = []metav1.Condition{{Type: v1beta1.ConditionMonitoringReady, Reason: tc.previous}}
		r.Settled.Servers = map[string]settled.ServerFacts{"q-0": {
			Streams: make([]settled.StoredStream, tc.streams), Consumers: settled.ConsumerCounts{Replicas: tc.consumers},
		}}

		if got := monitoring(r); (got != nil) != tc.want {
			t.Errorf("%s: condition = %v, want one: %t", name, got, tc.want)
		}

		r.Rendered = &render.Output{Servers: []render.Server{{Name: "q-0"}}}
		r.Restarts = map[string]string{"q-0": "the exporter changes"}
		if got := monitoring(r); (got != nil) != tc.want {
			t.Errorf("%s, until its removal: condition = %v, want one: %t", name, got, tc.want)
		}

		r.Rendered.Servers[0].Declared = pod.Spec
		pod.Spec = corev1.PodSpec{}
		if got := monitoring(r); (got != nil) != tc.want {
			t.Errorf("%s, before the restart: condition = %v, want one: %t", name, got, tc.want)
		}
	}
}
