package natsload

import (
	"context"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-dev/holdfast/test/ledger"
)

// kinds has what Config.AllKinds adds besides its streams. See "Other kinds of data" in the package documentation.
type kinds struct {
	mirror *mirror
	parked *parked
	keys   *keyWriter
}

func newKinds(l *load) *kinds {
	// The prompt reader leaves gaps between the messages that wait for the lagging one.
	queue := l.addStream("queue",
		&reader{name: "prompt", pace: prompt, share: "a"}, &reader{name: "lagging", pace: lagging, share: "b"})
	queue.retention = jetstream.WorkQueuePolicy
	queue.counts = []string{ledger.QueueMessages}

	// A message must outlast the prompt reader's acknowledgement.
	interest := l.addStream("interest", &reader{name: "prompt", pace: prompt}, &reader{name: "lagging", pace: lagging})
	interest.retention = jetstream.InterestPolicy
	interest.counts = []string{ledger.InterestMessages}

	origin := l.addStream("origin", &reader{name: "lagging", pace: lagging})
	origin.counts = []string{ledger.MirroredMessages}

	return &kinds{
		mirror: &mirror{name: l.config.Name + "-mirror", origin: origin},
		parked: &parked{stream: origin, received: map[uint64]jetstream.Msg{}},
		keys:   newKeyWriter(l),
	}
}

// setUp follows that of the streams.
func (k *kinds) setUp(ctx context.Context, l *load) (err error) {
	origin := k.mirror.origin
	if err := l.until(ctx, origin.js, "stream "+k.mirror.name, k.mirror.setUp); err != nil {
		return err
	}
	if err := l.until(ctx, origin.js, "the parked consumer of "+origin.name, k.parked.setUp); err != nil {
		return err
	}

	k.keys.js, err = l.dial()
	if err != nil {
		return err
	}
	return l.until(ctx, k.keys.js, "bucket "+k.keys.bucket, k.keys.setUp)
}
