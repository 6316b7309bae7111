//go:build integration

package chart

import (
	"encoding/json"
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// The tests in test/e2e/monitoring run the rendered objects in Prometheus.
func TestMonitoringValues(t *testing.T) {
	g := gomega.NewWithT(t)
	var values map[string]any
	g.Expect(yaml.Unmarshal([]byte(`
metrics:
  certificateSecret: mine
  serviceMonitor: {enabled: true, labels: {release: a}}
  prometheusRule:
    {enabled: true, labels: {release: b}, disabled: [HoldfastReconcileErrors], runbookURL: "https://example.com/r"}
  dashboard: {enabled: true}
networkPolicy:
  egress: [{ports: [{port: 6443}]}]
`), &values)).To(gomega.Succeed())

	for _, c := range append(charts(), rookChart) {
		byKind := map[string]*unstructured.Unstructured{}
		for _, object := range c.rendered(t, "ops", values) {
			byKind[object.GetKind()] = object
		}

		has := gomega.ContainSubstring
		g.Expect(yaml.Marshal(byKind["ServiceMonitor"])).To(gomega.And(has("release: a"), has("name: mine"),
			has("serverName: %s.ops.svc", byKind["Deployment"].GetName()), gomega.Not(has("insecureSkipVerify"))))
		g.Expect(yaml.Marshal(byKind["PrometheusRule"])).To(gomega.And(has("release: b"),
			has("https://example.com/r#holdfastactionneeded"), gomega.Not(has("HoldfastReconcileErrors"))))
		if c.name != rookChart.name { // which has no alerts of its own
			g.Expect(yaml.Marshal(byKind["PrometheusRule"])).To(gomega.MatchRegexp("https://example.com/r#(garage|nats)"))
		}

		dashboard := typed(t, byKind["ConfigMap"]).(*corev1.ConfigMap)
		g.Expect(dashboard.Labels).To(gomega.HaveKeyWithValue("grafana_dashboard", "1"))
		g.Expect(json.Valid([]byte(dashboard.Data[c.name+".json"]))).To(gomega.BeTrue(), c.name)

		policy := typed(t, byKind["NetworkPolicy"]).(*networkingv1.NetworkPolicy).Spec
		g.Expect(policy.PolicyTypes).To(gomega.ContainElement(networkingv1.PolicyTypeEgress))
		g.Expect(policy.Egress).To(gomega.HaveLen(1))
	}
}

func TestAlertRulesComeWithTheServiceMonitor(t *testing.T) {
	monitor := map[string]any{"enabled": true, "labels": map[string]any{"release": "a"}}
	cases := []struct {
		name      string
		metrics   map[string]any
		wantRules bool
		wantLabel string
	}{
		{name: "defaults", metrics: map[string]any{}},
		{name: "ServiceMonitor", metrics: map[string]any{"serviceMonitor": monitor}, wantRules: true, wantLabel: "a"},
		{name: "only rules", metrics: map[string]any{"prometheusRule": map[string]any{"enabled": true}}, wantRules: true},
		{
			name:    "turned off",
			metrics: map[string]any{"serviceMonitor": monitor, "prometheusRule": map[string]any{"enabled": false}},
		},
	}

	for _, c := range append(charts(), rookChart) {
		for _, test := range cases {
			rules, hasRules := lists.Lookup(c.rendered(t, "ops", map[string]any{"metrics": test.metrics}),
				func(object *unstructured.Unstructured) bool { return object.GetKind() == "PrometheusRule" })

			if hasRules != test.wantRules {
				t.Errorf("%s, %s: has rules = %v, want %v", c.name, test.name, hasRules, test.wantRules)
			}
			if hasRules && rules.GetLabels()["release"] != test.wantLabel {
				t.Errorf("%s, %s: labels = %v, want the release %q", c.name, test.name, rules.GetLabels(), test.wantLabel)
			}
		}
	}
}
