package status

import (
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// exporterClearPercent of an exporter's capacity ends a warning, so that consumers that come and go do not flip it.
const exporterClearPercent = 90

// monitoring returns the MonitoringReady condition, or nil. A small exporter matters most, because its Pod leaves the
// Service if it runs out of memory.
func monitoring(r Report) *metav1.Condition {
	previous := meta.FindStatusCondition(r.Cluster.Status.Conditions, v1beta1.ConditionMonitoringReady)
	isWarning := previous != nil && previous.Reason == v1beta1.ReasonExporterTooSmall

	remedy := "Raise the limits in spec.exporter.resources"
	if ptr.Deref(r.Cluster.Spec.Exporter.ConsumerMetrics, false) {
		remedy += ", or turn off spec.exporter.consumerMetrics"
	}

	servers, _ := r.Servers.Get()
	for _, server := range servers {
		if server.Pod == nil {
			continue
		}

		facts := r.Settled.Servers[server.Name]
		objects, capacity := render.ExporterLoad(server.Pod.Spec, len(facts.Streams), facts.Consumers.Replicas)
		staysNear := isWarning && 100*objects > exporterClearPercent*capacity
		if objects > capacity || staysNear {
			message := fmt.Sprintf("%s is outgrowing its exporter, which is sized for the series of %d streams and consumers. "+
				"Scrapes can time out, and the Pod leaves the Service if the exporter runs out of memory. %s.",
				server.Name, capacity, remedy)
			return new(condition(v1beta1.ConditionMonitoringReady, metav1.ConditionFalse,
				v1beta1.ReasonExporterTooSmall, message))
		}
	}
	return r.PodMonitor
}
