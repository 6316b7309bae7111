package replication

import (
	"context"
	"errors"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/resync"
	"github.com/holdfast-dev/holdfast/internal/kit/budget"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

const (
	readTimeout = 10 * time.Second
	// countPause is the time between two counts of a node's rows, as a multiple of their duration. SQLite reads every row.
	countPause = 100
)

// A reading is the outcome of a member's latest query.
type reading struct {
	// silent explains why the member did not answer, or is "".
	silent string
	// unreadable is true if a scrub of the current process has failed to read a block.
	unreadable bool
	// references is the number of rows in the block_ref table, if this reconcile has counted them.
	references          fact.Fact[int64]
	nextRead, nextCount time.Time
}

// read queries a new process at once, and any other when it is due.
func (n *member) read(ctx context.Context, env step.Env, snap observe.Snapshot, dangling *resync.Dangling) {
	response := snap.Processes.Verified(n.node)
	process, responds := response.Get()
	if n.references = fact.Unknown[int64]("not counted"); !responds || process.Incarnation() != n.Process {
		n.reading = reading{silent: response.Why()}
	}
	if !responds || env.Clock.Now().Before(n.nextRead) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	api, err := env.Admin.Client(ctx, n.node)
	if err == nil {
		err = n.readWorkers(ctx, api, dangling)
	}
	if err != nil {
		n.silent = err.Error()
		return
	}
	start := env.Clock.Now()
	if n.silent, n.nextRead = "", start.Add(step.WhenUnsettled); start.Before(n.nextCount) {
		return
	}
	statistics, _ := api.GetNodeStatistics(ctx) // without a count, the database is in doubt after a restart
	n.nextCount = start.Add(countPause * env.Clock.Since(start))
	if tables, known := statistics.Value.Tables.Get(); known && statistics.Node == n.id() {
		n.references = fact.Known(int64(tables["block_ref"].Items))
	} else if process.Incarnation() == n.Process {
		n.counts = nil
	}
}

func (n *member) readWorkers(ctx context.Context, api *adminapi.Client, dangling *resync.Dangling) error {
	list, err := api.ListWorkers(ctx)
	response := observe.WorkersOf(n.id(), list, err)
	workers, known := response.Get()
	if !known {
		return errors.New(response.Why())
	}
	counted, lease := budget.Open(ctx) // the list is not kept
	defer lease.Release()
	var failed adminapi.Answer[[]adminapi.BlockError]
	if adminapi.MayHaveBlockErrors(workers) {
		if failed, err = api.ListBlockErrors(counted); err != nil {
			return err
		}
	}
	failed.Node = n.id() // a reply must not choose the key under which it is remembered
	count := len(failed.Value) - dangling.Count(ctx, api, failed, resync.IgnoreParts)
	if count > 0 || !adminapi.AwaitsRetry(workers, len(failed.Value)) {
		n.BlockErrors = observe.Magnitude(uint64(count))
	}
	scrub := adminapi.ScrubOf(workers)
	n.scrub, n.unreadable = scrubStatus(n.scrub, scrub), scrub.ReadError != nil
	n.Backlog = observe.Magnitude(adminapi.ResyncQueue(workers))
	return nil
}

// scrubStatus derives the findings of the last scrub from Garage's running total.
func scrubStatus(status v1beta1.NodeScrub, reported adminapi.Scrub) v1beta1.NodeScrub {
	at, total := metav1.NewTime(reported.CompletedAt.Truncate(time.Second)), int64(reported.Corruptions)
	if status.Running == nil && total > 0 && !at.IsZero() { // it is unknown which scrub found them
		status.CompletedAt, status.TotalCorruptBlocks = &at, total
	}
	status.Running = &reported.Running
	if !at.IsZero() && !at.Equal(status.CompletedAt) {
		if total < status.TotalCorruptBlocks { // the metadata volume was replaced
			status.TotalCorruptBlocks = 0
		}
		status.CompletedAt, status.CorruptBlocks = &at, new(total-status.TotalCorruptBlocks)
		status.TotalCorruptBlocks = total
	}
	return status
}
