package quota

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"
)

var usageRatio = prometheus.NewDesc("nats_operator_quota_usage_ratio",
	"Used share of a limit at which NATS refuses clients, at the last check.",
	[]string{"kind", "namespace", "name", "limit", "tier"}, nil)

// A Resource identifies the series of one object.
type Resource struct{ Kind, Namespace, Name string }

// Metrics is a collector for the usages of each resource. The zero value is ready to use.
type Metrics struct {
	usages sync.Map // Resource to []Usage
}

// Set replaces the series of a resource.
func (m *Metrics) Set(resource Resource, usages []Usage) {
	if len(usages) == 0 {
		m.usages.Delete(resource)
		return
	}
	m.usages.Store(resource, usages)
}

// Describe implements prometheus.Collector.
func (m *Metrics) Describe(descriptions chan<- *prometheus.Desc) { descriptions <- usageRatio }

// Collect implements prometheus.Collector.
func (m *Metrics) Collect(found chan<- prometheus.Metric) {
	for key, usages := range m.usages.Range {
		resource := key.(Resource)
		for _, u := range usages.([]Usage) {
			found <- prometheus.MustNewConstMetric(usageRatio, prometheus.GaugeValue, u.Ratio(),
				resource.Kind, resource.Namespace, resource.Name, u.Field, u.Tier)
		}
	}
}
