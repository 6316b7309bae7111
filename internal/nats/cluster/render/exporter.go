package render

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// exporter is the resolved configuration of the Prometheus exporter sidecar.
type exporter struct {
	enabled   bool
	consumers bool
	image     string
	resources corev1.ResourceRequirements
}

// exporterOf applies the installation's defaults to spec. The default digest is used only with the default image,
// because it would override a custom repository or tag.
func exporterOf(spec v1beta1.Exporter, defaults ExporterDefaults) (exporter, error) {
	if !defaultTrue(spec.Enabled) {
		return exporter{}, nil
	}

	image := spec.Image
	if image == (v1beta1.ExporterImage{}) {
		image.Digest = defaults.Digest
	}

	image.Repository = cmp.Or(image.Repository, defaults.Repository)
	image.Tag = cmp.Or(image.Tag, defaults.Tag)
	if image.Repository == "" {
		return exporter{}, refuse("spec.exporter.image.repository",
			"is required: the installation has no default exporter image; set this field, or set exporter.enabled to false")
	}

	// Clients decide the number of consumers, and it grows on all servers alike. With a limit, all exporters would run
	// out of memory together, which makes their Pods unready and empties the client Service.
	consumers := ptr.Deref(spec.ConsumerMetrics, false)
	resources := corev1.ResourceRequirements{Requests: podspec.Resources("10m", "32Mi")}
	if !consumers {
		resources.Limits = podspec.Resources("500m", "256Mi")
	}

	return exporter{
		enabled:   true,
		consumers: consumers,
		image:     imageRef(image.Repository, image.Tag, image.Digest),
		resources: ptr.Deref(spec.Resources, resources),
	}, nil
}

// The exporter's arguments for JetStream series down to each stream, or to each consumer.
const (
	exportStreams   = "-jsz=streams"
	exportConsumers = "-jsz=all"
)

func exporterContainer(e exporter) corev1.Container {
	detail := exportStreams
	if e.consumers {
		detail = exportConsumers
	}

	return corev1.Container{
		Name:  containerExporter,
		Image: e.image,
		Args: []string{
			"-connz", "-routez", "-subz", "-varz", "-healthz", detail,
			fmt.Sprintf("-port=%d", portMetrics),
			fmt.Sprintf("http://localhost:%d", PortMonitor),
		},
		Ports:           []corev1.ContainerPort{containerPort(nameMetrics, portMetrics)},
		Resources:       e.resources,
		SecurityContext: podspec.Restricted(),
	}
}

// The exporter's memory and CPU needs, with a reserve. An object is a stream or a consumer that has its own series.
const (
	exporterBaseBytes = 20 << 20
	// exporterBytesPerObject allows for two scrapes at a time, as from a pair of Prometheus servers.
	exporterBytesPerObject = 80 << 10
	// exporterObjectsPerMillicore keeps those within Prometheus's default timeout of 10 seconds.
	exporterObjectsPerMillicore = 6
)

// ExporterLoad returns the number of streams and consumers that the Pod's exporter reports, and the number that its
// limits are meant for. A Pod without the exporter, or without limits for it, has the largest capacity.
func ExporterLoad(pod corev1.PodSpec, streams, consumers int) (objects, capacity int64) {
	container := podspec.Container(pod.Containers, containerExporter)
	switch {
	case slices.Contains(container.Args, exportConsumers):
		objects = int64(streams + consumers)
	case slices.Contains(container.Args, exportStreams):
		objects = int64(streams)
	}

	capacity = math.MaxInt32
	if memory := container.Resources.Limits.Memory(); !memory.IsZero() {
		capacity = min(capacity, max(memory.Value()-exporterBaseBytes, 0)/exporterBytesPerObject)
	}
	if cpu := container.Resources.Limits.Cpu(); !cpu.IsZero() {
		capacity = min(capacity, cpu.MilliValue()*exporterObjectsPerMillicore)
	}
	return objects, capacity
}
