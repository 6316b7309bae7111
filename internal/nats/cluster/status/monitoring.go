package status

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// exporterClearPercent of an exporter's capacity ends a warning, so that consumers that come and go do not flip it.
const exporterClearPercent = 90

// monitoring returns the MonitoringReady condition, or nil. A small exporter matters most, because its Pod leaves the
// Service if it runs out of memory.
func monitoring(r Report) *metav1.Condition {
	previous := meta.FindStatusCondition(r.Cluster.Status.Conditions, v1beta1.ConditionMonitoringReady)
	isWarning := previous != nil && previous.Reason == v1beta1.ReasonExporterTooSmall

	for _, podOf := range []podSource{runningPod, r.plannedPod} {
		if warning := describeSmallExporter(r, podOf, isWarning); warning != "" {
			return new(condition(v1beta1.ConditionMonitoringReady, metav1.ConditionFalse,
				v1beta1.ReasonExporterTooSmall, warning))
		}
	}
	if isWarning && len(r.Settled.Silent) > 0 {
		return previous.DeepCopy()
	}
	return r.PodMonitor
}

// describeSmallExporter returns the warning for the first server that is outgrowing its exporter, or "".
func describeSmallExporter(r Report, podOf podSource, isWarning bool) string {
	remedy := "Raise the limits in spec.exporter.resources"
	if ptr.Deref(r.Cluster.Spec.Exporter.ConsumerMetrics, false) {
		remedy += ", or turn off spec.exporter.consumerMetrics"
	}

	servers, _ := r.Servers.Get()
	for _, server := range servers {
		facts := r.Settled.Servers[server.Name]
		objects, capacity := render.ExporterLoad(podOf(server), len(facts.Streams), facts.Consumers.Replicas)
		staysNear := isWarning && 100*objects > exporterClearPercent*capacity
		if objects > capacity || staysNear {
			return fmt.Sprintf("%s is outgrowing its exporter, which is sized for the series of %d streams and consumers. "+
				"Scrapes can time out, and the Pod leaves the Service if the exporter runs out of memory. %s.",
				server.Name, capacity, remedy)
		}
	}
	return ""
}

// A podSource returns a Pod of the server, or an empty one.
type podSource func(observe.Server) corev1.PodSpec

func runningPod(server observe.Server) corev1.PodSpec {
	return ptr.Deref(server.Pod, corev1.Pod{}).Spec
}

// plannedPod returns the Pod that a pending restart gives the server, so that an edit is judged before it applies.
func (r Report) plannedPod(server observe.Server) corev1.PodSpec {
	_, restarts := r.Restarts[server.Name]
	for _, planned := range ptr.Deref(r.Rendered, render.Output{}).Servers {
		if restarts && planned.Name == server.Name {
			return planned.Declared
		}
	}
	return corev1.PodSpec{}
}
