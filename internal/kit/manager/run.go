package manager

import (
	"context"
	"errors"
	"fmt"
	"os"
	goruntime "runtime"
	"syscall"

	"k8s.io/apimachinery/pkg/runtime"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client/config"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/manager/signals"

	"github.com/holdfast-dev/holdfast/internal/kit/leader"
)

// Main calls run with the command-line arguments and a context that SIGTERM or SIGINT cancels. It exits with status 1
// on error. For the arguments "check URL" it calls Check instead.
func Main(program string, run func(ctx context.Context, args []string) error) {
	// No program serves heap profiles. The runtime would still sample them, because controller-runtime links pprof.
	goruntime.MemProfileRate = 0

	ctx := signals.SetupSignalHandler()
	args := os.Args[1:]
	if len(args) == 1 && (args[0] == "--version" || args[0] == "-version") {
		fmt.Fprintln(os.Stdout, versionLine(program))
		return
	}
	if len(args) == 2 && args[0] == "check" {
		run = func(ctx context.Context, args []string) error { return Check(ctx, args[1]) }
	}

	err := run(ctx, args)
	if (errors.Is(err, leader.ErrReplaced) || errors.Is(err, errSetupInterrupted)) && ctx.Err() == nil {
		log.Log.Info("Starting again as a standby", "cause", err)
		err = startAgain()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, program+":", err)
		os.Exit(1)
	}
}

// startAgain replaces the process by a new one with the same arguments, and returns only if that fails. Unlike an exit,
// this does not count as a crash of the container.
func startAgain() error {
	program, err := os.Executable()
	if err == nil {
		err = syscall.Exec(program, os.Args, os.Environ())
	}
	return fmt.Errorf("starting again as a standby: %w", err)
}

// A Program is an operator whose command line has been parsed. Its main function and the tests run the same Program, so
// that a test has no type, cache or controller that users lack.
type Program interface {
	// ManagerOptions returns the scheme, the cache and the common flags.
	ManagerOptions() *Options
	// Setup adds the controllers.
	Setup(ctx context.Context, mgr manager.Manager) error
}

// NewScheme returns a scheme with the kinds that the given functions add.
func NewScheme(kinds ...func(*runtime.Scheme) error) *runtime.Scheme {
	scheme := runtime.NewScheme()
	builder := runtime.NewSchemeBuilder(kinds...)
	utilruntime.Must(builder.AddToScheme(scheme)) // the kinds are constants
	return scheme
}

// Run runs a program until ctx is done. It finds the API server through the kubeconfig or the in-cluster configuration,
// and waits until it is available.
func Run(ctx context.Context, program Program) error {
	o := *program.ManagerOptions()
	if err := o.Validate(); err != nil {
		return err
	}

	o.StartLogging()
	cluster, err := config.GetConfig()
	if err != nil {
		return fmt.Errorf("finding the API server: %w", err)
	}

	mgr, err := newWhenAvailable(ctx, cluster, o)
	if errors.Is(err, context.Canceled) {
		return nil // the process was asked to stop
	}
	if err != nil {
		return err
	}
	if err := program.Setup(ctx, mgr); err != nil {
		return setupFailure(ctx, err)
	}
	return mgr.Start(ctx)
}
