package env

import (
	"cmp"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/support/must"
)

// Test is a test or benchmark with its assertions.
type Test struct {
	testing.TB
	*gomega.WithT
}

// NewTest returns a Test whose Eventually times out after wait.
func NewTest(tb testing.TB, wait time.Duration) Test {
	tb.Helper()
	return Test{TB: tb, WithT: NewGomega(tb, wait)}
}

// Must ends the test if err is not nil.
func (t Test) Must(err error) {
	t.Helper()
	must.Succeed(t.TB, err)
}

// Fixture is a test that works in one namespace. Each package embeds it in a fixture of its own.
type Fixture struct {
	Test
	Env *Env
	// Client is uncached and authenticates as cluster administrator.
	Client    client.WithWatch
	Namespace string
}

// NewFixture returns a Fixture in a new namespace. Eventually times out after wait.
func NewFixture(tb testing.TB, wait time.Duration) Fixture {
	tb.Helper()
	return NewFixtureIn(tb, wait, Start(tb).Namespace(tb))
}

// NewFixtureIn is like NewFixture for a namespace that exists.
func NewFixtureIn(tb testing.TB, wait time.Duration, namespace string) Fixture {
	tb.Helper()
	e := Start(tb)
	return Fixture{Test: NewTest(tb, wait), Env: e, Client: e.Client, Namespace: namespace}
}

// In returns a copy of the fixture that works in another namespace.
func (f *Fixture) In(namespace string) *Fixture {
	other := *f
	other.Namespace = namespace
	return &other
}

// Key returns the key of an object in the namespace.
func (f *Fixture) Key(name string) client.ObjectKey {
	return client.ObjectKey{Namespace: f.Namespace, Name: name}
}

// otherVersions has the API versions of the kinds that tests name, apart from Holdfast's own.
var otherVersions = map[string]string{
	"Secret": "v1", "Event": "v1", "Pod": "v1", "Service": "v1", "ConfigMap": "v1", "StatefulSet": "apps/v1",
	"PersistentVolumeClaim": "v1", "Ingress": "networking.k8s.io/v1", "NetworkPolicy": "networking.k8s.io/v1",
	"ServiceMonitor": "monitoring.coreos.com/v1", "HTTPRoute": "gateway.networking.k8s.io/v1",
}

// Object returns an object in the namespace that has only a kind and a name.
func (f *Fixture) Object(kind, name string) *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": cmp.Or(f.Env.APIVersions[kind], otherVersions[kind]), "kind": kind,
		"metadata": map[string]any{"namespace": f.Namespace, "name": name},
	}}
}

// Build returns an object whose spec has the given fields, which are YAML in flow style.
func (f *Fixture) Build(kind, name string, fields ...string) *unstructured.Unstructured {
	f.Helper()
	object := f.Object(kind, name)
	maps.Copy(object.Object, Decode(f.TB, []byte("spec: {"+strings.Join(fields, ", ")+"}"))[0].Object)
	return object
}

// Create creates the object that Build returns. An unknown field fails the test.
func (f *Fixture) Create(kind, name string, fields ...string) {
	f.Helper()
	strict := client.FieldValidation(metav1.FieldValidationStrict)
	f.Must(f.Client.Create(f.Context(), f.Build(kind, name, fields...), strict))
}

// Add creates objects in the namespace.
func (f *Fixture) Add(objects ...client.Object) {
	f.Helper()
	for _, object := range objects {
		object.SetNamespace(f.Namespace)
		f.Must(f.Client.Create(f.Context(), object))
	}
}

// CreateSecret creates a Secret in the namespace.
func (f *Fixture) CreateSecret(name string, data map[string]string) {
	f.Helper()
	f.Add(&corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: name}, StringData: data})
}

// Get reads an object that must exist.
func (f *Fixture) Get(name string, into client.Object) {
	f.Helper()
	f.Must(f.Client.Get(f.Context(), f.Key(name), into))
}

// Getter is a Fixture, or a type that embeds one.
type Getter interface {
	Helper()
	Get(name string, into client.Object)
}

// Get is like Fixture.Get, and returns the object.
func Get[T client.Object](f Getter, name string, into T) T {
	f.Helper()
	f.Get(name, into)
	return into
}

// Patch applies a JSON merge patch.
func (f *Fixture) Patch(object client.Object, patch string) {
	f.Helper()
	f.Must(f.Client.Patch(f.Context(), object, client.RawPatch(types.MergePatchType, []byte(patch))))
}

// Delete requests the deletion of an object.
func (f *Fixture) Delete(kind, name string) {
	f.Helper()
	f.Must(f.Client.Delete(f.Context(), f.Object(kind, name)))
}

// Exists reports whether an object exists.
func (f *Fixture) Exists(kind, name string) bool {
	f.Helper()
	err := f.Client.Get(f.Context(), f.Key(name), f.Object(kind, name))
	f.Must(client.IgnoreNotFound(err))
	return err == nil
}

// AwaitGone waits until an object does not exist.
func (f *Fixture) AwaitGone(kind, name string) {
	f.Helper()
	f.Eventually(f.Exists).WithArguments(kind, name).Should(gomega.BeFalse(), "%s %s still exists", kind, name)
}

// Condition returns a condition of the current generation, or the zero value. The object may be missing, as it is
// for a moment when its deletion is cancelled.
func (f *Fixture) Condition(kind, name, conditionType string) metav1.Condition {
	f.Helper()
	var parsed struct {
		Status struct {
			Conditions []metav1.Condition `json:"conditions"`
		} `json:"status"`
	}
	object := f.Object(kind, name)
	f.Must(client.IgnoreNotFound(f.Client.Get(f.Context(), f.Key(name), object)))
	f.Must(runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &parsed))
	found := meta.FindStatusCondition(parsed.Status.Conditions, conditionType)
	if found == nil || found.ObservedGeneration != object.GetGeneration() {
		return metav1.Condition{}
	}
	return *found
}

// Await waits until a condition of the current generation has a reason, and returns its message.
func (f *Fixture) Await(kind, name, conditionType, reason string) string {
	f.Helper()
	var found metav1.Condition
	f.Eventually(func() string {
		found = f.Condition(kind, name, conditionType)
		return found.Reason + ": " + found.Message
	}).Should(gomega.HavePrefix(reason+": "), "%s of %s %s", conditionType, kind, name)
	return found.Message
}

// ScaleStatefulSet does what kubectl scale does.
func (f *Fixture) ScaleStatefulSet(name string, replicas int) {
	f.Helper()
	set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: f.Namespace, Name: name}}
	patch := client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"spec":{"replicas":%d}}`, replicas))
	f.Must(f.Client.SubResource("scale").Patch(f.Context(), set, patch, client.WithSubResourceBody(&autoscalingv1.Scale{}),
		client.FieldOwner("kubectl")))
}
