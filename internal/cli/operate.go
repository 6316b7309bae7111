package cli

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/wait"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/operate"
	"github.com/holdfast-dev/holdfast/internal/cli/plan"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

func (a *app) restartCommand() *cobra.Command {
	return a.operation(&cobra.Command{
		Use:   "restart ([TYPE/]CLUSTER | [CLUSTER/]MEMBER) [MEMBER...]",
		Args:  cobra.MinimumNArgs(1),
		Short: "Restart a Garage or NATS cluster, one member at a time",
		Long: `Request a rolling restart of a Garage or NATS cluster, or of some of its members, and follow it. The operator
restarts a member only while the others are healthy.`,
		Example: `  kubectl holdfast restart garage
  kubectl holdfast restart demo-1 --yes`,
		ValidArgsFunction: a.complete(clusterThenMembers),
	}, func(ctx context.Context, s *kube.Session, args []string) (*operate.Request, error) {
		return operate.Restart(ctx, s, args[0], args[1:])
	})
}

func (a *app) drainCommand() *cobra.Command {
	var options operate.Options
	command := a.operation(&cobra.Command{
		Use:   "drain [CLUSTER/]MEMBER",
		Args:  cobra.ExactArgs(1),
		Short: "Move all data off a Garage node",
		Long: `Check that a Garage node can be drained, request the drain, and follow it until the data is verified to be on
the other nodes. You can then delete the GarageNode. For a Kubernetes Node, use check-node and kubectl drain.`,
		Example: `  kubectl holdfast drain garage-storage-3
  kubectl holdfast drain garage-storage-3 --cancel`,
		ValidArgsFunction: a.complete(namesOf(garagev1beta1.GroupVersion.WithKind(garagev1beta1.KindGarageNode))),
	}, func(ctx context.Context, s *kube.Session, args []string) (*operate.Request, error) {
		return operate.Drain(ctx, s, args[0], options)
	})

	command.Flags().BoolVar(&options.Cancel, "cancel", false, "Cancel the drain and restore the node's role")
	return command
}

func (a *app) replaceCommand() *cobra.Command {
	var options operate.Options
	command := a.operation(&cobra.Command{
		Use:   "replace [CLUSTER/]MEMBER",
		Args:  cobra.ExactArgs(1),
		Short: "Replace the storage of a NATS server, Garage node or Ceph OSD",
		Long: `Move a member's data away, replace its storage, and follow the progress. For an OSD, the command returns when
you can swap the disk. An OSD whose data has nowhere to go, as with three replicas on three disks, needs --degraded.

A NATS server or Garage node that is down needs --lost. It is rebuilt from the other members, and its old
PersistentVolumes are kept. The prompt shows what exists only there.`,
		Example: `  kubectl holdfast replace demo-2
  kubectl holdfast replace garage-storage-1 --lost
  kubectl holdfast replace osd.5 -n rook-ceph`,
		ValidArgsFunction: a.complete(memberNames),
	}, func(ctx context.Context, s *kube.Session, args []string) (*operate.Request, error) {
		return operate.Replace(ctx, s, args[0], options)
	})

	command.Flags().BoolVar(&options.Cancel, "cancel", false, "Withdraw the request, if that is still possible")
	command.Flags().BoolVar(&options.Lost, "lost", false,
		"Rebuild a member that is down from the others, and give up any data that exists only there")
	command.Flags().BoolVar(&options.Degraded, "degraded", false,
		"If an OSD's data has nowhere to go, run with one replica fewer until the new disk is filled")
	command.MarkFlagsMutuallyExclusive("cancel", "lost", "degraded")
	return command
}

func (a *app) repairCommand() *cobra.Command {
	var options operate.Options
	command := a.operation(&cobra.Command{
		Use:   "repair [CLUSTER/]MEMBER",
		Args:  cobra.ExactArgs(1),
		Short: "Rebuild the damaged data of a NATS server or Garage node",
		Long: `Rebuild what the status reports as damaged from an intact replica, and follow the progress. The member keeps
its volume and its other data. The damaged files are set aside until the result has been checked.`,
		Example: `  kubectl holdfast repair demo-1
  kubectl holdfast repair demo-1 --keep demo-0`,
		ValidArgsFunction: a.complete(memberNames),
	}, func(ctx context.Context, s *kube.Session, args []string) (*operate.Request, error) {
		return operate.Repair(ctx, s, args[0], options)
	})

	command.Flags().BoolVar(&options.Cancel, "cancel", false, "Cancel the repair")
	command.Flags().StringSliceVar(&options.Keep, "keep", nil,
		"If the status asks for a choice, the NATS server whose replica is kept, or ID:SERVER for each stream")
	command.MarkFlagsMutuallyExclusive("cancel", "keep")
	return command
}

func (a *app) verifyCommand() *cobra.Command {
	var options operate.Options
	command := a.operation(&cobra.Command{
		Use:   "verify [TYPE/]CLUSTER",
		Args:  cobra.ExactArgs(1),
		Short: "Verify the stored data of a cluster",
		Long: `Request a verification of every member's data, and follow it. A member that is unavailable is skipped, and
verified when it returns.

Exits with 0 if every member is intact, with 2 if data is damaged or replicas differ, and with 3 if some data could not
be checked or compared.`,
		Example: `  kubectl holdfast verify demo
  kubectl holdfast verify demo --cancel`,
		ValidArgsFunction: a.complete(clusterNames),
	}, func(ctx context.Context, s *kube.Session, args []string) (*operate.Request, error) {
		ref, _ := status.Resolve(ctx, s, args[0]) // a member is verified by comparing it with the others
		cluster, err := status.One(ctx, s, ref)
		if err != nil {
			return nil, err
		}
		return operate.Verify(cluster, options)
	})

	command.Flags().BoolVar(&options.Cancel, "cancel", false, "Withdraw the request")
	return command
}

func (a *app) removePeersCommand() *cobra.Command {
	command := &cobra.Command{
		Use:     "remove-peers NATSCLUSTER SERVER...",
		GroupID: "operate",
		Args:    cobra.MinimumNArgs(2),
		Short:   "Remove deleted NATS servers from the JetStream meta group",
		Long: `Remove the servers of a deleted or lost supercluster member from the meta group, where they still count for the
quorum. NATSCLUSTER is a member that stays, and the command logs in as its system user.

A server is refused if it or its member answers, or if the namespace still has its NatsCluster or its Pod. The prompt
shows the file streams that exist only on these servers. If the command is interrupted, run it again.`,
		Example:           `  kubectl holdfast remove-peers west east-0 east-1 east-2`,
		ValidArgsFunction: a.complete(clusterNames),
	}

	yes, acceptLoss := addConsentFlags(command)
	rescue := command.Flags().Bool("rescue", false,
		"If the meta group has no quorum without these servers, lower the quorum until they are removed")
	command.RunE = a.connected(func(ctx context.Context, s *kube.Session, args []string) error {
		request, err := a.obtainConsent(*yes, *acceptLoss, func() (*operate.Request, preview.Steps, error) {
			request, err := operate.RemovePeers(ctx, s, args[0], args[1:], *rescue)
			return request, nil, err
		})
		if err != nil {
			return err
		}

		if err := request.Submit(ctx, s); err != nil {
			return err
		}
		a.printer.Field(view.Green, "Done", request.Outcome)
		return nil
	})
	return command
}

// addConsentFlags adds the flags that obtainConsent takes.
func addConsentFlags(command *cobra.Command) (yes *bool, acceptLoss *string) {
	yes = command.Flags().BoolP("yes", "y", false, "Do not ask for confirmation")
	acceptLoss = command.Flags().String("accept-loss", "",
		"With --yes, the name that the prompt would ask for if the operation discards data")
	return yes, acceptLoss
}

// operation completes a command that describes a request, asks for confirmation, submits it and follows it.
func (a *app) operation(
	command *cobra.Command, build func(context.Context, *kube.Session, []string) (*operate.Request, error),
) *cobra.Command {
	flags := command.Flags()
	yes, acceptLoss := addConsentFlags(command)
	follow := flags.Bool("wait", true, "Follow the operation until it ends")
	timeout := flags.Duration("timeout", 0, "Stop following after this time and exit with 3; the operation continues")

	command.GroupID = "operate"
	command.RunE = a.connected(func(ctx context.Context, s *kube.Session, args []string) error {
		if a.output != defaultFormat {
			a.printer = view.New(a.ErrOut) // standard output gets only the final status
		}

		request, err := a.obtainConsent(*yes, *acceptLoss, func() (*operate.Request, preview.Steps, error) {
			request, err := build(ctx, s, args)
			if err != nil {
				return nil, nil, err
			}
			return request, a.predict(ctx, s, request), nil
		})
		if done, isDone := errors.AsType[*operate.AlreadyDoneError](err); isDone {
			a.printer.Field(view.Green, "Done", done.Message)
			return a.encodeFinalStatus(ctx, s, done.Cluster.Ref())
		}
		if err != nil {
			return err
		}

		if err := request.Submit(ctx, s); err != nil {
			return err
		}
		a.printer.Heading("Requested. The operator continues if this command exits.")
		if *follow {
			err = a.follow(ctx, s, request, *timeout)
		}
		if err != nil {
			return err
		}
		return a.encodeFinalStatus(ctx, s, request.Cluster.Ref())
	})
	return a.withOutput(command)
}

// encodeFinalStatus writes the status of a cluster if the output is for a program.
func (a *app) encodeFinalStatus(ctx context.Context, s *kube.Session, ref string) error {
	if a.output == defaultFormat {
		return nil
	}
	final, err := a.readStatus(ctx, s, ref)
	encodeErr := a.encode(final)
	return cmp.Or(err, encodeErr)
}

// predict returns the operator's response to a request, and adds what that discards to the request's loss.
func (a *app) predict(ctx context.Context, s *kube.Session, request *operate.Request) preview.Steps {
	if request.Preview == nil {
		return nil
	}

	planner := plan.Planner{Session: s, Warn: a.warn}
	steps, err := planner.Preview(ctx, request.Preview)
	if err != nil {
		a.warn("cannot check the request in advance, but the operator will: " + err.Error())
		return nil
	}
	if steps.Has(preview.Blocked) {
		steps = steps.Despite(planner.PreviewLive(ctx, request.Preview))
	}

	request.AddLoss(append(steps.Loss(), steps.AtRisk()...))
	return steps
}

var errBlocked = fmt.Errorf("%w: the operator would block this request, so nothing was changed", operate.ErrRefused)

// obtainConsent describes a request and returns it if the user confirms it. yes and acceptLoss are the flags.
func (a *app) obtainConsent(
	yes bool, acceptLoss string, build func() (*operate.Request, preview.Steps, error),
) (*operate.Request, error) {
	request, steps, err := build()
	if err != nil {
		return nil, err
	}

	Describe(a.printer, request, steps)
	expected := request.Expected()
	unaccepted := len(request.Loss) > 0 && !request.AcceptsLoss
	switch {
	case steps.Has(preview.Blocked):
		return nil, errBlocked
	case yes && unaccepted && acceptLoss != expected:
		return nil, fmt.Errorf("%w: --yes does not cover a loss of data, so nothing was changed; to discard it, add "+
			"--accept-loss %s", operate.ErrRefused, expected)
	case yes:
		return request, nil
	}

	if !a.confirm(expected) {
		a.exitCode = ExitNo
		return nil, errors.New("not confirmed, so nothing was changed; in a script, use --yes")
	}

	// The answer covers only what the prompt showed. A member can fail, or gain data, while the user decides.
	now, steps, err := build()
	if err != nil {
		return nil, err
	}
	if steps.Has(preview.Blocked) {
		return nil, errBlocked
	}
	if more := now.Loss.Without(request.Loss); len(more) > 0 {
		return nil, fmt.Errorf("%w: the operation would now also discard %s, so nothing was changed; run it again",
			operate.ErrRefused, more)
	}
	return request, nil
}

// Describe prints the consequences of a request. The loss comes last, directly above the prompt.
func Describe(p *view.Printer, request *operate.Request, steps preview.Steps) {
	c := request.Cluster
	p.Heading(fmt.Sprintf("%s in %s %s/%s", request.Title, c.Kind, c.Namespace, c.Name))
	p.Field(view.Plain, string(c.Health), c.Summary)
	for _, warning := range c.Warnings {
		p.Field(view.Yellow, "Warning", warning)
	}

	p.Field(view.Plain, "Effect", request.Effect)
	p.Field(view.Red, "Warning", request.Danger)
	plan.PrintSteps(p, steps)
	if len(request.Loss) > 0 {
		p.Heading("DATA LOSS: this operation discards the following")
	} else if request.NoLoss != "" {
		p.Field(view.Green, "Only there", "nothing: "+request.NoLoss)
	}

	for _, phrase := range request.Loss.Phrases() {
		p.Field(view.Red, "Lost", phrase)
	}
}

// confirm prompts the user, and reports whether they typed the expected text.
func (a *app) confirm(expected string) bool {
	switch expected {
	case operate.NoConfirmation:
		return true
	case operate.Yes:
		a.stderr.Prompt("Continue? [y/N]")
	default:
		a.stderr.Prompt("Type " + expected + " to continue:")
	}

	line, err := bufio.NewReader(a.In).ReadString('\n')
	if err != nil {
		a.note("")
	}

	reply := strings.ToLower(strings.TrimSpace(line))
	return reply == expected || (expected == operate.Yes && reply == "y")
}

// follow prints the cluster's operations whenever they change, until the request is done.
func (a *app) follow(ctx context.Context, s *kube.Session, request *operate.Request, timeout time.Duration) error {
	var last changeFilter
	var progress status.ProgressLog
	start := time.Now()
	return wait.PollUntilContextCancel(ctx, pollInterval, false, func(ctx context.Context) (bool, error) {
		if timeout > 0 && time.Since(start) > timeout {
			a.exitCode = ExitUnknown
			return false, fmt.Errorf("the operation has not ended after %s, and continues", timeout)
		}

		cluster, err := status.One(ctx, s, request.Cluster.Ref())
		if err != nil {
			return false, a.tolerate(err, &last)
		}
		report := status.Report{Clusters: []status.Cluster{*cluster}}
		report.AddFlags(a.contextFlags()...)

		done, err := request.Done(cluster)
		if request.Progress != nil {
			cluster.Operations = append(cluster.Operations, request.Progress(cluster)...)
		}
		progress.Print(a.printer, cluster, time.Now())
		if done {
			a.printer.Field(view.Green, "Done", request.Outcome)
			cluster.PrintNext(a.printer)
			return true, err
		}

		hasNewAdvice := last.recordIfChanged(cluster.Next)
		if hasNewAdvice && cluster.Blocked() {
			cluster.PrintNext(a.printer)
		}
		return false, err
	})
}
