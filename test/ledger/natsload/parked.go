package natsload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/ledger/run"
)

const (
	parkedName = "parked"
	// parkedAt is the last sequence that the parked consumer receives before the run.
	parkedAt = 10
)

// parked is a durable consumer that nothing reads between the set-up and Finish, so that no later acknowledgement can
// restore its position. That position has gaps.
type parked struct {
	stream   *streamLoad
	consumer jetstream.Consumer
	// received has the deliveries before the run, by sequence.
	received map[uint64]jetstream.Msg
}

// isAckedBeforeParking reports whether the parked consumer acknowledges the sequence before the run. Leaving out the
// fourth and the eighth gives it an acknowledgement floor, pending messages, and acknowledged ones between those.
func isAckedBeforeParking(sequence uint64) bool { return sequence <= parkedAt && sequence%4 != 0 }

// setUp publishes the first messages of the stream, and reads them. It continues where an earlier call has failed.
func (p *parked) setUp(ctx context.Context) (err error) {
	p.consumer, err = p.stream.js.CreateConsumer(ctx, p.stream.name, jetstream.ConsumerConfig{
		Durable: parkedName, AckPolicy: jetstream.AckExplicitPolicy, AckWait: redeliverAfter,
	})
	if err != nil {
		return fmt.Errorf("create: %w", err)
	}

	for p.stream.lastAcknowledged() < parkedAt {
		if !p.stream.send(ctx, p.stream.next()) {
			p.stream.sent-- // the next call repeats the message
			return errors.New("a message was not acknowledged")
		}
	}

	for len(p.received) < parkedAt && ctx.Err() == nil {
		m, message, err := p.next()
		if err != nil {
			return err
		}
		p.received[message.Sequence] = m
	}

	for sequence, m := range p.received {
		if !isAckedBeforeParking(sequence) {
			continue
		}
		// Unlike DoubleAck, a request can be repeated after it has succeeded.
		if _, err := p.stream.js.Conn().RequestWithContext(ctx, m.Reply(), nil); err != nil {
			return fmt.Errorf("acknowledge sequence %d: %w", sequence, err)
		}
	}
	return ctx.Err()
}

func (p *parked) next() (jetstream.Msg, Message, error) {
	m, err := p.consumer.Next(jetstream.FetchMaxWait(shortestPull))
	if err != nil {
		return nil, Message{}, fmt.Errorf("next: %w", err)
	}
	message, err := identify(m)
	return m, message, err
}

// verify resumes the consumer, until it has delivered what it owes or ctx ends.
func (p *parked) verify(ctx context.Context) {
	acked := p.stream.history(nil).Acknowledged
	acked = acked[:min(len(acked), parkedAt+1)]
	delivered := map[Message]bool{}
	isUnseen := func(f ledger.Finding) bool { return f.Kind == ledger.Unseen }

	// What the consumer owes comes first, so stop once it has had nothing else to redeliver for a while.
	for owedAt := time.Now(); ctx.Err() == nil && time.Since(owedAt) < confirmAfter; {
		m, message, err := p.next()
		if err == nil {
			delivered[message] = true
			err = confirm(ctx, m)
		}
		if err != nil {
			run.Pause(ctx, afterFailure)
		}

		if !slices.ContainsFunc(comparePosition(p.stream.name, acked, delivered), isUnseen) {
			break
		}
		if info, err := consumerInfo(ctx, p.consumer); err != nil || mayOwe(info) {
			owedAt = time.Now()
		}
	}
	p.stream.load.runner.Found.Add(comparePosition(p.stream.name, acked, delivered)...)
}

// mayOwe reports whether the consumer can still deliver a message up to the first one after parkedAt.
func mayOwe(info *jetstream.ConsumerInfo) bool {
	return info.NumAckPending > 0 || (info.NumPending > 0 && info.Delivered.Stream <= parkedAt)
}

// comparePosition checks what the parked consumer has delivered since it was resumed. acked has the stream's messages
// up to the first one after parkedAt.
func comparePosition(stream string, acked []Message, delivered map[Message]bool) []ledger.Finding {
	f := findings{stream: stream, consumer: parkedName}
	for _, m := range acked {
		switch wasAcked := isAckedBeforeParking(m.Sequence); {
		case wasAcked && delivered[m]:
			f.add(ledger.Repeated, m, "delivered again, although it was acknowledged before the run")
		case !wasAcked && !delivered[m]:
			f.add(ledger.Unseen, m, "never acknowledged, and not delivered after the run")
		}
	}
	return f.Sorted()
}
