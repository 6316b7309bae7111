package controller

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
)

// gauges has the metrics of the schedules. They are timestamps, so that an age needs no reconcile.
type gauges struct{ verified, bytes, overdue *prometheus.GaugeVec }

func newGauges(registry prometheus.Registerer) gauges {
	gauge := func(name, help string) *prometheus.GaugeVec {
		vector := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, []string{"namespace", "name"})
		registry.MustRegister(vector)
		return vector
	}
	return gauges{
		verified: gauge("holdfast_backup_last_verified_timestamp_seconds", "When the last verified backup began."),
		bytes:    gauge("holdfast_backup_last_verified_bytes", "Size of the data in the last verified backup."),
		overdue: gauge("holdfast_backup_overdue_timestamp_seconds",
			"When the second run after the last verified backup is due."),
	}
}

// record sets a schedule's metrics. overdue is zero if no run is expected.
func (g gauges) record(name client.ObjectKey, last v1alpha1.Run, overdue time.Time) {
	if last.StartedAt != nil {
		g.verified.WithLabelValues(name.Namespace, name.Name).Set(float64(last.StartedAt.Unix()))
		g.bytes.WithLabelValues(name.Namespace, name.Name).Set(float64(last.Bytes))
	} else {
		g.verified.DeleteLabelValues(name.Namespace, name.Name)
		g.bytes.DeleteLabelValues(name.Namespace, name.Name)
	}
	if overdue.IsZero() {
		g.overdue.DeleteLabelValues(name.Namespace, name.Name)
	} else {
		g.overdue.WithLabelValues(name.Namespace, name.Name).Set(float64(overdue.Unix()))
	}
}

func (g gauges) forget(name client.ObjectKey) { g.record(name, v1alpha1.Run{}, time.Time{}) }
