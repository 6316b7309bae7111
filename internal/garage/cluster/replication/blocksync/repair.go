package blocksync

import (
	"cmp"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// IdleGrace is how long after a repair an idle resync worker proves nothing. Garage buffers the queued blocks for two
// seconds, and a worker that misses the wake-up sleeps for ten. The rest allows for a slow disk.
const IdleGrace = 30 * time.Second

// A RepairState is the state of a repair that has its own worker.
type RepairState int

const (
	// RepairAbsent means that the worker has not started yet, or that the node has restarted.
	RepairAbsent RepairState = iota
	// RepairRunning means that the worker has not ended.
	RepairRunning
	// RepairFailed means that the worker has ended after an error, so it may have skipped some of its work.
	RepairFailed
	// RepairDone means that the worker has ended without an error. A block repair has then only queued the blocks.
	RepairDone
)

// FindRepair returns the first worker of a repair, and its state. baseline is the highest worker ID before the launch.
func FindRepair(workers []adminapi.Worker, repair adminapi.Repair, baseline uint64) (adminapi.Worker, RepairState) {
	name, _ := repair.Worker()
	later := lists.Filter(workers, func(w adminapi.Worker) bool { return w.Name == name && w.ID > baseline })
	if len(later) == 0 {
		return adminapi.Worker{}, RepairAbsent
	}

	first := slices.MinFunc(later, func(a, b adminapi.Worker) int { return cmp.Compare(a.ID, b.ID) })
	return first, stateOf(first)
}

// stateOf returns the state of a repair's worker.
func stateOf(worker adminapi.Worker) RepairState {
	switch {
	case worker.State != adminapi.WorkerDone:
		return RepairRunning
	case worker.Errors > 0 || worker.LastError != nil:
		return RepairFailed
	}
	return RepairDone
}
