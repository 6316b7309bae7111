// Package cli defines the commands of the kubectl plugin. Its subpackages do the work.
package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/cli-runtime/pkg/genericiooptions"

	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/operate"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

// Exit codes other than zero.
const (
	// ExitError means that the command failed.
	ExitError = 1
	// ExitNo means unhealthy, unsafe, blocked, rejected or declined.
	ExitNo = 2
	// ExitUnknown means that there is no answer, or not within the timeout.
	ExitUnknown = 3
	// ExitLoss means that applying the manifests would discard data or credentials.
	ExitLoss = 4
)

// pollInterval applies to --watch and to following an operation.
const pollInterval = 2 * time.Second

// app is the state that all commands share.
type app struct {
	genericiooptions.IOStreams
	kubeFlags         *genericclioptions.ConfigFlags
	operatorNamespace string
	ownerID           owner.ID
	allNamespaces     bool
	output            outputFormat
	exitCode          int
	// All text goes through these printers, which escape it. printer is for results, and stderr for everything else.
	printer, stderr *view.Printer
	// stderrMu guards stderr against the warnings of concurrent requests.
	stderrMu sync.Mutex
	// warned has the API server's warnings that were printed.
	warned sync.Map
}

// Run executes a command line and returns its exit code. It prints an error as one line.
func Run(ctx context.Context, args []string, streams genericiooptions.IOStreams) int {
	a := &app{
		IOStreams: streams,
		kubeFlags: genericclioptions.NewConfigFlags(true),
		printer:   view.New(streams.Out),
		stderr:    view.New(streams.ErrOut),
	}
	root := a.rootCommand()
	root.SetArgs(args)
	root.SetOut(streams.Out)
	root.SetErr(streams.ErrOut)
	err := root.ExecuteContext(ctx)
	if err == nil {
		return a.exitCode
	}

	a.note("error: " + explain(err))
	if errors.Is(err, operate.ErrUnverified) {
		return ExitUnknown
	}
	if errors.Is(err, operate.ErrRefused) || errors.Is(err, operate.ErrDamaged) || errors.Is(err, operate.ErrDiffers) {
		return ExitNo
	}
	return cmp.Or(a.exitCode, ExitError)
}

// explain returns the error's text, with advice for a missing CRD or an unreachable API server.
func explain(err error) string {
	if missing, ok := errors.AsType[*meta.NoKindMatchError](err); ok {
		kind := strings.Join(append([]string{missing.GroupKind.String()}, missing.SearchedVersions...), " ")
		return fmt.Sprintf("the CRD for %s is not installed: check the kind and the context, or install its operator",
			kind)
	}
	if network, ok := errors.AsType[*net.OpError](err); ok && strings.Contains(err.Error(), "server groups") {
		return "cannot reach the Kubernetes API server: " + network.Error() + "; check KUBECONFIG and the context"
	}
	return err.Error()
}

func (a *app) rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:               "kubectl-holdfast",
		Short:             "Inspect and operate Garage, NATS and Rook Ceph clusters",
		Annotations:       map[string]string{cobra.CommandDisplayNameAnnotation: "kubectl holdfast"},
		SilenceErrors:     true,
		SilenceUsage:      true,
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true}, // kubectl's completion calls the plugin
	}

	flags := root.PersistentFlags()
	a.kubeFlags.AddFlags(flags)
	flags.VisitAll(func(flag *pflag.Flag) { // kubectl options lists the others
		flag.Hidden = !slices.Contains([]string{"namespace", "context", "kubeconfig"}, flag.Name)
	})

	flags.StringVar(&a.operatorNamespace, "operator-namespace", "", "Namespace of the operators (default: search all)")
	flags.StringVar((*string)(&a.ownerID), "owner-id", string(owner.DefaultID),
		"The operators' owner ID, if you may not read their Deployments")

	root.SetUsageTemplate(root.UsageTemplate() + "\nThe connection flags of \"kubectl options\" also apply.\n")
	root.SetFlagErrorFunc(usageError)
	_ = root.RegisterFlagCompletionFunc("namespace", a.complete(namesOf(corev1.SchemeGroupVersion.WithKind("Namespace"))))

	root.AddGroup(&cobra.Group{ID: "inspect", Title: "Read-only Commands:"},
		&cobra.Group{ID: "operate", Title: "Operations:"})
	root.AddCommand(a.statusCommand(), a.planCommand(), a.checkNodeCommand(), a.exportCommand(), a.reportCommand(),
		a.importCommand(), a.restartCommand(), a.drainCommand(), a.replaceCommand(), a.repairCommand(),
		a.takeoverCommand(), a.releaseCommand(), a.auditCommand(), a.verifyCommand(), a.removePeersCommand(),
		a.backupCommand(), a.backupsCommand(), a.restoreCommand(),
		a.recoverCommand(), a.copyCommand(), a.usageCommand(), a.deadLettersCommand(), a.runCommand(), a.versionCommand())
	for _, command := range root.Commands() {
		check := command.Args
		command.Args = func(c *cobra.Command, args []string) error { return usageError(c, check(c, args)) }
	}
	return root
}

func usageError(command *cobra.Command, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w; usage: %s", err, command.UseLine())
}

type runFunc func(ctx context.Context, s *kube.Session, args []string) error

// connected adapts a command that needs the cluster.
func (a *app) connected(run runFunc) func(*cobra.Command, []string) error {
	return func(command *cobra.Command, args []string) error {
		config, err := a.kubeFlags.ToRESTConfig()
		if err != nil {
			return err
		}

		namespace, _, err := a.kubeFlags.ToRawKubeConfigLoader().Namespace()
		if err != nil {
			return err
		}
		home := namespace
		if a.allNamespaces {
			namespace = metav1.NamespaceAll
		}

		config.WarningHandler = a
		link := &latency.Link{}
		config.Wrap(link.Measure)

		s, err := kube.New(config, namespace)
		if err != nil {
			return err
		}
		defer s.Close()
		s.HomeNamespace = home
		s.OperatorNamespace = a.operatorNamespace
		s.FallbackOwnerID = a.ownerID
		return run(latency.Over(command.Context(), link), s, args)
	}
}

// note writes one line to standard error.
func (a *app) note(message string) {
	a.stderrMu.Lock()
	defer a.stderrMu.Unlock()
	a.stderr.Line(view.Printable(message))
}

func (a *app) warn(message string) { a.note("Warning: " + message) }

// HandleWarningHeader implements rest.WarningHandler. It prints each warning once.
func (a *app) HandleWarningHeader(_ int, _, message string) {
	_, isRepeated := a.warned.LoadOrStore(message, true)
	if !isRepeated {
		a.warn(message)
	}
}

// showProgress shows a bar if standard error is a terminal, and removes it at the end.
func (a *app) showProgress(activity string, done, total int) {
	a.stderrMu.Lock()
	defer a.stderrMu.Unlock()
	if done < total {
		a.stderr.Progress(activity, done, total)
	} else {
		a.stderr.EndProgress()
	}
}

// answerNo sets the exit code to ExitNo.
func (a *app) answerNo() { a.exitCode = ExitNo }

// answerUnknown sets the exit code to ExitUnknown, unless the command already has an exit code.
func (a *app) answerUnknown() { a.exitCode = cmp.Or(a.exitCode, ExitUnknown) }

// optionalArg returns the first argument that is not empty, or "" if there is none.
func optionalArg(args []string) string { return cmp.Or(args...) }

// contextFlags returns the flags that make a suggested command address the same Kubernetes cluster as this one.
func (a *app) contextFlags() (flags []string) {
	if file := *a.kubeFlags.KubeConfig; file != "" {
		flags = append(flags, "--kubeconfig", file)
	}
	if name := *a.kubeFlags.Context; name != "" {
		flags = append(flags, "--context", name)
	}
	return flags
}
