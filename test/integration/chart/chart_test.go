//go:build integration

package chart

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// TestValuesAreChecked checks that Helm rejects invalid values and names the offending key.
func TestValuesAreChecked(t *testing.T) { forEachChart(t, expectValuesChecked) }

func expectValuesChecked(t *testing.T, c chart) {
	t.Helper()
	cases := map[string]invalidValue{
		"unknown top-level key":  {values: map[string]any{"watchNamespace": []any{}}, named: "watchNamespace"},
		"unknown controller key": {values: within(c.valuesKey, "replica", 1), named: "replica"},
		"unknown image key": {
			values: within(c.valuesKey, "image", map[string]any{"repository": "x", "tags": "1"}),
			named:  "tags",
		},
		"unknown metrics key":       {values: within("metrics", "services", true), named: "services"},
		"unknown crds key":          {values: within("crds", "enabled", true), named: "enabled"},
		"unknown networkPolicy key": {values: within("networkPolicy", "enable", true), named: "enable"},
		"unknown pull Secret key": {
			values: map[string]any{"imagePullSecrets": []any{map[string]any{"names": "x"}}},
			named:  "names",
		},
		"zero workers": {
			values: within(c.valuesKey, "maxConcurrentReconciles", 0),
			named:  "maxConcurrentReconciles",
		},
		"zero resync period":         {values: within(c.valuesKey, "resyncPeriod", "0s"), named: "resyncPeriod"},
		"unknown log level":          {values: within(c.valuesKey, "logLevel", "loud"), named: "logLevel"},
		"null section":               {values: map[string]any{"metrics": nil}, named: "metrics"},
		"zero replicas":              {values: within(c.valuesKey, "replicas", 0), named: "replicas"},
		"replicas as text":           {values: within(c.valuesKey, "replicas", "2"), named: "replicas"},
		"a wildcard for a namespace": {values: map[string]any{"watchNamespaces": []any{"*"}}, named: "watchNamespaces"},
		"duplicate namespace": {
			values: map[string]any{"watchNamespaces": []any{"a", "a"}},
			named:  "watchNamespaces",
		},
		"malformed digest": {
			values: within(c.valuesKey, "image", map[string]any{"digest": "latest"}),
			named:  "digest",
		},
		"leader election in extraArgs": {
			values: within(c.valuesKey, "extraArgs", []any{"--leader-elect=false"}),
			named:  "extraArgs",
		},
		"leader election, one hyphen": {
			values: within(c.valuesKey, "extraArgs", []any{"-leader-elect=false"}),
			named:  "extraArgs",
		},
	}

	maps.Copy(cases, c.invalidValues)
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			_, err := c.template(t, "default", release, tc.values)
			if err == nil {
				t.Fatal("err = nil, want an error")
			}
			if !strings.Contains(err.Error(), tc.named) {
				t.Errorf("err = %q, want it to contain %q", err, tc.named)
			}
			if !strings.Contains(err.Error(), "values.schema.json") &&
				!strings.Contains(err.Error(), "values don't meet the specifications of the schema") {
				t.Errorf(`err = %q, want it to contain "values.schema.json" or %q`,
					err, "values don't meet the specifications of the schema")
			}
		})
	}

	if _, err := c.template(t, "default", release, within(c.valuesKey, "image",
		map[string]any{"repository": ""})); err == nil || !strings.Contains(err.Error(), "none is published") {
		t.Errorf("no image: %v", err)
	}
}

// TestAPIServerAcceptsRenderedChart dry-runs the rendered objects and their Pods in a namespace that enforces the
// restricted Pod Security Standard.
func TestAPIServerAcceptsRenderedChart(t *testing.T) { forEachChart(t, expectAccepted) }

// applyDryRun also works if another test has installed cluster-scoped objects with the same names.
func applyDryRun(t *testing.T, e *env.Env, found objects) {
	t.Helper()
	for _, object := range found {
		if err := e.Client.Apply(t.Context(), client.ApplyConfigurationFromUnstructured(object.DeepCopy()),
			client.DryRunAll, client.ForceOwnership, client.FieldOwner("helm")); err != nil {
			t.Errorf("%s %s: e.Client.Apply() error = %v, want nil", object.GetKind(), object.GetName(), err)
		}
	}
}

func expectAccepted(t *testing.T, c chart) {
	t.Helper()
	e := env.Start(t)
	namespace := e.Namespace(t)
	other := e.Namespace(t)

	for name, values := range c.variants(namespace, other) {
		t.Run(name, func(t *testing.T) {
			variant := c
			if name != "two namespaces" { // which has the CRDs of the defaults
				variant = c.withCRDs()
			}
			found := variant.rendered(t, namespace, values)
			for _, object := range found {
				typed(t, object)
			}
			applyDryRun(t, e, found)
			deployment := only[*appsv1.Deployment](t, found)
			pod := &corev1.Pod{ObjectMeta: deployment.Spec.Template.ObjectMeta, Spec: deployment.Spec.Template.Spec}
			pod.Name = "controller"
			pod.Namespace = namespace

			pod.Spec.ServiceAccountName = "default"
			for _, pod := range []*corev1.Pod{pod, only[*corev1.Pod](t, found)} {
				if err := e.Client.Create(t.Context(), pod, client.DryRunAll); err != nil {
					t.Errorf("Pod %s: %v", pod.Name, err)
				}
			}
		})
	}
}

// TestHighAvailability expects two spread replicas, leader election and a PodDisruptionBudget.
func TestHighAvailability(t *testing.T) { forEachChart(t, expectHighAvailability) }

func expectHighAvailability(t *testing.T, c chart) {
	t.Helper()
	found := c.rendered(t, "default", map[string]any{"highAvailability": true})
	deployment := only[*appsv1.Deployment](t, found)
	if *deployment.Spec.Replicas != 2 {
		t.Errorf("%d replicas", *deployment.Spec.Replicas)
	}

	pod := deployment.Spec.Template
	terms := pod.Spec.Affinity.PodAntiAffinity.PreferredDuringSchedulingIgnoredDuringExecution
	if len(terms) != 1 {
		t.Fatalf("anti-affinity does not spread the replicas: len(terms) = %v, want 1: %+v", len(terms), terms)
	}
	if terms[0].PodAffinityTerm.TopologyKey != corev1.LabelHostname {
		t.Errorf("anti-affinity does not spread the replicas: terms[0].PodAffinityTerm.TopologyKey = %q, want %q",
			terms[0].PodAffinityTerm.TopologyKey, corev1.LabelHostname)
	}
	if !selects(t, terms[0].PodAffinityTerm.LabelSelector, pod.Labels) {
		t.Errorf("anti-affinity does not spread the replicas: selects(...) = false, want true; terms = %+v", terms)
	}

	for _, arg := range args(t, found) {
		if name, _, _ := strings.Cut(arg, "="); name == "--leader-elect" {
			t.Errorf("leader election is overridden: %s", arg)
		}
	}
	budget := only[*policyv1.PodDisruptionBudget](t, found)
	if got := budget.Spec.MaxUnavailable.IntValue(); got != 1 {
		t.Errorf("budget.Spec.MaxUnavailable.IntValue() = %v, want 1", got)
	}
	if !selects(t, budget.Spec.Selector, pod.Labels) {
		t.Errorf("selects(t, budget.Spec.Selector, pod.Labels) = false, want true; budget.Spec = %+v", budget.Spec)
	}
}

func TestSelectorsAndPortsMatchPods(t *testing.T) { forEachChart(t, expectSelectorsMatchPods) }

func expectSelectorsMatchPods(t *testing.T, c chart) {
	t.Helper()
	found := c.rendered(t, "default", map[string]any{})
	pod := only[*appsv1.Deployment](t, found).Spec.Template
	test := only[*corev1.Pod](t, found)
	ports := map[string]bool{}
	for _, port := range pod.Spec.Containers[0].Ports {
		ports[port.Name] = true
	}

	check := func(what string, selector *metav1.LabelSelector) {
		if !selects(t, selector, pod.Labels) || selects(t, selector, test.Labels) {
			t.Errorf("%s selects %+v", what, selector)
		}
	}
	services := all[*corev1.Service](t, found)

	for _, service := range services {
		check("Service "+service.Name, &metav1.LabelSelector{MatchLabels: service.Spec.Selector})
		for _, port := range service.Spec.Ports {
			if !ports[port.TargetPort.StrVal] {
				t.Errorf("Service %s leads to port %s, of %v", service.Name, port.TargetPort.String(), ports)
			}
		}
	}

	if len(services) != len(ports) {
		t.Errorf("%d Services", len(services))
	}

	policy := only[*networkingv1.NetworkPolicy](t, found)
	check("the NetworkPolicy", &policy.Spec.PodSelector)
	admitted := map[string]bool{}
	for _, rule := range policy.Spec.Ingress {
		for _, port := range rule.Ports {
			admitted[port.Port.StrVal] = true
		}
	}

	if diff := cmp.Diff(ports, admitted); diff != "" {
		t.Errorf("the NetworkPolicy admits:\n%s", diff)
	}

	account := only[*corev1.ServiceAccount](t, found)
	if pod.Spec.ServiceAccountName != account.Name {
		t.Errorf("ServiceAccount %s, and the Pods have %s", account.Name, pod.Spec.ServiceAccountName)
	}
}

func selects(t *testing.T, selector *metav1.LabelSelector, set map[string]string) bool {
	t.Helper()
	s, err := metav1.LabelSelectorAsSelector(selector)
	if err != nil {
		t.Fatal(err)
	}
	return !s.Empty() && s.Matches(labels.Set(set))
}

func TestRBACIsLeastPrivilege(t *testing.T) { forEachChart(t, expectLeastPrivilege) }

// readRules returns the controller's rules in the file with the given suffix.
func (c chart) readRules(t *testing.T, suffix string) (rules []rbacv1.PolicyRule) {
	t.Helper()
	files := must.Return(
		filepath.Glob(filepath.Join("../../../charts", c.name, "files/rules", c.rules+"*-everywhere.yaml")),
	)(
		t,
	)
	path := strings.TrimSuffix(files[0], "-everywhere.yaml") + suffix + ".yaml"
	must.Succeed(t, yaml.UnmarshalStrict(must.Return(os.ReadFile(path))(t), &rules))
	return rules
}

func expectLeastPrivilege(t *testing.T, c chart) {
	t.Helper()
	shipped := c.readRules(t, "")
	everywhere := c.readRules(t, "-everywhere")
	for name, values := range c.variants("one", "other") {
		t.Run(name, func(t *testing.T) {
			found := c.rendered(t, "default", values)
			_, narrow := values["watchNamespaces"]
			granted := map[string][]rbacv1.PolicyRule{} // by namespace
			for _, role := range controllerRoles(t, found) {
				granted[""] = append(granted[""], role.Rules...)
			}

			for _, role := range all[*rbacv1.Role](t, found) {
				granted[role.Namespace] = append(granted[role.Namespace], role.Rules...)
			}
			for where, rules := range granted {
				for _, rule := range rules {
					expectRule(t, where, rule, narrow)
				}
			}

			wanted := map[string][]rbacv1.PolicyRule{"": slices.Concat(shipped, everywhere)}
			if narrow {
				wanted = map[string][]rbacv1.PolicyRule{"": everywhere, "one": shipped, "other": shipped}
			}

			for place, rules := range wanted {
				for _, rule := range rules {
					if !slices.ContainsFunc(granted[place], func(r rbacv1.PolicyRule) bool { return cmp.Equal(r, rule) }) {
						t.Errorf("namespace %q lacks rule %+v", place, rule)
					}
				}
			}

			expectBindings(t, found)
		})
	}
}

// expectRule rejects wildcards and list or watch on Secrets. With narrow, it also rejects cluster-wide Secret access.
func expectRule(t *testing.T, where string, rule rbacv1.PolicyRule, narrow bool) {
	t.Helper()
	for _, part := range [][]string{rule.APIGroups, rule.Resources, rule.Verbs} {
		if slices.Contains(part, "*") {
			t.Errorf("in %q: a wildcard: %+v", where, rule)
		}
	}

	if !slices.Contains(rule.Resources, "secrets") {
		return
	}
	for _, verb := range rule.Verbs {
		if !slices.Contains([]string{"get", "create", "patch", "delete"}, verb) {
			t.Errorf("namespace %q allows %s on Secrets: %+v", where, verb, rule)
		}
	}
	if where == "" && narrow {
		t.Errorf("cluster-wide access to Secrets: %+v", rule)
	}
}

// expectBindings checks that every role is bound exactly once, to the chart's ServiceAccount.
func expectBindings(t *testing.T, found objects) {
	t.Helper()
	account := only[*corev1.ServiceAccount](t, found)

	want := []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Name: account.Name, Namespace: account.Namespace}}
	bound := map[string]int{}
	for _, binding := range all[*rbacv1.RoleBinding](t, found) {
		bound[binding.RoleRef.Kind+" "+binding.Namespace+"/"+binding.RoleRef.Name]++
		if diff := cmp.Diff(want, binding.Subjects); diff != "" {
			t.Error(diff)
		}
	}

	for _, binding := range all[*rbacv1.ClusterRoleBinding](t, found) {
		bound[binding.RoleRef.Kind+" /"+binding.RoleRef.Name]++
		if diff := cmp.Diff(want, binding.Subjects); diff != "" {
			t.Error(diff)
		}
	}

	roles := map[string]int{}
	for _, role := range all[*rbacv1.Role](t, found) {
		roles["Role "+role.Namespace+"/"+role.Name]++
	}

	for _, role := range controllerRoles(t, found) {
		roles["ClusterRole /"+role.Name]++
	}
	if diff := cmp.Diff(roles, bound); diff != "" {
		t.Errorf("bindings (-roles +bound):\n%s", diff)
	}
}

// TestCRDsAreKeptOnUninstall also checks that the chart contains exactly the CRDs of its API groups.
func TestCRDsAreKeptOnUninstall(t *testing.T) { forEachChart(t, expectCRDsKept) }

func expectCRDsKept(t *testing.T, c chart) {
	t.Helper()
	c = c.withCRDs()
	var included []string
	for _, object := range c.rendered(t, "default", map[string]any{}) {
		if object.GetKind() != "CustomResourceDefinition" {
			continue
		}
		for key, want := range map[string]string{
			"helm.sh/resource-policy":           "keep",
			"argocd.argoproj.io/sync-options":   "Prune=false,Delete=false",
			"kustomize.toolkit.fluxcd.io/prune": "disabled",
		} {
			if got := object.GetAnnotations()[key]; got != want {
				t.Errorf("%s: %s = %q, want %q, so that no tool deletes the CRD", object.GetName(), key, got, want)
			}
			unstructured.RemoveNestedField(object.Object, "metadata", "annotations", key)
		}
		if object.GetName() == garageClusterCRD {
			// With v1beta1, v1beta2 is shorter. TestGarageChartRemovesOnlyDescriptionsFromV1beta2 compares the two forms.
			spec := object.Object["spec"].(map[string]any)
			for _, complete := range c.rendered(t, "default", within("webhook", "conversion", false)) {
				if complete.GetName() == garageClusterCRD && complete.GetKind() == object.GetKind() {
					spec["versions"] = complete.Object["spec"].(map[string]any)["versions"]
				}
			}
			delete(spec, "conversion")
		}

		plural, group, _ := strings.Cut(object.GetName(), ".")
		file := group + "_" + plural + ".yaml"
		included = append(included, file)
		crd, _ := env.CRD(t, file)
		if diff := cmp.Diff(crd, object); diff != "" {
			t.Errorf("%s:\n%s", object.GetName(), diff)
		}
	}

	others := func(file string) bool {
		group, _, _ := strings.Cut(file, "_")
		return !slices.Contains(c.groups, group)
	}
	if diff := cmp.Diff(slices.DeleteFunc(env.CRDs(t), others), slices.Sorted(slices.Values(included))); diff != "" {
		t.Errorf("CRDs (-config +chart):\n%s", diff)
	}
}
