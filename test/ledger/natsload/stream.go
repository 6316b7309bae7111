package natsload

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-dev/holdfast/test/ledger/run"
)

const (
	// ackTimeout is how long a publish, an acknowledgement or a counter's write waits for its reply.
	ackTimeout = 500 * time.Millisecond
	// afterFailure is the pause before the next attempt when one failed at once.
	afterFailure = 50 * time.Millisecond
)

// streamLoad has the publisher, consumers and records of one stream.
type streamLoad struct {
	*run.Tracker
	load      *load
	name      string
	subject   string
	retention jetstream.RetentionPolicy
	// shares, if any, are subjects below subject. The messages go to each in turn.
	shares []string
	// counts names the counters of the report that include this stream's messages.
	counts  []string
	js      jetstream.JetStream
	readers []*reader
	// sent is the number of the last message. It belongs to the publisher.
	sent int

	// mu also guards the records of the readers.
	mu      sync.Mutex
	acked   []Message
	sending string // the id that is sent and not acknowledged; empty when none is
	// unresolved has the other ids that may or may not be stored: those that the publisher did not retry, and those that
	// were acknowledged after a checkpoint, once they have been removed from acked.
	unresolved []string
}

// addStream adds the stream <Name>-<suffix>.
func (l *load) addStream(suffix string, readers ...*reader) *streamLoad {
	name := l.config.Name + "-" + suffix
	stream := &streamLoad{
		Tracker: l.runner.Tracker(name, "stream "+name), load: l, name: name,
		subject: fmt.Sprintf("ledger.%s.%s", l.config.Name, suffix), readers: readers,
	}

	for _, r := range readers {
		r.stream = stream
		if r.share != "" {
			stream.shares = append(stream.shares, r.share)
		}
	}
	l.streams = append(l.streams, stream)
	return stream
}

// removesConsumed reports whether the stream removes a message that its consumers have acknowledged.
func (l *streamLoad) removesConsumed() bool { return l.retention != jetstream.LimitsPolicy }

func (l *streamLoad) setUp(ctx context.Context) error {
	subject := l.subject
	if len(l.shares) > 0 {
		subject += ".*"
	}
	stream, err := l.js.CreateStream(ctx, jetstream.StreamConfig{
		Name: l.name, Subjects: []string{subject}, Storage: jetstream.FileStorage, Replicas: l.load.config.Replicas,
		Retention: l.retention, Duplicates: l.load.config.duplicates(),
		// Reads must come from the leader, because a replica can lag.
		AllowDirect: false,
	})

	if errors.Is(err, jetstream.ErrStreamNameAlreadyInUse) {
		stream, err = l.js.Stream(ctx, l.name) // an empty stream is usable, such as one that a NatsStream created
	}
	if err != nil {
		return fmt.Errorf("create: %w", err)
	}
	info, err := stream.Info(ctx)
	if err != nil {
		return fmt.Errorf("get stream info: %w", err)
	}
	if info.State.LastSeq != 0 {
		return &run.TakenError{What: "stream " + l.name, Holds: "messages"}
	}

	for _, r := range l.readers {
		r.consumer, err = stream.CreateConsumer(ctx, r.config())
		if err != nil {
			return fmt.Errorf("create its consumer: %w", err)
		}
	}
	return nil
}

// publish sends messages until stop is closed. It finishes the message in flight unless ctx is cancelled.
func (l *streamLoad) publish(ctx context.Context, stop <-chan struct{}) {
	l.load.runner.Ticks(ctx, stop, func() bool {
		if !l.removesConsumed() {
			return l.send(ctx, l.next())
		}
		l.sendOnce(ctx, l.next())
		return true
	})
}

// next returns a new message, whose body is its id.
func (l *streamLoad) next() *nats.Msg {
	l.sent++
	if len(l.shares) == 0 {
		return &nats.Msg{Subject: l.subject, Data: fmt.Appendf(nil, "%s/%d", l.name, l.sent)}
	}
	share := l.shares[l.sent%len(l.shares)]
	return &nats.Msg{Subject: l.subject + "." + share, Data: fmt.Appendf(nil, "%s/%s/%d", l.name, share, l.sent)}
}

// tryPublish makes one attempt to publish a message whose body is its id.
func tryPublish(ctx context.Context, js jetstream.JetStream, m *nats.Msg) (Message, error) {
	attempt, cancel := context.WithTimeout(ctx, ackTimeout)
	defer cancel()

	id := string(m.Data)
	ack, err := js.PublishMsg(attempt, m, jetstream.WithMsgID(id), jetstream.WithRetryAttempts(0))
	if err != nil {
		return Message{}, err
	}
	return Message{Sequence: ack.Sequence, ID: id}, nil
}

// sendOnce does not retry. A restarted server knows only the ids of the messages that it still stores, so it would
// store the retry of a consumed message again.
func (l *streamLoad) sendOnce(ctx context.Context, m *nats.Msg) {
	begin := time.Now()
	stored, err := tryPublish(ctx, l.js, m)
	if err == nil {
		l.acknowledged(stored, time.Since(begin))
		return
	}

	l.Retried(err)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unresolved = append(l.unresolved, string(m.Data))
}

// send sends one message under one id until it is acknowledged.
func (l *streamLoad) send(ctx context.Context, m *nats.Msg) bool {
	id := string(m.Data)
	l.mu.Lock()
	l.sending = id
	l.mu.Unlock()

	// A retry after the duplicate window could store the message twice, and cause a false finding.
	begin := time.Now()
	giveUp := l.load.config.duplicates() - 30*time.Second
	for time.Since(begin) < giveUp && ctx.Err() == nil {
		stored, err := tryPublish(ctx, l.js, m)
		if err == nil {
			l.acknowledged(stored, time.Since(begin))
			return true
		}
		l.Retried(err)
		if !errors.Is(err, context.DeadlineExceeded) {
			run.Pause(ctx, afterFailure)
		}
	}

	if ctx.Err() == nil {
		l.Abandon(fmt.Sprintf("message %s was not acknowledged for %s, the publisher gave up", id, giveUp))
	}
	return false
}

func (l *streamLoad) acknowledged(m Message, took time.Duration) {
	l.mu.Lock()
	l.acked = append(l.acked, m)
	l.sending = ""
	l.mu.Unlock()
	l.Acknowledged(m.Sequence, m.ID, took, l.counts...)
}

// lastAcknowledged returns the sequence of the last acknowledged message, or 0.
func (l *streamLoad) lastAcknowledged() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.acked) == 0 {
		return 0
	}
	return l.acked[len(l.acked)-1].Sequence
}
