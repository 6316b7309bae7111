package recovery

import (
	"cmp"
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
)

// A dataKind describes where a kind of resource names its stream or bucket, and the connection or cluster that has it.
type dataKind struct {
	item                           task.Kind
	prefix, nameField, sourceField string
}

var dataKinds = map[string]dataKind{
	"GarageBucket":    {item: task.Bucket, nameField: "globalAlias", sourceField: "clusterRef"},
	"NatsStream":      {item: task.Stream, nameField: "name", sourceField: "connectionRef"},
	"NatsKeyValue":    {item: task.Stream, prefix: "KV_", nameField: "name", sourceField: "connectionRef"},
	"NatsObjectStore": {item: task.Stream, prefix: "OBJ_", nameField: "name", sourceField: "connectionRef"},
}

// declaredItem returns the stream or bucket that a manifest declares, and whether it declares one.
func declaredItem(manifest *unstructured.Unstructured) (task.Item, bool) {
	kind, isData := dataKinds[manifest.GetKind()]
	name, _, _ := unstructured.NestedString(manifest.Object, "spec", kind.nameField)
	source, _, _ := unstructured.NestedString(manifest.Object, "spec", kind.sourceField, "name")
	return task.Item{Kind: kind.item, Source: source, Name: kind.prefix + cmp.Or(name, manifest.GetName())}, isData
}

// reportMissingCopies names the declared streams and buckets that would otherwise start empty without notice.
func (r *Recovery) reportMissingCopies(context.Context) error {
	var copies []task.Item
	for _, f := range r.folders {
		copies = append(copies, f.found.Items...)
	}

	missing := withoutCopies(r.Manifests, copies)
	if len(missing) > 0 {
		r.Printer.Heading("Streams and buckets that can start empty")
	}
	for _, manifest := range missing {
		r.Printer.Field(view.Red, "No copy", "No data is restored for "+manifest.GetKind()+" "+nameOf(manifest)+".")
	}
	r.withoutCopy = len(missing)
	return nil
}

// withoutCopies returns the manifests of the streams and buckets that have no copy. A schedule can reach an account
// through another NatsConnection than its resources, so a copy that no manifest names exactly counts for one manifest
// with the same name.
func withoutCopies(manifests []*unstructured.Unstructured, copies []task.Item) []*unstructured.Unstructured {
	unused := slices.Clone(copies)
	take := func(manifest *unstructured.Unstructured, anySource bool) bool {
		declared, isData := declaredItem(manifest)
		if !isData {
			return true
		}
		if anySource {
			declared.Source = task.Any
		}
		i := slices.IndexFunc(unused, declared.Covers)
		if i >= 0 {
			unused = slices.Delete(unused, i, i+1)
		}
		return i >= 0
	}

	missing := slices.Clone(manifests)
	for _, anySource := range []bool{false, true} {
		missing = slices.DeleteFunc(missing, func(m *unstructured.Unstructured) bool { return take(m, anySource) })
	}
	return missing
}
