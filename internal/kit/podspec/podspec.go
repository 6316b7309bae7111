// Package podspec has helpers for rendering Pod templates. It also validates fields that the API server would otherwise
// reject only at Pod creation, where the error is easy to miss.
package podspec

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	metav1validation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// Overlay returns a copy of base with the entries of over added or replaced, or nil if both are empty.
func Overlay(base, over map[string]string) map[string]string {
	if len(base)+len(over) == 0 {
		return nil
	}
	out := make(map[string]string, len(base)+len(over))
	maps.Copy(out, base)
	maps.Copy(out, over)
	return out
}

// Unprivileged returns a non-root Pod security context that can write to its PVCs. Volume ownership is changed only on
// a root mismatch, because changing millions of files on every start would take hours.
func Unprivileged(user int64) *corev1.PodSecurityContext {
	return &corev1.PodSecurityContext{
		RunAsUser:           &user,
		RunAsGroup:          &user,
		RunAsNonRoot:        new(true),
		FSGroup:             &user,
		FSGroupChangePolicy: ptr.To(corev1.FSGroupChangeOnRootMismatch),
		SeccompProfile:      &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
	}
}

// Restricted returns a container security context for the restricted Pod Security Standard.
func Restricted() *corev1.SecurityContext {
	return &corev1.SecurityContext{
		AllowPrivilegeEscalation: new(false),
		ReadOnlyRootFilesystem:   new(true),
		Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
	}
}

// PreferSeparateNodes returns a soft anti-affinity that spreads Pods with these labels across Kubernetes nodes.
func PreferSeparateNodes(labels map[string]string) *corev1.Affinity {
	return &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{
		PreferredDuringSchedulingIgnoredDuringExecution: []corev1.WeightedPodAffinityTerm{{
			Weight: 100,
			PodAffinityTerm: corev1.PodAffinityTerm{
				TopologyKey:   corev1.LabelHostname,
				LabelSelector: &metav1.LabelSelector{MatchLabels: labels},
			},
		}},
	}}
}

// PreferSeparateZones returns a soft constraint that spreads Pods with these labels over the values of a Node label.
// Nodes without that label stay eligible.
func PreferSeparateZones(labels map[string]string, nodeLabel string) corev1.TopologySpreadConstraint {
	return corev1.TopologySpreadConstraint{
		MaxSkew:           1,
		TopologyKey:       nodeLabel,
		WhenUnsatisfiable: corev1.ScheduleAnyway,
		LabelSelector:     &metav1.LabelSelector{MatchLabels: labels},
	}
}

// SelectMembers gives the labels of a cluster's members to each spread constraint and anti-affinity term of the Pod
// that has no labelSelector. Such a rule would count no Pod, and so have no effect. It changes no value in place.
func SelectMembers(pod *corev1.PodSpec, members map[string]string) {
	complete := func(selector **metav1.LabelSelector) {
		if *selector == nil {
			*selector = &metav1.LabelSelector{MatchLabels: members}
		}
	}

	pod.TopologySpreadConstraints = slices.Clone(pod.TopologySpreadConstraints)
	for i := range pod.TopologySpreadConstraints {
		complete(&pod.TopologySpreadConstraints[i].LabelSelector)
	}
	if pod.Affinity == nil || pod.Affinity.PodAntiAffinity == nil {
		return
	}

	pod.Affinity = pod.Affinity.DeepCopy()
	rules := pod.Affinity.PodAntiAffinity
	for i := range rules.RequiredDuringSchedulingIgnoredDuringExecution {
		complete(&rules.RequiredDuringSchedulingIgnoredDuringExecution[i].LabelSelector)
	}
	for i := range rules.PreferredDuringSchedulingIgnoredDuringExecution {
		complete(&rules.PreferredDuringSchedulingIgnoredDuringExecution[i].PodAffinityTerm.LabelSelector)
	}
}

// WithDefaultSpread returns the user's constraints followed by the default, unless one of them has its topology key or
// is soft too. The scheduler ignores all soft constraints on a Node that lacks the label of one, so the default would
// disable the user's wherever there are no zones.
func WithDefaultSpread(
	own []corev1.TopologySpreadConstraint, fallback corev1.TopologySpreadConstraint,
) []corev1.TopologySpreadConstraint {
	replacesDefault := func(c corev1.TopologySpreadConstraint) bool {
		return c.TopologyKey == fallback.TopologyKey || c.WhenUnsatisfiable == corev1.ScheduleAnyway
	}
	if slices.ContainsFunc(own, replacesDefault) {
		return own
	}
	return append(slices.Clip(own), fallback)
}

// CheckResources returns the field path and reason of the first invalid request or limit, or empty strings if all are
// valid. path is the field path of resources.
func CheckResources(path string, resources corev1.ResourceRequirements) (at, why string) {
	parts := []struct {
		name string
		list corev1.ResourceList
	}{
		{name: "requests", list: resources.Requests},
		{name: "limits", list: resources.Limits},
	}

	for _, part := range parts {
		for _, name := range slices.Sorted(maps.Keys(part.list)) {
			at := fmt.Sprintf("%s.%s.%s", path, part.name, name)
			if quantity := part.list[name]; quantity.Sign() < 0 {
				return at, "must not be negative"
			}
			limit, limited := resources.Limits[name]
			if request := resources.Requests[name]; limited && request.Cmp(limit) > 0 {
				return at, "the request is more than the limit"
			}
		}
	}
	return "", ""
}

// AnnotationRunning holds what a Service, NetworkPolicy or S3 route admitted before an edit that is blocked or
// suspended narrowed it. The operator restores that if the edit is reverted. No spec can set it.
const AnnotationRunning = "holdfast.dev/running-access"

// CheckMetadata returns the field path and reason of the first invalid label or annotation, or empty strings if all are
// valid.
func CheckMetadata(labelsPath, annotationsPath string, labels, annotations map[string]string) (at, why string) {
	errs := metav1validation.ValidateLabels(labels, field.NewPath(labelsPath))
	errs = append(errs, apivalidation.ValidateAnnotations(annotations, field.NewPath(annotationsPath))...)
	if _, isSet := annotations[AnnotationRunning]; isSet {
		errs = append(errs, field.Forbidden(field.NewPath(annotationsPath), AnnotationRunning+" is reserved"))
	}
	if len(errs) == 0 {
		return "", ""
	}
	// The errors come in map order, so choose one deterministically.
	first := slices.MinFunc(errs, func(a, b *field.Error) int { return strings.Compare(a.Error(), b.Error()) })
	return first.Field, first.ErrorBody()
}

// Container returns the container with the given name, or the zero value.
func Container(containers []corev1.Container, name string) corev1.Container {
	return lists.FirstOrZero(containers, func(c corev1.Container) bool { return c.Name == name })
}

// Volume returns the volume with the given name, or the zero value.
func Volume(pod corev1.PodSpec, name string) corev1.Volume {
	return lists.FirstOrZero(pod.Volumes, func(v corev1.Volume) bool { return v.Name == name })
}

// Resources returns a list of CPU and memory. It panics if a quantity is invalid.
func Resources(cpu, memory string) corev1.ResourceList {
	return corev1.ResourceList{
		corev1.ResourceCPU:    resource.MustParse(cpu),
		corev1.ResourceMemory: resource.MustParse(memory),
	}
}
