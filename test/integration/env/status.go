package env

import (
	"fmt"
	"slices"
	"strings"

	"github.com/google/go-cmp/cmp"
	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// AwaitStatus waits until an object's status has the given fields, which are YAML in flow style. A map may have further
// keys, and "*" matches any value. A list must have the given length, except that conditions are selected by type.
func (f *Fixture) AwaitStatus(kind, name string, fields ...string) {
	f.Helper()
	want := Decode(f.TB, []byte("status: {"+strings.Join(fields, ", ")+"}"))[0].Object["status"]
	var status any
	f.Eventually(func() (string, error) {
		object := f.Object(kind, name)
		err := f.Client.Get(f.Context(), f.Key(name), object)
		status = object.Object["status"]
		return cmp.Diff(want, project(status, want)), err
	}).Should(gomega.BeEmpty(), func() string {
		return fmt.Sprintf("%s %s has the status %v\n(-want +got):\n%s",
			kind, name, status, cmp.Diff(want, project(status, want)))
	})
}

// project returns the parts of got that want mentions.
func project(got, want any) any {
	switch want := want.(type) {
	case string:
		if want == "*" && got != nil {
			return want
		}
	case float64: // YAML has only these numbers
		if number, isInteger := got.(int64); isInteger {
			return float64(number)
		}
	case map[string]any:
		all, _ := got.(map[string]any)
		selected := map[string]any{}
		for key, value := range want {
			selected[key] = project(all[key], value)
		}
		return selected
	case []any:
		all, _ := got.([]any)
		return projectList(all, want)
	}
	return got
}

func projectList(got, want []any) []any {
	isCondition := len(want) > 0 && fieldOf(want[0], "status") != nil
	if !isCondition && len(got) != len(want) {
		return got
	}

	selected := make([]any, len(want))
	for i, item := range want {
		at := i
		if isCondition {
			at = slices.IndexFunc(got, func(c any) bool { return fieldOf(c, "type") == fieldOf(item, "type") })
		}
		if at >= 0 {
			selected[i] = project(got[at], item)
		}
	}
	return selected
}

func fieldOf(item any, key string) any {
	fields, _ := item.(map[string]any)
	return fields[key]
}

// Conditions returns the field of AwaitStatus for conditions that are written as "Type=Status/Reason".
func Conditions(conditions ...string) string {
	expand := strings.NewReplacer("=", ", status: '", "/", "', reason: ")
	return "conditions: [{type: " + expand.Replace(strings.Join(conditions, "}, {type: ")) + "}]"
}

// ExpectManagedBy fails unless a controller is named on every object of the kinds, apart from the test's own.
func (f *Fixture) ExpectManagedBy(own []string, kinds ...string) {
	f.Helper()
	for _, kind := range kinds {
		list := &unstructured.UnstructuredList{}
		list.SetGroupVersionKind(f.Object(kind, "").GroupVersionKind())
		f.Must(f.Client.List(f.Context(), list, client.InNamespace(f.Namespace)))
		f.Expect(list.Items).NotTo(gomega.BeEmpty(), kind)
		for _, object := range list.Items {
			if !slices.Contains(own, object.GetName()) {
				f.Expect(object.GetLabels()).
					To(gomega.HaveKeyWithValue("app.kubernetes.io/managed-by", gomega.Not(gomega.BeEmpty())),
						"%s %s", kind, object.GetName())
			}
		}
	}
}
