package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
)

func (a *app) statusCommand() *cobra.Command {
	var watch bool
	command := &cobra.Command{
		Use: "status [[TYPE/]CLUSTER]", GroupID: "inspect", Args: cobra.MaximumNArgs(1),
		Short: "Show members, health, running operations and the next step",
		Long: `Show each cluster's members and health, the running operation, what it waits for, and the next command to run.
Also show the last verified backup. Without an argument, count the streams, buckets and other resources.
With one, show those of the cluster that are not ready.

Exits with 0 if everything is healthy or changing as planned, and with 2 if anything needs you. Exits with 3 if that
cannot be told yet: something is unhealthy but may still recover, its state is unknown, or nothing was found.`,
		Example: `  kubectl holdfast status --all-namespaces
  kubectl holdfast status natscluster/demo --watch`,
		ValidArgsFunction: a.complete(clusterNames),
		RunE: a.connected(func(ctx context.Context, s *kube.Session, args []string) error {
			found, err := a.readStatus(ctx, s, cmp.Or(args...))
			if err != nil {
				return err
			}
			if len(found.Clusters)+len(found.Resources)+len(found.Schedules)+len(found.Transfers) == 0 {
				fmt.Fprintf(a.ErrOut, "No Holdfast resources found in %s.\n", status.Scope(s.Namespace))
				a.answer(false, !watch) // a mistyped namespace must not look healthy
			}
			if watch {
				return a.watchStatus(ctx, s, cmp.Or(args...))
			}
			return a.printStatus(&found)
		}),
	}
	command.Flags().BoolVarP(&watch, "watch", "w", false, "Print the status again whenever it changes")
	command.Flags().BoolVarP(&a.allNamespaces, "all-namespaces", "A", false, "Show all namespaces")
	return a.withOutput(command)
}

func (a *app) printStatus(found *status.Report) error {
	a.answer(found.NeedsUser(), found.IsInconclusive())
	return a.print(found)
}

func (a *app) readStatus(ctx context.Context, s *kube.Session, ref string) (status.Report, error) {
	found, err := status.Read(ctx, s, ref)
	if err == nil && ref == "" {
		err = found.AddResources(ctx, s)
	} else if err == nil {
		err = found.AddProblems(ctx, s)
	}
	if err == nil {
		err = found.AddBackups(ctx, s, ref == "")
	}
	found.AddFlags(a.contextFlags()...)
	return found, err
}

func (a *app) watchStatus(ctx context.Context, s *kube.Session, ref string) error {
	var last changeFilter
	return wait.PollUntilContextCancel(ctx, pollInterval, true, func(ctx context.Context) (bool, error) {
		found, err := a.readStatus(ctx, s, ref)
		if err != nil {
			return false, a.tolerate(err, &last)
		}
		if !last.changed(found) {
			return false, nil
		}
		if a.output == "" {
			a.printer.Clear()
			a.printer.Heading("Last change at " + time.Now().Format(time.TimeOnly))
		}
		return false, a.print(&found)
	})
}

// tolerate turns an outage of the API server into a warning, because an operation can take days.
func (a *app) tolerate(err error, last *changeFilter) error {
	_, isNetwork := errors.AsType[net.Error](err)
	if !isNetwork && !apierrors.IsServiceUnavailable(err) && !apierrors.IsInternalError(err) &&
		!apierrors.IsTimeout(err) && !apierrors.IsTooManyRequests(err) {
		return err
	}
	if last.changed("outage") && !wait.Interrupted(err) {
		a.warn("retrying: " + err.Error())
	}
	return nil
}

// A changeFilter suppresses repeated output.
type changeFilter struct{ last string }

func (f *changeFilter) changed(value any) bool {
	encoded, _ := json.Marshal(value)
	previous := f.last
	f.last = string(encoded)
	return f.last != previous
}
