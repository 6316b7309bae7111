package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// leftOutFile lists the tests that the last unfiltered run left out: the exhaustive ones, and those that cannot
// run on the prebuilt Garage.
var leftOutFile = filepath.Join("out", "test-left-out")

func (r *repo) recordLeftOut(tests []testID) error {
	var lines []byte
	for _, id := range tests {
		lines = fmt.Appendln(lines, id)
	}
	return os.WriteFile(r.path(leftOutFile), lines, 0o644)
}

// testLeftOut runs the tests of leftOutFile on the test build of Garage.
func testLeftOut(ctx context.Context, r *repo, args []string) error {
	record, err := os.ReadFile(r.path(leftOutFile))
	if err != nil {
		return fmt.Errorf("run make test first: %w", err)
	}
	if len(record) == 0 {
		r.printf("The last run of make test left out no test.")
		return nil
	}
	return testCommand(ctx, r, slices.Concat(args, leftOutFlags(string(record))))
}

// leftOutFlags returns the flags of testCommand that select the recorded tests. A subtest selects its parent.
func leftOutFlags(record string) []string {
	var packages, names []string
	for line := range strings.Lines(record) {
		importPath, test, _ := strings.Cut(strings.TrimSpace(line), " ")
		name, _, _ := strings.Cut(test, "/")
		packages = append(packages, "."+strings.TrimPrefix(importPath, rootModule))
		names = append(names, name)
	}

	// Tests end in any order, and the test cache needs the same flags each time.
	slices.Sort(packages)
	slices.Sort(names)
	return []string{
		"-tiers=unit,integration", "-garage=source",
		"-package=" + strings.Join(slices.Compact(packages), " "),
		"-run=^(" + strings.Join(slices.Compact(names), "|") + ")$",
	}
}
