package controller

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	recorders "k8s.io/client-go/tools/events"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

type late struct{}

// RoundTrip implements http.RoundTripper.
func (late) RoundTrip(*http.Request) (*http.Response, error) { return nil, context.DeadlineExceeded }

func TestOnlyGarageTimeoutsAreReported(t *testing.T) {
	api, err := adminapi.New("http://member:3903", "t", late{})
	if err != nil {
		t.Fatal(err)
	}
	_, answer := api.ApplyClusterLayout(t.Context(), 2)

	for name, c := range map[string]struct {
		err      error
		reported bool
	}{
		"a member":      {err: fmt.Errorf("a step: %w", answer), reported: true},
		"an API server": {err: fmt.Errorf("a step: %w", context.DeadlineExceeded), reported: false},
	} {
		p := testReporter(&Reconciler{}, &v1beta2.GarageCluster{})
		out := step.Fail(p.report.Cluster, c.err)
		p.record(out)
		if !p.end.Stops() || p.failed() != c.reported {
			t.Errorf("%s: %v, reported %v", name, out, p.report.Failures)
		}
	}
}

// A stored is a GarageCluster in a fake API server, with the events and metrics of its reconciler.
type stored struct {
	*Reconciler
	cluster  *v1beta2.GarageCluster
	sink     *recorders.FakeRecorder
	registry *prometheus.Registry
}

func store(t *testing.T) stored {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := v1beta2.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	s := stored{sink: recorders.NewFakeRecorder(99), registry: prometheus.NewPedanticRegistry()}
	s.cluster = &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "n", Name: "g", Generation: 2}}
	s.Reconciler = &Reconciler{
		Client: fake.NewClientBuilder().WithScheme(scheme).WithObjects(s.cluster).WithStatusSubresource(s.cluster).Build(),
		Clock:  clocktesting.NewFakePassiveClock(time.Unix(1, 0)),
		Events: events.Recorder{Events: s.sink}, Metrics: metrics.New(s.registry, "g"),
	}
	return s
}

func (s stored) reconcile(t *testing.T, steps func(*reporter)) {
	t.Helper()
	r := testReporter(s.Reconciler, s.cluster)
	steps(r)
	if _, err := r.finish(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestFailureRemainsDuringRetry(t *testing.T) {
	s := store(t)
	expect := func(when string, want bool) {
		t.Helper()
		ready := meta.FindStatusCondition(s.cluster.Status.Conditions, v1beta2.ConditionReady)
		if strings.HasPrefix(ready.Message, "broken") != want || wait.NeedsUser(s.cluster.Status.Waits) != want {
			t.Errorf("%s: Ready is %q, waits are %+v", when, ready.Message, s.cluster.Status.Waits)
		}
	}

	fail := func(r *reporter) { r.record(step.RejectSpec("broken")) }
	skip := func(r *reporter) { r.record(outcome.Stale("changed")) }
	s.reconcile(t, fail)
	s.reconcile(t, skip)
	expect("after a skipped action", true)

	s.reconcile(t, func(r *reporter) {
		if err := journal(r, r.setOperation).Intend(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		expect("before the action", true)
	})

	expect("after the action", false)
	s.reconcile(t, fail)

	for _, overdue := range []bool{false, true} {
		s.reconcile(t, func(r *reporter) {
			r.report.Processes = observe.Processes{}
			r.report.Overdue = overdue
			r.record(outcome.Retry(step.WhenActed, "an earlier step acted"))
		})
		expect(fmt.Sprint("after an early end, overdue: ", overdue), !overdue)
	}

	s.reconcile(t, fail)
	s.cluster.Generation++
	s.reconcile(t, skip)
	expect("after an edit", false)
}

func TestSlowMembersArePolledLessOften(t *testing.T) {
	for queryTime, want := range map[time.Duration]time.Duration{
		0: 2 * time.Second, 500 * time.Millisecond: 2 * time.Second, time.Second: 4 * time.Second,
		time.Minute: 10 * time.Second,
	} {
		p := testReporter(&Reconciler{}, &v1beta2.GarageCluster{})
		p.queryTime = queryTime
		if got := p.requeueAfter(); got != want {
			t.Errorf("query took %s: requeued after %s, want %s", queryTime, got, want)
		}
	}
}

func testReporter(r *Reconciler, cluster *v1beta2.GarageCluster) *reporter {
	return r.newReporter(r.env(), cluster)
}

func TestWarningsAccumulate(t *testing.T) {
	r := testReporter(&Reconciler{}, &v1beta2.GarageCluster{})
	for _, warnings := range [][]string{{"secret changed"}, nil, {"peer down", "secret changed"}} {
		r.record(outcome.Outcome{Warnings: warnings})
	}
	if want := "secret changed; peer down"; strings.Join(r.report.Warnings, "; ") != want {
		t.Errorf("got %q, want %q", r.report.Warnings, want)
	}
}

func TestActionOverridesDrainInterval(t *testing.T) {
	for acted, want := range map[bool]time.Duration{true: step.WhenActed, false: step.WhenSettled} {
		r := testReporter(&Reconciler{}, &v1beta2.GarageCluster{})
		r.setDrain(drain.Result{Plan: drain.Plan{RequeueAfter: step.WhenSettled, Journal: &drain.Journal{}}})
		r.record(outcome.Outcome{Acted: acted})
		if got := r.requeueAfter(); got != want {
			t.Errorf("acted %t: requeued after %s, want %s", acted, got, want)
		}
	}
}

func TestWaitIsAMetricAndOneEventPerChange(t *testing.T) {
	blocked := func(gate wait.Gate, why string) *rollout.Plan {
		return &rollout.Plan{Next: "a", Behind: []string{"a"}, Gates: wait.Closed(gate.Closed(why))}
	}
	s := store(t)

	for _, c := range []struct {
		name   string
		plan   *rollout.Plan
		events int
	}{
		{name: "first gate", plan: blocked(rollout.GatePods, "3 left"), events: 1},
		{name: "same gate, new detail", plan: blocked(rollout.GatePods, "2 left"), events: 0},
		{name: "step did not run", events: 0},
		{name: "still the same gate", plan: blocked(rollout.GatePods, "1 left"), events: 0},
		{name: "another gate", plan: blocked(rollout.GatePVCs, ""), events: 1},
		{name: "unblocked", plan: &rollout.Plan{}, events: 0},
		{name: "blocked again", plan: blocked(rollout.GatePVCs, ""), events: 1},
	} {
		s.reconcile(t, func(r *reporter) { r.report.Rollout = c.plan })
		got := 0
		for range len(s.sink.Events) {
			got += strings.Count(<-s.sink.Events, rollout.Operation+" a is waiting for")
		}
		families, err := s.registry.Gather()
		exported := strings.Contains(fmt.Sprint(families), rollout.Operation)

		if err != nil {
			t.Errorf("%s: err = %v, want nil", c.name, err)
			continue
		}
		if got != c.events {
			t.Errorf("%s: got %v, want %v", c.name, got, c.events)
		}
		if exported == (c.name == "unblocked") {
			t.Errorf("%s: exported = %t, want %t", c.name, exported, c.name != "unblocked")
		}
	}
}

func TestOnlyAScheduledVerificationCanBeOverdue(t *testing.T) {
	for name, tc := range map[string]struct {
		interval                        string
		factor                          int32
		clusterSuspended, nodeSuspended bool
		series                          int
	}{
		"default schedule":             {series: 1},
		"on request only":              {interval: "0"},
		"one replica":                  {factor: 1},
		"one replica, with a schedule": {factor: 1, interval: "24h", series: 1},
		"suspended cluster":            {clusterSuspended: true},
		"suspended node":               {nodeSuspended: true},
	} {
		s := store(t)
		s.cluster.Spec.Verification.Interval = tc.interval
		s.cluster.Spec.Replication.Factor = tc.factor
		s.cluster.Spec.Maintenance.Suspended = &tc.clusterSuspended
		s.cluster.Status.Verification.Members = []common.MemberVerification{{Name: "a", CreatedAt: metav1.Unix(1, 0)}}
		node := &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Name: "a"}}
		node.Spec.Maintenance.Suspended = &tc.nodeSuspended
		r := testReporter(s.Reconciler, s.cluster)
		r.report.Nodes = &observe.Nodes{{GarageNode: node}}

		r.recordMetrics()

		if got := testutil.CollectAndCount(s.registry, "g_verification_overdue_timestamp_seconds"); got != tc.series {
			t.Errorf("%s: got %d series, want %d", name, got, tc.series)
		}
	}
}
