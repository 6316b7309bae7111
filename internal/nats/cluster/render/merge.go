package render

import (
	"encoding/json"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	kjson "sigs.k8s.io/json"

	"github.com/holdfast-dev/holdfast/api/common"
)

const pathPodSpec = "spec.podTemplate.spec"

// mergePod applies podTemplate.spec as a strategic merge patch. It rejects unknown fields and changes that would make
// the server unsafe to run.
func mergePod(base corev1.PodSpec, patch *runtime.RawExtension) (corev1.PodSpec, error) {
	raw, fields, err := patchOf(patch)
	if err != nil {
		return base, err
	}
	if len(fields) == 0 {
		return base, nil
	}

	// A custom affinity replaces the default instead of merging with it.
	if _, ok := fields["affinity"]; ok {
		base.Affinity = nil
	}

	merged, err := strategicMerge(base, raw)
	if err != nil {
		return corev1.PodSpec{}, refuse(pathPodSpec, "cannot be merged: %v", err)
	}

	// The merge puts new containers first, but kubectl logs and exec take the first one.
	slices.SortStableFunc(merged.Containers, func(a, b corev1.Container) int { return rank(a) - rank(b) })
	for i, volume := range merged.Volumes {
		if volume.Ephemeral != nil { // the merge keeps the default source too
			merged.Volumes[i].EmptyDir = nil
		}
	}

	if err := checkMerged(base, merged); err != nil {
		return corev1.PodSpec{}, err
	}
	return merged, nil
}

// rank sorts the rendered containers before user-defined ones.
func rank(container corev1.Container) int {
	switch container.Name {
	case containerNATS:
		return 0
	case containerExporter:
		return 1
	}
	return 2
}

// patchOf validates the patch and returns it as JSON and as a map. Both are nil if patch is nil.
func patchOf(patch *runtime.RawExtension) ([]byte, map[string]any, error) {
	if patch == nil {
		return nil, nil, nil
	}

	raw, err := patch.MarshalJSON()
	if err != nil {
		return nil, nil, refuse(pathPodSpec, "is not a JSON object: %v", err)
	}
	if err := common.CheckDecodingCost[corev1.PodSpec](raw); err != nil {
		return nil, nil, refuse(pathPodSpec, "cannot be read: %v", err)
	}

	var fields map[string]any
	if err := unmarshalStrict(raw, &fields); err != nil {
		return nil, nil, refuse(pathPodSpec, "is not a JSON object: %v", err)
	}

	plain, err := json.Marshal(withoutDirectives(fields))
	if err != nil {
		return nil, nil, refuse(pathPodSpec, "cannot be read: %v", err)
	}
	if err := unmarshalStrict(plain, &corev1.PodSpec{}); err != nil {
		return nil, nil, refuse(pathPodSpec, "is not a valid partial Pod spec: %v", err)
	}
	return raw, fields, nil
}

// unmarshalStrict decodes JSON and rejects duplicate or unknown fields.
func unmarshalStrict(data []byte, v any) error {
	strict, err := kjson.UnmarshalStrict(data, v)
	if err == nil && len(strict) > 0 {
		return strict[0]
	}
	return err
}

// withoutDirectives removes strategic merge directives such as $patch and $setElementOrder.
func withoutDirectives(v any) any {
	switch v := v.(type) {
	case map[string]any:
		out := make(map[string]any, len(v))
		for key, value := range v {
			if !strings.HasPrefix(key, "$") {
				out[key] = withoutDirectives(value)
			}
		}
		return out
	case []any:
		out := make([]any, 0, len(v))
		for _, value := range v {
			out = append(out, withoutDirectives(value))
		}
		return out
	}
	return v
}

func strategicMerge(base corev1.PodSpec, patch []byte) (corev1.PodSpec, error) {
	original, err := json.Marshal(base)
	if err != nil {
		return corev1.PodSpec{}, err
	}

	data, err := strategicpatch.StrategicMergePatch(original, patch, corev1.PodSpec{})
	if err != nil {
		return corev1.PodSpec{}, err
	}
	if err := common.CheckDecodingCost[corev1.PodSpec](data); err != nil {
		return corev1.PodSpec{}, err
	}

	var merged corev1.PodSpec
	err = unmarshalStrict(data, &merged)
	return merged, err
}
