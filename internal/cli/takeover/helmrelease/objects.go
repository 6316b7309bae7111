package helmrelease

import (
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/internal/cli/export"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// Objects are objects of any kind.
type Objects []unstructured.Unstructured

// Where returns the objects that match.
func (o Objects) Where(match func(*unstructured.Unstructured) bool) Objects {
	return slices.DeleteFunc(slices.Clone(o), func(object unstructured.Unstructured) bool { return !match(&object) })
}

// OfKind returns the objects of one kind.
func (o Objects) OfKind(kind string) Objects {
	return o.Where(func(object *unstructured.Unstructured) bool { return object.GetKind() == kind })
}

// Get returns the object with the kind and name, or nil.
func (o Objects) Get(kind, name string) *unstructured.Unstructured {
	return lists.Find(o, func(object unstructured.Unstructured) bool {
		return object.GetKind() == kind && object.GetName() == name
	})
}

// Names lists the kind and name of each object, such as "Service nats, Secret users".
func (o Objects) Names() string {
	names := lists.Map(o, func(object unstructured.Unstructured) string {
		return object.GetKind() + " " + object.GetName()
	})
	return strings.Join(names, ", ")
}

// Protection keeps Helm, Argo CD and Flux from deleting an object that they once applied.
var Protection = map[string]string{
	annotationPolicy:                    "keep",
	"argocd.argoproj.io/sync-options":   "Prune=false,Delete=false",
	"kustomize.toolkit.fluxcd.io/prune": "disabled",
}

// isToolKey reports whether a label or annotation ties an object to the tool that applied it.
func isToolKey(key string) bool {
	group, _, _ := strings.Cut(key, "/")
	otherKeys := []string{
		"app.kubernetes.io/managed-by", "argocd.argoproj.io/tracking-id", "argocd.argoproj.io/instance",
		corev1.LastAppliedConfigAnnotation,
	}
	return strings.HasSuffix(group, "helm.sh") || strings.HasSuffix(group, ".toolkit.fluxcd.io") ||
		slices.Contains(otherKeys, key)
}

// UserKeys returns a copy of the labels or annotations without those of Helm, Flux, Argo CD and kubectl.
func UserKeys(all map[string]string) map[string]string {
	all = maps.Clone(all)
	maps.DeleteFunc(all, func(key, _ string) bool { return isToolKey(key) })
	return all
}

// RestoreMetadata restores the labels and annotations that a takeover sets or removes. group is the operator's API
// group.
func RestoreMetadata(saved, live *unstructured.Unstructured, group string) {
	isChanged := func(key string) bool {
		return isToolKey(key) || Protection[key] != "" || key == owner.AnnotationAdopt || strings.HasPrefix(key, group+"/")
	}
	restore := func(live, saved map[string]string) map[string]string {
		maps.DeleteFunc(live, func(key, _ string) bool { return isChanged(key) })
		maps.DeleteFunc(saved, func(key, _ string) bool { return !isChanged(key) })
		if len(live)+len(saved) == 0 {
			return nil
		}
		return podspec.Overlay(live, saved)
	}

	live.SetLabels(restore(live.GetLabels(), saved.GetLabels()))
	live.SetAnnotations(restore(live.GetAnnotations(), saved.GetAnnotations()))
}

// Manifest returns the object with the given spec, in the form in which the user commits it. It changes spec.
func Manifest(object *unstructured.Unstructured, spec map[string]any) export.Manifest {
	delete(spec, "clusterIPs")
	if spec["clusterIP"] != "None" {
		delete(spec, "clusterIP")
	}

	manifest := export.Manifest{
		Metadata: map[string]any{"name": object.GetName(), "namespace": object.GetNamespace()},
		Spec:     spec,
	}
	if labels := UserKeys(object.GetLabels()); len(labels) > 0 {
		manifest.Metadata["labels"] = labels
	}
	if annotations := UserKeys(object.GetAnnotations()); len(annotations) > 0 {
		manifest.Metadata["annotations"] = annotations
	}

	manifest.SetGroupVersionKind(object.GroupVersionKind())
	return manifest
}
