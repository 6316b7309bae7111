package controller

import (
	"context"
	"slices"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/monitor"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/progress"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// measureWork reads the nodes' workers once a wait for long work has lasted a minute. Shorter waits cost no request.
func (r *reconciliation) measureWork(ctx context.Context) outcome.Outcome {
	now := r.env.Clock.Now()
	isLong := func(w common.Wait) bool { return wait.IsMeasured(w) && now.Sub(w.Since.Time) >= wait.MeasureInterval }
	published := r.snap.Cluster.Status.Waits

	var reading progress.Reading
	if slices.ContainsFunc(slices.Concat(published, r.memory.background), isLong) {
		reading = r.memory.sampler.Read(ctx, r.env, r.snap.WithoutLost(), r.memory.CatchUp.StartedAt())
	}
	r.out.report.Work = reading

	// Work that belongs to no operation is followed in memory, and appears in the status only while it stands still.
	work := []wait.Wait{ptr.Deref(r.out.report.Replication, monitor.Result{}).Routine}
	if moving := r.layoutPlan.PendingResync; moving.Gate == layout.GateBlocks {
		work = append(work, moving)
	}
	routine := wait.Operation{Name: monitor.RoutineOperation}.Waits(lists.Map(work, reading.MeasureResync)...)
	previous := slices.Concat(r.memory.background, published)
	r.memory.background = wait.Publish(r.snap.Cluster, previous, now, routine, nil)
	r.out.report.Routine = new(wait.ForUser(r.memory.background))
	return outcome.Continue()
}
