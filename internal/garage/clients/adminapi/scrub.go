package adminapi

import (
	"context"
	"slices"
	"strings"
	"time"
)

// ScrubWorker is the name of the worker that checks the contents of blocks.
const ScrubWorker = "Block scrub worker"

// Scrub is the state of a node's scrubs. It persists across restarts.
type Scrub struct {
	// Enabled is false with disable_scrub. Running includes a paused scrub.
	Enabled, Running bool
	// CompletedAt is when the last scrub ended by the node's clock, or zero.
	CompletedAt time.Time
	// Corruptions is the number of corrupt blocks that all scrubs have found.
	Corruptions uint64
	// ReadError is the current process's last failure to read a block, or nil. Garage skips such a block.
	ReadError *WorkerError
}

// ScrubOf returns the state of the scrub worker. The worker does not report CompletedAt while it is running.
func ScrubOf(workers []Worker) Scrub {
	i := slices.IndexFunc(workers, func(w Worker) bool { return w.Name == ScrubWorker })
	if i < 0 {
		return Scrub{}
	}

	worker := workers[i]
	state := Scrub{Enabled: true}
	_, state.Running = worker.Progress.Get()
	state.Corruptions, _ = worker.PersistentErrors.Get()

	if last := worker.LastError; last != nil && !last.isMissingFile() {
		state.ReadError = last
	}

	for _, line := range worker.Freeform {
		if at, err := time.Parse("Last scrub completed at "+time.RFC3339, line); err == nil && at.Unix() > 0 {
			state.CompletedAt = at
		}
	}
	return state
}

// isMissingFile reports whether the block was deleted during the scrub, before or after Garage looked up its path.
func (e *WorkerError) isMissingFile() bool {
	return strings.HasSuffix(e.Message, "not found on node") || strings.HasSuffix(e.Message, "(os error 2)")
}

// GetScrub is like ScrubOf, but queries CompletedAt if a scrub is running.
func (c *Client) GetScrub(ctx context.Context, workers []Worker) (Scrub, error) {
	state := ScrubOf(workers)
	if !state.Running {
		return state, nil
	}
	last, err := c.GetWorkerVariable(ctx, "scrub-last-completed")
	if err == nil && last.Value != "never" {
		state.CompletedAt, err = time.Parse(time.RFC3339, last.Value)
	}
	return state, err
}
