package main

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
)

const (
	rootModule = "github.com/holdfast-dev/holdfast"
	// allTags enables the test files of every tier.
	allTags = "integration,e2e"
)

// A tier is a group of tests with the same requirements. CONTRIBUTING.md describes them.
type tier struct {
	name string
	// tag is the build tag of the tier's test files. Unit tests have none.
	tag string
	// flags are passed to go test. fullFlags follow them in a run that includes the slow tests, and so override them.
	flags, fullFlags []string
}

// tiers returns the tiers in the order they run. Tests on real servers mostly wait, so more of their packages run at
// once than there may be CPUs. The slow e2e tests are an exception: one package runs two clusters or emulates a CPU,
// and times out if it has to share the host.
func tiers() []tier {
	return []tier{
		{name: "unit"},
		{name: "integration", tag: "integration", flags: []string{"-count=1", "-p=3"}},
		{name: "e2e", tag: "e2e", flags: []string{"-count=1", "-p=2"}, fullFlags: []string{"-p=1", "-timeout=170m"}},
	}
}

// parseTiers returns the tiers in a comma-separated list of names.
func parseTiers(names string) ([]tier, error) {
	var selected []tier
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(tiers(), func(t tier) bool { return t.name == name })
		if i < 0 {
			return nil, fmt.Errorf("unknown tier %q: choose unit, integration or e2e", name)
		}
		selected = append(selected, tiers()[i])
	}
	return selected, nil
}

// sharedSystem has the packages that belong to no other system.
const sharedSystem = "shared"

// systems lists the words that mark an import path as belonging to each system. The first match wins. The tests of
// "qemu" run in an emulated machine.
var systems = []struct {
	name     string
	keywords []string
}{
	{name: "qemu", keywords: []string{"rooklvm", "natsguest"}},
	{name: "backup", keywords: []string{"backup"}},
	{name: "nats", keywords: []string{"nats"}},
	{name: "garage", keywords: []string{"garage", "drainmodel", "s3load", "takeover"}},
	{name: "rook", keywords: []string{"rook"}},
	{name: sharedSystem, keywords: []string{""}},
}

// checkSystem returns an error unless name is a system or empty.
func checkSystem(name string) error {
	var names []string
	for _, system := range systems {
		names = append(names, system.name)
	}
	if name == "" || slices.Contains(names, name) {
		return nil
	}
	return fmt.Errorf("unknown system %q: choose one of %s", name, strings.Join(names, ", "))
}

// inSystem reports whether a package belongs to the named system. Each package belongs to one system, and the empty
// name selects every package.
func inSystem(importPath, name string) bool {
	for _, system := range systems {
		if slices.ContainsFunc(system.keywords, func(k string) bool { return strings.Contains(importPath, k) }) {
			return name == "" || name == system.name
		}
	}
	return false
}

// slowestPackages start first, so that the run does not end with one of them running alone.
var slowestPackages = []string{
	"test/sim/natsmodel", "test/sim/drainmodel", "test/sim/garagemodel",
	"test/integration/garagecluster", "test/integration/natscluster", "test/contract/garage",
	"test/e2e/garage", "test/e2e/nats",
}

func startOrder(importPath string) int {
	if i := slices.Index(slowestPackages, strings.TrimPrefix(importPath, rootModule+"/")); i >= 0 {
		return i
	}
	return len(slowestPackages)
}

// selectPackages returns the module's packages that a run tests in the tier. A build tag only adds files, so the unit
// tier omits the packages whose unit tests another tier of the run includes.
func (r *repo) selectPackages(ctx context.Context, module string, t tier, o testOptions) ([]string, error) {
	var covered []string
	for _, other := range o.tiers {
		if t.tag == "" && other.tag != "" {
			tagged, err := r.testPackages(ctx, module, other, o.system)
			if err != nil {
				return nil, err
			}
			covered = append(covered, tagged...)
		}
	}

	packages, err := r.testPackages(ctx, module, t, o.system)
	return slices.DeleteFunc(packages, func(p string) bool { return o.omits(p) || slices.Contains(covered, p) }), err
}

// testPackages returns the import paths of the module's packages that have test files in the tier, in start order.
func (r *repo) testPackages(ctx context.Context, module string, t tier, system string) ([]string, error) {
	listed, err := r.listTestFiles(ctx, module, t.tag)
	if err != nil {
		return nil, err
	}
	var untagged []string

	if t.tag != "" {
		untagged, err = r.listTestFiles(ctx, module, "")
		if err != nil {
			return nil, err
		}
	}

	var packages []string
	for _, line := range listed {
		if path, _, ok := strings.Cut(line, " "); ok && !slices.Contains(untagged, line) && inSystem(path, system) {
			packages = append(packages, path)
		}
	}
	slices.SortStableFunc(packages, func(a, b string) int { return startOrder(a) - startOrder(b) })
	return packages, nil
}

// listTestFiles returns one line per package with tests: its import path, a space, and its test files.
func (r *repo) listTestFiles(ctx context.Context, module, tag string) ([]string, error) {
	const format = `{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}} {{.TestGoFiles}} {{.XTestGoFiles}}{{end}}`
	cmd := exec.CommandContext(ctx, "go", "list", "-e", "-find", "-tags="+tag, "-f", format, "./...")
	cmd.Dir = r.path(module)
	cmd.Stderr = r.log
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("listing the packages of %s: %w", module, err)
	}
	return strings.Split(string(out), "\n"), nil
}
