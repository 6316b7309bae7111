package metrics_test

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/common"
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
		"nats_operator_wait":                    "Entries of status.waits. The value is always 1.",
		"nats_operator_condition":               "Current status and reason of each condition type. The value is always 1.",
		"nats_operator_rollout_pending_servers": "Number of servers that still need a restart or replacement.",

		"x_progress_remaining_blocks":                "Number of blocks that an operation has yet to copy or check.",
		"x_progress_estimated_end_timestamp_seconds": "When those blocks are done at the measured rate.",

		"x_verification_result":            "Result of each member's last verification. The value is always 1.",
		"x_verification_timestamp_seconds": "When each member's last verification ended.",

		"x_verification_overdue_timestamp_seconds": "When the scheduled verification is overdue.",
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
	recorder.Rollout("NatsCluster", a, 2)
	recorder.Rollout("NatsCluster", b, 0)

	expectSeries(t, registry,
		`nats_operator_condition{kind="NatsCluster",name="a",namespace="one",reason="QuorumUnavailable",`+
			`status="False",type="Ready"} 1`,
		`nats_operator_condition{kind="NatsCluster",name="a",namespace="one",reason="ObservationFailed",`+
			`status="Unknown",type="Settled"} 1`,
		`nats_operator_condition{kind="NatsCluster",name="b",namespace="two",reason="AllServersReady",`+
			`status="True",type="Ready"} 1`,
		`nats_operator_rollout_pending_servers{kind="NatsCluster",name="a",namespace="one"} 2`,
		`nats_operator_rollout_pending_servers{kind="NatsCluster",name="b",namespace="two"} 0`,
	)

	// Updates replace earlier series. Rollout does not affect the conditions.
	recorder.Rollout("NatsCluster", a, 1)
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

// Two steps at the same gate must not fail the scrape with a duplicate series.
func TestWaits(t *testing.T) {
	registry := prometheus.NewPedanticRegistry()
	recorder := metrics.New(registry, "nats_operator")
	recorder.Waits("K", a, common.Waits{{Operation: "O", Step: "1", Gate: "G"}, {Operation: "O", Step: "2", Gate: "G"}})
	expectSeries(t, registry,
		`nats_operator_wait{gate="G",kind="K",name="a",namespace="one",needs_user="false",operation="O"} 1`)
	recorder.Waits("K", a, nil)
	expectSeries(t, registry)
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

func TestProgress(t *testing.T) {
	registry := prometheus.NewPedanticRegistry()
	recorder := metrics.New(registry, "x")
	recorder.Progress("K", a, 7, new(metav1.Unix(99, 0)))
	expectSeries(t, registry, `x_progress_estimated_end_timestamp_seconds{kind="K",name="a",namespace="one"} 99`,
		`x_progress_remaining_blocks{kind="K",name="a",namespace="one"} 7`)
	recorder.Progress("K", a, 0, nil)
	expectSeries(t, registry)
}

func TestMemberWithoutAVerificationIsPending(t *testing.T) {
	registry := prometheus.NewRegistry()
	metrics.New(registry, "x").Verification("K", a, common.VerificationStatus{Members: []common.MemberVerification{
		{Name: "m", Result: common.Damaged, VerifiedAt: new(metav1.Unix(7, 0))}, {Name: "new"},
	}})
	expectSeries(t, registry,
		`x_verification_result{kind="K",member="m",name="a",namespace="one",result="Damaged"} 1`,
		`x_verification_result{kind="K",member="new",name="a",namespace="one",result="Pending"} 1`,
		`x_verification_timestamp_seconds{kind="K",member="m",name="a",namespace="one"} 7`)
}

func TestVerificationOverdueIsAbsentWithoutADeadline(t *testing.T) {
	registry := prometheus.NewPedanticRegistry()
	recorder := metrics.New(registry, "x")

	recorder.VerificationOverdue("K", a, time.Unix(7, 0))
	expectSeries(t, registry, `x_verification_overdue_timestamp_seconds{kind="K",name="a",namespace="one"} 7`)

	recorder.VerificationOverdue("K", a, time.Time{})
	expectSeries(t, registry)
}
