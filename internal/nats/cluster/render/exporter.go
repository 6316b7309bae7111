package render

import (
	"cmp"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// exporter is the resolved configuration of the Prometheus exporter sidecar.
type exporter struct {
	enabled   bool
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

	return exporter{
		enabled: true,
		image:   imageRef(image.Repository, image.Tag, image.Digest),
		resources: ptr.Deref(spec.Resources, corev1.ResourceRequirements{
			Requests: podspec.Resources("10m", "32Mi"),
			Limits:   podspec.Resources("100m", "128Mi"),
		}),
	}, nil
}

func exporterContainer(e exporter) corev1.Container {
	return corev1.Container{
		Name:  containerExporter,
		Image: e.image,
		Args: []string{
			"-connz", "-routez", "-subz", "-varz", "-healthz", "-jsz=all",
			fmt.Sprintf("-port=%d", portMetrics),
			fmt.Sprintf("http://localhost:%d", PortMonitor),
		},
		Ports:           []corev1.ContainerPort{containerPort(nameMetrics, portMetrics)},
		Resources:       e.resources,
		SecurityContext: podspec.Restricted(),
	}
}
