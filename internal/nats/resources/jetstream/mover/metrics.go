package mover

import (
	"github.com/prometheus/client_golang/prometheus"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// moveMetrics are the metrics of balancers and evacuations.
type moveMetrics struct {
	skew, pending, remaining, stale *prometheus.GaugeVec
	held                            *prometheus.CounterVec
}

func newMoveMetrics(registry prometheus.Registerer) *moveMetrics {
	with := func(more ...string) []string { return append([]string{"kind", "namespace", "name"}, more...) }
	m := &moveMetrics{
		skew: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "nats_operator_balancer_leader_skew",
			Help: "Highest minus lowest number of leaders on a server.",
		}, with("pool")),
		pending: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "nats_operator_balancer_pending_moves",
			Help: "Number of moves in progress.",
		}, with("move_kind")),
		held: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "nats_operator_balancer_held_passes_total",
			Help: "Number of reconciles in which moves were blocked.",
		}, with("reason")),
		remaining: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "nats_operator_evacuation_remaining",
			Help: "Number of streams that have not left the source.",
		}, with()),
		stale: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "nats_operator_evacuation_stale_placements",
			Help: "Number of moved streams that still name the source.",
		}, with()),
	}

	registry.MustRegister(m.skew, m.pending, m.held, m.remaining, m.stale)
	return m
}

func (m *moveMetrics) forget(kind string, key client.ObjectKey) {
	object := prometheus.Labels{"kind": kind, "namespace": key.Namespace, "name": key.Name}
	m.held.DeletePartialMatch(object)
	for _, gauge := range []*prometheus.GaugeVec{m.skew, m.pending, m.remaining, m.stale} {
		gauge.DeletePartialMatch(object)
	}
}

func (p *pass) labelValues(more ...string) []string {
	return append([]string{p.kind.Name, p.key.Namespace, p.key.Name}, more...)
}

func (p *pass) setGauge(gauge *prometheus.GaugeVec, value int32, more ...string) {
	gauge.WithLabelValues(p.labelValues(more...)...).Set(float64(value))
}
