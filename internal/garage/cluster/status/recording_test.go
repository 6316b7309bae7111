package status

import (
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

// A reconcile that only records the disks keeps what it has not evaluated, and still reports what it has observed.
func TestRecordingKeepsTheTopologyConditions(t *testing.T) {
	for name, c := range map[string]struct {
		scaleDown      string
		change         func(*Report)
		ready, blocked bool
	}{
		"healthy":            {change: func(*Report) {}, ready: true},
		"blocked scale-down": {scaleDown: "too few nodes", change: func(*Report) {}, blocked: true},
		"edited spec":        {change: func(r *Report) { r.Cluster.Generation++ }},
		"stopped otherwise":  {change: func(r *Report) { r.Recording = false }},
		"node unreachable": {
			change: func(r *Report) { makeUnreachable(*r, 0); delete(r.Identity.Current, "g-storage-0") },
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := healthyReport()
			r.ScaleDown = c.scaleDown
			r.Cluster.Status, _ = r.all()
			r.Layout, r.Rollout, r.ScaleDown, r.Recording = nil, nil, "", true
			c.change(&r)
			next, _ := r.all()
			for kind, want := range map[string]bool{
				v1beta2.ConditionReady: c.ready, v1beta2.ConditionStorageScaleDownBlocked: c.blocked,
				v1beta2.ConditionStorageTopologyReady: c.ready || name == "node unreachable",
			} {
				if meta.IsStatusConditionTrue(next.Conditions, kind) != want {
					t.Errorf("%s is %s, want %t", kind, formatCondition(next.Conditions, kind), want)
				}
			}
		})
	}
}
