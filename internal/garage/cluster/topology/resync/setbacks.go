package resync

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// crashWindow is how long a node must run before its earlier crashes no longer count.
const crashWindow = 30 * time.Minute

var (
	// gateTableErrors waits for a node to stop failing to sync its metadata while an operation moves data.
	gateTableErrors = wait.Gate{Name: "TableSyncSucceeds", Patience: 30 * time.Minute}
	// gateStable waits for a node to stop crashing during an operation, because each restart repeats its repairs.
	gateStable = wait.Gate{Name: "NoRepeatedCrashes", Patience: crashWindow + wait.Startup}
)

// Setbacks returns the failures that can keep any work of unlimited duration from ending. They block nothing. It
// queries the nodes only after such work has run for five minutes.
func Setbacks(ctx context.Context, env step.Env, snap observe.Snapshot) []wait.Wait {
	now, published := env.Clock.Now(), snap.Cluster.Status.Waits
	if len(wait.Of(published, wait.Health)) == len(published) {
		return nil
	}
	isLong := slices.ContainsFunc(published, func(w common.Wait) bool {
		return w.Deadline == nil && now.Sub(w.Since.Time) >= wait.Brief
	})
	advisor := layout.NewAdvisor(snap)
	return slices.Concat(observe.Concurrently(snap.WithoutLost().Nodes, func(node observe.Node) []wait.Wait {
		var list observe.WorkerList // a node that does not answer has a wait of its own
		if _, answers := snap.Processes.Verified(node).Get(); isLong && answers {
			if api, err := env.Admin.Client(ctx, node); err == nil {
				list, _ = api.ListWorkers(ctx)
			}
		}
		return setbacksOf(advisor, node, list.Value, now)
	})...)
}

func setbacksOf(advisor layout.Advisor, node observe.Node, workers []adminapi.Worker, now time.Time) (all []wait.Wait) {
	name, fails := node.Name(), func(w adminapi.Worker) bool { return w.ConsecutiveErrors > 0 }
	if slices.ContainsFunc(adminapi.SyncWorkers(workers), fails) {
		all = append(all, gateTableErrors.Closed(name+" has a failing table sync worker").On(name).With(
			advisor.Garage("Expand any metadata volume that is full, and check the errors", name, "worker", "list", "--errors")))
	}
	if container := pods.Container(node.Pod, render.ContainerGarage); container != nil && container.RestartCount > 1 {
		if exit := container.LastTerminationState.Terminated; exit != nil && now.Sub(exit.FinishedAt.Time) < crashWindow {
			all = append(all, gateStable.Closed(name+" has restarted repeatedly").On(name).With(node.Inspect()))
		}
	}
	return all
}
