package render

import (
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/natsconf"
)

// Render, like every step of a reconcile, reads a JetStream without a volumeClaimTemplate as ephemeral. The controller
// therefore fills in an omitted template first, from the servers' volumes or with DefaultPVC.

// defaultVolumeSize is the size of a new cluster's PVCs. It is modest, because a PVC can grow in place but not shrink.
const defaultVolumeSize = "10Gi"

// DeclaresEphemeral reports whether the spec asks for ephemeral storage by name: with spec.jetstream.ephemeral, or with
// a data volume in spec.podTemplate.
func DeclaresEphemeral(spec v1beta1.NatsClusterSpec) bool {
	if spec.JetStream == nil || spec.JetStream.VolumeClaimTemplate != nil {
		return false
	}
	return ptr.Deref(spec.JetStream.Ephemeral, HasEphemeralData(partialPod(spec.PodTemplate.Spec)))
}

// OmitsStorage reports whether JetStream is enabled, and the spec names neither PVCs nor ephemeral storage.
func OmitsStorage(spec v1beta1.NatsClusterSpec) bool {
	return spec.JetStream != nil && spec.JetStream.VolumeClaimTemplate == nil && !DeclaresEphemeral(spec)
}

// HasEphemeralData reports whether the Pod has a data volume that ends with the Pod.
func HasEphemeralData(pod corev1.PodSpec) bool {
	data := podspec.Volume(pod, volumeData)
	return data.EmptyDir != nil || data.Ephemeral != nil
}

// DisablesJetStream reports whether a server's ConfigMap is known to lack JetStream. configMap may be nil.
func DisablesJetStream(configMap *corev1.ConfigMap) bool {
	var parsed struct {
		JetStream *jetStreamConfig `json:"jetstream"`
	}
	return configMap != nil && json.Unmarshal(natsconf.JSON(configMap.Data[ConfigKey]), &parsed) == nil &&
		parsed.JetStream == nil
}

// DefaultPVC returns the spec of a new cluster's PVCs.
func DefaultPVC() corev1.PersistentVolumeClaimSpec {
	return corev1.PersistentVolumeClaimSpec{Resources: corev1.VolumeResourceRequirements{
		Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse(defaultVolumeSize)},
	}}
}

// WithPVC returns a copy of jetStream whose template has the given spec. It raises the size to whole gibibytes that
// hold limits.maxFileStore, so that a server reaches its limit before its disk is full.
func WithPVC(jetStream *v1beta1.JetStream, pvc corev1.PersistentVolumeClaimSpec) *v1beta1.JetStream {
	out := jetStream.DeepCopy()
	out.VolumeClaimTemplate = &v1beta1.VolumeClaimTemplate{Spec: *pvc.DeepCopy()}

	limit := ptr.Deref(jetStream.Limits.MaxFileStore, resource.Quantity{})
	if limit.CmpInt64(DefaultFileLimit(pvc.Resources.Requests.Storage().Value())) <= 0 {
		return out
	}

	const gibibyte = 1 << 30
	byPercentage := limit.Value() / percent(gibibyte, percentFileStore)
	byMargin := limit.Value()/gibibyte + 1 // the margin of a small volume is less than that
	size := resource.MustParse(fmt.Sprintf("%dGi", max(byPercentage, byMargin)))
	if DefaultFileLimit(size.Value()) < limit.Value() {
		size.Add(resource.MustParse("1Gi"))
	}
	out.VolumeClaimTemplate.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: size}
	return out
}

// AssumeStorage returns the cluster with its omitted PVC template filled in, for a caller that cannot read the servers.
// The status tells whether they are on emptyDirs. The size of existing PVCs may differ from that in the result.
func AssumeStorage(cluster *v1beta1.NatsCluster) *v1beta1.NatsCluster {
	if !OmitsStorage(cluster.Spec) {
		return cluster
	}
	onEmptyDirs := apimeta.IsStatusConditionTrue(cluster.Status.Conditions, v1beta1.ConditionEphemeralStorage)
	if onEmptyDirs && cluster.Spec.JetStream.Ephemeral == nil {
		return cluster
	}

	out := cluster.DeepCopy()
	out.Spec.JetStream = WithPVC(cluster.Spec.JetStream, DefaultPVC())
	return out
}
