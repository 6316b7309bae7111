package render

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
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

func TestExporterHasNoDefaultLimitsWithConsumerMetrics(t *testing.T) {
	own := &corev1.ResourceRequirements{Limits: podspec.Resources("1", "1Gi")}
	for name, tc := range map[string]struct {
		spec      v1beta1.Exporter
		isLimited bool
	}{
		"default":         {isLimited: true},
		"consumerMetrics": {spec: v1beta1.Exporter{ConsumerMetrics: new(true)}},
		"the user's own":  {spec: v1beta1.Exporter{ConsumerMetrics: new(true), Resources: own}, isLimited: true},
	} {
		resolved := must.Return(exporterOf(tc.spec, ExporterDefaults{Repository: "exporter"}))(t)
		pod := corev1.PodSpec{Containers: []corev1.Container{exporterContainer(resolved)}}

		if got := resolved.resources.Limits; (len(got) > 0) != tc.isLimited {
			t.Errorf("%s: limits = %v, want some: %t", name, got, tc.isLimited)
		}
		const streams, consumers = 100_000, 100_000
		if objects, capacity := ExporterLoad(pod, streams, consumers); (objects > capacity) != tc.isLimited {
			t.Errorf("%s: capacity = %d for %d objects, want a warning: %t", name, capacity, objects, tc.isLimited)
		}
	}
}
