package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/letters"
	"github.com/holdfast-dev/holdfast/internal/cli/operate"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
)

// defaultListedLetters keeps a list of thousands of dead letters readable, and quick.
const defaultListedLetters = 100

var letterVerbs = []string{"list", "show", "replay", "drop", "skip"}

// A letterRequest has the arguments and flags of dead-letters.
type letterRequest struct {
	verb, consumer string
	sequences      []uint64
	limit          int
	yes            bool
	acceptLoss     string
}

func (a *app) deadLettersCommand() *cobra.Command {
	var request letterRequest
	command := &cobra.Command{
		Use:     "dead-letters (list | show | replay | drop | skip) CONSUMER [SEQUENCE...]",
		GroupID: "operate",
		Args:    func(_ *cobra.Command, args []string) error { return request.parse(args) },
		Short:   "List, read, repeat, drop or skip the messages that a consumer fails on",
		Long: `Work with the failed messages of a NatsConsumer. A SEQUENCE is that of a message in the consumer's stream.

  list     List the dead letters. The NatsConsumer needs spec.deadLetters.
  show     Print one message, which need not be a dead letter.
  replay   Publish the dead letters again, or only the given ones. Every consumer of their subjects receives them.
  drop     Remove the dead letters from the list, or only the given ones.
  skip     Terminate the oldest unacknowledged message, so that it is not delivered again.

The last three describe their effect, and ask for confirmation. They exit with 2 if they left out any message.`,
		Example: `  kubectl holdfast dead-letters list billing
  kubectl holdfast dead-letters show billing 42
  kubectl holdfast dead-letters replay billing`,
		ValidArgsFunction: a.complete(verbThenConsumer),
		RunE: a.connected(func(ctx context.Context, s *kube.Session, _ []string) error {
			consumer, err := letters.Open(ctx, s, request.consumer)
			if err != nil {
				return err
			}
			defer consumer.Close()
			return a.handleLetters(ctx, consumer, request)
		}),
	}

	command.Flags().IntVar(&request.limit, "limit", defaultListedLetters, "List at most this many, or all if it is 0")
	command.Flags().BoolVarP(&request.yes, "yes", "y", false, "Do not ask for confirmation")
	command.Flags().StringVar(&request.acceptLoss, "accept-loss", "",
		"With --yes, let the stream delete messages. The value is the NatsConsumer's name")
	return a.withOutput(command)
}

func verbThenConsumer(ctx context.Context, s *kube.Session, args []string) []string {
	switch len(args) {
	case 0:
		return slices.Clone(letterVerbs)
	case 1:
		return namesOf(natsjetstream.GroupVersion.WithKind(natsjetstream.KindNatsConsumer))(ctx, s, args)
	}
	return nil
}

func (r *letterRequest) parse(args []string) error {
	if len(args) < 2 || !slices.Contains(letterVerbs, args[0]) {
		return errors.New("specify an action and a NatsConsumer")
	}
	kind, name := status.SplitRef(args[1])
	if (kind != "" && kind != "natsconsumer") || name == "" {
		return fmt.Errorf("%q is not a NatsConsumer", args[1])
	}

	r.verb = args[0]
	r.consumer = name
	for _, text := range args[2:] {
		sequence, err := strconv.ParseUint(text, 10, 64)
		if err != nil || sequence == 0 {
			return fmt.Errorf("%q is not the sequence of a message", text)
		}
		r.sequences = append(r.sequences, sequence)
	}

	switch count := len(r.sequences); {
	case r.verb == "list" && count > 0:
		return errors.New("list takes no sequence")
	case r.verb == "show" && count != 1, r.verb == "skip" && count > 1:
		return fmt.Errorf("%s takes one sequence", r.verb)
	case r.limit < 0:
		return errors.New("--limit cannot be negative")
	}
	return nil
}

func (a *app) handleLetters(ctx context.Context, consumer *letters.Consumer, request letterRequest) (err error) {
	var action *letters.Action
	switch request.verb {
	case "list":
		listing, err := consumer.List(ctx, request.limit)
		if err != nil {
			return err
		}
		return a.print(listing)
	case "show":
		message, err := consumer.Show(ctx, request.sequences[0])
		if err != nil {
			return err
		}
		return a.print(message)
	case "replay":
		action, err = consumer.Replay(ctx, request.sequences)
	case "drop":
		action, err = consumer.Drop(ctx, request.sequences)
	default:
		action, err = consumer.Skip(ctx, cmp.Or(request.sequences...))
	}
	if err != nil {
		return err
	}
	return a.runLetterAction(ctx, action, request)
}

func (a *app) runLetterAction(ctx context.Context, action *letters.Action, request letterRequest) error {
	if a.output != defaultFormat {
		return errors.New("only list and show have --output")
	}

	action.Print(a.printer)
	if action.IsPartial {
		a.answerNo()
	}
	if action.IsEmpty() {
		return nil
	}
	if err := a.confirmLetterAction(action, request); err != nil {
		a.answerNo()
		return err
	}

	result, err := action.Run(ctx, func(done, total int) { a.showProgress("Messages", done, total) })
	if err == nil {
		a.printer.Heading(result)
	}
	return err
}

func (a *app) confirmLetterAction(action *letters.Action, request letterRequest) error {
	expected := operate.Yes
	if action.LosesData {
		expected = request.consumer
	}

	switch {
	case request.yes && action.LosesData && request.acceptLoss != expected:
		return errors.New("--yes does not cover a loss of data, so nothing was changed; to discard it, add " +
			"--accept-loss " + expected)
	case request.yes:
		return nil
	}
	if isConfirmed := a.confirm(expected); !isConfirmed {
		return errors.New("not confirmed, so nothing was changed; in a script, use --yes")
	}
	return nil
}
