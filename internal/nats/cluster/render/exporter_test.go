package render

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func TestExporterReportsConsumersOnlyOnRequest(t *testing.T) {
	const streams, consumers = 500, 10_000
	for name, tc := range map[string]struct {
		spec v1beta1.Exporter
		want int64
	}{
		"default":   {want: streams},
		"requested": {spec: v1beta1.Exporter{ConsumerMetrics: new(true)}, want: streams + consumers},
	} {
		resolved := must.Return(exporterOf(tc.spec, ExporterDefaults{Repository: "exporter"}))(t)
		pod := corev1.PodSpec{Containers: []corev1.Container{exporterContainer(resolved)}}

		if got, _ := ExporterLoad(pod, streams, consumers); got != tc.want {
			t.Errorf("%s: objects = %d, want %d", name, got, tc.want)
		}
	}
}
