package plan

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/internal/cli/sanitize"
	"github.com/holdfast-dev/holdfast/internal/kit/redact"
)

// changes returns the paths of the differences in spec, labels and annotations, and a description of each. Those do not
// show values that can be secret.
func changes(before, after *unstructured.Unstructured) (fields, found []string) {
	old := flatten(before.Object)
	next := flatten(after.Object)
	shownOld := flatten(sanitize.Object(before.Object))
	shownNext := flatten(sanitize.Object(after.Object))
	show := func(values, shown map[string]string, field string) string {
		if values[field] == "" {
			return "(unset)"
		}
		return cmp.Or(shown[field], redact.Placeholder)
	}

	all := maps.Clone(old)
	maps.Copy(all, next)
	for _, field := range slices.Sorted(maps.Keys(all)) {
		isDeclared := declared.MatchString(field) && !strings.HasSuffix(field, corev1.LastAppliedConfigAnnotation)
		if isDeclared && old[field] != next[field] {
			fields = append(fields, field)
			found = append(found, fmt.Sprintf("%s: %s -> %s", field, show(old, shownOld, field), show(next, shownNext, field)))
		}
	}
	return fields, found
}

// hideSecrets removes the manifest's secret values from a message of the API server, which quotes what it rejects.
func hideSecrets(message string, manifest *unstructured.Unstructured) string {
	shown := flatten(sanitize.Object(manifest.Object))
	for field, value := range flatten(manifest.Object) {
		if value != shown[field] {
			message = strings.ReplaceAll(message, strconv.Quote(value), redact.Placeholder)
		}
	}
	return redact.Text(message)
}

var declared = regexp.MustCompile(`^(spec|metadata\.(labels|annotations))\.`)

// flatten returns the JSON of each scalar or empty field by its path.
func flatten(object map[string]any) map[string]string {
	found := map[string]string{}
	var visit func(at string, value any)
	visit = func(at string, value any) {
		fields, _ := value.(map[string]any)
		for key, field := range fields {
			visit(strings.TrimPrefix(at+"."+key, "."), field)
		}

		items, _ := value.([]any)
		for i, item := range items {
			visit(fmt.Sprintf("%s[%d]", at, i), item)
		}
		if text, isText := value.(string); isText {
			found[at] = cmp.Or(text, `""`)
		} else if len(fields)+len(items) == 0 {
			encoded, _ := json.Marshal(value)
			found[at] = string(encoded)
		}
	}

	visit("", object)
	return found
}
