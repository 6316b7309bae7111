package natsload

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-dev/holdfast/test/ledger/run"
)

const (
	// A stream gets 50 messages a second around its edits, and 2 while it rests.
	busyInterval = 20 * time.Millisecond
	calmInterval = 500 * time.Millisecond
	// watchersPerBucket each have an ephemeral consumer.
	watchersPerBucket = 3
)

// tasks returns the clients of the stream.
func (s *editedStream) tasks() []func(context.Context) {
	withRandom := func(task func(context.Context, generator)) func(context.Context) {
		random := s.random.fork()
		return func(ctx context.Context) { task(ctx, random) }
	}

	all := []func(context.Context){s.editInRounds, withRandom(s.write)}
	if s.bucket == nil {
		return append(all, withRandom(s.work))
	}
	for range watchersPerBucket {
		all = append(all, withRandom(s.watch))
	}
	return all
}

func (s *editedStream) write(ctx context.Context, random generator) {
	for ctx.Err() == nil {
		s.load.attempt(ctx, "write to "+s.name, func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, ackTimeout) // a stream with noAck never answers
			defer cancel()
			return s.writeOnce(ctx, random)
		})

		if s.isBusy.Load() {
			run.Pause(ctx, busyInterval)
		} else {
			run.Pause(ctx, calmInterval)
		}
	}
}

func (s *editedStream) writeOnce(ctx context.Context, random generator) (err error) {
	switch {
	case s.bucket != nil:
		err = s.writeKey(ctx, random)
	case s.isPurged && random.oneIn(20):
		err = s.removeMessages(ctx, random)
	case s.config.Mirror != nil:
		// Its messages come from another stream.
	default:
		_, err = s.js.PublishMsg(ctx, s.message(random), jetstream.WithRetryAttempts(0))
	}

	if err == nil {
		s.works.Do(func() { s.Counted(used) })
	}
	return err
}

func (s *editedStream) message(random generator) *nats.Msg {
	message := nats.NewMsg(fmt.Sprintf("%s.%s.%d", s.subject, pick(random, "a", "b", "c"), random.IntN(10)))
	message.Data = bytes.Repeat([]byte("x"), pick(random, 0, 20, 200, 2000))
	if random.oneIn(3) {
		message.Header.Set(jetstream.MsgIDHeader, fmt.Sprint(random.IntN(1000)))
	}
	if s.allowsTTL.Load() && random.oneIn(2) {
		longest := "24h"
		if s.keepsForever {
			longest = "never"
		}
		message.Header.Set(jetstream.MsgTTLHeader, pick(random, "1s", "3s", "30s", longest))
	}
	if s.isPurged && random.oneIn(20) {
		message.Header.Set(jetstream.MsgRollup, pick(random, jetstream.MsgRollupSubject, jetstream.MsgRollupAll))
	}
	return message
}

// surge publishes 500 messages a second for a moment, without waiting for acknowledgements, so that some are in flight
// while a change reaches the replicas.
func (s *editedStream) surge(ctx context.Context, random generator) {
	for range 100 {
		_ = s.js.Conn().PublishMsg(s.message(random)) // it fails only while the client is disconnected
		run.Pause(ctx, 2*time.Millisecond)
	}
}

// removeMessages purges or deletes in one of the ways that the API has.
func (s *editedStream) removeMessages(ctx context.Context, random generator) error {
	stream, err := s.js.Stream(ctx, s.name)
	if err != nil {
		return err
	}
	state := stream.CachedInfo().State
	sequence := state.FirstSeq + random.Uint64N(state.Msgs+1)

	return pick(random,
		func() error { return stream.Purge(ctx) },
		func() error { return stream.Purge(ctx, jetstream.WithPurgeSubject(s.subject+".a.*")) },
		func() error { return stream.Purge(ctx, jetstream.WithPurgeKeep(10)) },
		func() error { return stream.Purge(ctx, jetstream.WithPurgeSequence(sequence)) },
		func() error { return stream.DeleteMsg(ctx, sequence) },
		func() error { return stream.SecureDeleteMsg(ctx, sequence) },
	)()
}

func (s *editedStream) writeKey(ctx context.Context, random generator) (err error) {
	bucket := *s.keys.Load()
	key := fmt.Sprint("key.", random.IntN(30))

	switch n := random.IntN(100); {
	case n < 1:
		return bucket.PurgeDeletes(ctx, jetstream.DeleteMarkersOlderThan(-1))
	case n < 5:
		return bucket.Purge(ctx, key)
	case n < 15:
		return bucket.Delete(ctx, key)
	case n < 30 && s.allowsTTL.Load():
		_, err = bucket.Create(ctx, key, []byte("briefly"), jetstream.KeyTTL(2*time.Second))
	default:
		_, err = bucket.Put(ctx, key, []byte(key))
	}
	return err
}

// watch opens one watcher after another.
func (s *editedStream) watch(ctx context.Context, random generator) {
	for ctx.Err() == nil {
		watching, stop := context.WithTimeout(ctx, random.between(10*time.Second, time.Minute))
		watcher, err := (*s.keys.Load()).WatchAll(watching)
		for err == nil && watching.Err() == nil {
			select {
			case <-watching.Done():
			case _, isOpen := <-watcher.Updates():
				if !isOpen {
					stop()
				}
			}
		}

		stop() // this also stops the watcher
		run.Pause(ctx, time.Second)
	}
}

// work reads from the consumer worker while that exists. It leaves gaps, because it does not acknowledge every message.
func (s *editedStream) work(ctx context.Context, random generator) {
	for ctx.Err() == nil {
		s.load.attempt(ctx, "read from "+s.name, func(ctx context.Context) error {
			consumer, err := s.js.Consumer(ctx, s.name, worker)
			if err != nil {
				return err
			}
			batch, err := consumer.Fetch(smallestBatch, jetstream.FetchMaxWait(shortestPull))
			if err != nil {
				return err
			}

			for message := range batch.Messages() {
				answer(message, random)
			}
			return batch.Error()
		})
		run.Pause(ctx, calmInterval)
	}
}

// answer ignores errors, because the server then delivers the message again.
func answer(message jetstream.Msg, random generator) {
	switch random.IntN(20) {
	case 0:
		_ = message.Nak()
	case 1:
		_ = message.Term()
	case 2:
		// The application has crashed.
	default:
		_ = message.Ack()
	}
}
