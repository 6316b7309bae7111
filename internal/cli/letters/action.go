package letters

import (
	"context"
	"fmt"

	"github.com/holdfast-dev/holdfast/internal/cli/operate"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/progress"
)

// An Action is a change that the user has yet to confirm.
type Action struct {
	// IsPartial is true if it leaves out some of the selected messages.
	IsPartial bool
	// LosesData is true if the stream then deletes a message that may not have been processed.
	LosesData bool

	title, result string
	notes         []note
	letters       []*Letter
	apply         func(context.Context, *Letter) error
}

type note struct {
	color       view.Color
	label, text string
}

func (a *Action) note(color view.Color, label, text string) {
	a.notes = append(a.notes, note{color: color, label: label, text: text})
}

// actionFor returns an action on each letter. The formats of the title and the result take the number of messages.
func (c *Consumer) actionFor(
	letters []*Letter, title, result string, apply func(context.Context, *Letter) error,
) *Action {
	count := fmt.Sprint(len(letters), " messages")
	if len(letters) == 1 {
		count = "1 message"
	}

	action := &Action{
		title:   fmt.Sprintf(title, count, c.names.Consumer),
		result:  fmt.Sprintf(result, count),
		letters: letters,
		apply:   apply,
	}
	if len(letters) > 0 {
		action.note(view.Plain, "Selected", nameLetters(letters)+" of stream "+c.names.Stream)
	}
	return action
}

func nameLetters(letters []*Letter) string {
	sequences := msgfmt.Names(lists.Map(letters, func(letter *Letter) string { return fmt.Sprint(letter.Sequence) }))
	if len(letters) == 1 {
		return "message " + sequences
	}
	return "messages " + sequences
}

// IsEmpty reports whether the action would change nothing.
func (a *Action) IsEmpty() bool { return len(a.letters) == 0 }

// Print describes the action and its consequences.
func (a *Action) Print(p *view.Printer) {
	p.Heading(a.title)
	for _, n := range a.notes {
		p.Field(n.color, n.label, n.text)
	}
}

// Run takes the messages in order, and stops at the first failure. It returns a sentence about the result.
func (a *Action) Run(ctx context.Context, report func(done, total int)) (string, error) {
	for i, letter := range a.letters {
		if err := a.apply(ctx, letter); err != nil {
			return "", fmt.Errorf("stopped after %d of %d, at message %d: %w", i, len(a.letters), letter.Sequence, err)
		}
		report(i+1, len(a.letters))
	}
	return a.result, nil
}

// Drop prepares removing the dead letters with the sequences from the list, or all if there are none.
func (c *Consumer) Drop(ctx context.Context, sequences []uint64) (*Action, error) {
	selected, err := c.selectLetters(ctx, sequences)
	if err != nil {
		return nil, err
	}

	action := c.actionFor(selected, "Drop %s from the dead letters of consumer %s", "Dropped %s.", c.remove)
	if deleted := lists.Filter(selected, c.acknowledges); c.deletesProcessed() && len(deleted) > 0 {
		action.LosesData = true
		action.note(view.Red, "Lost", "The stream deletes "+nameLetters(deleted)+", once no other consumer needs them.")
	}
	return action, nil
}

// Skip prepares terminating the consumer's oldest unacknowledged message. A sequence other than 0 must name it.
// The server does not tell which later messages are unacknowledged, and under ackPolicy All they include the earlier.
func (c *Consumer) Skip(ctx context.Context, sequence uint64) (*Action, error) {
	oldest, err := c.oldestUnacknowledged(ctx)
	if err != nil {
		return nil, err
	}
	if sequence != 0 && sequence != oldest.Sequence {
		return nil, fmt.Errorf("%w: only the oldest unacknowledged message can be skipped, which is %d",
			operate.ErrRefused, oldest.Sequence)
	}

	action := c.actionFor([]*Letter{{Sequence: oldest.Sequence}}, "Skip %s of consumer %s", "Skipped %s.", c.terminate)
	action.note(view.Plain, "Subject", oldest.Subject)
	switch {
	case c.deletesProcessed():
		action.LosesData = true
		action.note(view.Red, "Lost", "The stream deletes the message once no other consumer needs it, so it cannot be "+
			"published again. To keep a copy, first run show with -o json.")
	case c.list == nil:
		action.note(view.Yellow, "Warning", "The message stays in the stream. The consumer has no spec.deadLetters, "+
			"so replay cannot publish it again.")
	default:
		action.note(view.Plain, "Afterwards", "The message is a dead letter, which replay can publish again.")
	}
	return action, nil
}

func (c *Consumer) oldestUnacknowledged(ctx context.Context) (*jsapi.Message, error) {
	reading := progress.Read(c.info)
	oldest, err := c.api.FirstMatch(ctx, reading.FirstCandidate(), jsapi.FiltersOf(c.info.Config))
	if err != nil {
		return nil, err
	}
	if c.info.AckPending == 0 || oldest == nil || oldest.Sequence > c.info.Delivered.Sequence {
		return nil, fmt.Errorf("%w: consumer %s awaits no acknowledgement, so no message blocks it",
			operate.ErrRefused, c.names.Consumer)
	}
	if !reading.IsUnprocessed(progress.Signed(oldest.Sequence)) {
		return nil, fmt.Errorf("%w: the server may have given up or left out message %d, and does not report which "+
			"message is unacknowledged; to make it give up a failing message sooner, set a low spec.maxDeliver",
			operate.ErrRefused, oldest.Sequence)
	}
	return oldest, nil
}

// terminate skips a message, unless the consumer has moved on while the user decided.
func (c *Consumer) terminate(ctx context.Context, letter *Letter) error {
	if err := c.readConsumer(ctx); err != nil {
		return err
	}
	oldest, err := c.oldestUnacknowledged(ctx)
	if err != nil {
		return err
	}
	if oldest.Sequence != letter.Sequence {
		return fmt.Errorf("%w: the consumer has advanced meanwhile, so nothing was skipped", operate.ErrRefused)
	}
	return c.reply(ctx, letter.Sequence, c.info.AckFloor.Count+1, "+TERM skipped with kubectl holdfast")
}
