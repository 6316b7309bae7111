package status

import (
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
)

// A reconcile that ends early neither raises an alarm nor ends one, and still reports what it has observed.
func TestReconcileThatEndsEarly(t *testing.T) {
	same := func(*Report) {}
	fail := func(r *Report) { r.Failures = step.RejectSpec("the Service was refused").Waits }
	surplus := func(r *Report) { r.Workload.Surplus = []string{"g-storage-2"} }
	unreachable := func(r *Report) { makeUnreachable(*r, 0); delete(r.Identity.Current, "g-storage-0") }
	afterLayout := func(r *Report) { r.Layout = healthyReport().Layout }
	for name, c := range map[string]struct {
		before, now func(*Report)
		ready       string
		topology    bool
	}{
		"healthy":                      {same, same, v1beta2.ReasonClusterReady, true},
		"healthy, after the layout":    {same, afterLayout, v1beta2.ReasonClusterReady, true},
		"scale-down":                   {surplus, same, v1beta2.ReasonStorageTopologyNotReady, false},
		"scale-down, after the layout": {surplus, afterLayout, v1beta2.ReasonStorageTopologyNotReady, false},
		"new failure":                  {same, fail, v1beta2.ReasonReconcileFailed, false},
		"node unreachable":             {same, unreachable, v1beta2.ReasonNotAllReplicasReady, true},
		"edited spec": {
			same, func(r *Report) { r.Cluster.Generation++ }, v1beta2.ReasonStorageTopologyNotReady, false,
		},
		"for a long time": {
			same, func(r *Report) { r.Overdue = true }, v1beta2.ReasonStorageTopologyNotReady, false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			earlier, r := healthyReport(), healthyReport()
			c.before(&earlier)
			r.Cluster.Status, _ = earlier.all()
			r.Layout, r.Rollout, r.Compared = nil, nil, false
			c.now(&r)
			next, _ := r.all()
			if ready := meta.FindStatusCondition(next.Conditions, v1beta2.ConditionReady); ready.Reason != c.ready {
				t.Errorf("Ready is %+v, want the reason %s", ready, c.ready)
			}
			if kind := v1beta2.ConditionStorageTopologyReady; meta.IsStatusConditionTrue(next.Conditions, kind) != c.topology {
				t.Errorf("%s is %s, want %t", kind, formatCondition(next.Conditions, kind), c.topology)
			}
		})
	}
}
