package buckets

import (
	"context"
	"fmt"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/s3client"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// A transfer occupies slots according to the size of its buffers. The time of a small one is mostly spent waiting for
// replies, so many run at once.
const (
	allSlots = s3client.Connections

	tinySize    = 64 << 10
	tinyWeight  = 1
	smallSize   = 1 << 20
	smallWeight = allSlots / repository.SmallTransfers
	largeWeight = allSlots / repository.Transfers

	// sourceReads bounds the concurrent downloads of a backup, which leaves the source's capacity to its clients.
	sourceReads = 8
)

// Slots limits the transfers of all buckets together, and with them the agent's memory.
type Slots struct {
	free *semaphore.Weighted
	// reads counts the downloads of backups.
	reads *semaphore.Weighted
	// remembered counts the entries of indexes that restores keep in memory.
	remembered *semaphore.Weighted
}

// NewSlots returns the slots of one agent.
func NewSlots() Slots {
	return Slots{
		free: semaphore.NewWeighted(allSlots), reads: semaphore.NewWeighted(sourceReads),
		remembered: semaphore.NewWeighted(maxRemembered),
	}
}

// weightOf returns the slots of a transfer that waits only for the destination.
func weightOf(object task.Object) int64 {
	switch {
	case object.Size > smallSize:
		return largeWeight
	case object.Size > tinySize:
		return smallWeight
	}
	return tinyWeight
}

// weightInGarage returns the slots of a transfer that writes to Garage, which gains nothing from more requests.
func weightInGarage(object task.Object) int64 { return max(weightOf(object), smallWeight) }

// start runs a transfer in the group, as soon as it has its slots.
func (s Slots) start(
	ctx context.Context, group *errgroup.Group, weight int64, key string, transfer func() error,
) error {
	if err := s.free.Acquire(ctx, weight); err != nil {
		return err
	}
	group.Go(func() error {
		defer s.free.Release(weight)
		if err := transfer(); err != nil {
			return fmt.Errorf("object %q: %w", key, err)
		}
		return nil
	})
	return nil
}

// run is like start with weightInGarage, but returns the transfer's result.
func (s Slots) run(ctx context.Context, object task.Object, transfer func() error) error {
	if err := s.free.Acquire(ctx, weightInGarage(object)); err != nil {
		return err
	}
	defer s.free.Release(weightInGarage(object))
	return transfer()
}

// windowFraction is the number of finished transfers for each one that a window admits.
const windowFraction = 10

// A window bounds the running transfers of one backup by a tenth of those that have finished, because a Job that is
// stopped loses them. It admits at least sourceReads.
type window struct {
	free     *semaphore.Weighted
	finished atomic.Int64
}

func newWindow() *window {
	w := &window{free: semaphore.NewWeighted(allSlots)}
	_ = w.free.TryAcquire(allSlots - sourceReads) // all are free
	return w
}

func (w *window) enter(ctx context.Context) error { return w.free.Acquire(ctx, 1) }

func (w *window) leave() {
	w.free.Release(1)
	finished := w.finished.Add(1)
	size := finished / windowFraction
	if finished%windowFraction == 0 && size > sourceReads && size <= allSlots {
		w.free.Release(1)
	}
}
