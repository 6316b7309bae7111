//go:build integration

// Package crd tests the CRDs on a real API server.
//
// "make compat" reruns TestSamples, TestNamespaceGuard, TestGarage* and TestNATS* on each supported Kubernetes version,
// with the CRDs installed by Helm. Name a new test after its system to include it.
package crd

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/onsi/gomega"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backup "github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/integration/env"
)

var (
	// compatSystems is empty except under "make compat".
	compatSystems = strings.Fields(strings.ReplaceAll(os.Getenv(env.CompatVariable), ",", " "))
	installOnce   sync.Once
	installed     bool
)

// charts describes each system's chart.
var charts = map[string]struct {
	valuesKeys    []string
	minimal       objectBuilder
	checkPolicies func(*testing.T, *env.Env)
}{
	"garage": {valuesKeys: []string{"controller"}, minimal: garage, checkPolicies: expectGaragePolicies},
	"nats": {
		valuesKeys:    []string{"cluster", "jetstream", "auth"},
		minimal:       cluster,
		checkPolicies: expectNATSPolicies,
	},
	"backup": {valuesKeys: []string{"controller", "agent"}},
	"rook":   {valuesKeys: []string{"controller"}},
}

// start returns the shared API server. Under "make compat", the first call installs the charts.
func start(t *testing.T) *env.Env {
	t.Helper()
	e := env.Start(t)
	installOnce.Do(func() {
		for _, system := range compatSystems {
			installChart(t, e, system)
		}
		installed = true
	})

	if !installed {
		t.Fatal("chart installation failed in an earlier test")
	}
	return e
}

// isInstalled reports whether the object belongs to a system under test.
func isInstalled(object *unstructured.Unstructured) bool {
	return len(compatSystems) == 0 || slices.ContainsFunc(compatSystems, func(system string) bool {
		return strings.Contains(object.GetAPIVersion(), system)
	})
}

func installChart(t *testing.T, e *env.Env, system string) {
	t.Helper()
	g := gomega.NewWithT(t)

	chart := charts[system]
	ns := e.Namespace(t)
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	g.Expect(os.WriteFile(kubeconfig, e.Kubeconfig(), 0o600)).To(gomega.Succeed())
	helm := exec.CommandContext(t.Context(), os.Getenv("HOLDFAST_HELM"),
		"install", system, "../../../charts/holdfast-"+system, "--kubeconfig", kubeconfig, "--namespace", ns)
	for _, key := range chart.valuesKeys {
		helm.Args = append(helm.Args, "--set", key+".image.repository=registry.example.com/controller")
	}
	if system == "rook" { // its default namespace does not exist here
		helm.Args = append(helm.Args, "--set", "watchNamespaces={"+ns+"}")
	}
	helm.Env = append(os.Environ(), "KUBECACHEDIR="+t.TempDir())

	if out, err := helm.CombinedOutput(); err != nil {
		t.Fatalf("helm install %s: %v\n%s", system, err, out)
	}
	if system == "backup" {
		g.Eventually(func() error {
			return e.Client.List(t.Context(), &backup.HoldfastRestoreList{})
		}, wait).Should(gomega.Succeed(), "the last CRD is served")
	}

	if chart.minimal == nil {
		return // the chart has no policies to check here
	}
	g.Eventually(func() error {
		return e.Client.Create(t.Context(), chart.minimal(ns, "x", nil), client.DryRunAll)
	}, wait).Should(gomega.Succeed(), "the CRD is served")

	// Admission policies are served from Kubernetes 1.30.
	if err := e.Client.List(t.Context(), &admissionv1.ValidatingAdmissionPolicyList{}); !apimeta.IsNoMatchError(err) {
		g.Expect(err).NotTo(gomega.HaveOccurred())
		chart.checkPolicies(t, e)
	}
}

// expectDenied waits until an admission policy, which takes effect asynchronously, denies the request.
func expectDenied(t *testing.T, message string, request func() error) {
	t.Helper()
	gomega.NewWithT(t).Eventually(request, wait, "100ms").Should(gomega.MatchError(gomega.ContainSubstring(message)))
}

func expectGaragePolicies(t *testing.T, e *env.Env) {
	t.Helper()
	g := gomega.NewWithT(t)
	ns := e.Namespace(t)
	member := node(ns, "x", nil)
	withStatus(t, e, member, fields{"everInLayout": true})
	expectDenied(t, "Drain it", func() error { return e.Client.Delete(t.Context(), member, client.DryRunAll) })

	object := garage(ns, "x", nil)
	g.Expect(e.Client.Create(t.Context(), object)).To(gomega.Succeed())
	changed(object, fields{"storage.replicas": int64(2), "zone": "b"})
	update := func() error { return e.Client.Update(t.Context(), object.DeepCopy(), client.DryRunAll) }
	expectDenied(t, "spec.zone cannot change together with a scale-down", update)

	// The remaining tests check the CRD's own rules, which allow some updates that this policy denies.
	binding := &admissionv1.ValidatingAdmissionPolicyBinding{}
	binding.Name = "garagecluster-update.garage.rajsingh.info"
	g.Expect(e.Client.Delete(t.Context(), binding)).To(gomega.Succeed())
	g.Eventually(update, wait, "100ms").Should(gomega.Succeed())
}

func expectNATSPolicies(t *testing.T, e *env.Env) {
	t.Helper()
	object := cluster(e.Namespace(t), "x", nil)
	object.SetFinalizers([]string{natscluster.FinalizerJetStreamData})
	gomega.NewWithT(t).Expect(e.Client.Create(t.Context(), object)).To(gomega.Succeed())
	expectDenied(t, "may have streams", func() error {
		foreground := client.PropagationPolicy(metav1.DeletePropagationForeground)
		return e.Client.Delete(t.Context(), object, foreground, client.DryRunAll)
	})
}

// containsMessage reports whether err contains want. For a failed CEL rule, older API servers print the field's schema
// type where newer ones print its value, so that form of want also matches.
func containsMessage(err error, want string) bool {
	forms := []string{want}
	if path, rest, found := strings.Cut(want, ": Invalid value: "); found {
		forms = append(forms, path+`: Invalid value: "object": `+rest)
		// An int-or-string field has no schema type.
		if _, message, hasValue := strings.Cut(rest, ": "); hasValue {
			forms = append(forms, path+`: Invalid value: "": `+message)
		}
	}
	return slices.ContainsFunc(forms, func(form string) bool { return strings.Contains(err.Error(), form) })
}
