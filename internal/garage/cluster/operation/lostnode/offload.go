package lostnode

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/progress"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// A node offloads the rows that an earlier layout change has moved away from it. Unlike a sync, that needs every owner
// in every active layout version. If one of those is lost, the node never finishes its sync, and so the version with
// the lost node stays active. Garage can end that only by declaring all nodes synced.

// recentErrorSeconds is longer than a failing worker's backoff, which Garage limits to a minute.
const recentErrorSeconds = 300

// workersTimeout keeps a silent node or site from delaying the recovery.
const workersTimeout = 10 * time.Second

// findBlockedOffloads returns Input.BlockedOffloads. It queries the nodes only while a recovery waits for the layout.
func findBlockedOffloads(ctx context.Context, env step.Env, snap observe.Snapshot) []string {
	var lost []string
	for _, record := range snap.Cluster.Status.LostNodes {
		if record.Step == v1beta2.RecoverySettlingLayout {
			lost = append(lost, record.NodeID)
		}
	}
	if len(lost) == 0 {
		return nil
	}

	unsynced, allAreUp := unsyncedSurvivors(snap.Newest(), lost)
	if !allAreUp {
		return nil
	}

	nodes := lists.Filter(slices.Concat(snap.Nodes, snap.RemoteNodes()), func(node observe.Node) bool {
		return slices.Contains(unsynced, observe.RecordedID(node.GarageNode))
	})

	ctx, cancel := context.WithTimeout(ctx, workersTimeout)
	defer cancel()
	blocked := observe.Concurrently(nodes, func(node observe.Node) bool {
		workers := adminapi.SyncWorkers(progress.ListWorkers(ctx, env, snap, node))
		return slices.ContainsFunc(workers, func(w adminapi.Worker) bool { return failsToOffload(w, lost) })
	})
	if slices.Contains(blocked, false) { // that node's sync can still finish
		return nil
	}
	return lists.Map(nodes, observe.Node.Name)
}

// unsyncedSurvivors returns the nodes that are not lost and have not synced the current layout version, and whether all
// nodes but the lost ones are up.
func unsyncedSurvivors(view observe.Process, lost []string) (unsynced []adminapi.NodeID, allAreUp bool) {
	for id, tracker := range view.History.Trackers {
		if slices.Contains(lost, string(id)) {
			continue
		}
		if !view.Status.IsUp(id) {
			return nil, false
		}
		if tracker.Sync < view.History.CurrentVersion {
			unsynced = append(unsynced, id)
		}
	}
	return unsynced, true
}

// failsToOffload reports whether the sync worker has just failed to offload rows to one of the node IDs. Of its quorum
// errors, only those of an offload have no sets.
func failsToOffload(worker adminapi.Worker, lost []string) bool {
	last := worker.LastError
	if last == nil || last.SecondsAgo > recentErrorSeconds || !strings.Contains(last.Message, "(sets=None)") {
		return false
	}

	const loggedDigits = 16
	return slices.ContainsFunc(lost, func(id string) bool {
		return strings.Contains(last.Message, "Not connected: "+id[:min(len(id), loggedDigits)])
	})
}

// awaitOffload offers the way out of a blocked offload.
func (d *decision) awaitOffload(name string) wait.Wait {
	// A sync worker tries its queued partitions in turn, and any success resets its consecutive errors.
	const check = "On each of these nodes, wait until only failing partitions are left, so that no sync worker's Queue " +
		"exceeds its Consec, which rises about once a minute"
	inspect := layout.NewAdvisor(d.Snapshot).Garage(check, d.BlockedOffloads[0], "worker", "list")
	skip := observe.SkipDeadNodes("Then end the layout change. Objects that are not synced yet can be missing",
		d.Cluster, d.Layout.Version)

	return gateQuorum.
		Closedf("The layout cannot sync, because %s must send metadata from an earlier layout change to %s",
			msgfmt.Names(d.BlockedOffloads), name).
		With(inspect, skip)
}
