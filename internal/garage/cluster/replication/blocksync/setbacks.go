package blocksync

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Operation names the setbacks in status.waits.
const Operation = "Resync"

// crashWindow is how long a node must run before its earlier crashes no longer count.
const crashWindow = 30 * time.Minute

var (
	// GateTableErrors waits for a node to stop failing to sync or offload its metadata while an operation moves data.
	GateTableErrors = wait.Gate{Name: "TableSyncSucceeds", Patience: 30 * time.Minute}
	// gateStable waits for a node to stop crashing during an operation, because each restart repeats its repairs.
	gateStable = wait.Gate{Name: "NoRepeatedCrashes", Patience: crashWindow + wait.Startup}
)

// Setbacks returns the failures that can keep any work of unlimited duration from ending. They block nothing. It
// queries the nodes only after such work has run for five minutes.
func Setbacks(ctx context.Context, env step.Env, snap observe.Snapshot) []wait.Wait {
	now := env.Clock.Now()
	published := snap.Cluster.Status.Waits
	noOperationWaits := len(wait.Of(published, wait.Health, Operation)) == len(published)
	if noOperationWaits {
		return nil
	}

	isLong := slices.ContainsFunc(published, func(w common.Wait) bool {
		return w.Deadline == nil && now.Sub(w.Since.Time) >= wait.Brief
	})
	hasFailed := func(node observe.Node) bool {
		w := wait.Find(published, common.Wait{Operation: Operation, Gate: GateTableErrors.Name})
		return w != nil && slices.Contains(w.Members, node.Name())
	}
	advisor := layout.NewAdvisor(snap)
	perNode := observe.Concurrently(snap.WithoutLost().Nodes, func(node observe.Node) []wait.Wait {
		var list observe.WorkerList
		due := isLong || hasFailed(node)
		if _, answers := snap.Processes.Verified(node).Get(); due && answers {
			if api, err := env.Admin.Client(ctx, node); err == nil {
				list, _ = api.ListWorkers(ctx)
			}
		}

		failing := slices.ContainsFunc(adminapi.SyncWorkers(list.Value), func(w adminapi.Worker) bool {
			return w.ConsecutiveErrors > 0
		})
		if len(list.Value) == 0 { // unknown, which does not end a failure
			failing = hasFailed(node)
		}
		return wait.Operation{Name: Operation}.Waits(setbacksOf(advisor, node, failing, now)...)
	})
	return slices.Concat(perNode...)
}

func setbacksOf(advisor layout.Advisor, node observe.Node, failing bool, now time.Time) (all []wait.Wait) {
	name := node.Name()
	if failing {
		all = append(all, GateTableErrors.Closed(name+" has a failing table sync worker").On(name).With(
			advisor.Garage("Expand any metadata volume that is full, and check the errors", name, "worker", "list", "--errors")))
	}

	container := pods.Container(node.Pod, render.ContainerGarage)
	if container != nil && container.RestartCount > 1 {
		exit := container.LastTerminationState.Terminated
		if exit != nil && now.Sub(exit.FinishedAt.Time) < crashWindow {
			all = append(all, gateStable.Closed(name+" has restarted repeatedly").On(name).With(node.Inspect()))
		}
	}
	return all
}
