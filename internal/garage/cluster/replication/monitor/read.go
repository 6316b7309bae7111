package monitor

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/blocksync"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

const (
	readTimeout = 10 * time.Second
	// countPause is the time between two counts of a node's rows, as a multiple of their duration. SQLite reads every row.
	countPause = 100
	// idleCountPause is the least time between two counts in an idle cluster, once a node has a minimum on record.
	idleCountPause = 5 * time.Minute
	// maxReadError is the limit of status.scrub.readError.
	maxReadError = 256
)

// A reading is the outcome of a member's latest query.
type reading struct {
	// silent explains why the member did not answer, or is "".
	silent  string
	workers []adminapi.Worker
	// size is the node's count, if this reconcile has asked for it.
	size                fact.Fact[observe.Size]
	nextRead, nextCount time.Time
	countedAt           time.Time
}

// A scrubWatch is what the operator has seen of the current process's scrubs.
type scrubWatch struct {
	// unreadable is true once a scrub has failed to read a block, or if scrubs are disabled after such a failure.
	unreadable bool
	// rescrubbing is true once the scrub that can clear scrub.ReadError and scrub.VolumeFullAt has started.
	rescrubbing bool
	// truncates is true while a volume is full, and the node's Garage keeps the blocks that it could not write completely.
	truncates bool
}

// read queries a new process at once, and any other when it is due.
func (n *member) read(
	ctx context.Context, env step.Env, snap observe.Snapshot, dangling *blocksync.Dangling, counters *observe.Counters,
) {
	response := snap.Processes.Verified(n.node)
	process, responds := response.Get()
	restarted := responds && process.Incarnation() != n.Process
	if restarted {
		n.scrubWatch = scrubWatch{}
		n.readPodEvents(ctx, env.Live)
		n.checkPVCs(ctx, env.Live, snap.Cluster.Status.Verification)
	}

	n.size = fact.Unknown[observe.Size]("not counted")
	if !responds || restarted {
		n.reading = reading{silent: response.Why()}
	}
	if !responds || env.Clock.Now().Before(n.nextRead) {
		return
	}

	ctx, cancel := latency.WithTimeout(ctx, readTimeout)
	defer cancel()

	n.trackFullVolume(process, env.Clock.Now())
	api, err := env.Admin.Client(ctx, n.node)
	if err == nil {
		paused := snap.Cluster.Spec.Maintenance.IsSuspended() || n.node.IsSuspended()
		err = n.readWorkers(ctx, api, dangling, paused)
	}

	if err != nil {
		n.silent = err.Error()
		n.workers = nil
		return
	}

	start := env.Clock.Now()
	n.silent = ""
	n.nextRead = start.Add(step.WhenUnsettled)
	if !n.isCountDue(process, start) {
		return
	}

	counter := counters.Of(n.node)
	_, _ = counter.Count(ctx, process, api.GetNodeStatistics) // the block files show a rollback even without a count
	n.nextCount = start.Add(countPause * env.Clock.Since(start))
	n.countedAt = start
	n.size = counter.Size()
}

// isCountDue reports whether to count the member's rows. Between restarts, a count only adjusts the minimum, which is
// about half of the block references and changes rarely.
func (n *member) isCountDue(process observe.Process, now time.Time) bool {
	onlyAdjusts := process.IsUnchanged && n.counted && n.MinBlockReferences > 0 && !n.inDoubt()
	if onlyAdjusts && now.Sub(n.countedAt) < idleCountPause {
		return false
	}
	return !now.Before(n.nextCount)
}

// readWorkers updates the member's block errors, backlog and scrub. Unless paused, it starts a scrub that is needed.
func (n *member) readWorkers(
	ctx context.Context, api *adminapi.Client, dangling *blocksync.Dangling, paused bool,
) error {
	list, err := api.ListWorkers(ctx)
	response := observe.WorkersOf(n.id(), list, err)
	workers, known := response.Get()
	if !known {
		return errors.New(response.Why())
	}

	if err := n.readBlockErrors(ctx, api, workers, dangling); err != nil {
		return err
	}

	n.Backlog = observe.Magnitude(adminapi.ResyncQueue(workers))
	n.workers = workers

	needsScrub := n.trackScrub(adminapi.ScrubOf(workers))
	if needsScrub && !paused {
		_, err = api.LaunchRepairOperation(ctx, adminapi.ScrubStart)
		n.rescrubbing = err == nil
	}
	return err
}

// readBlockErrors updates the member's block errors. If they are too many to list, all of them count.
func (n *member) readBlockErrors(
	ctx context.Context, api *adminapi.Client, workers []adminapi.Worker, dangling *blocksync.Dangling,
) (err error) {
	if excess := adminapi.ExcessBlockErrors(workers); excess > 0 {
		n.BlockErrors = observe.Magnitude(uint64(excess))
		return nil
	}

	counted, lease := memlimit.Open(ctx) // the list is not kept
	defer lease.Release()

	var failed adminapi.Answer[[]adminapi.BlockError]
	if adminapi.MayHaveBlockErrors(workers) {
		failed, err = api.ListBlockErrors(counted)
		if err != nil {
			return err
		}
	}

	failed.Node = n.id() // a reply must not choose the key under which it is remembered
	retrying := adminapi.AwaitsRetry(workers, len(failed.Value))
	// Every deletion fails while a peer is down, but the node lacks nothing. The verification waits for handovers.
	failed.Value = slices.DeleteFunc(failed.Value, func(block adminapi.BlockError) bool { return block.References == 0 })
	trace := dangling.Trace(ctx, api, failed)
	if trace.Unfinished { // interrupted uploads add up over the years, and a new leader has looked up none of them
		return nil
	}

	count := len(failed.Value) - trace.Dangling
	if count > 0 || !retrying {
		n.BlockErrors = observe.Magnitude(uint64(count))
	}
	return nil
}

// trackFullVolume records that the node may have truncated blocks, which only a later scrub finds and replaces.
func (n *member) trackFullVolume(process observe.Process, now time.Time) {
	n.truncates = process.FullDisk() != "" && process.Info.HidesFailedWrites()
	if n.truncates {
		n.rescrubbing = false
		n.scrub.VolumeFullAt = cmp.Or(n.scrub.VolumeFullAt, new(metav1.NewTime(now.Truncate(time.Second))))
	}
}

// trackScrub records the state of the scrub, and reports whether one must start. A restart forgets a read error, and a
// resumed scrub skips that block, so only a whole new scrub clears the error.
func (n *member) trackScrub(reported adminapi.Scrub) bool {
	// An acquire timeout only means that the node was busy.
	failed := reported.ReadError != nil && !strings.HasSuffix(reported.ReadError.Message, "acquire timeout")
	before := n.scrub.CompletedAt
	n.scrub = scrubStatus(n.scrub, reported)
	n.unreadable = n.unreadable || failed
	switch {
	case failed:
		n.scrub.ReadError = msgfmt.Truncate(cmp.Or(n.scrub.ReadError, reported.ReadError.Message), maxReadError)
	case n.rescrubbing && !n.unreadable && !before.Equal(n.scrub.CompletedAt):
		n.scrub.ReadError = ""
		n.scrub.VolumeFullAt = nil
	}

	if n.hasReadError() && !reported.Enabled {
		n.unreadable = true
	}
	mayHaveTruncated := n.scrub.VolumeFullAt != nil && reported.Enabled
	return (n.hasReadError() || mayHaveTruncated) && !n.unreadable && !n.truncates && !reported.Running
}

// scrubStatus derives the findings of the last scrub from Garage's running total.
func scrubStatus(status v1beta1.NodeScrub, reported adminapi.Scrub) v1beta1.NodeScrub {
	at := metav1.NewTime(reported.CompletedAt.Truncate(time.Second))
	total := int64(reported.Corruptions)
	if status.Running == nil && total > 0 && !at.IsZero() { // it is unknown which scrub found them
		status.CompletedAt = &at
		status.TotalCorruptBlocks = total
	}

	status.Running = &reported.Running
	if !at.IsZero() && !at.Equal(status.CompletedAt) {
		if total < status.TotalCorruptBlocks { // the metadata volume was replaced
			status.TotalCorruptBlocks = 0
		}
		status.CompletedAt = &at
		status.CorruptBlocks = new(total - status.TotalCorruptBlocks)
		status.TotalCorruptBlocks = total
	}
	return status
}
