package controller

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
)

// gauges has the metrics of the schedules. They are timestamps, so that an age needs no reconcile.
type gauges struct{ verified, bytes, overdue, item *prometheus.GaugeVec }

func newGauges(registry prometheus.Registerer) gauges {
	gauge := func(name, help string, labels ...string) *prometheus.GaugeVec {
		labels = append([]string{"namespace", "name"}, labels...)
		vector := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, labels)
		registry.MustRegister(vector)
		return vector
	}

	return gauges{
		verified: gauge("holdfast_backup_last_verified_timestamp_seconds", "When the last verified backup began."),
		bytes:    gauge("holdfast_backup_last_verified_bytes", "Size of the data in the last verified backup."),
		overdue: gauge("holdfast_backup_overdue_timestamp_seconds",
			"When the second run after the last verified backup is due."),
		item: gauge("holdfast_backup_item_last_verified_timestamp_seconds",
			"When the last verified copy of a stream or bucket began, or 0 if it has none.",
			"item_kind", "source", "item", "partial"),
	}
}

// record sets a schedule's metrics. overdue is zero if no run is expected.
func (g gauges) record(name client.ObjectKey, status *v1alpha1.HoldfastBackupScheduleStatus, overdue time.Time) {
	g.item.DeletePartialMatch(prometheus.Labels{"namespace": name.Namespace, "name": name.Name})
	for _, c := range status.Copies {
		started := ptr.Deref(c.StartedAt, metav1.Unix(0, 0))
		isPartial := c.Lacks > 0 || c.LacksConsumers
		g.item.WithLabelValues(name.Namespace, name.Name, c.Kind, c.Source, c.Name, strconv.FormatBool(isPartial)).
			Set(float64(started.Unix()))
	}
	if last := status.LastVerified; last.StartedAt != nil {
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

func (g gauges) forget(name client.ObjectKey) {
	g.record(name, &v1alpha1.HoldfastBackupScheduleStatus{}, time.Time{})
}
