//go:build linux && e2e

// Package monitoring_test tests the charts' ServiceMonitors, alerts and dashboards with a real Prometheus.
// The tests need HOLDFAST_FULL=1, root and a conda client.
package monitoring_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

func TestMain(m *testing.M) { framework.Main(m) }

type (
	fields  = map[string]any
	objects = []*unstructured.Unstructured
)

// A fixture runs pinned tools, with a directory for their input files.
type fixture struct {
	*testing.T
	box *toolbox.Box
	dir string
}

func newFixture(t *testing.T) fixture {
	t.Helper()
	box, err := toolbox.New(".", os.Stdout)
	f := fixture{T: t, box: box, dir: t.TempDir()}
	must.Succeed(f, err)
	return f
}

func (f fixture) helm(args ...string) []byte {
	f.Helper()
	program, err := f.box.Program(f.Context(), "helm", "helm")
	must.Succeed(f, err)
	return f.run(program, args...)
}

func (f fixture) run(program string, args ...string) []byte {
	f.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(f.Context(), program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		f.Fatalf("%s %v: %v\n%s%s", program, args, err, out, &stderr)
	}
	return out
}

// write creates a file and returns its path.
func (f fixture) write(name string, content []byte) string {
	f.Helper()
	path := filepath.Join(f.dir, name)
	must.Succeed(f, os.WriteFile(path, content, 0o600))
	return path
}

func (f fixture) writeYAML(name string, value any) string {
	f.Helper()
	content, err := yaml.Marshal(value)
	must.Succeed(f, err)
	return f.write(name, content)
}

// render returns the objects of a chart with all monitoring enabled.
func (f fixture) render(chart string, flags ...string) objects {
	f.Helper()
	rendered, err := framework.Decode(f.helm(append([]string{
		"template", chart, filepath.Join(f.box.Root, "charts", chart), "--namespace", framework.Namespace,
		"--set=metrics.serviceMonitor.enabled=true,metrics.dashboard.enabled=true",
	}, flags...)...))
	must.Succeed(f, err)
	return rendered
}

// ofKind decodes the objects of one kind, and rejects unknown fields.
func ofKind[T any](f fixture, all objects, kind string) (found []T) {
	f.Helper()
	for _, object := range all {
		if object.GetKind() == kind {
			var typed T
			must.Succeed(f, runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(object.Object, &typed, true))
			found = append(found, typed)
		}
	}
	return found
}

func (f fixture) ruleGroups(all objects) (groups []monitoringv1.RuleGroup) {
	f.Helper()
	for _, rule := range ofKind[monitoringv1.PrometheusRule](f, all, "PrometheusRule") {
		groups = append(groups, rule.Spec.Groups...)
	}
	return groups
}
