package natsload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-dev/holdfast/test/ledger/run"
)

const (
	// durable is the name of the consumer of a numbered stream.
	durable = "ledger"
	// redeliverAfter is how long the server waits for an acknowledgement of a delivery.
	redeliverAfter = 2 * time.Second
	// maxBacklog is how many messages a lagging reader stays behind. It reads those one by one during Finish.
	maxBacklog = 500
)

// A pace is how a reader requests messages.
type pace int

const (
	// continuous keeps a pull request open.
	continuous pace = iota
	// prompt requests one message at a time, each with its own inbox. A delivery that a partition has delayed can then
	// not arrive after later ones.
	prompt
	// lagging is like prompt, but stays behind until Finish, so that every fault meets messages that are not consumed.
	lagging
)

// A reader reads a stream through one durable consumer, and records the deliveries.
type reader struct {
	stream *streamLoad
	name   string
	// share, if set, is the only one of the stream's shares that the consumer selects.
	share      string
	pace       pace
	consumer   jetstream.Consumer
	isDraining atomic.Bool

	// The stream's mutex guards these.
	delivered []Delivery
	confirmed uint64 // highest sequence whose acknowledgement was confirmed
	// confirmedBefore, if set, is the number of deliveries whose confirmations a restored consumer must remember.
	confirmedBefore *int
}

func (r *reader) config() jetstream.ConsumerConfig {
	config := jetstream.ConsumerConfig{
		Durable: r.name, AckPolicy: jetstream.AckExplicitPolicy, AckWait: redeliverAfter,
		// One outstanding message makes the delivery order exact.
		MaxAckPending: 1,
	}
	if r.share != "" {
		config.FilterSubject = r.stream.subject + "." + r.share
	}
	return config
}

// selects reports whether the consumer must deliver the message.
func (r *reader) selects(m Message) bool {
	return r.share == "" || strings.HasPrefix(m.ID, r.stream.name+"/"+r.share+"/")
}

// consume reads until ctx is done, and resumes from the durable consumer's position after errors.
func (r *reader) consume(ctx context.Context) {
	read := r.readOne
	if r.pace == continuous {
		read = r.readContinuously
	}

	for ctx.Err() == nil {
		if err := read(ctx); err != nil && ctx.Err() == nil {
			r.stream.Failed(err)
			run.Pause(ctx, afterFailure)
		}
	}
}

func (r *reader) readContinuously(ctx context.Context) error {
	messages, err := r.consumer.Messages(jetstream.PullHeartbeat(time.Second), jetstream.PullExpiry(5*time.Second))
	if err != nil {
		return fmt.Errorf("pull: %w", err)
	}
	defer messages.Stop()
	defer context.AfterFunc(ctx, messages.Stop)()

	for {
		m, err := messages.Next()
		if errors.Is(err, jetstream.ErrNoHeartbeat) {
			// The iterator has already sent a new pull request.
			r.stream.Failed(err)
			continue
		}
		if err != nil {
			return fmt.Errorf("next: %w", err)
		}
		if err := r.receive(ctx, m); err != nil {
			r.stream.Failed(err)
		}
	}
}

// readOne reads the next message, if one is due.
func (r *reader) readOne(ctx context.Context) error {
	if r.pace == lagging && !r.isDraining.Load() && !r.exceedsBacklog() {
		run.Pause(ctx, afterFailure)
		return nil
	}

	m, err := r.consumer.Next(jetstream.FetchMaxWait(shortestPull))
	if errors.Is(err, nats.ErrTimeout) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("next: %w", err)
	}
	return r.receive(ctx, m)
}

// exceedsBacklog reports whether the reader is behind by more than half the messages, or by more than maxBacklog.
func (r *reader) exceedsBacklog() bool {
	r.stream.mu.Lock()
	defer r.stream.mu.Unlock()
	acked := r.stream.acked
	backlog := min(len(acked)/2, maxBacklog)
	return len(acked) > 0 && r.confirmed < acked[len(acked)-1-backlog].Sequence
}

// receive records and acknowledges a delivery, then records the server's confirmation.
func (r *reader) receive(ctx context.Context, m jetstream.Msg) error {
	message, err := identify(m)
	if err != nil {
		return err
	}

	r.stream.mu.Lock()
	at := len(r.delivered)
	r.delivered = append(r.delivered, Delivery{Message: message, At: time.Now()})
	r.stream.mu.Unlock()
	r.stream.Seen()

	err = confirm(ctx, m)
	r.stream.mu.Lock()
	defer r.stream.mu.Unlock()
	r.delivered[at].DoneAt = time.Now()
	if err != nil {
		return fmt.Errorf("acknowledge sequence %d: %w", message.Sequence, err)
	}
	r.delivered[at].Confirmed = true
	r.confirmed = max(r.confirmed, message.Sequence)
	return nil
}

func identify(m jetstream.Msg) (Message, error) {
	meta, err := m.Metadata()
	if err != nil {
		return Message{}, fmt.Errorf("delivery without a sequence: %w", err)
	}
	return Message{Sequence: meta.Sequence.Stream, ID: string(m.Data())}, nil
}

// confirm acknowledges a delivery, and waits for the server's reply.
func confirm(ctx context.Context, m jetstream.Msg) error {
	attempt, cancel := context.WithTimeout(ctx, ackTimeout)
	defer cancel()
	return m.DoubleAck(attempt)
}

// drain waits until the consumer has seen all there is to see, or ctx ends.
func (r *reader) drain(ctx context.Context) {
	r.isDraining.Store(true)

	// A lost message never arrives, so also stop when the server has nothing pending. One answer is not enough, because
	// a new leader may still be catching up with the stream.
	for pendingAt := time.Now(); ctx.Err() == nil && !r.sawAll() && time.Since(pendingAt) < confirmAfter; {
		if info, err := consumerInfo(ctx, r.consumer); err != nil || info.NumPending > 0 || info.NumAckPending > 0 {
			pendingAt = time.Now()
		}
		run.Pause(ctx, afterFailure)
	}
}

func consumerInfo(ctx context.Context, consumer jetstream.Consumer) (*jetstream.ConsumerInfo, error) {
	attempt, cancel := context.WithTimeout(ctx, ackTimeout)
	defer cancel()
	return consumer.Info(attempt)
}

// sawAll reports whether the last acknowledged message for this consumer was delivered and confirmed. Compare checks
// for gaps and reordering.
func (r *reader) sawAll() bool {
	r.stream.mu.Lock()
	defer r.stream.mu.Unlock()
	for _, m := range slices.Backward(r.stream.acked) {
		if r.selects(m) {
			return r.confirmed >= m.Sequence && r.delivered[len(r.delivered)-1].Confirmed
		}
	}
	return true
}

// history adds the deliveries to what the publisher knows. It leaves the other shares to their own readers.
func (r *reader) history(stored []Message) History {
	h := r.stream.history(stored)
	h.Consumer = r.name
	h.KeepsInbox = r.pace == continuous
	for _, m := range h.Acknowledged {
		if !r.selects(m) {
			h.Unresolved = append(h.Unresolved, m.ID)
		}
	}
	h.Acknowledged = slices.DeleteFunc(h.Acknowledged, func(m Message) bool { return !r.selects(m) })

	r.stream.mu.Lock()
	defer r.stream.mu.Unlock()
	h.Delivered = slices.Clone(r.delivered)
	if r.confirmedBefore != nil {
		for i := *r.confirmedBefore; i < len(h.Delivered); i++ {
			h.Delivered[i].Confirmed = false
		}
	}
	return h
}
