package main

import (
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"
)

// A level is one step of the test ladder.
type level struct {
	name, what string
	// servers says that the tests start servers as processes.
	servers bool
	// kube says that the tests start a kube-apiserver, and root that some bring up the local Kubernetes, which needs root.
	kube, root bool
	// flags are further flags of `go test`.
	flags []string
	// timeout bounds the tests of one package.
	timeout time.Duration
	// each has every test reported as it ends, not every package.
	each bool
	// system is the one whose stories are told; empty for all.
	system string
	// show has lines of the tests' own output passed on.
	show *regexp.Regexp
}

// levels is the ladder from the bottom. L1 (properties) and L2 (sequences of decisions) are ordinary tests
// beside the code they are about, and run with L0. Above L0 a package has an API server, an etcd or a whole cluster of its
// own, and runs alone, but on L4 three of each module at a time, which wait for servers more than they work.
func levels() []level {
	alone := []string{"-count=1", "-p=1"}
	return []level{
		{name: "L0", servers: true, what: "decisions, builders, tools", timeout: 10 * time.Minute, show: proofs},
		{name: "L3", what: "CRDs on a real API server", servers: true, kube: true, flags: alone, timeout: 10 * time.Minute},
		{name: "L4", what: "controllers on a real API server, real peers, the local Kubernetes itself", servers: true, kube: true, root: true, flags: []string{"-count=1", "-p=3"}, timeout: 40 * time.Minute, show: proofs},
		{name: "L5", what: "stories on the local Kubernetes", kube: true, root: true, flags: []string{"-p=1", "-failfast"}, timeout: 60 * time.Minute, each: true, show: told},
	}
}

const (
	stories = "test/e2e"
	// systemVariable tells the stories which system's alone are to be told.
	systemVariable = "HOLDFAST_SYSTEM"
	rootModule     = "github.com/holdfast-dev/holdfast"
)

// told are the lines that a test logs. A story logs how long something took, which nothing judges.
var told = regexp.MustCompile(`^ +\w+\.go:\d+: `)

// proofs are the lines by which a test says how much it has looked at, or that it finds what it is to find.
var proofs = regexp.MustCompile(`^ +\w+\.go:\d+: proof: `)

// longest are the folders of the packages whose tests take longest. They begin first: what begins last, and takes long, is
// waited for alone.
var longest = []string{
	"test/sim/natsmodel", "test/sim/garagemodel", // of L0
	"test/integration/garagecluster", "test/contract/garage", "test/integration/natscluster", // of L4
}

// turn says how early a package begins.
func turn(path string) int {
	if i := slices.Index(longest, strings.TrimPrefix(path, rootModule+"/")); i >= 0 {
		return i
	}
	return len(longest)
}

// A testPackage is a package with tests.
type testPackage struct {
	// path is the import path, module the module's folder.
	path, module string
	imports      []string // of its tests
}

// level says where on the ladder a package is: by its folder, and by whether its tests start an API server.
// What is neither is L0, so the tests of a new module or folder are never left out.
func (p testPackage) level() string {
	in := func(folder string) bool { return within(p.path, rootModule+"/"+folder) }
	switch {
	case in(stories):
		return "L5"
	case in("test/integration/crd"):
		return "L3"
	case in("test/sim/apimodel"), in("test/sim/fault"), in("test/sim/garagemodel"), in("test/sim/natsmodel"): // models, without processes
		return "L0"
	case in("test/contract/garage"): // real servers take minutes to forget a dead neighbour
		return "L4"
	case in("test/integration"), in("test/sim"), in("test/cluster"), slices.Contains(p.imports, rootModule+"/test/integration/env"):
		return "L4"
	}
	return "L0"
}

func within(path, folder string) bool { return path == folder || strings.HasPrefix(path, folder+"/") }

// testPackages lists the packages with tests of every module.
func (r *repo) testPackages() ([]testPackage, error) {
	modules, err := r.modules()
	if err != nil {
		return nil, err
	}
	var found []testPackage
	for _, module := range modules {
		const withTests = `{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{range .TestImports}} {{.}}{{end}}{{range .XTestImports}} {{.}}{{end}}{{end}}`
		cmd := exec.Command("go", "list", "-e", "-f", withTests, "./...")
		cmd.Dir = r.path(module)
		var errOut strings.Builder
		cmd.Stderr = &errOut
		out, err := cmd.Output()
		if err != nil {
			return nil, fmt.Errorf("listing the packages of %s: %w\n%s", module, err, errOut.String())
		}
		for line := range strings.Lines(string(out)) {
			if words := strings.Fields(line); len(words) > 0 {
				found = append(found, testPackage{path: words[0], module: module, imports: words[1:]})
			}
		}
	}
	return found, nil
}
