// Package letters reads a consumer's dead letters, publishes them again, drops them, and skips a message that blocks
// the consumer.
package letters

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/sync/errgroup"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/deadletters"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
)

// parallelReads hides the latency of the tunnel.
const parallelReads = 16

// recordBytes is the most that a server adds to the size of a message when it stores it.
const recordBytes = 34

// ErrNoList means that the server keeps no dead letters for the consumer.
var ErrNoList = errors.New("the consumer has no list of dead letters; to start one, set spec.deadLetters to {}")

// A Consumer is a NatsConsumer with its state on the servers.
type Consumer struct {
	pool *connect.Pool
	conn *nats.Conn
	// api manages the consumers, and reads the messages, of the consumer's stream.
	api    jsapi.Client
	domain string
	names  deadletters.List
	// list is nil if the consumer has none.
	info, stream, list *jsapi.Info
}

// Open connects with the NatsConsumer's NatsConnection. The caller must close the result.
func Open(ctx context.Context, s *kube.Session, name string) (*Consumer, error) {
	resource := &natsjetstream.NatsConsumer{}
	if err := s.Get(ctx, client.ObjectKey{Namespace: s.Namespace, Name: name}, resource); err != nil {
		return nil, err
	}

	c := &Consumer{pool: s.NATSConnections(s)}
	if err := c.read(ctx, s, managed.View(resource)); err != nil {
		c.Close()
		if kube.IsDenied(err) {
			return nil, fmt.Errorf("this command needs the NatsConnection's Secrets and port forwarding to the servers: %w", err)
		}
		return nil, err
	}
	return c, nil
}

// Close closes the connection.
func (c *Consumer) Close() { c.pool.Close() }

func (c *Consumer) read(ctx context.Context, s *kube.Session, resource managed.Resource) error {
	connection, stream, err := catalog.Locate(ctx, s, resource)
	if err != nil {
		return err
	}
	c.conn, err = c.pool.Get(ctx, connection)
	if err != nil {
		return err
	}

	c.names = deadletters.List{Stream: stream, Consumer: resource.Spec.Name}
	c.api = jsapi.Client{Transport: jswire.Over(c.conn).InDomain(connection.Spec.JetStreamDomain), Stream: stream}
	account, err := c.api.Account(ctx)
	if err != nil {
		return err
	}
	c.domain = account.Domain

	c.stream, err = c.api.Parent(ctx)
	if err != nil {
		return err
	}
	c.list, err = c.streams().Get(ctx, c.names.Name())
	if err != nil {
		return err
	}
	if c.list != nil && !c.names.IsStoredIn(c.list.Config) {
		c.list = nil
	}
	if !c.stream.IsAuthoritative() || (c.list != nil && !c.list.IsAuthoritative()) {
		return errors.New("the stream or its list of dead letters has no leader; check the NATS servers")
	}
	return c.readConsumer(ctx)
}

func (c *Consumer) readConsumer(ctx context.Context) (err error) {
	c.info, err = c.api.Get(ctx, c.names.Consumer)
	if err == nil && (c.info == nil || !c.info.IsAuthoritative()) {
		return fmt.Errorf("consumer %s is missing or has no leader; check its status", c.names.Consumer)
	}
	return err
}

func (c *Consumer) streams() jsapi.Client { return jsapi.Client{Transport: c.api.Transport} }

func (c *Consumer) listAPI() jsapi.Client {
	return jsapi.Client{Transport: c.api.Transport, Stream: c.names.Name()}
}

// deletesProcessed reports whether the stream removes a message once it is acknowledged or terminated.
func (c *Consumer) deletesProcessed() bool { return c.stream.Config.Text("retention") != "limits" }

// A Letter is a message on the list.
type Letter struct {
	// Sequence is that of the message in the consumer's stream.
	Sequence uint64 `json:"sequence"`
	// Time is that of the last failure.
	Time       time.Time `json:"time"`
	Terminated bool      `json:"terminated"`
	Reason     string    `json:"reason,omitempty"`
	Deliveries uint64    `json:"deliveries,omitempty"`
	// Subject and Bytes are unset if the payload is gone.
	Subject     string `json:"subject,omitempty"`
	Bytes       int    `json:"bytes,omitempty"`
	PayloadGone bool   `json:"payloadGone"`

	// positions are its entries in the list. A server can report one failure twice.
	positions []uint64
	// storedBytes is what the message counts towards the stream's maxBytes.
	storedBytes int64
	// isForeign is true if the entry is invalid, or describes a consumer of the same name in another domain.
	isForeign bool
	// obstacle explains why the message cannot be published again, or is "".
	obstacle string
}

// readLetters returns the letters by sequence. It stops after limit entries, unless that is 0.
func (c *Consumer) readLetters(ctx context.Context, limit int) ([]*Letter, error) {
	if c.list == nil {
		return nil, ErrNoList
	}

	var all []*Letter
	bySequence := map[uint64]*Letter{}
	for from, count := c.list.State.FirstSeq, 0; from <= c.list.State.LastSeq && (limit == 0 || count < limit); count++ {
		message, err := c.listAPI().NextMessage(ctx, from, ">")
		if err != nil {
			return nil, err
		}
		if message == nil || message.Sequence < from {
			break
		}
		from = message.Sequence + 1

		entry := deadletters.Parse(message)
		letter := &Letter{
			Sequence: entry.Sequence, Time: entry.Time, Terminated: entry.IsTerminated, Reason: entry.Reason,
			Deliveries: entry.Deliveries, positions: []uint64{entry.Position},
			isForeign: entry.Sequence == 0 || entry.Domain != c.domain,
		}
		earlier := bySequence[entry.Sequence]
		switch {
		case letter.isForeign || c.predatesStream(letter):
			all = append(all, letter)
		case earlier != nil:
			letter.positions = append(earlier.positions, entry.Position)
			*earlier = *letter
		default:
			bySequence[entry.Sequence] = letter
			all = append(all, letter)
		}
	}

	slices.SortStableFunc(all, func(a, b *Letter) int { return cmp.Compare(a.Sequence, b.Sequence) })
	return all, nil
}

// predatesStream reports whether the stream was recreated or restored after the failure.
func (c *Consumer) predatesStream(letter *Letter) bool { return c.stream.Created.After(letter.Time) }

// selectLetters returns the inspected letters with the sequences, or all if there are none.
func (c *Consumer) selectLetters(ctx context.Context, sequences []uint64) ([]*Letter, error) {
	all, err := c.readLetters(ctx, 0)
	if err != nil {
		return nil, err
	}

	for _, sequence := range sequences {
		if !slices.ContainsFunc(all, func(letter *Letter) bool { return letter.Sequence == sequence }) {
			return nil, fmt.Errorf("message %d is not a dead letter of consumer %s", sequence, c.names.Consumer)
		}
	}
	if len(sequences) > 0 {
		all = slices.DeleteFunc(all, func(letter *Letter) bool { return !slices.Contains(sequences, letter.Sequence) })
	}
	return all, c.inspect(ctx, all)
}

// inspect completes the letters from their messages, and keeps no payload.
func (c *Consumer) inspect(ctx context.Context, letters []*Letter) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelReads)
	for _, letter := range letters {
		group.Go(func() error {
			message, err := c.messageOf(ctx, letter)
			letter.PayloadGone = message == nil
			if message != nil {
				letter.Subject = message.Subject
				letter.Bytes = len(message.Data)
				letter.storedBytes = int64(recordBytes + len(message.Subject) + len(message.Header) + len(message.Data))
			}
			letter.obstacle = messageObstacle(c.stream.Config, c.info.Config, message)
			return err
		})
	}
	return group.Wait()
}

// messageOf returns the message that has failed, or nil if it is gone. A recreated stream reuses sequences.
func (c *Consumer) messageOf(ctx context.Context, letter *Letter) (*jsapi.Message, error) {
	if letter.isForeign {
		return nil, nil
	}
	message, err := c.api.Message(ctx, letter.Sequence)
	if message != nil && c.predatesStream(letter) && message.Time.After(letter.Time) {
		return nil, nil
	}
	return message, err
}

// remove takes a letter off the list. It also acknowledges the original, which a work queue would otherwise keep for
// ever, and which the consumer would keep counting as redelivered.
func (c *Consumer) remove(ctx context.Context, letter *Letter) error {
	if c.acknowledges(letter) {
		if err := c.reply(ctx, letter.Sequence, 0, "+ACK"); err != nil {
			return err
		}
	}

	for _, position := range letter.positions {
		if err := c.listAPI().DeleteMessage(ctx, position); err != nil {
			if remaining, readErr := c.listAPI().Message(ctx, position); remaining != nil || readErr != nil {
				return err
			}
		}
	}
	return nil
}

// acknowledges reports whether remove acknowledges the original. With another policy, that would affect earlier
// messages. A consumer that was created after the failure may still have to process the message.
func (c *Consumer) acknowledges(letter *Letter) bool {
	isSameConsumer := c.info.Created.Before(letter.Time)
	return c.info.Config.Text("ack_policy") == "explicit" && isSameConsumer && !letter.Terminated && !letter.PayloadGone
}

// reply answers the delivery of a message, as the application would, and waits for the server's confirmation.
func (c *Consumer) reply(ctx context.Context, sequence, delivery uint64, answer string) error {
	subject := fmt.Sprintf("$JS.ACK.%s.%s.0.%d.%d.0.0", c.names.Stream, c.names.Consumer, sequence, delivery)
	_, err := jswire.Over(c.conn)(ctx, subject, []byte(answer))
	return err
}
