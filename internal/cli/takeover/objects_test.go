package takeover

import (
	"reflect"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
)

func TestSaveKeepsTheFirstObjects(t *testing.T) {
	var first, second unstructured.Unstructured
	first.SetAPIVersion("v1")
	first.SetKind("ConfigMap")
	first.SetName("first")
	first.DeepCopyInto(&second)
	second.SetName("second")

	backup := Backup{Client: fake.NewClientBuilder().Build(), Namespace: "s3", Name: "saved"}
	want := []unstructured.Unstructured{first}
	for _, objects := range [][]unstructured.Unstructured{want, {second}} {
		if err := backup.Save(t.Context(), objects); err != nil {
			t.Fatal(err)
		}
	}

	got, err := backup.Load(t.Context())
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("Load() = %v, %v, want %v", got, err, want)
	}
}
