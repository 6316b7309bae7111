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
		"healthy":           {a: Healthy, b: Healthy, restricted: false, selector: "app=x"},
		"brief lag":         {a: Lagging, b: Healthy, restricted: false, selector: "app=x"},
		"one impaired":      {a: Impaired, b: Healthy, restricted: true, selector: "app=x,member notin (a)"},
		"two impaired":      {a: Impaired, b: Impaired, restricted: true, selector: "app=x"},
		"impaired and down": {a: Impaired, b: Down, restricted: true, selector: "app=x,member notin (b)"},
		"two down":          {a: Down, b: Down, restricted: true, selector: "app=x,member notin (a,b)"},
	} {
		budget := &policyv1.PodDisruptionBudget{Spec: policyv1.PodDisruptionBudgetSpec{
			MinAvailable: new(intstr.FromInt32(2)),
			Selector:     &metav1.LabelSelector{MatchLabels: map[string]string{"app": "x"}},
		}}
		got := Restrict(budget, "member", []Member{
			{Name: "b", State: c.b},
			{Name: "a", State: c.a},
			{Name: "c", State: Healthy},
		})

		closed := budget.Spec.MinAvailable == nil && budget.Spec.MaxUnavailable.IntValue() == 0
		if got != c.restricted {
			t.Errorf("%s: got %t, want %t", name, got, c.restricted)
		}
		if closed != c.restricted {
			t.Errorf("%s: closed = %t, want %t", name, closed, c.restricted)
		}
		if actual := metav1.FormatLabelSelector(budget.Spec.Selector); actual != c.selector {
			t.Errorf("%s: metav1.FormatLabelSelector(budget.Spec.Selector) = %q, want %q", name, actual, c.selector)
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
		{after: 0, seen: Lagging, want: Impaired},
		{after: 0, seen: Healthy, want: Healthy},
		{after: time.Hour, seen: Lagging, want: Lagging},
		{after: LagTolerance - 1, seen: Lagging, want: Lagging},
		{after: 1, seen: Lagging, want: Impaired},
		{after: 0, seen: Lagging, want: Impaired},
		{after: 0, seen: Healthy, want: Healthy},
		{after: 0, seen: Down, want: Down},
		{after: 0, seen: Lagging, want: Impaired},
	} {
		now = now.Add(step.after)
		if got := debouncer.Observe([]Member{{Name: "a", State: step.seen}}, now)[0].State; got != step.want {
			t.Errorf("step %d: got state %d, want %d", i, got, step.want)
		}
	}
}

func TestProtectedMemberIsNeverExempt(t *testing.T) {
	for _, state := range []State{Healthy, Impaired, Down} {
		budget := &policyv1.PodDisruptionBudget{Spec: policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{}}}

		restricted := Restrict(budget, "member", []Member{{Name: "a", State: state, Protected: true}})

		if !restricted {
			t.Errorf("state %d: the budget allows evictions", state)
		}
		if exemptions := budget.Spec.Selector.MatchExpressions; len(exemptions) > 0 {
			t.Errorf("state %d: the selector has %v, want no exemption", state, exemptions)
		}
	}
}
