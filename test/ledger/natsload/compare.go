package natsload

import (
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/test/ledger"
)

// Message is one message at one sequence of a stream.
type Message struct {
	Sequence uint64
	ID       string
}

// Delivery is a message received by the consumer.
type Delivery struct {
	Message
	// Confirmed is true if the server confirmed the consumer's acknowledgement.
	Confirmed bool
	// At is when the message arrived, and DoneAt when the reader stopped waiting for the confirmation.
	At, DoneAt time.Time
}

// History is everything known about one stream.
type History struct {
	Stream string
	// Consumer is the one whose deliveries are in Delivered.
	Consumer string
	// KeepsInbox is true if its reader keeps a pull request open. It can then receive a redelivery that the server sent
	// before it confirmed the acknowledgement.
	KeepsInbox bool
	// RemovesConsumed is true for a work queue or an Interest stream, in which a delivered message need not stay.
	RemovesConsumed bool
	// Acknowledged are the messages with the sequence of their acknowledgement, in the order they were sent.
	Acknowledged []Message
	// Unresolved are the ids that were sent and never acknowledged.
	Unresolved []string
	// Stored has the stream's final contents, in sequence order.
	Stored []Message
	// Delivered has the consumer's deliveries, in arrival order.
	Delivered []Delivery
}

// Compare checks the acknowledged messages against the stored and delivered ones. It returns the faults in sequence
// order and the number of legitimate redeliveries.
func Compare(h History) (faults []ledger.Finding, redelivered int) {
	f := findings{stream: h.Stream, consumer: h.Consumer}
	seen, redelivered := f.checkDeliveries(h)

	stored := f.checkCopies(h, h.Stored)
	delivered := f.checkCopies(h, seen)
	for _, m := range h.Acknowledged {
		switch {
		case h.RemovesConsumed && delivered[m.ID]:
		case !stored[m.ID] && delivered[m.ID]:
			f.add(ledger.Lost, m, "acknowledged, not in the stream; the consumer had seen it")
		case !stored[m.ID]:
			f.add(ledger.Lost, m, "acknowledged, not in the stream; the consumer had not seen it")
		case !delivered[m.ID]:
			f.add(ledger.Unseen, m, "acknowledged and in the stream; the consumer has not seen it")
		}
	}
	f.checkRising(h.Acknowledged, "acknowledged")
	f.checkRising(seen, "delivered")

	return f.Sorted(), redelivered
}

type findings struct {
	ledger.Findings
	stream, consumer string
}

func (f *findings) add(kind ledger.Kind, m Message, detail string) { f.Add(f.finding(kind, m, detail)) }

// finding names the consumer only in a fault of its own. A fault of the stream then counts once, however many consumers
// show it.
func (f *findings) finding(kind ledger.Kind, m Message, detail string) ledger.Finding {
	finding := ledger.Finding{Kind: kind, Stream: f.stream, Sequence: m.Sequence, ID: m.ID, Count: 1, Detail: detail}
	if kind == ledger.Repeated || kind == ledger.Unseen {
		finding.Consumer = f.consumer
	}
	return finding
}

// crossingTime is how long after a confirmation a reader can still receive a copy that the server had sent before it.
const crossingTime = 2 * time.Second

// checkDeliveries reports invalid redeliveries, counts legitimate ones and returns the first delivery of each message.
func (f *findings) checkDeliveries(h History) (seen []Message, redelivered int) {
	firstAt := map[Message]time.Time{}
	confirmed := map[Message]bool{}
	var previous Delivery
	var highest uint64
	for _, d := range h.Delivered {
		wasConfirmed, again := confirmed[d.Message]
		mayPrecedeConfirmation := h.KeepsInbox && d.Sequence == highest && d.At.Sub(previous.DoneAt) < crossingTime
		switch {
		case !again:
			seen = append(seen, d.Message)
			firstAt[d.Message] = d.At
		case wasConfirmed && !mayPrecedeConfirmation:
			repeat := f.finding(ledger.Repeated, d.Message,
				fmt.Sprintf("delivered again after its acknowledgement was confirmed and sequence %d was delivered", highest))
			repeat.At = d.At
			if h.KeepsInbox {
				repeat.FirstDeliveredAt = firstAt[d.Message]
			}
			f.Add(repeat)
		default:
			redelivered++
		}
		confirmed[d.Message] = wasConfirmed || d.Confirmed
		highest = max(highest, d.Sequence)
		previous = d
	}
	return seen, redelivered
}

// checkCopies reports foreign, duplicated and moved messages in view, and returns the set of its IDs.
func (f *findings) checkCopies(h History, view []Message) map[string]bool {
	expected := make(map[string]uint64, len(h.Acknowledged)+len(h.Unresolved))
	for _, id := range h.Unresolved {
		expected[id] = 0
	}
	for _, m := range h.Acknowledged {
		expected[m.ID] = m.Sequence
	}
	in := make(map[string]bool, len(view))
	inPlace := map[string]bool{}
	for _, m := range view {
		if expected[m.ID] == m.Sequence {
			inPlace[m.ID] = true
		}
	}

	for _, m := range view {
		sequence, sent := expected[m.ID]
		switch {
		case !sent:
			f.add(ledger.Foreign, m, "never sent by this ledger")
		case sequence == m.Sequence:
		case inPlace[m.ID] || in[m.ID]:
			f.add(ledger.Doubled, m, "another copy of the same message")
		case sequence != 0:
			f.add(ledger.OutOfOrder, m, fmt.Sprintf("was acknowledged as sequence %d", sequence))
		}
		in[m.ID] = true
	}
	return in
}

// checkRising reports each message whose sequence is not above all before it.
func (f *findings) checkRising(messages []Message, what string) {
	var highest uint64
	for _, m := range messages {
		if m.Sequence <= highest {
			f.add(ledger.OutOfOrder, m, fmt.Sprintf("%s after sequence %d", what, highest))
		}
		highest = max(highest, m.Sequence)
	}
}

// Tally records one writer's updates to one counter.
type Tally struct {
	Bucket, Counter, Writer string
	// Increments counts the updates confirmed by a reply or by a later read.
	Increments uint64
	// Unresolved is true if the outcome of the last update is unknown.
	Unresolved bool
	// Later counts the updates after a checkpoint, which a restore may lack.
	Later uint64
	// Stored is the writer's number in the counter at the end.
	Stored uint64
}

// CompareTally returns at most one finding, with the number of increments that are missing or too many.
func CompareTally(t Tally) []ledger.Finding {
	most := t.Increments + t.Later
	if t.Unresolved {
		most++
	}

	finding := ledger.Finding{
		Stream: t.Bucket, ID: t.Counter + "/" + t.Writer,
		Detail: fmt.Sprintf("%d increments succeeded, but the counter is %d", t.Increments, t.Stored),
	}
	switch {
	case t.Stored < t.Increments:
		finding.Kind = ledger.Lost
		finding.Count = t.Increments - t.Stored
	case t.Stored > most:
		finding.Kind = ledger.Doubled
		finding.Count = t.Stored - most
	default:
		return nil
	}
	return []ledger.Finding{finding}
}
