package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover/garageoperator"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover/helmchart"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover/natschart"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
)

// takeoverInterval is how often a step of a takeover is repeated while it waits.
const takeoverInterval = 500 * time.Millisecond

const (
	garageGuide = "docs/how-to/garage-takeover.md"
	natsGuide   = "docs/how-to/migrate-from-nats-helm.md"
)

func (a *app) takeoverCommand() *cobra.Command {
	command := &cobra.Command{
		Use:     "takeover SOURCE",
		GroupID: "operate",
		Args:    cobra.NoArgs,
		Short:   "Move a running Garage or NATS installation to Holdfast",
		RunE:    func(command *cobra.Command, _ []string) error { return command.Help() },
	}
	command.AddCommand(a.takeoverOperatorCommand(), a.takeoverGarageHelmCommand(), a.takeoverNATSHelmCommand())
	return command
}

func (a *app) takeoverOperatorCommand() *cobra.Command {
	return a.takeoverSource(&cobra.Command{
		Use:   "garage-operator",
		Args:  cobra.NoArgs,
		Short: "Take over from garage-operator, in all namespaces",
		Long: `Stop garage-operator, replace its CRDs in place, and hand its clusters, buckets and keys to Holdfast. Do not
install Holdfast until the command asks for it. Until then, --rollback returns to garage-operator.`,
		Example: `  kubectl holdfast takeover garage-operator
  kubectl holdfast takeover garage-operator --apply`,
	}, garageGuide, func(s *kube.Session, _ []string) takeover.Source {
		return &garageoperator.Source{
			Client:    s.Client,
			Transport: func(namespace string) http.RoundTripper { return s.Dialer(namespace).Transport() },
		}
	})
}

func (a *app) takeoverGarageHelmCommand() *cobra.Command {
	return a.takeoverSource(&cobra.Command{
		Use:   "garage-helm RELEASE",
		Args:  cobra.ExactArgs(1),
		Short: "Take over a release of Garage's Helm chart",
		Long: `Turn a release of Garage's Helm chart into a GarageCluster with the same nodes, PVCs and Service. The operator
replaces the Pods one at a time.`,
		Example: `  kubectl holdfast takeover garage-helm garage -n garage
  kubectl holdfast takeover garage-helm garage -n garage --apply`,
	}, garageGuide, func(s *kube.Session, args []string) takeover.Source {
		return helmchart.Source{Session: s, CLI: helmchart.Exec(s), Release: args[0]}
	})
}

func (a *app) takeoverNATSHelmCommand() *cobra.Command {
	var credentials string
	command := a.takeoverSource(&cobra.Command{
		Use:   "nats-helm RELEASE",
		Args:  cobra.ExactArgs(1),
		Short: "Take over a release of the NATS Helm chart",
		Long: `Turn a release of the NATS Helm chart into a NatsCluster with the same volumes and Service. The servers move
one at a time. Until all have moved, --rollback returns them to the chart.`,
		Example: `  kubectl holdfast takeover nats-helm nats -n nats
  kubectl holdfast takeover nats-helm nats -n nats --apply`,
	}, natsGuide, func(s *kube.Session, args []string) takeover.Source {
		source := natschart.Source{Session: s, Release: args[0]}
		source.Monitor.HTTP = &http.Client{Transport: s.Dialer(s.Namespace).Transport()}
		if name, key, _ := strings.Cut(credentials, ":"); name != "" {
			source.Options.SystemCredentials.Name = name
			source.Options.SystemCredentials.Key = cmp.Or(key, "user.creds")
		}
		return source
	})

	command.Flags().StringVar(&credentials, "system-credentials", "",
		"SECRET[:KEY] with the credentials of a system account user, for a release with a NATS operator (key user.creds)")
	return command
}

type takeoverOptions struct {
	apply, rollback, manifests bool
	timeout                    time.Duration
}

// takeoverSource completes the subcommand of one source.
func (a *app) takeoverSource(
	command *cobra.Command, guide string, source func(s *kube.Session, args []string) takeover.Source,
) *cobra.Command {
	var options takeoverOptions
	command.Long += `

Without flags, the command only checks, and prints the plan and the manifests to commit. It exits with 2 if the takeover
is blocked, and with 3 if it stops waiting. Run it again to continue. See ` + guide + "."
	command.RunE = a.connected(func(ctx context.Context, s *kube.Session, args []string) error {
		plan, err := source(s, args).Plan(ctx)
		if err != nil {
			return err
		}
		return a.takeOver(ctx, &plan, options)
	})

	flags := command.Flags()
	flags.BoolVar(&options.apply, "apply", false, "Carry out the takeover, or continue it")
	flags.BoolVar(&options.rollback, "rollback", false, "Undo an unfinished takeover")
	flags.BoolVar(&options.manifests, "manifests", false, "Print only the manifests to commit")
	flags.DurationVar(&options.timeout, "timeout", time.Hour, "How long --apply and --rollback wait")
	command.MarkFlagsMutuallyExclusive("apply", "rollback", "manifests")
	return command
}

func (a *app) takeOver(ctx context.Context, plan *takeover.Plan, options takeoverOptions) error {
	switch {
	case options.rollback && plan.NoReturn != "":
		a.answerNo()
		return errors.New("cannot roll back: " + plan.NoReturn)
	case options.rollback && len(plan.Back) == 0:
		a.printer.Line("The takeover has not begun, so there is nothing to roll back.")
		return nil
	case options.rollback:
		for _, text := range plan.BackNotes {
			a.printer.Field(view.Cyan, "Note", text)
		}
		return a.runSteps(ctx, "Rollback to "+plan.Source, plan.Back, options.timeout)
	case options.apply && len(plan.Blockers) == 0:
		plan.PrintRemarks(a.printer)
		return a.runSteps(ctx, "Takeover of "+plan.Source, plan.Steps, options.timeout)
	}

	if len(plan.Blockers) > 0 {
		a.answerNo()
	}
	if options.manifests {
		for _, blocker := range plan.Blockers {
			a.warn(blocker)
		}
		return a.printManifests(plan.Manifests)
	}

	plan.Print(a.printer)
	if len(plan.Blockers) > 0 || len(plan.Manifests) == 0 {
		return nil
	}

	a.printer.Heading("Manifests to commit")
	return a.printManifests(plan.Manifests)
}

func (a *app) runSteps(ctx context.Context, title string, steps []takeover.Step, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	a.printer.Heading(title)
	err := takeover.Run(ctx, steps, takeoverInterval, func(label, text string) {
		a.printer.Field(view.Plain, label, text)
	})
	if _, waiting := errors.AsType[*takeover.WaitingError](err); waiting {
		a.answerUnknown()
	}
	if err != nil {
		return err
	}

	a.printer.Field(view.Green, "Done", fmt.Sprintf("All %d steps are complete", len(steps)))
	return nil
}
