package cli

import (
	"cmp"
	"context"
	"errors"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/audit"
	"github.com/holdfast-dev/holdfast/internal/cli/export"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/nodecheck"
	"github.com/holdfast-dev/holdfast/internal/cli/report"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
)

func (a *app) checkNodeCommand() *cobra.Command {
	return a.withOutput(&cobra.Command{
		Use:     "check-node NODE",
		GroupID: "inspect",
		Args:    cobra.ExactArgs(1),
		Short:   "Check whether a Kubernetes Node can be powered off now",
		Long: `Query every cluster with a Pod on the Node, in all namespaces, and name the data that would lose quorum or its
only replica. Members that are down or behind do not count as replicas. The answer is also no while a
PodDisruptionBudget refuses to evict one of the servers.

Exits with 0 for yes, 2 for no, and 3 if the answer is unknown.`,
		Example: "  kubectl holdfast check-node worker-1 &&\n" +
			"    kubectl drain worker-1 --ignore-daemonsets --delete-emptydir-data",
		ValidArgsFunction: a.complete(namesOf(corev1.SchemeGroupVersion.WithKind("Node"))),
		RunE: a.connected(func(ctx context.Context, s *kube.Session, args []string) error {
			result, err := nodecheck.Check(ctx, s, strings.TrimPrefix(args[0], "node/"))
			if err != nil {
				return err
			}

			if result.Verdict == nodecheck.Unsafe {
				a.answerNo()
			} else if result.Verdict != nodecheck.Safe {
				a.answerUnknown()
			}
			return a.print(&result)
		}),
	})
}

func (a *app) auditCommand() *cobra.Command {
	var skip []string
	var all bool
	command := &cobra.Command{
		Use:     "audit [[TYPE/]CLUSTER]",
		GroupID: "inspect",
		Args:    cobra.MaximumNArgs(1),
		Short:   "Check whether an installation is ready for production",
		Long: `Check the NATS and Garage clusters and their operators against the production checklist, and print the worst
findings with their fixes. This lists the streams on the NATS servers, and tries to connect to each without credentials.

Exits with 2 if a check fails, with 3 if one could not be made, and otherwise with 0, possibly with warnings.`,
		Example: "  kubectl holdfast audit --all-namespaces --skip alerts -o json",
		RunE: a.connected(func(ctx context.Context, s *kube.Session, args []string) error {
			result, err := audit.Run(ctx, s, optionalArg(args), skip)
			if err != nil {
				return err
			}

			result.All = all
			if result.Count(audit.Failed) > 0 {
				a.answerNo()
			} else if result.Count(audit.Unknown) > 0 {
				a.answerUnknown()
			}
			return a.print(result)
		}),
	}

	command.Flags().BoolVarP(&a.allNamespaces, "all-namespaces", "A", false, "Include all namespaces")
	command.Flags().BoolVar(&all, "all", false, "Describe every finding, and not only the worst")
	command.Flags().StringSliceVar(&skip, "skip", nil, "Checks to leave out, such as those that another tool covers")
	_ = command.RegisterFlagCompletionFunc("skip",
		cobra.FixedCompletions(audit.Checks(), cobra.ShellCompDirectiveNoFileComp))
	return a.withOutput(command)
}

func (a *app) exportCommand() *cobra.Command {
	exporter := export.Exporter{Skip: func(what, why string) { a.warn("skipped " + what + ": " + why) }}
	command := &cobra.Command{
		Use:     "export (natsconnection/NAME | garagecluster/NAME)",
		GroupID: "inspect",
		Args:    cobra.ExactArgs(1),
		Short:   "Print manifests that adopt existing streams, consumers and buckets",
		Long: `Print manifests for the streams, durable consumers, key-value buckets and object stores in the account of a
NatsConnection, or for the buckets of a GarageCluster. Applying them adopts the objects with their current settings.
Deleting them keeps the data. With --all, an existing JetStream resource is printed as it is, including its policies.

An application that creates an adopted stream, bucket or consumer itself fails at its next start. See release.`,
		Example: `  kubectl holdfast export natsconnection/demo > streams.yaml
  kubectl holdfast export garagecluster/garage | kubectl apply -f -`,
		ValidArgsFunction: a.complete(namesOf(
			natsv1beta1.GroupVersion.WithKind("NatsConnection"), v1beta2.GroupVersion.WithKind(v1beta2.KindGarageCluster))),
		RunE: a.connected(func(ctx context.Context, s *kube.Session, args []string) error {
			exporter.Session = s
			kind, name := status.SplitRef(args[0])
			var err error
			switch kind {
			case "natsconnection":
				err = exporter.JetStream(ctx, name)
			case "garagecluster":
				err = exporter.Garage(ctx, name)
			default:
				err = errors.New("specify natsconnection/NAME, which selects a NATS account, or garagecluster/NAME")
			}
			if err != nil {
				return err
			}
			if len(exporter.Manifests) == 0 {
				a.warn("found nothing to export")
			} else if kind == "natsconnection" {
				a.warn(markerWarning)
			}
			return a.printManifests(exporter.Manifests)
		}),
	}

	command.Flags().BoolVar(&exporter.All, "all", false, "Include objects that a resource already manages")
	return a.withOutput(command)
}

func (a *app) reportCommand() *cobra.Command {
	var serverLogs bool
	command := &cobra.Command{
		Use:     "report [FILE]",
		GroupID: "inspect",
		Args:    cobra.MaximumNArgs(1),
		Short:   "Write a support bundle without secrets",
		Long: `Write a ZIP archive with the status, the Holdfast resources, their workloads and events, and the operators'
logs. Secrets and ConfigMaps are never read. Environment values, container arguments, inline configuration and
credentials are redacted. FILE defaults to holdfast-report-TIME.zip, and must not exist.`,
		Example: "  kubectl holdfast report --all-namespaces --server-logs",
		RunE: a.connected(func(ctx context.Context, s *kube.Session, args []string) error {
			bundle, err := report.Collect(ctx, s, serverLogs)
			if err != nil {
				return err
			}

			defaultName := "holdfast-report-" + time.Now().UTC().Format("20060102-150405") + ".zip"
			name := cmp.Or(optionalArg(args), defaultName)
			file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
			if err != nil {
				return err
			}

			writeErr := bundle.WriteZip(file)
			closeErr := file.Close()
			if err := cmp.Or(writeErr, closeErr); err != nil {
				return err
			}
			if len(bundle.Problems) > 0 {
				a.warn("the bundle is incomplete, see its problems.txt: " + bundle.Problems[0])
			}
			a.printer.Line("Wrote " + name + ". It contains names and addresses, so review it before you share it.")
			return nil
		}),
	}

	command.Flags().BoolVarP(&a.allNamespaces, "all-namespaces", "A", false, "Include all namespaces")
	command.Flags().BoolVar(&serverLogs, "server-logs", false,
		"Include the logs of servers and sidecars, which can contain application data")
	return command
}

type versions struct {
	Plugin    string          `json:"plugin"`
	Operators []kube.Operator `json:"operators,omitempty"`
}

// Print writes one line per program.
func (v *versions) Print(p *view.Printer) {
	p.Line("kubectl-holdfast " + v.Plugin)
	for _, operator := range v.Operators {
		p.Line(operator.Name + " " + operator.Version + " in namespace " + operator.Namespace)
	}
}

func (a *app) versionCommand() *cobra.Command {
	found := &versions{Plugin: manager.Version()}
	readOperators := a.connected(func(ctx context.Context, s *kube.Session, _ []string) (err error) {
		found.Operators, err = s.Operators(ctx)
		return err
	})

	return a.withOutput(&cobra.Command{
		Use:   "version",
		Args:  cobra.ExactArgs(0),
		Short: "Print the versions of the plugin and the operators",
		RunE: func(command *cobra.Command, args []string) error {
			if err := readOperators(command, args); err != nil {
				a.warn(explain(err))
			}
			return a.print(found)
		},
	})
}
