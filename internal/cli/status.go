package cli

import (
	"context"
	"encoding/json"
	"errors"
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
		Use:     "status [CLUSTER | MEMBER | TYPE/NAME]",
		GroupID: "inspect",
		Args:    cobra.MaximumNArgs(1),
		Short:   "Show members, health, running operations and the next step",
		Long: `Show whether each cluster's clients can work and its data is safe, the running operation, and the next command
to run. Also show the disk use, the largest streams and the last verified backup. Without an argument, count the
streams, buckets and other resources. With a cluster or one of its members, show those of its resources that are not
ready. TYPE can also be any other kind of Holdfast.

Exits with 0 if everything is healthy or changing as planned, and with 2 if anything needs you. Exits with 3 if that
cannot be told yet: something is unhealthy but may still recover, its state is unknown, or nothing was found.`,
		Example: `  kubectl holdfast status --all-namespaces
  kubectl holdfast status natscluster/demo --watch
  kubectl holdfast status natsstream/orders`,
		ValidArgsFunction: a.complete(clusterNames),
		RunE: a.connected(func(ctx context.Context, s *kube.Session, args []string) error {
			found, err := a.readStatus(ctx, s, optionalArg(args))
			if err != nil {
				return err
			}

			if len(found.Clusters)+len(found.Resources)+len(found.Objects)+len(found.Schedules)+len(found.Transfers) == 0 {
				a.noteEmpty("Holdfast resources", s, len(found.Denied) > 0 || found.OnlyNamespace != "")
				if !watch {
					a.answerUnknown() // a mistyped namespace must not look healthy
				}
			}
			if watch {
				return a.watchStatus(ctx, s, optionalArg(args))
			}
			return a.printStatus(&found)
		}),
	}

	command.Flags().BoolVarP(&watch, "watch", "w", false, "Print the status again whenever it changes")
	command.Flags().BoolVarP(&a.allNamespaces, "all-namespaces", "A", false, "Show all namespaces")
	return a.withOutput(command)
}

// noteEmpty says that a report has nothing. isIncomplete is true if something could not be read.
func (a *app) noteEmpty(what string, s *kube.Session, isIncomplete bool) {
	if isIncomplete {
		a.note("What could be read has no " + what + ". If you may read only some namespaces, name one with -n.")
	} else {
		a.note("No " + what + " found in " + status.Scope(s.Namespace) + ".")
	}
}

func (a *app) printStatus(found *status.Report) error {
	if found.NeedsUser() {
		a.answerNo()
	} else if found.IsInconclusive() {
		a.answerUnknown()
	}
	return a.print(found)
}

// readStatus returns the report for the object that ref names, or for everything if ref is empty. After an error,
// the report has what was read until then.
func (a *app) readStatus(ctx context.Context, s *kube.Session, ref string) (status.Report, error) {
	s = s.Snapshot()
	found, err := a.readStatusIn(ctx, s, ref)
	if s.Namespace != "" || !apierrors.IsForbidden(err) {
		return found, err
	}

	home := *s
	home.Namespace = s.HomeNamespace
	found, homeErr := a.readStatusIn(ctx, &home, ref)
	if homeErr != nil {
		return found, err
	}
	found.OnlyNamespace = home.Namespace
	return found, nil
}

func (a *app) readStatusIn(ctx context.Context, s *kube.Session, ref string) (status.Report, error) {
	if kind, isObject := status.ObjectKind(ref); isObject {
		found, err := status.ReadObjects(ctx, s, kind, ref)
		found.AddFlags(a.contextFlags()...)
		return found, err
	}

	found, err := status.Read(ctx, s, ref)
	if err != nil && ref != "" {
		if cluster, _, notMember := status.FindMember(ctx, s, ref); notMember == nil {
			found.Clusters = []status.Cluster{*cluster}
			err = nil
		}
	}
	switch {
	case err == nil:
		err = addDetails(ctx, s, &found, ref == "")
	case ref == "" && apierrors.IsForbidden(err): // a team can have resources without the permission to list clusters
		detailsErr := addDetails(ctx, s, &found, true /* all */)
		if len(found.Resources) > 0 {
			err = detailsErr
		}
	}
	found.AddFlags(a.contextFlags()...)
	return found, err
}

// addDetails adds the resources and the backups: all of them, or those that concern the report's clusters.
func addDetails(ctx context.Context, s *kube.Session, found *status.Report, all bool) error {
	addResources := found.AddProblems
	if all {
		addResources = found.AddResources
	}
	if err := addResources(ctx, s); err != nil {
		return err
	}
	return found.AddBackups(ctx, s, all)
}

func (a *app) watchStatus(ctx context.Context, s *kube.Session, ref string) error {
	var last changeFilter
	return wait.PollUntilContextCancel(ctx, pollInterval, true, func(ctx context.Context) (bool, error) {
		found, err := a.readStatus(ctx, s, ref)
		if err != nil {
			return false, a.tolerate(err, &last)
		}
		if !last.recordIfChanged(found) {
			return false, nil
		}

		if a.output == defaultFormat {
			a.printer.Clear()
			a.printer.Heading("Last change at " + time.Now().Format(time.TimeOnly))
		}
		return false, a.print(&found)
	})
}

// tolerate turns an outage of the API server into a warning, because an operation can take days.
func (a *app) tolerate(err error, last *changeFilter) error {
	if !isOutage(err) {
		return err
	}
	isNew := last.recordIfChanged("outage")
	if isNew && !wait.Interrupted(err) {
		a.warn("retrying: " + err.Error())
	}
	return nil
}

func isOutage(err error) bool {
	_, isNetwork := errors.AsType[net.Error](err)
	return isNetwork || apierrors.IsServiceUnavailable(err) || apierrors.IsInternalError(err) ||
		apierrors.IsTimeout(err) || apierrors.IsTooManyRequests(err)
}

// A changeFilter suppresses repeated output.
type changeFilter struct{ last string }

// recordIfChanged records the value, and reports whether it differs from the previous one.
func (f *changeFilter) recordIfChanged(value any) bool {
	encoded, _ := json.Marshal(value)
	previous := f.last
	f.last = string(encoded)
	return f.last != previous
}
