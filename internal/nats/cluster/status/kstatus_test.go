package status

import (
	"testing"

	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

func TestKstatusWaitsUntilTheSpecIsApplied(t *testing.T) {
	blockedBy := func(gate wait.Gate) Report {
		return healthy(func(r *Report) { r.Blocker = gate.Closed("blocked") })
	}
	restarting := func(r *Report) { r.Rollout.Journal = &v1beta1.RolloutStatus{Current: "demo-2"} }
	for name, tc := range map[string]struct {
		report Report
		want   kstatus.Status
	}{
		"up to date":        {healthy(), kstatus.CurrentStatus},
		"one server down":   {healthy(pulling("demo-2")), kstatus.CurrentStatus},
		"no quorum":         {healthy(pulling("demo-1"), pulling("demo-2")), kstatus.InProgressStatus},
		"rolling restart":   {healthy(restarting), kstatus.InProgressStatus},
		"missing reference": {blockedBy(step.GateGranted), kstatus.InProgressStatus},
		"refused change":    {blockedBy(step.GateSupported), kstatus.FailedStatus},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := tc.report.Cluster
			cluster.Status = Build(tc.report, now)
			object, err := runtime.DefaultUnstructuredConverter.ToUnstructured(cluster)
			if err != nil {
				t.Fatal(err)
			}
			got, err := kstatus.Compute(&unstructured.Unstructured{Object: object})
			if err != nil || got.Status != tc.want {
				t.Errorf("got %+v, %v; want %s", got, err, tc.want)
			}
		})
	}
}
