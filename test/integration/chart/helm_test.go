//go:build integration

package chart

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func TestMain(m *testing.M) { env.MainWithoutPolicies(m) }

const release = "holdfast"

// A chart describes one controller of a chart under test.
type chart struct {
	// name is the chart directory, program the controller binary, and valuesKey the controller's section in the values.
	name, program, valuesKey string
	// controllers lists the values keys of a chart with several controllers. All but valuesKey are disabled.
	controllers []string
	// rules is the prefix of the controller's files in files/rules.
	rules string
	// groups are the API groups of the chart's CRDs.
	groups []string
	// rendersCRDs is set by withCRDs.
	rendersCRDs bool
	// invalidValues are chart-specific values that the schema must reject.
	invalidValues map[string]invalidValue
	// customValues override the chart-specific defaults.
	customValues map[string]any
	// newResource returns a custom resource. reasons are its expected initial condition reasons, and metric is the
	// series expected for a resource named "one".
	newResource func(namespace, name string) client.Object
	reasons     []string
	metric      string
	// everywhere and watching run additional checks on a cluster-wide and a namespace-scoped installation.
	everywhere func(*installation)
	watching   func(in *installation, one, other, elsewhere string)
}

type invalidValue struct {
	values map[string]any
	named  string
}

func charts() []chart { return []chart{natsChart(), jetStreamChart(), natsAuthChart(), garageChart()} }

func (c chart) folder() string { return filepath.Join("..", "..", "..", "charts", c.name) }

// withCRDs returns a chart that also renders its CRDs. They take far longer than all other objects together.
func (c chart) withCRDs() chart {
	c.rendersCRDs = true
	return c
}

// source returns the directory to render. To omit the CRDs, it removes their template from a copy, because the value
// crds.install also changes other objects.
func (c chart) source(tb testing.TB) string {
	tb.Helper()
	if c.rendersCRDs {
		return c.folder()
	}

	dir := tb.TempDir()
	must.Succeed(tb, os.CopyFS(dir, os.DirFS(c.folder())))
	must.Succeed(tb, os.RemoveAll(filepath.Join(dir, "templates", "crds.yaml")))
	return dir
}

// forEachChart runs test as a subtest for each chart.
func forEachChart(t *testing.T, test func(*testing.T, chart)) {
	t.Helper()
	for _, c := range charts() {
		t.Run(c.program, func(t *testing.T) { test(t, c) })
	}
}

// within returns the values {name: {key: value}}.
func within(name, key string, value any) map[string]any {
	return map[string]any{name: map[string]any{key: value}}
}

// template runs helm template. The error includes Helm's output.
func (c chart) template(tb testing.TB, namespace, name string, values map[string]any, flags ...string) ([]byte, error) {
	tb.Helper()
	helm := os.Getenv("HOLDFAST_HELM")
	if helm == "" {
		tb.Fatal("helm is empty, want a value")
	}

	content, err := yaml.Marshal(c.withImage(values))
	if err != nil {
		tb.Fatal(err)
	}
	var out, output bytes.Buffer
	cmd := exec.CommandContext(tb.Context(), helm, "template", name, c.source(tb), "--namespace", namespace,
		"--kube-version", "1.33.0", "--values", "-")
	cmd.Args = append(cmd.Args, flags...)
	cmd.Stdin = bytes.NewReader(content)
	cmd.Stdout = &out
	cmd.Stderr = &output
	cmd.Env = append(os.Environ(), "HELM_CACHE_HOME="+tb.TempDir(), "HELM_CONFIG_HOME="+tb.TempDir(),
		"HELM_DATA_HOME="+tb.TempDir())
	if err := cmd.Run(); err != nil {
		return nil, errors.Join(err, errors.New(output.String()))
	}
	return out.Bytes(), nil
}

// withImage adds the required image repository unless values sets one.
func (c chart) withImage(values map[string]any) map[string]any {
	out := map[string]any{c.valuesKey: map[string]any{"image": map[string]any{"repository": "registry.example.com/c"}}}
	for _, key := range c.controllers {
		merge(out, within(key, "enabled", key == c.valuesKey))
	}
	merge(out, values)
	return out
}

// merge merges values recursively, as Helm does.
func merge(into, values map[string]any) {
	for key, value := range values {
		below, isMap := value.(map[string]any)
		if there, is := into[key].(map[string]any); is && isMap {
			merge(there, below)
			continue
		}
		into[key] = value
	}
}

// rendered returns the chart's objects for the given values.
func (c chart) rendered(tb testing.TB, namespace string, values map[string]any) objects {
	tb.Helper()
	manifests, err := c.template(tb, namespace, release, values)
	if err != nil {
		tb.Fatal(err)
	}

	found := objects(env.Decode(tb, manifests))
	if len(found) < 8 {
		tb.Fatalf("%d objects:\n%s", len(found), manifests)
	}
	return found
}

type objects []*unstructured.Unstructured

// strict returns a strict decoder, cached because building the scheme is slow.
var strict = sync.OnceValues(func() (runtime.Decoder, error) {
	scheme := runtime.NewScheme()
	err := errors.Join(clientgoscheme.AddToScheme(scheme), apiextensionsv1.AddToScheme(scheme))
	return serializer.NewCodecFactory(scheme, serializer.EnableStrict).UniversalDeserializer(), err
})

// typed decodes an object into its Go type and refuses every field that the type does not have.
func typed(tb testing.TB, object *unstructured.Unstructured) client.Object {
	tb.Helper()
	decoder, err := strict()
	if err != nil {
		tb.Fatal(err)
	}
	content, err := object.MarshalJSON()
	if err != nil {
		tb.Fatal(err)
	}
	decoded, _, err := decoder.Decode(content, nil, nil)
	if err != nil {
		tb.Fatalf("%s %s: err = %v, want nil", object.GetKind(), object.GetName(), err)
	}
	return decoded.(client.Object)
}

// all returns the objects of type T. It ignores CRDs, which are slow to decode.
func all[T client.Object](tb testing.TB, from objects) []T {
	tb.Helper()
	var found []T
	for _, object := range from {
		if object.GetKind() == "CustomResourceDefinition" {
			continue
		}
		if of, ok := typed(tb, object).(T); ok {
			found = append(found, of)
		}
	}
	return found
}

// only returns the single object of type T, or fails the test.
func only[T client.Object](tb testing.TB, from objects) T {
	tb.Helper()
	found := all[T](tb, from)
	if len(found) != 1 {
		tb.Fatalf("%d objects %T", len(found), *new(T))
	}
	return found[0]
}

// variants returns the sets of values to test, given two namespaces to watch.
func (c chart) variants(one, other string) map[string]map[string]any {
	more := map[string]any{
		"replicas": 1, "extraArgs": []any{"--log-level=debug"}, "priorityClassName": "system-cluster-critical",
		"podLabels": map[string]any{"team": "a"}, "podAnnotations": map[string]any{"example.com/mesh": "b"},
		"nodeSelector": map[string]any{"kubernetes.io/os": "linux"},
		"tolerations":  []any{map[string]any{"operator": "Exists"}},
		"affinity":     map[string]any{"nodeAffinity": map[string]any{}}, "resources": map[string]any{},
		"image": map[string]any{
			"repository": "registry.example.com/c", "tag": "1", "digest": "sha256:" + digits, "pullPolicy": "Always",
		},
	}

	maps.Copy(more, c.customValues)
	return map[string]map[string]any{
		"defaults":       {},
		"two namespaces": {"watchNamespaces": []any{one, other}},
		"customized": {
			"crds":             map[string]any{"install": false},
			"metrics":          map[string]any{"service": false},
			"networkPolicy":    map[string]any{"metricsFrom": []any{map[string]any{"namespaceSelector": map[string]any{}}}},
			"imagePullSecrets": []any{map[string]any{"name": "pull"}},
			c.valuesKey:        more,
		},
	}
}

const digits = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

// args returns the controller's command-line arguments.
func args(tb testing.TB, from objects) []string {
	tb.Helper()
	return slices.Clone(only[*appsv1.Deployment](tb, from).Spec.Template.Spec.Containers[0].Args)
}

// environment returns the controller's literal environment variables as NAME=value.
func environment(tb testing.TB, from objects) (variables []string) {
	tb.Helper()
	for _, variable := range only[*appsv1.Deployment](tb, from).Spec.Template.Spec.Containers[0].Env {
		if variable.ValueFrom == nil {
			variables = append(variables, variable.Name+"="+variable.Value)
		}
	}
	return variables
}
