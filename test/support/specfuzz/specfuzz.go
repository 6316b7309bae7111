// Package specfuzz makes specs that a person, or a program, might get wrong, and hands them to an API server.
package specfuzz

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// specs is how many are tried of a kind.
const specs = 200

// Dice make the parts that specs of all kinds have. Their source is the test's, which seeds it.
type Dice struct{ *rand.Rand }

// One is one of the values.
func (d Dice) One(values ...any) any { return values[d.IntN(len(values))] }

// Maybe puts a field in, one time out of n.
func (d Dice) Maybe(into map[string]any, n int, name string, value func() any) {
	if d.IntN(n) == 0 {
		into[name] = value()
	}
}

// Quantity is an amount of something, or nearly one.
func (d Dice) Quantity() any {
	return d.One("4Gi", "256Mi", "1Gi", "100m", "2", int64(3), "0", "4Gi", "1Gi", "-1Gi", "9E", "1e30", "1e1.5", "0.5e-400", "99999999999999Ei", "x", int64(-1))
}

// Labels are labels, or annotations; own is a label that is the controller's.
func (d Dice) Labels(own string) any {
	return d.One(map[string]any{"a": "b"}, map[string]any{"a/b/c": "d"}, map[string]any{"a": "not a label!"},
		map[string]any{own: "other"}, map[string]any{strings.Repeat("l", 64): ""}, map[string]any{"": "x"})
}

// Resources are those of a container.
func (d Dice) Resources() any {
	kind := func() any {
		return map[string]any{d.One("memory", "cpu", "storage", "hugepages-2Mi", "no thing").(string): d.Quantity()}
	}
	resources := map[string]any{}
	d.Maybe(resources, 2, "limits", kind)
	d.Maybe(resources, 2, "requests", kind)
	return resources
}

// Create creates 200 objects of a kind, called f000 and so on, with what spec makes, and returns those that the API server accepted, as they
// were sent. One that is refused has to have its field named.
func Create(tb testing.TB, api client.Client, kind schema.GroupVersionKind, namespace string, spec func() any) map[string]*unstructured.Unstructured {
	tb.Helper()
	accepted := map[string]*unstructured.Unstructured{}
	for i := range specs {
		object := &unstructured.Unstructured{Object: map[string]any{"spec": spec()}}
		object.SetGroupVersionKind(kind)
		object.SetNamespace(namespace)
		object.SetName(fmt.Sprintf("f%03d", i))
		sent := object.DeepCopy()
		err := api.Create(tb.Context(), object)
		switch {
		case err == nil:
			accepted[sent.GetName()] = sent
		case !apierrors.IsInvalid(err) && !apierrors.IsBadRequest(err), !strings.Contains(err.Error(), "spec"):
			tb.Errorf("refused without a field: %v\n%s", err, Text(sent))
		}
	}
	return accepted
}

// Fair says what became of the specs, and fails where hardly any came to one of the ends: of those accepted the controller has held some, and
// of others the API server has refused an object that is made of them.
func Fair(tb testing.TB, accepted, held, refused int) {
	tb.Helper()
	good := accepted - held - refused
	tb.Logf("%d specs: %d refused at apply, %d held, of %d the API server refused an object, %d carried out", specs, specs-accepted, held, refused, good)
	if specs-accepted < 20 || held < 20 || refused < 5 || good < 20 {
		tb.Error("the dice are loaded")
	}
}

// Text is an object as JSON.
func Text(object *unstructured.Unstructured) string {
	content, err := object.MarshalJSON()
	if err != nil {
		return err.Error()
	}
	return string(content)
}
