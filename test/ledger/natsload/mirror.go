package natsload

import (
	"context"
	"fmt"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/ledger/run"
)

// A mirror is a stream that copies all messages of its origin.
type mirror struct {
	name   string
	origin *streamLoad
}

func (m *mirror) setUp(ctx context.Context) error {
	stream, err := m.origin.js.CreateStream(ctx, jetstream.StreamConfig{
		Name: m.name, Storage: jetstream.FileStorage, Replicas: m.origin.load.config.Replicas,
		Mirror: &jetstream.StreamSource{Name: m.origin.name},
	})
	if err != nil {
		return fmt.Errorf("create: %w", err)
	}
	if stream.CachedInfo().State.LastSeq != 0 {
		return &run.TakenError{What: "stream " + m.name, Holds: "messages"}
	}
	return nil
}

// catchUp waits until the mirror has reached the last acknowledged message, or ctx ends. After an outage, a server
// waits for up to two minutes before it connects to the origin again.
func (m *mirror) catchUp(ctx context.Context) {
	for ctx.Err() == nil {
		attempt, cancel := context.WithTimeout(ctx, ackTimeout)
		stream, err := m.origin.js.Stream(attempt, m.name)
		cancel()
		if err == nil && stream.CachedInfo().State.LastSeq >= m.origin.lastAcknowledged() {
			return
		}
		run.Pause(ctx, afterFailure)
	}
}

func (m *mirror) verify(ctx context.Context) {
	found := m.origin.load.runner.Found
	stored, last, err := reread(ctx, m.origin.js, m.name, m.origin.lastAcknowledged())
	if err != nil {
		found.Problem("stream %s is unverified because re-reading it failed: %v", m.name, err)
		return
	}

	h := m.origin.history(stored)
	h.Stream = m.name
	found.Add(compareMirror(h, last)...)
}

// compareMirror checks a mirror's contents against the messages that its origin has acknowledged. last is the mirror's
// last sequence.
func compareMirror(h History, last uint64) []ledger.Finding {
	f := findings{stream: h.Stream}
	stored := f.checkCopies(h, h.Stored)

	for _, m := range h.Acknowledged {
		switch {
		case stored[m.ID]:
		case m.Sequence > last:
			f.add(ledger.Stale, m, fmt.Sprintf("acknowledged by the origin; the mirror ends at sequence %d", last))
		default:
			f.add(ledger.Lost, m, "acknowledged by the origin, not in the mirror")
		}
	}
	return f.Sorted()
}
