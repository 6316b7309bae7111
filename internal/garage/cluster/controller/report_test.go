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
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/rollout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/status"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/gates"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
)

// Every gate that holds is a metric, until a pass has seen that it does not.
func TestEveryGateIsAMetric(t *testing.T) {
	registry := prometheus.NewPedanticRegistry()
	r := &Reconciler{Metrics: metrics.New(registry, "g")}
	shows := func(names ...string) {
		t.Helper()
		var want strings.Builder
		for _, step := range []struct{ name, what string }{{"drain", "a drain"}, {"layout", "a change of the layout"}, {"rollout", "a rollout"}} {
			head := "# HELP g_" + step.name + "_gate 1 for the gate that the next step of " + step.what + " waits for, absent when none holds.\n# TYPE g_" + step.name + "_gate gauge\n"
			for _, name := range names {
				if of, gate, _ := strings.Cut(name, " "); of == step.name {
					want.WriteString(head + `g_` + of + `_gate{kind="GarageCluster",name="c",namespace="ns",waiting_for="` + gate + "\"} 1\n")
					head = ""
				}
			}
		}
		if err := testutil.GatherAndCompare(registry, strings.NewReader(want.String()), "g_drain_gate", "g_layout_gate", "g_rollout_gate"); err != nil {
			t.Error(err)
		}
	}
	tell := func(change func(*status.Report)) {
		p := newPass(r, &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "c"}})
		change(&p.report)
		p.tellFigures()
	}
	hold := func(names ...string) (closed []gates.Gate) {
		for _, name := range names {
			closed = append(closed, gates.Gate{Name: name})
		}
		return closed
	}
	tell(func(r *status.Report) {
		r.Layout = &layout.Plan{Gates: hold(layout.GateVersions)}
		r.Drain = &status.Drain{Plan: drain.Plan{Gates: hold(drain.GateBusy, drain.GateWhole)}}
		r.Rollout = &rollout.Plan{Gates: hold(rollout.GatePods, rollout.GateWhole)}
	})
	all := []string{"drain " + drain.GateBusy, "drain " + drain.GateWhole, "layout " + layout.GateVersions, "rollout " + rollout.GatePods, "rollout " + rollout.GateWhole}
	shows(all...)
	tell(func(*status.Report) {}) // a pass that came to none of them
	shows(all...)
	tell(func(r *status.Report) {
		r.Layout, r.Drain, r.Rollout = &layout.Plan{}, &status.Drain{}, &rollout.Plan{}
	})
	shows()
}

type late struct{}

// RoundTrip implements http.RoundTripper.
func (late) RoundTrip(*http.Request) (*http.Response, error) { return nil, context.DeadlineExceeded }

// What a member has not answered in time is told, and what an API server has not is not.
func TestFailed(t *testing.T) {
	api, err := adminapi.New("http://member:3903", "t", late{})
	if err != nil {
		t.Fatal(err)
	}
	_, answer := api.ApplyClusterLayout(t.Context(), 2)
	for name, c := range map[string]struct {
		err  error
		told bool
	}{
		"a member":      {fmt.Errorf("a step: %w", answer), true},
		"an API server": {fmt.Errorf("a step: %w", context.DeadlineExceeded), false},
	} {
		p := newPass(&Reconciler{}, &v1beta2.GarageCluster{})
		if out := p.failed(c.err); !out.Stops() || (p.report.Failure.Text != "") != c.told {
			t.Errorf("%s: %v, told %q", name, out, p.report.Failure.Text)
		}
	}
}

// What was said of a failure stands while the same is tried again, and no longer.
func TestAFailureStands(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := v1beta2.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		reason   string
		observed int64
		stands   bool
	}{
		"it is tried again":   {v1beta2.ReasonReconcileFailed, 2, true},
		"the spec is another": {v1beta2.ReasonReconcileFailed, 1, false},
		"it was no failure":   {v1beta2.ReasonLayoutNotReady, 2, false},
	} {
		cluster := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "n", Name: "g", Generation: 2}}
		cluster.Status.Conditions = []metav1.Condition{{Type: v1beta2.ConditionReady, Status: metav1.ConditionFalse, Reason: c.reason, Message: "broken", ObservedGeneration: c.observed}}
		api := fake.NewClientBuilder().WithScheme(scheme).WithObjects(cluster).WithStatusSubresource(cluster).Build()
		if err := api.Get(t.Context(), client.ObjectKeyFromObject(cluster), cluster); err != nil {
			t.Fatal(err)
		}
		p := newPass(&Reconciler{
			Client: api, Clock: clocktesting.NewFakePassiveClock(time.Unix(1, 0)), Events: events.Recorder{Events: &recorders.FakeRecorder{}},
			Metrics: metrics.New(prometheus.NewRegistry(), "garage_operator"),
		}, cluster)
		if err := p.report.Failure.Journal(t.Context(), p.writeStatus); err != nil {
			t.Fatal(err)
		}
		said := meta.FindStatusCondition(cluster.Status.Conditions, v1beta2.ConditionReady)
		if (said.Message == "broken") != c.stands || p.report.Failure.Text != "" {
			t.Errorf("%s: it says %q, and %q is left", name, said.Message, p.report.Failure.Text)
		}
		if p.report.Failure.Untried(); (p.report.Failure.Text == "broken") != c.stands {
			t.Errorf("%s: after a step that was not tried it is %q", name, p.report.Failure.Text)
		}
	}
}

// What goes on by itself is looked at again soon, but members that answer slowly have something to do.
func TestWhoAnswersSlowlyIsAskedLessOften(t *testing.T) {
	for asking, want := range map[time.Duration]time.Duration{
		0: 2 * time.Second, 500 * time.Millisecond: 2 * time.Second, time.Second: 4 * time.Second, time.Minute: 10 * time.Second,
	} {
		p := newPass(&Reconciler{}, &v1beta2.GarageCluster{})
		p.asking = asking
		if got := p.wake(); got != want {
			t.Errorf("answers took %s: the next look is after %s, want %s", asking, got, want)
		}
	}
}
