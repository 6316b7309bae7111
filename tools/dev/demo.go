package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/tools/toolbox"
	"github.com/holdfast-dev/holdfast/tools/toolbox/progress"
)

// cleanupTimeout is how long an interrupted demo may take to remove its cluster.
const cleanupTimeout = 4 * time.Minute

var errNoCluster = errors.New("the local cluster cannot start")

// A demo is one run of "make demo".
type demo struct {
	*repo
	// system selects a longer tour. It is empty for the short demo.
	system  string
	started time.Time
	steps   *progress.Reporter
}

// demoCommand compiles and runs the demo in test/e2e/cmd/demo. Where the local cluster cannot start, the short demo
// falls back to the one in test/integration/demo.
func demoCommand(ctx context.Context, r *repo, args []string) error {
	set := flag.NewFlagSet("demo", flag.ContinueOnError)
	system := set.String("system", "", "run the long tour of one system: nats, garage, rook or backup")
	started := startedFlag(set)
	if err := parse(set, args); err != nil {
		return err
	}
	if !slices.Contains([]string{"", "nats", "garage", "rook", "backup"}, *system) {
		return fmt.Errorf("unknown SYSTEM %q: choose nats, garage, rook or backup", *system)
	}
	if runtime.GOOS != "linux" {
		return errors.New("the demo needs Linux")
	}
	r.box.SuggestConda(r.out)

	d := &demo{repo: r, system: *system, started: *started}
	return r.withLog(ctx, d.file("tools.log"), func() error {
		err := d.runOnCluster(ctx)
		if !errors.Is(err, errNoCluster) || d.system != "" || ctx.Err() != nil {
			return err
		}
		r.printf("Running the demo with simulated nodes, because %v", err)
		return d.runSimulated(ctx)
	})
}

// file returns the path of a file of the demo. It is outside the checkout, which must stay writable after sudo.
func (d *demo) file(name string) string { return filepath.Join(d.box.Cache, "demo", name) }

// beginBuild announces the second step. The Makefile has announced the first.
func (d *demo) beginBuild() {
	d.steps = progress.New(d.out, d.started, 1, progress.DemoSteps)
	d.steps.Step("downloading and compiling")
}

// runOnCluster runs the demo on real kubelets. The error is errNoCluster if this host cannot run those.
func (d *demo) runOnCluster(ctx context.Context) error {
	if os.Geteuid() != 0 {
		return fmt.Errorf(`%w without root. To use it, put sudo env "PATH=$PATH" before the command`, errNoCluster)
	}
	d.beginBuild()
	defer d.steps.Pause()

	program := d.file("cluster")
	var containerd string
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() error { return d.downloadImports(groupCtx, "test/e2e", "./cmd/demo") })

	group.Go(func() error {
		if err := d.checkHost(groupCtx); err != nil {
			return err
		}
		group.Go(func() error {
			containerd = d.findPackagedContainerd(groupCtx)
			return d.prepareTools(groupCtx, d.tools()...)
		})
		return d.runGo(groupCtx, "test/e2e", "build", stripSymbols, "-o", program, "./cmd/demo")
	})

	if err := group.Wait(); err != nil {
		return err
	}

	d.steps.Pause() // the demo reports the remaining steps
	if containerd != "" {
		err := d.runProgram(ctx, program, toolbox.ContainerdVariable+"="+containerd)
		if !errors.Is(err, errNoCluster) {
			return err
		}
		d.printf("Trying again with containerd compiled from source.")
	}
	return d.runProgram(ctx, program)
}

// tools returns the tools to prepare while the demo compiles. A tour's warnings about any other tool reach only
// the log. The short demo compiles nats-server later, while Garage runs.
func (d *demo) tools() []string {
	tools := []string{toolbox.Kubernetes, "etcd", "runc", "cni", "coredns", "helm"}
	if d.system != "nats" && d.system != "backup" {
		return tools
	}
	return append(tools, toolbox.NATSServer(toolbox.Newest(toolbox.NATSServers)))
}

func (d *demo) runProgram(ctx context.Context, program string, env ...string) error {
	cmd := d.command(ctx, program, "-system", d.system, "-started", fmt.Sprint(d.started.Unix()))
	cmd.Env = append(cmd.Environ(), env...)
	cmd.Stdin = os.Stdin
	cmd.Stdout = d.out
	err := cmd.Run()
	if cmd.ProcessState.ExitCode() == progress.DemoExitNoCluster {
		return errNoCluster
	}
	return err
}

// checkHost returns errNoCluster, with the cause, if the host lacks a prerequisite of the local cluster.
func (d *demo) checkHost(ctx context.Context) error {
	program := d.file("preflight")
	if err := d.runGo(ctx, "test/cluster", "build", stripSymbols, "-o", program, "./cmd/preflight"); err != nil {
		return err
	}
	var output strings.Builder
	cmd := d.command(ctx, program, "-system", d.system)
	cmd.Stderr = &output
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%w: %s", errNoCluster, strings.TrimSpace(output.String()))
	}
	fmt.Fprint(d.log, &output)
	return nil
}

// findPackagedContainerd returns the directory of the distribution's containerd, or "" to use that of the tests.
func (d *demo) findPackagedContainerd(ctx context.Context) string {
	if d.system != "" { // the tours are tested only with the pinned version
		return ""
	}
	if os.Getenv(toolbox.ContainerdVariable) != "" {
		return ""
	}
	dir, err := d.box.PackagedContainerd(ctx)
	if err != nil {
		fmt.Fprintln(d.log, "not using a packaged containerd:", err)
		return ""
	}
	return dir
}

// runSimulated runs the demo in the environment of the integration tests.
func (d *demo) runSimulated(ctx context.Context) error {
	const source = "./test/integration/demo"
	d.beginBuild()
	defer d.steps.Pause()

	wanted := d.selectServers(testOptions{})
	wanted.nats = wanted.nats[len(wanted.nats)-1:]
	if err := d.checkIntegration(ctx, wanted); err != nil {
		return err
	}
	program := d.file("simulated")
	var env []string
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() (err error) {
		env, err = d.integrationEnv(groupCtx, wanted)
		return err
	})
	group.Go(func() error {
		return d.runGo(groupCtx, ".", "test", "-c", "-vet=off", "-tags=integration", stripSymbols, "-o", program, source)
	})
	if err := group.Wait(); err != nil {
		return err
	}

	// An interrupted test does not remove its temporary files.
	temporary, err := os.MkdirTemp("", "holdfast-demo-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temporary)
	cmd := d.command(ctx, program, "-test.timeout=30m")
	cmd.Dir = d.path(source)
	cmd.Env = slices.Concat(cmd.Environ(), env, []string{"HOLDFAST_FULL=1", "TMPDIR=" + temporary})
	return d.narrate(cmd)
}

// narrate runs the simulated demo, and shows the lines that it addresses to the user. The others go to the log.
func (d *demo) narrate(cmd *exec.Cmd) error {
	output, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}

	lines := bufio.NewReader(output)
	for {
		line, err := lines.ReadString('\n')
		kind, text, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
		switch kind {
		case "step":
			d.steps.Step(text)
		case "event":
			d.steps.Printf("%s", text)
		case "text":
			d.printf("%s", text)
		default:
			fmt.Fprint(d.log, line)
		}
		if err != nil {
			return cmd.Wait()
		}
	}
}

// command returns a command that logs its standard error, and that gets time to clean up when ctx ends.
func (d *demo) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = d.path()
	cmd.Stderr = d.log
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = cleanupTimeout
	return cmd
}

// stripSymbols shortens the linking of a program that is not debugged.
const stripSymbols = "-ldflags=-s -w"

// runGo runs the go command in a module, and logs its errors.
func (r *repo) runGo(ctx context.Context, module string, args ...string) error {
	if err := r.goCommand(ctx, r.path(module), nil, args...).Run(); err != nil {
		return fmt.Errorf("go %s in %s: %w", strings.Join(args, " "), module, err)
	}
	return nil
}

// downloadImports downloads the modules that a package needs. go starts one download per CPU, unless GOMAXPROCS is set.
func (r *repo) downloadImports(ctx context.Context, module, pkg string) error {
	if err := r.goCommand(ctx, r.path(module), []string{"GOMAXPROCS=16"}, "list", "-deps", pkg).Run(); err != nil {
		return fmt.Errorf("downloading the modules of %s: %w", module, err)
	}
	return nil
}

func (r *repo) prepareTools(ctx context.Context, names ...string) error {
	for _, name := range names {
		if _, err := r.box.Bin(ctx, name); err != nil {
			return err
		}
	}
	return nil
}
