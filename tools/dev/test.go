package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/holdfast-dev/holdfast/tools/toolbox/progress"
)

// testOptions select the tests of one run.
type testOptions struct {
	// tiers are the tiers to run, in order.
	tiers []tier
	// full enables the slow tests.
	full bool
	// quick asks to leave out the exhaustive tests. See isQuick.
	quick bool
	// compileGarage selects the test build of the newest Garage even if a prebuilt one is available.
	compileGarage bool
	// race enables the race detector, and selects the packages of racePackages.
	race bool
	// pattern is passed to go test -run, and system names one of systems. Empty values select everything.
	pattern, system string
	// packages has patterns of go test, relative to the repository. Without any, every package is selected.
	packages []string
	// show matches the lines of test output that are printed even if the test passes. It may be nil.
	show *regexp.Regexp
}

// racePackages matches the product's packages and its integration tests. The models and tools have no controllers that
// run concurrently.
var racePackages = regexp.MustCompile("^" + rootModule + "/(cmd|internal|test/integration)/")

func (o testOptions) omits(importPath string) bool {
	if o.race && !racePackages.MatchString(importPath) {
		return true
	}

	matches := func(pattern string) bool { return matchesPackage(pattern, importPath) }
	return len(o.packages) > 0 && !slices.ContainsFunc(o.packages, matches)
}

// matchesPackage reports whether a directory of the repository, which may end in "/...", selects the package. Unlike
// for the go command, the directory can be in any module.
func matchesPackage(pattern, importPath string) bool {
	dir, recursive := strings.CutSuffix(pattern, "/...")
	selected := path.Join(rootModule, dir)
	return importPath == selected || (recursive && strings.HasPrefix(importPath, selected+"/"))
}

// isFiltered reports whether the options select only some of the tests.
func (o testOptions) isFiltered() bool {
	return o.pattern != "" || o.system != "" || len(o.packages) > 0
}

// isQuick reports whether the run leaves out the exhaustive tests. One that selects tests, or asks for more, does not.
func (o testOptions) isQuick() bool {
	return o.quick && !o.isFiltered() && !o.full && !o.compileGarage
}

// settings returns the variables and flags of go test.
func (o testOptions) settings(t tier) (env, flags []string) {
	env = []string{"HOLDFAST_FULL=0"}
	flags = t.flags
	if o.full {
		// The test cache ignores variables that are read before the first test, as the model searches do.
		env = []string{"HOLDFAST_FULL=1"}
		flags = slices.Concat(flags, t.fullFlags, []string{"-count=1"})
	}
	if o.isQuick() {
		env = append(env, "HOLDFAST_QUICK=1")
	} else {
		env = append(env, "HOLDFAST_QUICK=0")
	}
	if o.race { // which needs several times as much CPU
		env = append(env, "CGO_ENABLED=1")
		flags = slices.Concat(flags, []string{"-race", "-p=2"})
	}
	return env, flags
}

// A result is the outcome of one tier.
type result struct {
	tier  string
	tally tally
	took  time.Duration
}

// testCommand runs the selected tiers in order and prints their counts. No test is retried.
func testCommand(ctx context.Context, r *repo, args []string) error {
	var o testOptions
	set := flag.NewFlagSet("test", flag.ContinueOnError)
	names := set.String("tiers", "unit,integration", "comma-separated tiers to run")
	set.BoolVar(&o.full, "full", false, "include slow tests and every server version")
	set.BoolVar(&o.quick, "quick", false, "leave out the exhaustive tests, unless another flag selects or adds tests")
	set.BoolVar(&o.race, "race", false, "run the tests of the controllers with the race detector")
	set.StringVar(&o.pattern, "run", "", "run only the tests that match this pattern")
	set.StringVar(&o.system, "system", "", "run only the tests of this system")
	set.Func("package", "run only the tests in these directories, such as ./internal/kit/...", func(list string) error {
		o.packages = strings.Fields(list)
		return nil
	})
	set.Func("show", "print the lines of test output that match this pattern", func(pattern string) (err error) {
		o.show, err = regexp.Compile(pattern)
		return err
	})
	o.bindGarage(set)
	started := startedFlag(set)
	if err := parse(set, args); err != nil {
		return err
	}
	var err error
	o.tiers, err = parseTiers(*names)
	if err != nil {
		return err
	}
	if err := r.checkPrerequisites(ctx, o); err != nil {
		return err
	}

	steps := progress.New(r.out, *started, 1, 1+len(o.tiers)) // the first step has compiled this program
	defer steps.Pause()
	log := r.path("out", "test", "tools.log")
	return r.withLog(ctx, log, func() error { return r.runTiers(ctx, o, steps) })
}

// bindGarage defines the flag behind the Makefile's GARAGE.
func (o *testOptions) bindGarage(set *flag.FlagSet) {
	set.Func("garage", `"source" compiles the newest Garage instead of using the prebuilt one`, func(value string) error {
		if value != "" && value != "source" {
			return errors.New("use GARAGE=source, or leave it unset")
		}
		o.compileGarage = value == "source"
		return nil
	})
}

func (r *repo) runTiers(ctx context.Context, o testOptions, steps *progress.Reporter) error {
	// The servers are prepared beside the unit tests, because parts of either use only one core.
	ctx, cancel := context.WithCancel(ctx)
	var preparing sync.WaitGroup
	defer preparing.Wait()
	defer cancel()
	programs := sync.OnceValues(func() ([]string, error) { return r.integrationEnv(ctx, r.selectServers(o)) })
	if slices.ContainsFunc(o.tiers, func(t tier) bool { return t.name == "integration" }) {
		r.box.SuggestConda(r.out)
		preparing.Go(func() { _, _ = programs() }) // runTier reports the error
	}

	var results []result
	var leftOut []testID
	for _, t := range o.tiers {
		steps.Step("compiling and running the " + t.name + " tests")
		res, err := r.runTier(ctx, t, o, programs)
		if err != nil {
			return fmt.Errorf("%s tests: %w", t.name, err)
		}
		if r.selectServers(o).testGarage && !o.isQuick() { // no test has a reason to be left out
			res.tally.skipped = append(res.tally.skipped, res.tally.leftOut...)
		}
		leftOut = append(leftOut, res.tally.leftOut...)
		if t.name == "integration" && !o.isFiltered() {
			if err := r.recordLeftOut(leftOut); err != nil {
				return err
			}
		}
		results = append(results, res)
	}

	r.printSlowest(results)
	return r.report(results, o.isFiltered())
}

// checkPrerequisites reports everything the run lacks before anything is compiled.
func (r *repo) checkPrerequisites(ctx context.Context, o testOptions) error {
	if err := checkSystem(o.system); err != nil {
		return err
	}
	var problems []error
	for _, t := range o.tiers {
		switch {
		case t.name == "integration":
			problems = append(problems, r.checkIntegration(ctx, r.selectServers(o)))
		case t.name == "e2e" && (runtime.GOOS != "linux" || os.Geteuid() != 0):
			problems = append(problems, errors.New("e2e tests start a local Kubernetes cluster, which needs root on "+
				`Linux: put sudo env "PATH=$PATH" before the command`))
		}
	}
	return errors.Join(problems...)
}

// runTier runs the tests of one tier. programs returns the variables that locate the integration tests' servers.
func (r *repo) runTier(ctx context.Context, t tier, o testOptions, programs func() ([]string, error)) (result, error) {
	res := result{tier: t.name}
	env, flags := o.settings(t)
	if t.name == "integration" {
		variables, err := programs()
		if err != nil {
			return res, err
		}
		env = append(env, variables...)
	}

	modules, err := r.modules()
	if err != nil {
		return res, err
	}
	events := newReader(r.out, t.name == "e2e")
	events.show = o.show
	start := time.Now()

	for _, module := range modules {
		packages, err := r.selectPackages(ctx, module, t, o)
		if err == nil && len(packages) > 0 {
			// An e2e test may have to compile its tools first, hence the long timeout.
			args := slices.Concat([]string{"-tags=" + t.tag, "-run=" + o.pattern, "-timeout=90m"}, flags, packages)
			err = r.goTest(ctx, t.name, module, env, args, events)
		}
		if err != nil {
			return res, err
		}
	}

	res.tally = events.tally
	res.took = time.Since(start)
	return res, nil
}

// goCommand returns a go command for tests or benchmarks.
func (r *repo) goCommand(ctx context.Context, dir string, env []string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), env...)
	cmd.Stderr = r.log
	// An interrupt must reach the test binaries too, so that they can clean up.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
	cmd.WaitDelay = 2 * time.Minute
	return cmd
}

// goTest runs go test in one module, feeds its JSON output to events and saves it in out/test/<name>. A failed test is
// recorded in the tally of events and is not an error.
func (r *repo) goTest(ctx context.Context, name, module string, env, args []string, events *reader) error {
	dir := r.path("out", "test", name, module)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	saved, err := os.Create(dir + "/events.json")
	if err != nil {
		return err
	}
	defer saved.Close()

	// The linter runs vet.
	cmd := r.goCommand(ctx, r.path(module), env, append([]string{"test", "-json", "-vet=off"}, args...)...)
	stream, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	failedBefore := len(events.tally.failed)
	readErr := events.read(io.TeeReader(stream, saved))
	if err := cmd.Wait(); err != nil && len(events.tally.failed) == failedBefore {
		return fmt.Errorf("go test in %s: %w", module, err)
	}
	return errors.Join(ctx.Err(), readErr)
}

// slowestTests is how many tests printSlowest lists.
const slowestTests = 10

// printSlowest lists the top-level tests that took longest.
func (r *repo) printSlowest(results []result) {
	var all []timing
	for _, res := range results {
		all = append(all, res.tally.timings...)
	}
	slices.SortFunc(all, func(a, b timing) int { return cmp.Compare(b.seconds, a.seconds) })
	if len(all) > slowestTests {
		r.printf("\nslowest tests")
		for _, t := range all[:slowestTests] {
			r.printf("%9s  %s", seconds(t.seconds), strings.TrimPrefix(t.id.String(), rootModule+"/"))
		}
	}
}

// report prints the counts and writes them to out/test-counts. It returns an error if a test failed or was skipped
// unexpectedly, or if no test ran. Unless the run is filtered, every tier must have run a test.
func (r *repo) report(results []result, filtered bool) error {
	var all tally
	var problems []error
	r.printf("\n%-12s %7s %7s %10s %8s", "tier", "passed", "failed", "full only", "time")

	for _, res := range results {
		t := res.tally
		r.printf("%-12s %7d %7d %10d %8s",
			res.tier, len(t.passed), len(t.failed), len(t.fullOnly), res.took.Round(time.Second))
		if len(t.passed)+len(t.failed) == 0 && !filtered {
			problems = append(problems, fmt.Errorf("no %s test ran", res.tier))
		}
		all.add(t)
	}

	if len(all.passed)+len(all.failed) == 0 && filtered {
		problems = append(problems, errors.New("no test ran: check RUN and PACKAGE, and add FULL=1 for a slow test"))
	}
	for _, id := range all.skipped {
		problems = append(problems, fmt.Errorf("unexpected skip: %s", id))
	}
	for _, id := range all.failed {
		// Repeat the messages here, because CI systems often show only the end of a log.
		r.printf("%s:\n  %s", id, strings.Join(all.messages[id], "\n  "))
		problems = append(problems, fmt.Errorf("failed: %s", id))
	}
	if leftOut := len(all.leftOut); leftOut > 0 {
		r.printf("Left out %d tests that are exhaustive, or need a newer or patched Garage. "+
			"To compile it and run them: make test-left-out", leftOut)
	}
	passed := len(all.passed)
	failed := len(all.failed) + len(all.skipped)
	r.printf("%d passed, %d failed", passed, failed)
	return errors.Join(errors.Join(problems...), os.MkdirAll(r.path("out"), 0o755),
		os.WriteFile(r.path("out", "test-counts"), fmt.Appendln(nil, passed, failed), 0o644))
}
