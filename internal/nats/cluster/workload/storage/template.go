package storage

import (
	"cmp"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// PreservePVCTemplates keeps the parts of an existing StatefulSet's immutable PVC template that need no new volume: a
// missing system account annotation, and a smaller size and the user's metadata, since the PVC itself is updated.
func PreservePVCTemplates(out render.Output, servers observe.Servers) {
	for _, wanted := range out.Servers {
		server := servers.Get(wanted.Name)
		live := server.StatefulSet
		if live == nil || len(live.Spec.VolumeClaimTemplates) == 0 || len(wanted.StatefulSet.Spec.VolumeClaimTemplates) == 0 {
			continue
		}

		has := apply.RequestedClaims(live)[0]
		wants := &wanted.StatefulSet.Spec.VolumeClaimTemplates[0]
		if keepsClass(server, wants.Spec.StorageClassName) {
			wants.Spec.StorageClassName = has.Spec.StorageClassName
		}

		size := has.Spec.Resources.Requests.Storage()
		requests := wants.Spec.Resources.Requests
		templateMayBeAtFault := LacksVolume(server) && server.Stuck()
		if !templateMayBeAtFault {
			if size.Cmp(*requests.Storage()) < 0 {
				requests[corev1.ResourceStorage] = *size
			}
			wants.Labels = withMutableOf(has.Labels, wants.Labels)
			wants.Annotations = withMutableOf(has.Annotations, wants.Annotations)
		}

		if _, found := has.Annotations[v1beta1.AnnotationSystemAccount]; !found {
			delete(wants.Annotations, v1beta1.AnnotationSystemAccount)
		}
	}
}

// keepsClass reports whether a request for the StorageClass needs no new volume for a server that has a PVC template.
func keepsClass(server observe.Server, class *string) bool {
	requested := apply.RequestedClaims(server.StatefulSet)[0].Spec.StorageClassName
	admitted := server.StatefulSet.Spec.VolumeClaimTemplates[0].Spec.StorageClassName
	switch {
	case ptr.Equal(class, requested) || ptr.Equal(class, admitted):
		return true
	case server.PVC == nil:
		return false
	}

	namesOwnClass := class != nil && ptr.Equal(class, server.PVC.Spec.StorageClassName)
	return namesOwnClass || IsRecordedEquivalent(server.PVC, class)
}

// IsRecordedEquivalent reports whether the PVC records that a request for the StorageClass yields its own class.
func IsRecordedEquivalent(pvc *corev1.PersistentVolumeClaim, class *string) bool {
	return pvc.Annotations[v1beta1.AnnotationEquivalentClass] == describeClass(class)
}

// describeClass describes the storageClassName of a PVC, in which nil and the empty string differ.
func describeClass(class *string) string { return cmp.Or(ptr.Deref(class, "(default)"), "(none)") }

// isMutableKey reports whether a label or annotation of the PVC template can be changed on an existing PVC.
func isMutableKey(key string) bool {
	return !render.IsOwnKey(key) &&
		!slices.Contains([]string{owner.Annotation, owner.AnnotationAdopt, corev1.BetaStorageClassAnnotation}, key)
}

// withMutableOf returns the mutable entries of live and the other entries of wanted.
func withMutableOf(live, wanted map[string]string) map[string]string {
	mutable := maps.Clone(live)
	fixed := maps.Clone(wanted)
	maps.DeleteFunc(mutable, func(key, _ string) bool { return !isMutableKey(key) })
	maps.DeleteFunc(fixed, func(key, _ string) bool { return isMutableKey(key) })
	return podspec.Overlay(mutable, fixed)
}

// PVCTemplateChanged reports whether a planned server's StatefulSet was created for another PVC template than the
// rendered one. What admission changed does not count.
func PVCTemplateChanged(out render.Output, server observe.Server) bool {
	wanted, planned := out.Server(server.Name)
	return planned && server.StatefulSet != nil &&
		!samePVCTemplates(apply.RequestedClaims(server.StatefulSet), wanted.StatefulSet.Spec.VolumeClaimTemplates)
}

// keepVolumes returns the servers whose PVC template has changed, and puts their current volumes into the rendered
// StatefulSets, so that they can still be reloaded and restarted until they are replaced.
func keepVolumes(out render.Output, servers observe.Servers) []string {
	var outdated []string
	for _, server := range servers {
		if !PVCTemplateChanged(out, server) {
			continue
		}

		outdated = append(outdated, server.Name)
		wanted, _ := out.Server(server.Name)
		spec := &wanted.StatefulSet.Spec
		live := server.StatefulSet.Spec.DeepCopy()
		spec.VolumeClaimTemplates = nil
		for _, template := range apply.RequestedClaims(server.StatefulSet) {
			template.Spec.VolumeMode = nil // omit the API server's defaults, as rendering does
			spec.VolumeClaimTemplates = append(spec.VolumeClaimTemplates,
				corev1.PersistentVolumeClaim{ObjectMeta: template.ObjectMeta, Spec: template.Spec})
		}

		isData := func(volume corev1.Volume) bool { return volume.Name == "data" }
		spec.Template.Spec.Volumes = slices.DeleteFunc(spec.Template.Spec.Volumes, isData)
		if i := slices.IndexFunc(live.Template.Spec.Volumes, isData); i >= 0 {
			spec.Template.Spec.Volumes = append(spec.Template.Spec.Volumes, live.Template.Spec.Volumes[i])
		}
	}
	return outdated
}

// samePVCTemplates compares PVC templates, allowing for API server defaults.
func samePVCTemplates(live, wanted []corev1.PersistentVolumeClaim) bool {
	return slices.EqualFunc(live, wanted, func(a, b corev1.PersistentVolumeClaim) bool {
		return a.Name == b.Name && equality.Semantic.DeepEqual(a.Labels, b.Labels) &&
			equality.Semantic.DeepEqual(a.Annotations, b.Annotations) &&
			equality.Semantic.DeepEqual(withDefaults(a.Spec), withDefaults(b.Spec))
	})
}

func withDefaults(spec corev1.PersistentVolumeClaimSpec) corev1.PersistentVolumeClaimSpec {
	spec.VolumeMode = new(ptr.Deref(spec.VolumeMode, corev1.PersistentVolumeFilesystem))
	return spec
}

// LacksVolume reports whether the server's PVC is unbound or cannot be created.
func LacksVolume(server observe.Server) bool {
	if server.ScaledToZero() { // the user may be about to fill the PVC, and a new StatefulSet would start on it
		return false
	}
	return server.PVCUnbound() || (server.PVC == nil && server.PodRefused())
}
