package podspec

import (
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Metadata is what the user has declared for a server's Pods and for their helpers. It must not come from a running
// Pod, whose annotations tell an injector that its work is done.
type Metadata struct {
	Labels, Annotations map[string]string
	// Defaults has the current ImageSource, which the operator's current image needs and the server may not have yet.
	Defaults Defaults
}

// Standard labels of Kubernetes.
const (
	// LabelName names the application.
	LabelName = "app.kubernetes.io/name"
	// LabelManagedBy names the controller. Every object that a controller creates has it.
	LabelManagedBy = "app.kubernetes.io/managed-by"
)

// serverOnly are the prefixes of annotations that name the server's containers or volumes, which a helper Pod lacks,
// or that can assign the server's IP or MAC address, which a second Pod would take from it.
var serverOnly = []string{
	corev1.DeprecatedAppArmorBetaContainerAnnotationKeyPrefix, "kubectl.kubernetes.io/default-",
	"backup.velero.io/", "pre.hook.backup.velero.io/", "post.hook.backup.velero.io/",
	"sidecar.istio.io/userVolume", "vault.hashicorp.com/", "instrumentation.opentelemetry.io/",
	"k8s.v1.cni.cncf.io/", "v1.multus-cni.io/", "cni.projectcalico.org/", "ovn.kubernetes.io/",
}

// AddTo copies the metadata to a helper Pod, so that the user's policies treat it like the server. The helper's own
// entries take precedence.
func (m Metadata) AddTo(helper *metav1.ObjectMeta) {
	annotations := maps.Clone(m.Annotations)
	maps.DeleteFunc(annotations, func(name, _ string) bool {
		return slices.ContainsFunc(serverOnly, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
	})
	helper.Labels = Overlay(m.Labels, helper.Labels)
	helper.Annotations = Overlay(annotations, helper.Annotations)
}
