package workload

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/statefulset"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/pvcs"
)

// IneffectiveSettings returns warnings about the settings of the cluster and its GarageNodes that have no effect.
func IneffectiveSettings(snap observe.Snapshot) []string {
	hasStatefulNodes := slices.ContainsFunc(snap.Nodes, func(node observe.Node) bool {
		return render.IsStatefulStorage(node.GarageNode)
	})
	warnings := render.IneffectiveSettings(snap.Cluster, hasStatefulNodes)
	for _, node := range snap.Nodes {
		for _, warning := range render.IneffectiveNodeSettings(node.GarageNode) {
			warnings = append(warnings, "GarageNode "+node.Name()+": "+warning)
		}
	}
	return warnings
}

// A volume is an existing PVC and its desired template.
type volume struct {
	node     observe.Node
	pvc      *corev1.PersistentVolumeClaim
	template corev1.PersistentVolumeClaim
}

func existingVolumes(snap observe.Snapshot) (volumes []volume) {
	for _, node := range snap.Nodes {
		for _, template := range snap.Rendered[node.Name()].ManagedClaims() {
			if pvc := node.PVC(template.Name); pvc != nil && pvc.DeletionTimestamp == nil {
				volumes = append(volumes, volume{node: node, pvc: pvc, template: template})
			}
		}
	}
	return volumes
}

// immutableWarnings reports the PVCs that keep a setting other than the one in the spec, because it is immutable or
// admission has overridden it.
func immutableWarnings(snap observe.Snapshot) (warnings []string) {
	stale := map[string][]string{}
	var overridden, relabelled []string
	for _, v := range existingVolumes(snap) {
		want := v.template.Spec
		has := v.pvc.Spec
		differences := map[string]bool{
			"StorageClass": want.StorageClassName != nil && *want.StorageClassName != ptr.Deref(has.StorageClassName, ""),
			"access mode":  !slices.Equal(want.AccessModes, has.AccessModes),
			"selector":     want.Selector != nil && !equality.Semantic.DeepEqual(want.Selector, has.Selector),
			"data source":  want.DataSourceRef != nil && want.DataSourceRef.Name != dataSourceName(has),
		}

		requestedClass := apply.RequestedClaim(*v.pvc).Spec.StorageClassName
		if differences["StorageClass"] && ptr.Equal(want.StorageClassName, requestedClass) {
			overridden = append(overridden, v.pvc.Name)
			delete(differences, "StorageClass")
		}

		if pvcs.HasOverriddenMetadata(v.pvc, v.template.ObjectMeta) {
			relabelled = append(relabelled, v.pvc.Name)
		}

		for setting, differs := range differences {
			if differs {
				stale[setting] = append(stale[setting], v.pvc.Name)
			}
		}
	}

	for _, setting := range slices.Sorted(maps.Keys(stale)) {
		warnings = append(warnings,
			"The new "+setting+" applies only to new nodes, not to PVC "+msgfmt.Names(stale[setting])+
				`. Replace those nodes, or follow the guide "Move a volume to another StorageClass"`)
	}
	if len(overridden) > 0 {
		warnings = append(warnings, "Admission has overridden the StorageClass of PVC "+msgfmt.Names(overridden))
	}
	if len(relabelled) > 0 {
		warnings = append(warnings, "Admission has overridden a label or annotation of PVC "+msgfmt.Names(relabelled)+
			". To send it again, remove their annotation "+pvcs.AnnotationSent)
	}
	return warnings
}

func dataSourceName(spec corev1.PersistentVolumeClaimSpec) string {
	return ptr.Deref(spec.DataSourceRef, corev1.TypedObjectReference{}).Name
}

// declaredKeys is the value of AnnotationDeclaredMetadata.
type declaredKeys struct {
	Labels      []string `json:"labels,omitempty"`
	Annotations []string `json:"annotations,omitempty"`
}

func (k declaredKeys) isEmpty() bool { return len(k.Labels) == 0 && len(k.Annotations) == 0 }

// keysOf returns the keys of a claim template that come from the spec.
func keysOf(template metav1.ObjectMeta) declaredKeys {
	standard := render.PVCLabels()
	keys := func(values map[string]string) []string {
		return slices.DeleteFunc(slices.Sorted(maps.Keys(values)), func(key string) bool {
			value, isStandard := standard[key]
			return isReservedKey(key) || (isStandard && value == values[key])
		})
	}
	return declaredKeys{Labels: keys(template.Labels), Annotations: keys(template.Annotations)}
}

func isReservedKey(key string) bool { return strings.HasPrefix(key, v1beta2.GroupVersion.Group+"/") }

// previousKeys returns the keys that came from the spec. Without a record, those are the keys of the claim template
// from which the StatefulSet created the PVC.
func (v volume) previousKeys() (keys declaredKeys) {
	if err := json.Unmarshal([]byte(v.pvc.Annotations[v1beta2.AnnotationDeclaredMetadata]), &keys); err == nil {
		return keys
	}
	if live, exists := v.node.Workload.(statefulset.Workload); exists {
		for _, template := range apply.RequestedClaims(live.Set) {
			if render.PVCName(template.Name, v.node.Name()) == v.pvc.Name {
				return keysOf(template.ObjectMeta)
			}
		}
	}
	return declaredKeys{}
}

// desiredMetadata returns the PVC's metadata with the declared labels and annotations, and without those that the spec
// no longer has. It keeps all others, and reports whether the PVC needs a write.
func (v volume) desiredMetadata() (next metav1.ObjectMeta, changed bool) {
	previous := v.previousKeys()
	declared := keysOf(v.template.ObjectMeta)
	if v.node.IsSuspended() || (previous.isEmpty() && declared.isEmpty()) {
		return next, false
	}

	merge := func(live, wanted map[string]string, previous, declared []string) map[string]string {
		out := map[string]string{}
		maps.Copy(out, live)
		maps.DeleteFunc(out, func(key, _ string) bool { return slices.Contains(previous, key) && !isReservedKey(key) })
		for _, key := range declared {
			out[key] = wanted[key]
		}
		return out
	}

	next.Labels = merge(v.pvc.Labels, v.template.Labels, previous.Labels, declared.Labels)
	next.Annotations = merge(v.pvc.Annotations, v.template.Annotations, previous.Annotations, declared.Annotations)
	record, _ := json.Marshal(declared) // cannot fail for strings
	next.Annotations[v1beta2.AnnotationDeclaredMetadata] = string(record)
	return next, pvcs.NeedsMetadata(v.pvc, next)
}

// syncPVCMetadata applies the declared labels and annotations to existing PVCs, which a StatefulSet does not do. A
// rejected change is only a warning.
func syncPVCMetadata(ctx context.Context, env step.Env, snap observe.Snapshot) ([]string, error) {
	var warnings []string
	for _, v := range existingVolumes(snap) {
		next, changed := v.desiredMetadata()
		if !changed {
			continue
		}

		err := pvcs.SetMetadata(ctx, env.Client, v.pvc, next)
		switch {
		case apply.IsRefusal(err):
			warnings = append(warnings, "Cannot update the labels and annotations of PVC "+v.pvc.Name+": "+err.Error())
		case err != nil:
			return nil, fmt.Errorf("updating the labels and annotations of PVC %s: %w", v.pvc.Name, err)
		default:
			env.Events.Action(v.node.GarageNode, v.pvc, "PVCMetadataUpdated", "Update",
				"Applied the declared labels and annotations to PVC "+v.pvc.Name)
		}
	}
	return warnings, nil
}

// PreviewPVCMetadata returns the PVCs whose labels, annotations or VolumeAttributesClass would change.
func PreviewPVCMetadata(snap observe.Snapshot) (steps preview.Steps) {
	for _, v := range existingVolumes(snap) {
		if _, changed := v.desiredMetadata(); changed {
			steps.Add(preview.Update, "labels and annotations change without a restart", v.pvc.Name)
		}
		if class, _ := v.pendingClass(); class != "" {
			steps.Add(preview.Update, "the VolumeAttributesClass changes without a restart", v.pvc.Name)
		}
	}
	return steps
}
