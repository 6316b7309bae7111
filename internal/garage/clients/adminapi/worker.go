package adminapi

import (
	"context"
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// WorkerState is the current activity of a worker.
type WorkerState string

const (
	// WorkerBusy means that the worker is running.
	WorkerBusy WorkerState = "busy"
	// WorkerThrottled means that the worker is pausing to limit load or after an error.
	WorkerThrottled WorkerState = "throttled"
	// WorkerIdle means that no work is due. The queue may still have entries that are due later.
	WorkerIdle WorkerState = "idle"
	// WorkerDone means that the worker has finished.
	WorkerDone WorkerState = "done"
)

// ResyncWorker is the name prefix of the block resync workers, which are numbered 1 to 8.
const ResyncWorker = "Block resync worker #"

// ResyncBuffer is the name of the worker that collects blocks for up to two seconds before it adds them to the resync
// queue. It exists since Garage 2.5.
const ResyncBuffer = "Block resync queue deferred worker"

// SyncWorker is the name suffix of the table sync workers, as in "object sync".
const SyncWorker = " sync"

// DefaultRPCTimeout is how long a node waits for a peer's reply if rpc_timeout_msec is not set.
const DefaultRPCTimeout = 300 * time.Second

// Worker is a background task of a Garage node.
type Worker struct {
	// ID is unique only within one Garage process. It restarts from 1.
	ID   uint64
	Name string
	// State is the worker's current activity.
	State WorkerState
	// Errors counts since the process started, ConsecutiveErrors since the last success.
	Errors, ConsecutiveErrors uint64
	// LastError is nil when there was none.
	LastError *WorkerError
	// QueueLength, PersistentErrors, Tranquility and Progress are unknown for workers that have none, and for resync
	// workers that are not enabled.
	QueueLength, PersistentErrors, Tranquility fact.Fact[uint64]
	Progress                                   fact.Fact[string]
	// Freeform has human-readable status lines.
	Freeform []string
}

// WorkerError is an error of a worker.
type WorkerError struct {
	Message    string
	SecondsAgo uint64
}

// ResyncWorkers returns the enabled block resync workers. Disabled ones report no queue length.
//
// The work of the ResyncBuffer counts as theirs: its blocks and errors are added, and none is idle while it is active.
func ResyncWorkers(workers []Worker) []Worker {
	resync := slices.DeleteFunc(slices.Clone(workers), func(w Worker) bool {
		_, enabled := w.QueueLength.Get()
		return !strings.HasPrefix(w.Name, ResyncWorker) || !enabled
	})

	buffer, exists := findResyncBuffer(workers)
	if !exists {
		return resync
	}

	for i := range resync {
		w := &resync[i]
		queued, _ := w.QueueLength.Get()
		w.QueueLength = fact.Known(queued + BufferedBlocks(workers))
		w.ConsecutiveErrors += buffer.ConsecutiveErrors
		if w.State == WorkerIdle && buffer.State != WorkerIdle {
			w.State = WorkerBusy
		}
	}
	return resync
}

// ResyncQueue returns the length of the queue that the resync workers share, including the entries that are not due.
func ResyncQueue(workers []Worker) (length uint64) {
	for _, worker := range ResyncWorkers(workers) {
		queued, _ := worker.QueueLength.Get()
		length = max(length, queued)
	}
	return length
}

// MayHaveBlockErrors is false if the resync workers show that ListBlockErrors is not needed.
func MayHaveBlockErrors(workers []Worker) bool {
	return slices.ContainsFunc(ResyncWorkers(workers), func(w Worker) bool {
		count, known := w.PersistentErrors.Get()
		return !known || count > 0
	})
}

// maxListedErrors is the number of block errors that fit in a reply. Garage cannot list only some of them.
const maxListedErrors = 20_000

// ExcessBlockErrors returns the workers' count of failed blocks if that is too high for ListBlockErrors, or else 0.
func ExcessBlockErrors(workers []Worker) int {
	var failed uint64
	for _, worker := range ResyncWorkers(workers) {
		count, _ := worker.PersistentErrors.Get()
		failed = max(failed, count)
	}

	if failed <= maxListedErrors {
		return 0
	}
	return int(min(failed, math.MaxInt32))
}

// BufferedBlocks returns how many blocks the ResyncBuffer has yet to add to the resync queue.
func BufferedBlocks(workers []Worker) uint64 {
	buffer, _ := findResyncBuffer(workers)
	blocks, _ := buffer.QueueLength.Get()
	return blocks
}

// PostponesRepairs reports whether a block repair on the node skips the blocks that are queued for a later time. Since
// Garage 2.5, the queue has one entry per block, and the later time wins. A block that has just gained its first
// reference is then not fetched for twice the RPC timeout, even though the repair is done and the workers are idle.
func PostponesRepairs(workers []Worker) bool {
	_, exists := findResyncBuffer(workers)
	return exists
}

// AwaitsRetry reports whether the node may have failed blocks beyond the listed number, which it has not retried yet.
// Since Garage 2.5, "block retry-now" clears the errors without waking the resync workers, which can sleep for another
// hour. A sleeping worker still reports the count from its last step.
func AwaitsRetry(workers []Worker, listed int) bool {
	return PostponesRepairs(workers) && slices.ContainsFunc(ResyncWorkers(workers), func(w Worker) bool {
		count, _ := w.PersistentErrors.Get()
		return count > uint64(listed)
	})
}

func findResyncBuffer(workers []Worker) (Worker, bool) {
	return lists.Lookup(workers, func(w Worker) bool { return w.Name == ResyncBuffer })
}

// SyncWorkers returns the table sync workers.
func SyncWorkers(workers []Worker) []Worker {
	return lists.Filter(workers, func(w Worker) bool { return strings.HasSuffix(w.Name, SyncWorker) })
}

// UnindexedRows returns the longest queue of rows that wait to enter a table or its Merkle tree. A table sync skips
// those. Unlike GetNodeStatistics, the workers report it without counting the tables.
func UnindexedRows(workers []Worker) (rows uint64) {
	for _, w := range workers {
		if strings.HasSuffix(w.Name, " Merkle") || strings.HasSuffix(w.Name, " queue") {
			queued, _ := w.QueueLength.Get()
			rows = max(rows, queued)
		}
	}
	return rows
}

// Syncing reports whether a table sync worker is active or has queued work.
func (w Worker) Syncing() bool {
	queue, _ := w.QueueLength.Get()
	return w.State != WorkerIdle || queue > 0
}

// PositionsPerPercent is the resolution of the Position of a scrub.
const PositionsPerPercent = 100

// Position returns a number that rises while a repair or scrub advances. It is false for the other workers.
func (w Worker) Position() (int64, bool) {
	text, reports := w.Progress.Get()
	if !reports {
		return 0, false
	}

	percent, isPercent := strings.CutSuffix(text, "%")
	if !isPercent { // as in "1200 (3)", the rows that were read and those that were repaired
		rows, _, _ := strings.Cut(text, " ")
		position, _ := strconv.ParseUint(rows, 10, 48)
		return int64(position), true
	}

	// A block repair first reads its table in the order of the hashes, at 0%, and then lists the files.
	const cursorBits = 32
	var position int64
	for _, line := range w.Freeform {
		if cursor, found := strings.CutPrefix(line, "Currently in phase 1, iterator position: "); found {
			hash, _ := strconv.ParseUint(cursor, 16, cursorBits)
			return int64(hash), true
		}
		if line == "Currently in phase 2" {
			position = 1 << cursorBits
		}
	}

	value, _ := strconv.ParseFloat(percent, 64)
	return position + int64(math.Round(value*PositionsPerPercent)), true
}

// TableSyncPending reports whether any table sync is active, queued or failing. It also returns true if workers has no
// sync workers, because the state is then unknown.
func TableSyncPending(workers []Worker) bool {
	tables := SyncWorkers(workers)
	return len(tables) == 0 ||
		slices.ContainsFunc(tables, func(w Worker) bool { return w.Syncing() || w.ConsecutiveErrors > 0 })
}

// ListWorkers returns the node's workers, in no particular order.
func (c *Client) ListWorkers(ctx context.Context) (Answer[[]Worker], error) {
	return invokeNode(ctx, c, postedReadCall("ListWorkers"), struct{}{}, readEach(readWorker))
}

func readWorker(o *object) Worker {
	return Worker{
		ID:                required[uint64](o, "id"),
		Name:              required[string](o, "name"),
		State:             readState(o),
		Errors:            required[uint64](o, "errors"),
		ConsecutiveErrors: required[uint64](o, "consecutiveErrors"),
		LastError: nestedOrNull(o, "lastError", func(o *object) WorkerError {
			return WorkerError{Message: required[string](o, "message"), SecondsAgo: required[uint64](o, "secsAgo")}
		}),
		QueueLength:      maybe[uint64](o, "queueLength"),
		PersistentErrors: maybe[uint64](o, "persistentErrors"),
		Tranquility:      maybe[uint64](o, "tranquility"),
		Progress:         maybe[string](o, "progress"),
		Freeform:         stringList(o, "freeform"),
	}
}

// readState decodes either a string or {"throttled": {"durationSecs": n}}.
func readState(o *object) WorkerState {
	text := required[json.RawMessage](o, "state")
	var word WorkerState
	if err := json.Unmarshal(text, &word); err != nil {
		nested(o.inner(text, "state"), string(WorkerThrottled), func(o *object) float64 {
			return required[float64](o, "durationSecs")
		})
		return WorkerThrottled
	}
	if !slices.Contains([]WorkerState{WorkerBusy, WorkerIdle, WorkerDone}, word) {
		o.errorf("unknown worker state %.40q", word)
	}
	return word
}

// GetWorkerVariable returns a worker setting, such as "resync-worker-count". An unknown name is Refused.
func (c *Client) GetWorkerVariable(ctx context.Context, name string) (Answer[string], error) {
	op := postedReadCall("GetWorkerVariable")
	return invokeNode(ctx, c, op, map[string]string{"variable": name}, func(o *object) string {
		return required[string](o, name)
	})
}

// ResyncTranquility is the variable that throttles block resync. With the integer value n, a worker sleeps n times as
// long as it worked. Zero disables throttling.
const ResyncTranquility = "resync-tranquility"

// SetWorkerVariable changes a worker setting and returns the node's ID. Resync settings persist across restarts.
func (c *Client) SetWorkerVariable(ctx context.Context, name, value string) (NodeID, error) {
	body := map[string]string{"variable": name, "value": value}
	answer, err := invokeNode(ctx, c, writeCall("SetWorkerVariable", nil), body, func(o *object) struct{} {
		if set := required[string](o, "variable"); set != name {
			o.errorf("%q was set instead of %q", set, name)
		}
		return struct{}{}
	})
	return answer.Node, err
}

// BlockError describes a block whose last resync failed.
type BlockError struct {
	// Hash identifies the block with 64 hexadecimal digits.
	Hash string
	// References is the block's reference count. Errors counts consecutive failures.
	References, Errors uint64
	// NextTryIn is in whole seconds.
	NextTryIn time.Duration
}

// ListBlockErrors returns the node's blocks whose last resync failed.
func (c *Client) ListBlockErrors(ctx context.Context) (Answer[[]BlockError], error) {
	return invokeNode(ctx, c, readCall("ListBlockErrors", nil), nil, readEach(func(o *object) BlockError {
		hash := required[string](o, "blockHash")
		if len(hash) > hexIDLength { // callers keep the hashes in memory
			o.errorf("blockHash is too long")
		}
		return BlockError{
			Hash:       hash,
			References: required[uint64](o, "refcount"),
			Errors:     required[uint64](o, "errorCount"),
			NextTryIn:  time.Duration(required[uint32](o, "nextTryInSecs")) * time.Second,
		}
	}))
}
