package natsload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/ledger/run"
)

// increments is the report label for successful counter updates.
const increments = "counter increments"

// writer increments its own entry in a shared counter. See "Counters" in the package documentation.
type writer struct {
	*run.Tracker
	load    *load
	counter string
	name    string
	bucket  jetstream.KeyValue

	mu         sync.Mutex
	increments uint64 // successes
	revision   uint64 // highest revision known to hold a success
	unresolved bool   // the outcome of the last write is unknown
	later      uint64 // successes after a checkpoint, once they have been removed from increments
}

func (l *load) setUpBucket(ctx context.Context, js jetstream.JetStream) error {
	bucket, err := js.CreateKeyValue(ctx, jetstream.KeyValueConfig{
		Bucket: l.bucket(), Storage: jetstream.FileStorage, Replicas: l.config.Replicas,
	})
	if errors.Is(err, jetstream.ErrBucketExists) {
		return &run.TakenError{What: "bucket " + l.bucket(), Holds: "counters"}
	}
	if err != nil {
		return fmt.Errorf("create: %w", err)
	}
	status, err := bucket.Status(ctx)
	if err != nil {
		return fmt.Errorf("get bucket status: %w", err)
	}
	if status.Values() != 0 {
		return &run.TakenError{What: "bucket " + l.bucket(), Holds: "counters"}
	}
	for _, w := range l.writers {
		w.bucket = bucket
	}
	return nil
}

// count increments the counter until stop is closed. It resolves the write in flight unless ctx is cancelled.
func (w *writer) count(ctx context.Context, stop <-chan struct{}) {
	w.load.runner.Ticks(ctx, stop, func() bool {
		numbers, revision, err := w.read(ctx)
		switch {
		case err != nil:
			w.Failed(err)
			run.Pause(ctx, afterFailure)
		case revision < w.known():
			// This is a stale read from a lagging replica. If a write based on it were lost, the previous increment
			// would be mistaken for its success.
			run.Pause(ctx, afterFailure)
		default:
			w.raise(ctx, numbers, revision)
		}
		return true
	})
}

// raise increments the writer's entry with a compare-and-set on revision, and retries until the outcome is known.
func (w *writer) raise(ctx context.Context, numbers map[string]uint64, revision uint64) {
	wanted := maps.Clone(numbers)
	wanted[w.name]++

	value, err := json.Marshal(wanted)
	if err != nil {
		panic(err) // a map of numbers
	}

	var refusedAt time.Time
	for doubtful := false; ; {
		w.setUnresolved(true)
		attempt, cancel := context.WithTimeout(ctx, ackTimeout)
		at, err := w.bucket.Update(attempt, w.counter, value, revision)
		cancel()
		if err == nil {
			w.raised(at)
			return
		}
		if !errors.Is(err, jetstream.ErrKeyRevisionMismatch) {
			doubtful = true
			w.Failed(err)
		} else if refusedAt.IsZero() {
			refusedAt = time.Now()
		}

		now, at, err := w.readUntil(ctx)
		switch {
		case err != nil:
			return // still unresolved
		case at <= revision: // unchanged or stale: retry the same write
			run.Pause(ctx, afterFailure)
		case now[w.name] == wanted[w.name]:
			if !doubtful {
				w.load.runner.Found.Add(ledger.Finding{
					Kind: ledger.Misreported, Stream: w.load.bucket(), ID: w.counter + "/" + w.name, Count: 1,
					Sequence: revision, At: refusedAt,
					Detail: fmt.Sprintf("the update of revision %d was only refused, but took effect", revision),
				})
			}
			w.raised(at)
			return
		default:
			w.setUnresolved(false)
			return
		}
	}
}

// read returns the numbers and the revision; a counter that is not there has revision 0.
func (w *writer) read(ctx context.Context) (map[string]uint64, uint64, error) {
	attempt, cancel := context.WithTimeout(ctx, ackTimeout)
	defer cancel()
	entry, err := w.bucket.Get(attempt, w.counter)
	if errors.Is(err, jetstream.ErrKeyNotFound) {
		return map[string]uint64{}, 0, nil
	}
	if err != nil {
		return nil, 0, fmt.Errorf("read %s: %w", w.counter, err)
	}
	numbers := map[string]uint64{}
	if err := json.Unmarshal(entry.Value(), &numbers); err != nil {
		return nil, 0, fmt.Errorf("read %s: %w", w.counter, err)
	}
	return numbers, entry.Revision(), nil
}

// readUntil reads until an answer comes or ctx ends.
func (w *writer) readUntil(ctx context.Context) (map[string]uint64, uint64, error) {
	for {
		numbers, revision, err := w.read(ctx)
		if err == nil || ctx.Err() != nil {
			return numbers, revision, err
		}
		w.Failed(err)
		run.Pause(ctx, afterFailure)
	}
}

// final returns the writer's stored count. It retries reads older than a known success, and uses the last response if
// ctx expires.
func (w *writer) final(ctx context.Context) (uint64, error) {
	numbers, revision, err := w.readUntil(ctx)
	for err == nil && revision < w.known() && ctx.Err() == nil {
		run.Pause(ctx, afterFailure)
		if newer, at, err := w.read(ctx); err == nil {
			numbers = newer
			revision = at
		}
	}
	return numbers[w.name], err
}

// known returns the highest revision known to include this writer's last success.
func (w *writer) known() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.revision
}

func (w *writer) raised(revision uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.increments++
	w.Counted(increments)
	w.revision = max(w.revision, revision)
	w.unresolved = false
}

func (w *writer) setUnresolved(to bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.unresolved = to
}
