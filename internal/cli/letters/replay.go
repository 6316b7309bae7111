package letters

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/holdfast-dev/holdfast/internal/cli/operate"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
)

// publishTimeout is how long a stream may take to acknowledge a message.
const publishTimeout = 10 * time.Second

// Replay prepares publishing the dead letters with the sequences again, or all if there are none.
func (c *Consumer) Replay(ctx context.Context, sequences []uint64) (*Action, error) {
	if obstacle := streamObstacle(c.stream.Config); obstacle != "" {
		return nil, fmt.Errorf("%w: cannot publish a message of stream %s again, because %s",
			operate.ErrRefused, c.names.Stream, obstacle)
	}
	selected, err := c.selectLetters(ctx, sequences)
	if err != nil {
		return nil, err
	}

	possible := lists.Filter(selected, func(letter *Letter) bool { return letter.obstacle == "" })
	action := c.actionFor(possible, "Publish %s of consumer %s again", "Published %s again.", c.repeat)
	action.IsPartial = len(possible) < len(selected)
	if len(possible) > 0 {
		if err := c.describeReceivers(ctx, action, possible); err != nil {
			return nil, err
		}
		if loss := displacement(c.stream, possible); loss != "" {
			action.LosesData = true
			action.note(view.Red, "Lost", loss+" Those can be dead letters, or unprocessed. To keep them, first raise "+
				"the limit.")
		}
	}

	byObstacle := map[string][]*Letter{}
	for _, letter := range selected {
		if letter.obstacle != "" {
			byObstacle[letter.obstacle] = append(byObstacle[letter.obstacle], letter)
		}
	}
	for _, obstacle := range slices.Sorted(maps.Keys(byObstacle)) {
		action.note(view.Red, "Not repeated", fmt.Sprintf("%s: %s. To remove from the list, use drop.",
			nameLetters(byObstacle[obstacle]), obstacle))
	}
	return action, nil
}

// describeReceivers notes who else gets the messages. NATS cannot deliver an old message to only one consumer.
func (c *Consumer) describeReceivers(ctx context.Context, action *Action, letters []*Letter) error {
	subjects := lists.Unique(lists.Map(letters, func(letter *Letter) string { return letter.Subject }))
	var receivers []string
	unknown, err := c.api.ListAndFindMissing(ctx, func(name string, other *jsapi.Info) {
		filters := jsapi.FiltersOf(other.Config)
		isSelected := slices.ContainsFunc(subjects, func(subject string) bool { return matchesAny(filters, subject) })
		if isSelected && name != c.names.Consumer {
			receivers = append(receivers, "consumer "+name)
		}
	})
	if err != nil {
		return err
	}

	err = c.streams().List(ctx, func(name string, other *jsapi.Info) {
		if copies(other, c.names.Stream) {
			receivers = append(receivers, "stream "+name+", which copies this one")
		}
	})
	if err != nil {
		return err
	}

	receivers = append(receivers, lists.Map(unknown, func(name string) string { return "possibly consumer " + name })...)
	if republish, isSet := c.stream.Config["republish"].(map[string]any); isSet {
		receivers = append(receivers, "the subscribers of "+config.Config(republish).Text("dest"))
	}
	slices.Sort(receivers)
	for _, receiver := range receivers {
		action.note(view.Yellow, "Also received", "by "+receiver)
	}
	if len(receivers) == 0 {
		action.note(view.Plain, "Also received", "by no other consumer or stream of the account")
	}
	action.note(view.Plain, "Subjects", msgfmt.Names(subjects)+". Plain subscribers also receive the messages.")
	return nil
}

// copies reports whether a stream mirrors or sources the named stream of its own account.
func copies(stream *jsapi.Info, name string) bool {
	isNamed := func(origin jsapi.Origin) bool { return origin.Name == name && origin.External.API == "" }
	return (stream.Mirror != nil && isNamed(*stream.Mirror)) || slices.ContainsFunc(stream.Sources, isNamed)
}

// repeat publishes one message, and only then removes it from the list.
func (c *Consumer) repeat(ctx context.Context, letter *Letter) error {
	message, err := c.messageOf(ctx, letter)
	if err != nil {
		return err
	}
	if message == nil {
		return errors.New(payloadGone)
	}
	headers, err := headersOf(message)
	if err != nil {
		return err
	}

	err = c.publish(ctx, &nats.Msg{Subject: message.Subject, Header: withoutInstructions(headers), Data: message.Data})
	if err != nil {
		return fmt.Errorf("it stays on the list, because stream %s has not acknowledged it: %w", c.names.Stream, err)
	}
	if err := c.remove(ctx, letter); err != nil {
		return fmt.Errorf("it was published, but is still on the list, so drop it before the next replay: %w", err)
	}
	return nil
}

// publish waits for the acknowledgement of the consumer's stream. It ignores the replies of other subscribers.
func (c *Consumer) publish(ctx context.Context, message *nats.Msg) error {
	ctx, cancel := latency.WithTimeout(ctx, publishTimeout)
	defer cancel()
	message.Reply = c.conn.NewInbox()
	replies, err := c.conn.SubscribeSync(message.Reply)
	if err != nil {
		return err
	}
	defer func() { _ = replies.Unsubscribe() }()
	if err := c.conn.PublishMsg(message); err != nil {
		return err
	}

	for {
		reply, err := replies.NextMsgWithContext(ctx)
		if denial := c.conn.LastError(); err != nil && denial != nil {
			return denial
		}
		if err != nil {
			return err
		}

		var ack struct {
			Stream   string        `json:"stream"`
			Sequence uint64        `json:"seq"`
			Error    *jswire.Error `json:"error"`
		}
		switch {
		case json.Unmarshal(reply.Data, &ack) != nil || ack.Stream != c.names.Stream:
			// Another subscriber has answered.
		case ack.Error != nil:
			return ack.Error
		case ack.Sequence > 0:
			return nil
		}
	}
}
