package operations

import (
	"context"
	"testing"

	"k8s.io/utils/clock"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
)

func TestOperationIsNotReportedIfItsJournalWriteFails(t *testing.T) {
	cluster := &v1beta2.GarageCluster{}
	cluster.Annotations = map[string]string{v1beta2.AnnotationTriggerSnapshot: "true"}
	runner := Runner{Env: step.Env{Clock: clock.RealClock{}}}
	runner.Journal.Record = func(context.Context, *v1beta2.LastOperation) error { return context.DeadlineExceeded }

	last, result := runner.Run(t.Context(), observe.Snapshot{Cluster: cluster})
	if last != nil || !result.Stops() {
		t.Errorf("got %+v and %v, want no operation and a failed step", last, result)
	}
}
