//go:build linux

package framework

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/test/ledger"
)

// NodeFaults describes how two Kubernetes nodes fail during one rolling restart, and how they recover.
type NodeFaults struct {
	// Waiting is applied during the first restart, to the node of a server that is still pending.
	Waiting func(ctx context.Context, node string) error
	// Restarting is applied during a later restart, to the node of the restarting server.
	Restarting func(ctx context.Context, node string) error
	Recover    func(ctx context.Context, node string) error
	// KeepsProcesses is true if the servers survive the faults, so that one can return as a former leader.
	KeepsProcesses bool
}

// ExpectRolloutSurvives raises a NatsCluster's memory limit under load and injects the faults. It checks that the
// rollout blocks while a server is down, then resumes, replaces each Pod once, and loses no acknowledged message.
func (f *Test) ExpectRolloutSurvives(faults NodeFaults) {
	f.Helper()
	ctx := f.Context()
	load := f.StartLoad(f.Create("cluster.yaml"))
	processes := f.Running()
	candidates := f.AwayFromLedger()
	watch := f.WatchRollout(f.Namespace, "demo")

	f.Must(load.Mark(ctx, "fault on the node of a pending server"))
	f.ApplyManifest("more-memory.yaml")
	first := f.UntilMidStep(time.Minute, func(*v1beta1.RolloutStatus) bool { return true })
	pending := first.Status.Rollout.Pending
	away := pending[slices.IndexFunc(pending, func(server string) bool { return candidates[server] != "" })]
	f.Must(faults.Waiting(ctx, candidates[away]))
	f.UntilBlockedBy(first, away)
	returns := []time.Time{time.Now()}
	f.Must(faults.Recover(ctx, candidates[away]))

	later, err := f.UntilCluster(ctx, 3*time.Minute, f.Namespace, "demo", "restarting a server away from the ledger",
		func(cluster *v1beta1.NatsCluster) (bool, string) {
			active, state := f.Restarting(ctx, cluster)
			return active && len(cluster.Status.Rollout.Updated) > 0 && candidates[cluster.Status.Rollout.Current] != "", state
		})
	f.Must(err)
	f.Must(load.EndAfterMinimumWrites(ctx))
	f.Must(load.Mark(ctx, "fault on the node of the restarting server"))
	away = later.Status.Rollout.Current
	f.Must(faults.Restarting(ctx, candidates[away]))

	f.UntilUnresponsive(away)
	f.UntilWritesProgress(load)

	returns = append(returns, time.Now())
	f.Must(faults.Recover(ctx, candidates[away]))
	f.UpToDate(3 * time.Minute)
	seen := watch()
	f.Must(load.EndAfterMinimumWrites(ctx))

	f.ExpectOneAtATime(seen)
	f.ExpectRestarted(processes, "demo-0", "demo-1", "demo-2")
	// During the first fault two servers are down, so writes pause until one of them returns.
	if !faults.KeepsProcesses {
		f.ExpectLoadIntact(load)
		return
	}

	report := f.ExpectLoadIntact(load, ledger.Misreported)
	explained := lists.Count(report.Findings, func(found ledger.Finding) bool {
		follows := func(at time.Time) bool { return found.At.After(at) && found.At.Sub(at) < ledger.FormerLeaderFor }
		return found.Kind == ledger.Misreported && slices.ContainsFunc(returns, follows)
	})
	if all := report.Faults[ledger.Misreported]; all > uint64(explained) {
		f.Errorf("%d updates were refused but applied, and only %d after a return: %+v", all, explained, report.Findings)
	}
}
