package letters

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
)

// A Listing is the start of a list of dead letters.
type Listing struct {
	Stream   string `json:"stream"`
	Consumer string `json:"consumer"`
	// Omitted counts the further entries.
	Omitted int64     `json:"omitted"`
	Letters []*Letter `json:"letters"`
}

// List returns the first limit dead letters, or all if limit is 0.
func (c *Consumer) List(ctx context.Context, limit int) (*Listing, error) {
	found, err := c.readLetters(ctx, limit)
	if err != nil {
		return nil, err
	}

	listing := &Listing{Stream: c.names.Stream, Consumer: c.names.Consumer, Letters: append([]*Letter{}, found...)}
	if limit > 0 {
		listing.Omitted = max(c.list.State.Messages-int64(limit), 0)
	}
	return listing, c.inspect(ctx, found)
}

// Print writes the listing for people.
func (l *Listing) Print(p *view.Printer) {
	if len(l.Letters) == 0 {
		p.Line(fmt.Sprintf("Consumer %s of stream %s has no dead letters.", l.Consumer, l.Stream))
		return
	}

	p.Heading(fmt.Sprintf("Dead letters of consumer %s of stream %s", l.Consumer, l.Stream))
	header := []string{"SEQUENCE", "AGE", "SUBJECT", "PAYLOAD", "CAUSE"}
	p.Table(append([][]string{header}, lists.Map(l.Letters, (*Letter).cells)...))
	if l.Omitted > 0 {
		p.Line(fmt.Sprintf("  and %d more; --limit=0 lists all", l.Omitted))
	}
}

func (l *Letter) cells() []string {
	const maxReason = 80
	payload := msgfmt.Size(int64(l.Bytes))
	if l.PayloadGone {
		payload = "gone"
	}

	cause := fmt.Sprintf("given up after attempt %d", l.Deliveries)
	switch {
	case l.isForeign:
		cause = "not a failure of this consumer"
	case l.Terminated:
		cause = msgfmt.Because("terminated", msgfmt.Truncate(l.Reason, maxReason))
	}
	return []string{fmt.Sprint(l.Sequence), view.Age(l.Time), l.Subject, payload, cause}
}

// A Message is one message of the consumer's stream.
type Message struct {
	Stream   string      `json:"stream"`
	Sequence uint64      `json:"sequence"`
	Subject  string      `json:"subject"`
	Time     time.Time   `json:"time"`
	Headers  nats.Header `json:"headers,omitempty"`
	// Data is in Base64 in JSON and YAML.
	Data []byte `json:"data"`
}

// Show returns a message, which need not be a dead letter.
func (c *Consumer) Show(ctx context.Context, sequence uint64) (*Message, error) {
	letter := &Letter{Sequence: sequence, Time: c.stream.Created}
	if c.list != nil && c.list.State.Messages > 0 && c.stream.Created.After(c.list.State.FirstTime) {
		all, err := c.readLetters(ctx, 0) // the sequence may belong to an earlier stream
		if err != nil {
			return nil, err
		}
		for _, listed := range all {
			if listed.Sequence == sequence && !listed.isForeign {
				letter = listed
			}
		}
	}

	message, err := c.messageOf(ctx, letter)
	if err != nil {
		return nil, err
	}
	if message == nil {
		return nil, fmt.Errorf("the payload is gone: stream %s does not have message %d", c.names.Stream, sequence)
	}

	headers, err := headersOf(message)
	return &Message{
		Stream: c.names.Stream, Sequence: sequence, Subject: message.Subject, Time: message.Time, Headers: headers,
		Data: message.Data,
	}, err
}

func headersOf(message *jsapi.Message) (nats.Header, error) {
	if len(message.Header) == 0 {
		return nats.Header{}, nil
	}
	return nats.DecodeHeadersMsg(message.Header)
}

// Print writes the message for people. The payload is indented, so that it cannot pass for other output.
func (m *Message) Print(p *view.Printer) {
	p.Heading(fmt.Sprintf("Message %d of stream %s", m.Sequence, m.Stream))
	p.Field(view.Plain, "Subject", m.Subject)
	p.Field(view.Plain, "Stored", m.Time.UTC().Format(time.RFC3339))
	for _, name := range slices.Sorted(maps.Keys(m.Headers)) {
		for _, value := range m.Headers[name] {
			p.Field(view.Plain, "Header", name+": "+value)
		}
	}

	p.Field(view.Plain, "Payload", msgfmt.Size(int64(len(m.Data))))
	for line := range strings.Lines(string(m.Data)) {
		p.Line("    " + strings.TrimSuffix(line, "\n"))
	}
}
