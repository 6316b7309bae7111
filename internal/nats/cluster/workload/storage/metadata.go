package storage

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/pvcs"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// templateKeys is the value of v1beta1.AnnotationTemplateKeys.
type templateKeys struct {
	Labels      []string `json:"labels,omitempty"`
	Annotations []string `json:"annotations,omitempty"`
}

func mutableKeys(of map[string]string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(of)), func(key string) bool { return !isMutableKey(key) })
}

// syncMetadata applies the labels and annotations in the spec to the existing PVCs, which it updates in snap.
func syncMetadata(ctx context.Context, env step.Env, snap observe.Snapshot) error {
	js := snap.Cluster.Spec.JetStream
	timeLeft := step.Budget(ctx)
	if js == nil || js.VolumeClaimTemplate == nil {
		return nil
	}

	for _, server := range snap.Known().Existing() {
		if server.PVC == nil || server.Ephemeral() || !timeLeft() {
			continue
		}

		pvc := server.PVC
		labels, annotations := nextMetadata(pvc.ObjectMeta, apply.RequestedClaims(server.StatefulSet)[0].ObjectMeta,
			js.VolumeClaimTemplate.Metadata)
		next := metav1.ObjectMeta{Labels: labels, Annotations: annotations}
		if !pvcs.NeedsMetadata(pvc, next) {
			continue
		}

		if err := pvcs.SetMetadata(ctx, env.Client, pvc, next); err != nil {
			return fmt.Errorf("updating the labels and annotations of PVC %s: %w", pvc.Name, err)
		}
		env.Events.Action(snap.Cluster, pvc, "ObjectApplied", "Apply", "Applied the labels and annotations of PVC "+pvc.Name)
	}
	return nil
}

// nextMetadata returns the metadata of a PVC that was created from template. It removes the keys that the spec no
// longer has, and keeps those that it never had.
func nextMetadata(
	pvc, template metav1.ObjectMeta, wanted v1beta1.EmbeddedObjectMetadata,
) (labels, annotations map[string]string) {
	var had templateKeys
	if err := json.Unmarshal([]byte(pvc.Annotations[v1beta1.AnnotationTemplateKeys]), &had); err != nil {
		// Without a record, the PVC still has the keys of its template. The standard labels are not from the spec.
		had = templateKeys{Labels: mutableKeys(template.Labels), Annotations: mutableKeys(template.Annotations)}
		standard := render.PVCLabels(nil)
		had.Labels = slices.DeleteFunc(had.Labels, func(key string) bool {
			value, isStandard := standard[key]
			return isStandard && value == template.Labels[key]
		})
	}

	update := func(present, wanted map[string]string, had []string) map[string]string {
		next := maps.Collect(maps.All(present))
		maps.DeleteFunc(next, func(key, _ string) bool { return slices.Contains(had, key) && isMutableKey(key) })
		for _, key := range mutableKeys(wanted) {
			next[key] = wanted[key]
		}
		return next
	}

	labels = update(pvc.Labels, wanted.Labels, had.Labels)
	annotations = update(pvc.Annotations, wanted.Annotations, had.Annotations)

	has := templateKeys{Labels: mutableKeys(wanted.Labels), Annotations: mutableKeys(wanted.Annotations)}
	if !slices.Equal(has.Labels, had.Labels) || !slices.Equal(has.Annotations, had.Annotations) {
		text, _ := json.Marshal(has) // it has only strings
		annotations[v1beta1.AnnotationTemplateKeys] = string(text)
	}
	return labels, annotations
}
