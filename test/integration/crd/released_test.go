//go:build integration

package crd

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// testdata/released.json has the specs and the status that commit 14195a074 stored for its samples. Users have such
// resources, so never write that file again.
func TestReleasedResourcesAreReadWhole(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	e := env.StartAnotherWithoutPolicies(t) // only the operator may create some of them
	var released []*unstructured.Unstructured
	must.Succeed(t, json.Unmarshal(must.Return(os.ReadFile("testdata/released.json"))(t), &released))
	namespaces := map[string]string{}

	for _, stored := range released {
		name := stored.GetKind() + " " + client.ObjectKeyFromObject(stored).String()
		if namespaces[stored.GetNamespace()] == "" {
			namespaces[stored.GetNamespace()] = e.Namespace(t)
		}
		object := stored.DeepCopy()
		object.SetNamespace(namespaces[stored.GetNamespace()])

		must.Succeed(t, e.Client.Create(t.Context(), object, client.FieldValidation("Strict")))
		object.Object["status"] = stored.Object["status"]
		must.Succeed(t, e.Client.Status().Update(t.Context(), object))

		for _, part := range []string{"spec", "status"} {
			if diff := cmp.Diff(stored.Object[part], object.Object[part]); diff != "" {
				t.Errorf("%s: the API server has changed the %s:\n%s", name, part, diff)
			}
		}
		typed := must.Return(e.Scheme.New(stored.GroupVersionKind()))(t)
		err := runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(stored.Object, typed, true /* strict */)
		if err != nil {
			t.Errorf("%s: decoding = %v, want no error", name, err)
		}
	}
}
