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
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/rollout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/status"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/drain"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func TestEveryGateIsAMetric(t *testing.T) {
	registry := prometheus.NewPedanticRegistry()
	r := &Reconciler{Metrics: metrics.New(registry, "g")}
	shows := func(names ...string) {
		t.Helper()
		var want strings.Builder
		for _, op := range []struct{ name, what string }{
			{"drain", "a drain"}, {"layout", "a layout change"}, {"rollout", "a rollout"},
		} {
			head := "# HELP g_" + op.name + "_gate 1 for each gate that blocks " + op.what + ".\n# TYPE g_" +
				op.name + "_gate gauge\n"
			for _, name := range names {
				if of, gate, _ := strings.Cut(name, " "); of == op.name {
					want.WriteString(head + `g_` + of +
						`_gate{kind="GarageCluster",name="c",namespace="ns",waiting_for="` + gate + "\"} 1\n")
					head = ""
				}
			}
		}
		if err := testutil.GatherAndCompare(registry, strings.NewReader(want.String()), "g_drain_gate",
			"g_layout_gate", "g_rollout_gate"); err != nil {
			t.Error(err)
		}
	}
	record := func(change func(*status.Report)) {
		p := testReporter(r, &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "c"}})
		change(&p.report)
		p.recordMetrics()
	}
	blocking := func(names ...string) (closed []wait.Wait) {
		for _, name := range names {
			closed = append(closed, wait.Wait{Name: name})
		}
		return closed
	}
	record(func(r *status.Report) {
		r.Layout = &layout.Plan{Gates: blocking(layout.GateVersions)}
		r.Drain = &status.Drain{Plan: drain.Plan{Gates: blocking(drain.GateBusy, health.GateHealthy)}}
		r.Rollout = &rollout.Plan{Gates: blocking(rollout.GatePods, health.GateHealthy)}
	})
	all := []string{
		"drain " + drain.GateBusy, "drain " + health.GateHealthy, "layout " + layout.GateVersions,
		"rollout " + rollout.GatePods, "rollout " + health.GateHealthy,
	}
	shows(all...)
	record(func(*status.Report) {}) // a reconcile that stopped before these steps
	shows(all...)
	record(func(r *status.Report) {
		r.Layout, r.Drain, r.Rollout = &layout.Plan{}, &status.Drain{}, &rollout.Plan{}
	})
	shows()
}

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
		"a member":      {fmt.Errorf("a step: %w", answer), true},
		"an API server": {fmt.Errorf("a step: %w", context.DeadlineExceeded), false},
	} {
		p := testReporter(&Reconciler{}, &v1beta2.GarageCluster{})
		if out := step.Fail(p.report.Cluster, c.err); p.proceed(out) || (p.report.Failure.Text != "") != c.reported {
			t.Errorf("%s: %v, reported %q", name, out, p.report.Failure.Text)
		}
	}
}

func TestFailureRemainsDuringRetry(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := v1beta2.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		reason   string
		observed int64
		stands   bool
	}{
		"retried":             {v1beta2.ReasonReconcileFailed, 2, true},
		"spec changed":        {v1beta2.ReasonReconcileFailed, 1, false},
		"no previous failure": {v1beta2.ReasonLayoutNotReady, 2, false},
	} {
		cluster := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "n", Name: "g", Generation: 2}}
		cluster.Status.Conditions = []metav1.Condition{
			{
				Type: v1beta2.ConditionReady, Status: metav1.ConditionFalse, Reason: c.reason, Message: "broken",
				ObservedGeneration: c.observed,
			},
		}
		api := fake.NewClientBuilder().WithScheme(scheme).WithObjects(cluster).WithStatusSubresource(cluster).Build()
		if err := api.Get(t.Context(), client.ObjectKeyFromObject(cluster), cluster); err != nil {
			t.Fatal(err)
		}
		p := testReporter(&Reconciler{
			Client: api, Clock: clocktesting.NewFakePassiveClock(time.Unix(1, 0)),
			Events:  events.Recorder{Events: &recorders.FakeRecorder{}},
			Metrics: metrics.New(prometheus.NewRegistry(), "garage_operator"),
		}, cluster)
		if err := journal(p, p.setOperation).Intend(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		ready := meta.FindStatusCondition(cluster.Status.Conditions, v1beta2.ConditionReady)
		if (ready.Message == "broken") != c.stands || p.report.Failure.Text != "" {
			t.Errorf("%s: Ready message %q, pending failure %q", name, ready.Message, p.report.Failure.Text)
		}
		if p.proceed(step.Skip(outcome.Stale("changed"))); (p.report.Failure.Text == "broken") != c.stands {
			t.Errorf("%s: failure after a skipped action is %q", name, p.report.Failure.Text)
		}
	}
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
	return newReporter(r.env(), r.Metrics, cluster, &blockerLog{})
}

func TestWarningsAccumulate(t *testing.T) {
	r := testReporter(&Reconciler{}, &v1beta2.GarageCluster{})
	for _, warnings := range [][]string{{"secret changed"}, nil, {"peer down", "secret changed"}} {
		r.proceed(outcome.Outcome{Warnings: warnings})
	}
	if want := "secret changed; peer down"; r.report.Warning != want {
		t.Errorf("got %q, want %q", r.report.Warning, want)
	}
}

func TestActionOverridesDrainInterval(t *testing.T) {
	for acted, want := range map[bool]time.Duration{true: step.WhenActed, false: step.WhenSettled} {
		r := testReporter(&Reconciler{}, &v1beta2.GarageCluster{})
		r.setDrain(drain.Result{Plan: drain.Plan{RequeueAfter: step.WhenSettled, Journal: &drain.Journal{}}})
		r.proceed(outcome.Outcome{Acted: acted})
		if got := r.requeueAfter(); got != want {
			t.Errorf("acted %t: requeued after %s, want %s", acted, got, want)
		}
	}
}

func TestBlockerIsEmittedOncePerChange(t *testing.T) {
	blocked := func(gate, why string) *rollout.Plan {
		return &rollout.Plan{Next: "a", Gates: []wait.Wait{{Gate: gate, Cause: why}}}
	}
	var history blockerLog
	for _, c := range []struct {
		name string
		plan *rollout.Plan
		want int
	}{
		{"first gate", blocked("A", "3 left"), 1},
		{"same gate, new detail", blocked("A", "2 left"), 0},
		{"step did not run", nil, 0},
		{"still the same gate", blocked("A", "1 left"), 0},
		{"another gate", blocked("B", ""), 1},
		{"unblocked", &rollout.Plan{}, 0},
		{"blocked again", blocked("B", ""), 1},
	} {
		sink := recorders.NewFakeRecorder(9)
		report := status.Report{Cluster: &v1beta2.GarageCluster{}, Rollout: c.plan}
		history.emitChanges(events.Recorder{Events: sink}, report, true)
		if got := len(sink.Events); got != c.want {
			t.Errorf("%s: got %d events, want %d", c.name, got, c.want)
		}
	}
}
