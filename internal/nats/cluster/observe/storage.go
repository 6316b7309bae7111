package observe

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// ResolveStorage returns spec.jetstream with an omitted volumeClaimTemplate filled in. A result without a template is
// on ephemeral storage.
//
// The result follows the servers' objects, so neither a lost status nor a manifest that is applied again changes it.
func ResolveStorage(cluster *v1beta1.NatsCluster, read fact.Fact[Servers]) *v1beta1.JetStream {
	servers, known := read.Get()
	if !known {
		return render.AssumeStorage(cluster).Spec.JetStream
	}
	if pvc := impliedPVC(cluster, servers); pvc != nil {
		return render.WithPVC(cluster.Spec.JetStream, *pvc)
	}
	return cluster.Spec.JetStream
}

// impliedPVC returns the PVC spec that an omitted template stands for: that of the servers' volumes, or the default for
// a new cluster. It returns nil if the spec chooses the storage, or if the servers stay on emptyDirs.
func impliedPVC(cluster *v1beta1.NatsCluster, servers Servers) *corev1.PersistentVolumeClaimSpec {
	if !render.OmitsStorage(cluster.Spec) {
		return nil
	}

	withTemplate := lists.Filter(servers.Existing(), func(s Server) bool {
		return len(s.StatefulSet.Spec.VolumeClaimTemplates) > 0
	})
	withVolume := lists.Filter(withTemplate, func(s Server) bool { return s.PVC != nil && !s.PVCUnbound() })
	hasBeenReady := !ptr.Deref(cluster.Status.NeverReady, HasNoStatus(cluster))
	onEmptyDir := func(s Server) bool { return s.storesInPod(hasBeenReady) }

	switch {
	case len(withVolume) > 0: // also halfway through a move from emptyDirs, which then continues
		return largest(lists.Map(withVolume, templateOf))
	case cluster.Spec.JetStream.Ephemeral == nil && slices.ContainsFunc(servers, onEmptyDir):
		return nil
	case len(withTemplate) > 0 && hasBeenReady && !slices.ContainsFunc(servers, onEmptyDir):
		return largest(lists.Map(withTemplate, templateOf)) // the PVCs are being exchanged
	}

	if retained := lists.FlatMap(servers, retainedPVC); len(retained) > 0 {
		return largest(retained)
	}
	return new(render.DefaultPVC())
}

// storesInPod reports whether the server runs JetStream on a volume that ends with its Pod.
//
// Until the cluster has been ready, a Pod without a StatefulSet counts only if it was orphaned. Otherwise it belongs to
// a deleted NatsCluster with the same name, and is about to be deleted too.
func (s Server) storesInPod(hasBeenReady bool) bool {
	switch {
	case render.DisablesJetStream(s.ConfigMap):
		return false // the volume has only account JWTs
	case s.StatefulSet != nil:
		return render.HasEphemeralData(s.StatefulSet.Spec.Template.Spec)
	case s.Pod == nil || s.Pod.DeletionTimestamp != nil:
		return false
	}
	return render.HasEphemeralData(s.Pod.Spec) && (hasBeenReady || metav1.GetControllerOfNoCopy(s.Pod) == nil)
}

func templateOf(server Server) corev1.PersistentVolumeClaimSpec {
	spec := apply.RequestedClaims(server.StatefulSet)[0].Spec
	spec.VolumeMode = nil // omit the API server's default, as rendering does
	return spec
}

// retainedPVC describes the volume that a server without a StatefulSet would start on, if there is one.
func retainedPVC(server Server) []corev1.PersistentVolumeClaimSpec {
	pvc := server.OtherPVC // it can be adopted later in this reconcile
	if server.PVC != nil {
		pvc = server.PVC
	}
	if pvc == nil || pvc.DeletionTimestamp != nil || server.StatefulSet != nil || server.PVCUnbound() || server.Removed() {
		return nil
	}

	requested := apply.RequestedClaim(*pvc).Spec
	return []corev1.PersistentVolumeClaimSpec{{
		AccessModes: requested.AccessModes, Resources: requested.Resources, StorageClassName: requested.StorageClassName,
	}}
}

// largest returns the first of the specs with the largest request, because no volume can shrink in place.
func largest(specs []corev1.PersistentVolumeClaimSpec) *corev1.PersistentVolumeClaimSpec {
	return new(slices.MaxFunc(specs, func(a, b corev1.PersistentVolumeClaimSpec) int {
		return a.Resources.Requests.Storage().Cmp(*b.Resources.Requests.Storage())
	}))
}

// LacksStorageClass reports whether the Pod cannot be scheduled, and its PVC is unbound and has no StorageClass.
// Kubernetes would have given the PVC the default one, so none exists.
func (s Server) LacksStorageClass() bool {
	if s.Pod == nil || !pods.Unschedulable(s.Pod) || !s.PVCUnbound() || s.PVCTerminating() {
		return false
	}
	return s.PVC.Spec.StorageClassName == nil && s.PVC.Annotations[corev1.BetaStorageClassAnnotation] == ""
}
