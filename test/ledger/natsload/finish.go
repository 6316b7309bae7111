package natsload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-dev/holdfast/test/ledger/run"
)

const (
	// concurrentReads is the number of concurrent requests when a stream is re-read.
	concurrentReads = 16
	// confirmAfter is how long data must appear missing before the ledger accepts that.
	confirmAfter = 5 * time.Second
	// redelivered is the report label for legitimate redeliveries.
	redelivered = "redelivered"
)

// Compare waits for the consumers and the mirror, then re-reads and compares.
func (l *load) Compare(running context.Context) {
	var waits, checks []func(context.Context)
	for _, stream := range l.streams {
		for _, r := range stream.readers {
			waits = append(waits, r.drain)
		}
		checks = append(checks, stream.verify)
	}
	checks = append(checks, l.verifyCounters)

	if k := l.kinds; k != nil {
		waits = append(waits, k.mirror.catchUp, k.parked.verify)
		checks = append(checks, k.mirror.verify, k.keys.verify)
	}
	l.runPhase(running, waits)
	l.runPhase(running, checks)
}

// runPhase runs the tasks concurrently, within the runner's bound.
func (l *load) runPhase(running context.Context, tasks []func(context.Context)) {
	ctx, cancel := context.WithTimeout(running, l.runner.Bound())
	defer cancel()

	var all sync.WaitGroup
	for _, task := range tasks {
		all.Go(func() { task(ctx) })
	}
	all.Wait()
}

func (l *streamLoad) verify(ctx context.Context) {
	found := l.load.runner.Found
	stored, _, err := reread(ctx, l.js, l.name, l.lastAcknowledged())
	if err != nil {
		// An unreadable stream is unverified, not lost.
		found.Problem("stream %s is unverified because re-reading it failed: %v", l.name, err)
		return
	}

	for _, r := range l.readers {
		faults, again := Compare(r.history(stored))
		for i, fault := range faults {
			if len(l.readers) > 1 && fault.Consumer == "" {
				faults[i].Detail = "consumer " + r.name + ": " + fault.Detail
			}
		}
		found.Add(faults...)
		found.Harmless(redelivered, again)
	}
}

func (l *load) verifyCounters(ctx context.Context) {
	for _, w := range l.writers {
		stored, err := w.final(ctx)
		if err != nil {
			l.runner.Found.Problem("reading counter %s failed, so writer %s is unverified: %v", w.counter, w.name, err)
			continue
		}
		w.mu.Lock()
		tally := Tally{
			Bucket: l.bucket(), Counter: w.counter, Writer: w.name, Increments: w.increments,
			Unresolved: w.unresolved, Later: w.later, Stored: stored,
		}
		w.mu.Unlock()
		l.runner.Found.Add(CompareTally(tally)...)
	}
}

// history returns what the publisher knows.
func (l *streamLoad) history(stored []Message) History {
	l.mu.Lock()
	defer l.mu.Unlock()
	h := History{
		Stream: l.name, RemovesConsumed: l.removesConsumed(),
		Acknowledged: slices.Clone(l.acked), Unresolved: slices.Clone(l.unresolved), Stored: stored,
	}
	if l.sending != "" {
		h.Unresolved = append(h.Unresolved, l.sending)
	}
	return h
}

// reread fetches every stored message from the stream leader, and returns them with the stream's last sequence. That
// should be at least expected.
func reread(ctx context.Context, js jetstream.JetStream, name string, expected uint64) ([]Message, uint64, error) {
	stream, err := find(ctx, js, name, expected)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return nil, 0, nil // the whole stream is gone, and with it every message
	}
	if err != nil {
		return nil, 0, err
	}
	state := stream.CachedInfo().State
	if state.LastSeq == 0 || state.Msgs == 0 {
		return nil, state.LastSeq, nil
	}
	found, err := getAll(ctx, stream, state.FirstSeq, state.LastSeq)
	if err != nil {
		return nil, 0, err
	}
	stored := make([]Message, 0, len(found))
	for i, id := range found {
		if id != "" {
			stored = append(stored, Message{Sequence: state.FirstSeq + uint64(i), ID: id})
		}
	}
	return stored, state.LastSeq, nil
}

// getAll returns the IDs at sequences first to last, with "" for missing messages.
func getAll(ctx context.Context, stream jetstream.Stream, first, last uint64) ([]string, error) {
	found := make([]string, last-first+1)
	next := make(chan uint64)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var all sync.WaitGroup

	for range concurrentReads {
		all.Go(func() {
			for sequence := range next {
				id, err := get(ctx, stream, sequence)
				if err != nil {
					// Cancelling makes the remaining reads fail immediately.
					cancel(fmt.Errorf("sequence %d of %d: %w", sequence, last, err))
				}
				found[sequence-first] = id
			}
		})
	}

	for sequence := first; sequence <= last; sequence++ {
		next <- sequence
	}
	close(next)
	all.Wait()
	return found, context.Cause(ctx)
}

// find returns the stream. It retries a missing or truncated stream for confirmAfter, because a recovering cluster can
// report either temporarily.
func find(ctx context.Context, js jetstream.JetStream, name string, expected uint64) (jetstream.Stream, error) {
	confirm, cancel := context.WithTimeout(ctx, confirmAfter)
	defer cancel()
	for {
		attempt, cancel := context.WithTimeout(ctx, 2*time.Second)
		stream, err := js.Stream(attempt, name)
		cancel()
		switch {
		case err == nil && (stream.CachedInfo().State.LastSeq >= expected || confirm.Err() != nil):
			return stream, nil
		case err == nil:
		case ctx.Err() != nil, errors.Is(err, jetstream.ErrStreamNotFound) && confirm.Err() != nil:
			return nil, fmt.Errorf("get stream: %w", err)
		}
		run.Pause(ctx, afterFailure)
	}
}

// get returns the ID at a sequence, or "" if there is no such message. It retries errors until ctx is done.
func get(ctx context.Context, stream jetstream.Stream, sequence uint64) (string, error) {
	for {
		attempt, cancel := context.WithTimeout(ctx, 2*time.Second)
		m, err := stream.GetMsg(attempt, sequence)
		cancel()
		switch {
		case err == nil && len(m.Data) == 0:
			return "(empty)", nil // not one of ours, but there
		case err == nil:
			return string(m.Data), nil
		case errors.Is(err, jetstream.ErrMsgNotFound):
			return "", nil
		case ctx.Err() != nil:
			return "", err
		}
		run.Pause(ctx, afterFailure)
	}
}
