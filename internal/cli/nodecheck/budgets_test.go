package nodecheck

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
)

// Every case keeps its quorum, so only the budget decides. The Pod named down is not Ready.
func TestVerdictAgreesWithTheEvictionGate(t *testing.T) {
	const (
		open     = "{spec: {selector: {}}, status: {disruptionsAllowed: 1}}"
		closed   = "{spec: {selector: {}}, status: {currentHealthy: 3, desiredHealthy: 4}}"
		unsynced = "{metadata: {generation: 2}, status: {disruptionsAllowed: 1}, spec: {selector: {}, %s}}"
	)
	var all []corev1.Pod
	for _, name := range []string{"a", "b", "c", "down"} {
		var pod corev1.Pod
		pod.Name, pod.Labels, pod.Status.Phase = name, map[string]string{"server": name}, corev1.PodRunning
		if name != "down" {
			pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		}
		all = append(all, pod)
	}
	for name, tc := range map[string]struct {
		onNode, budgets string
		want            Verdict
		message         string
	}{
		"no budget":     {"a", "", Safe, ""},
		"open":          {"a", open, Safe, ""},
		"closed":        {"a", closed, Unsafe, "allows no eviction now"},
		"exempt member": {"a", "{spec: {selector: {matchLabels: {server: b}}}}", Safe, ""},
		"just closed":   {"a", fmt.Sprintf(unsynced, "maxUnavailable: 0"), Unsafe, "allows no eviction now"},
		"just opened":   {"a", fmt.Sprintf(unsynced, "minAvailable: 2"), Safe, ""},
		"two Pods":      {"a b", open, Safe, "allows 1 at a time"},
		"two budgets":   {"a", open + "," + open, Unsafe, "several PodDisruptionBudgets"},
		"unready Pod":   {"down", fmt.Sprintf(unsynced, "minAvailable: 3"), Safe, ""},
		"too few ready": {"down", closed, Unsafe, "allows no eviction now"},
	} {
		var budgets []policyv1.PodDisruptionBudget
		if err := yaml.UnmarshalStrict([]byte("["+tc.budgets+"]"), &budgets); err != nil {
			t.Fatal(err)
		}
		c := Cluster{Pods: strings.Fields(tc.onNode), groups: []redundancy.Group{raft("n", "x", "y")}}
		c.checkBudgets(budgets, all)
		if got := decide("n", []Cluster{c}); got.Verdict != tc.want || !strings.Contains(fmt.Sprint(got), tc.message) {
			t.Errorf("%s: got %+v, want %s with %q", name, got, tc.want, tc.message)
		}
	}
}

func TestRefusalNamesTheFieldOfItsBudget(t *testing.T) {
	for _, tc := range []struct{ kind, budget, field string }{
		{kind: "NatsCluster", budget: "demo", field: "spec.podDisruptionBudget"},
		{kind: "GarageCluster", budget: render.BudgetName("demo"), field: "spec.storage.podDisruptionBudget"},
		{kind: "GarageCluster", budget: render.GatewayName("demo"), field: "spec.gateway.podDisruptionBudget"},
		{kind: "NatsCluster", budget: "of-the-user"},
	} {
		for allowed := range 2 {
			c := Cluster{Kind: tc.kind, Name: "demo"}
			c.judgeBudget(tc.budget, allowed, []string{"a", "b"})

			message := c.Findings[0].Message
			namesRisk := strings.Contains(message, "can cost the quorum")
			if !strings.Contains(message, tc.field) || namesRisk != (tc.field != "") {
				t.Errorf("budget %s: got %q, want a way out through %q", tc.budget, message, tc.field)
			}
		}
	}
}
