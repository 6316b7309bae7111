package metrics_test

import (
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
)

var (
	a = types.NamespacedName{Namespace: "one", Name: "a"}
	b = types.NamespacedName{Namespace: "two", Name: "b"}
)

// expectSeries checks that the registry exports exactly the given series.
func expectSeries(t *testing.T, registry *prometheus.Registry, series ...string) {
	t.Helper()
	help := map[string]string{
		"nats_operator_condition":               "Current status and reason of each condition type. The value is always 1.",
		"nats_operator_rollout_gate":            "1 for each gate that blocks a rollout.",
		"nats_operator_drain_gate":              "1 for each gate that blocks a drain.",
		"nats_operator_layout_gate":             "1 for each gate that blocks a layout change.",
		"nats_operator_rollout_pending_servers": "Number of servers that still need a restart or replacement.",
	}
	var want strings.Builder
	for _, line := range series {
		name, _, _ := strings.Cut(line, "{")
		if text := help[name]; text != "" {
			want.WriteString("# HELP " + name + " " + text + "\n# TYPE " + name + " gauge\n")
			delete(help, name)
		}
		want.WriteString(line + "\n")
	}
	if err := testutil.GatherAndCompare(registry, strings.NewReader(want.String())); err != nil {
		t.Error(err)
	}
}

func TestRecorder(t *testing.T) {
	registry := prometheus.NewPedanticRegistry()
	recorder := metrics.New(registry, "nats_operator")
	expectSeries(t, registry)

	recorder.Conditions("NatsCluster", a, []metav1.Condition{
		{Type: "Ready", Status: metav1.ConditionFalse, Reason: "QuorumUnavailable"},
		{Type: "Settled", Status: metav1.ConditionUnknown, Reason: "ObservationFailed"},
	})
	recorder.Conditions("NatsCluster", b, []metav1.Condition{
		{Type: "Ready", Status: metav1.ConditionTrue, Reason: "AllServersReady"},
	})
	recorder.Rollout("NatsCluster", a, 2, "Settled")
	recorder.Rollout("NatsCluster", b, 0, "")
	expectSeries(t, registry,
		`nats_operator_condition{kind="NatsCluster",name="a",namespace="one",reason="QuorumUnavailable",`+
			`status="False",type="Ready"} 1`,
		`nats_operator_condition{kind="NatsCluster",name="a",namespace="one",reason="ObservationFailed",`+
			`status="Unknown",type="Settled"} 1`,
		`nats_operator_condition{kind="NatsCluster",name="b",namespace="two",reason="AllServersReady",`+
			`status="True",type="Ready"} 1`,
		`nats_operator_rollout_gate{kind="NatsCluster",name="a",namespace="one",waiting_for="Settled"} 1`,
		`nats_operator_rollout_pending_servers{kind="NatsCluster",name="a",namespace="one"} 2`,
		`nats_operator_rollout_pending_servers{kind="NatsCluster",name="b",namespace="two"} 0`,
	)

	// Updates replace earlier series. Rollout does not affect the conditions.
	recorder.Rollout("NatsCluster", a, 1, "")
	recorder.Conditions("NatsCluster", a, []metav1.Condition{
		{Type: "Ready", Status: metav1.ConditionTrue, Reason: "QuorumAvailable"},
	})
	recorder.Forget("NatsCluster", b)
	expectSeries(t, registry,
		`nats_operator_condition{kind="NatsCluster",name="a",namespace="one",reason="QuorumAvailable",`+
			`status="True",type="Ready"} 1`,
		`nats_operator_rollout_pending_servers{kind="NatsCluster",name="a",namespace="one"} 1`,
	)
}

// Each blocking gate is exported once per operation.
func TestGates(t *testing.T) {
	registry := prometheus.NewPedanticRegistry()
	recorder := metrics.New(registry, "nats_operator")
	recorder.Rollout("GarageCluster", a, 1, "StoreWhole", "PodsReady", "StoreWhole")
	recorder.Gates("GarageCluster", a, metrics.Drain, "StoreWhole")
	recorder.Gates("GarageCluster", a, metrics.Layout, "NoDrain")
	expectSeries(t, registry,
		`nats_operator_drain_gate{kind="GarageCluster",name="a",namespace="one",waiting_for="StoreWhole"} 1`,
		`nats_operator_layout_gate{kind="GarageCluster",name="a",namespace="one",waiting_for="NoDrain"} 1`,
		`nats_operator_rollout_gate{kind="GarageCluster",name="a",namespace="one",waiting_for="PodsReady"} 1`,
		`nats_operator_rollout_gate{kind="GarageCluster",name="a",namespace="one",waiting_for="StoreWhole"} 1`,
		`nats_operator_rollout_pending_servers{kind="GarageCluster",name="a",namespace="one"} 1`,
	)
	recorder.Rollout("GarageCluster", a, 0)
	recorder.Gates("GarageCluster", a, metrics.Drain)
	recorder.Gates("GarageCluster", a, metrics.Layout)
	expectSeries(t, registry, `nats_operator_rollout_pending_servers{kind="GarageCluster",name="a",namespace="one"} 0`)
}

// A duplicate condition type is a bug, but must not fail the scrape.
func TestRecorderDeduplicatesConditionTypes(t *testing.T) {
	registry := prometheus.NewPedanticRegistry()
	metrics.New(registry, "nats_operator").Conditions("NatsCluster", a, []metav1.Condition{
		{Type: "Ready", Status: metav1.ConditionFalse, Reason: "R"},
		{Type: "Ready", Status: metav1.ConditionFalse, Reason: "R"},
	})
	expectSeries(t, registry,
		`nats_operator_condition{kind="NatsCluster",name="a",namespace="one",reason="R",status="False",type="Ready"} 1`)
}

func TestGatesReportsEachChangeOnce(t *testing.T) {
	recorder := metrics.New(prometheus.NewRegistry(), "test")
	expect := func(want bool, names ...string) {
		t.Helper()
		if got := recorder.Rollout("NatsCluster", a, 1, names...); got != want {
			t.Errorf("gates %q: changed=%t, want %t", names, got, want)
		}
	}
	expect(false)
	expect(true, "A", "B")
	expect(false, "B", "A", "A")
	expect(true, "A")
	recorder.Forget("NatsCluster", a)
	expect(true, "A")
	expect(true)
	expect(false, "")
}
