package pdb

import (
	"testing"
	"time"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

func TestRestrictExemptsOnlyMembersThatCostNothing(t *testing.T) {
	for name, c := range map[string]struct {
		a, b       State
		restricted bool
		selector   string
	}{
		"healthy":           {Healthy, Healthy, false, "app=x"},
		"brief lag":         {Lagging, Healthy, false, "app=x"},
		"one impaired":      {Impaired, Healthy, true, "app=x,member notin (a)"},
		"two impaired":      {Impaired, Impaired, true, "app=x"},
		"impaired and down": {Impaired, Down, true, "app=x,member notin (b)"},
		"two down":          {Down, Down, true, "app=x,member notin (a,b)"},
	} {
		budget := &policyv1.PodDisruptionBudget{Spec: policyv1.PodDisruptionBudgetSpec{
			MinAvailable: new(intstr.FromInt32(2)),
			Selector:     &metav1.LabelSelector{MatchLabels: map[string]string{"app": "x"}},
		}}
		got := Restrict(budget, "member", []Member{{"b", c.b}, {"a", c.a}, {"c", Healthy}})
		closed := budget.Spec.MinAvailable == nil && budget.Spec.MaxUnavailable.IntValue() == 0
		if got != c.restricted || closed != c.restricted || metav1.FormatLabelSelector(budget.Spec.Selector) != c.selector {
			t.Errorf("%s: got %t and %v, want %t and selector %s", name, got, budget.Spec, c.restricted, c.selector)
		}
	}
}

func TestDebouncerToleratesOnlyBriefLagOfHealthyMembers(t *testing.T) {
	var debouncer Debouncer
	now := time.Unix(1, 0)
	for i, step := range []struct {
		after      time.Duration
		seen, want State
	}{
		{0, Lagging, Impaired},
		{0, Healthy, Healthy},
		{time.Hour, Lagging, Lagging},
		{LagTolerance - 1, Lagging, Lagging},
		{1, Lagging, Impaired},
		{0, Lagging, Impaired},
		{0, Healthy, Healthy},
		{0, Down, Down},
		{0, Lagging, Impaired},
	} {
		now = now.Add(step.after)
		if got := debouncer.Observe([]Member{{"a", step.seen}}, now)[0].State; got != step.want {
			t.Errorf("step %d: got state %d, want %d", i, got, step.want)
		}
	}
}
