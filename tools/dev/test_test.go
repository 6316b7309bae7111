package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

func TestPackagesAreSelectedByBuildTagAndSystem(t *testing.T) {
	r := &repo{box: &toolbox.Box{Root: t.TempDir()}}
	write(t, r.path("go.mod"), "module x\n")

	const tagged = "//go:build integration\n\npackage a\n"
	for file, content := range map[string]string{
		"plain/a_test.go": "package a\n", "mixed/a_test.go": "package a\n", "mixed/b_test.go": tagged,
		"nats/a_test.go": tagged, "garage/a_test.go": tagged, "natsguest/a_test.go": tagged,
	} {
		write(t, r.path(file), content)
	}

	for _, c := range []struct{ tag, system, want string }{
		{tag: "", want: "x/mixed x/plain"},
		{tag: "integration", want: "x/garage x/mixed x/nats x/natsguest"},
		{tag: "integration", system: "nats", want: "x/nats"},
		{tag: "integration", system: "shared", want: "x/mixed"},
		{tag: "integration", system: "qemu", want: "x/natsguest"},
		{tag: "e2e", want: ""},
	} {
		got, err := r.testPackages(t.Context(), ".", tier{tag: c.tag}, c.system)
		if err != nil || strings.Join(got, " ") != c.want {
			t.Errorf("%+v: got %v, %v", c, got, err)
		}
	}
}

func TestPackageWithTwoTiersRunsOnce(t *testing.T) {
	r := &repo{box: &toolbox.Box{Root: t.TempDir()}}
	write(t, r.path("go.mod"), "module x\n")
	write(t, r.path("plain/a_test.go"), "package a\n")
	write(t, r.path("mixed/a_test.go"), "package a\n")
	write(t, r.path("mixed/b_test.go"), "//go:build integration\n\npackage a\n")
	unit := tier{}
	integration := tier{tag: "integration"}

	for name, c := range map[string]struct {
		tier tier
		run  []tier
		want string
	}{
		"unit alone":          {tier: unit, run: []tier{unit}, want: "x/mixed x/plain"},
		"unit of both":        {tier: unit, run: []tier{unit, integration}, want: "x/plain"},
		"integration of both": {tier: integration, run: []tier{unit, integration}, want: "x/mixed"},
	} {
		got, err := r.selectPackages(t.Context(), ".", c.tier, testOptions{tiers: c.run})
		if err != nil {
			t.Fatal(err)
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: packages = %v, want %s", name, got, c.want)
		}
	}
}

func TestPackageSelectsDirectories(t *testing.T) {
	all := []string{"internal/kit", "internal/kit/wait", "internal/kitchen", "tools/dev"}
	for _, c := range []struct{ packages, want string }{
		{packages: "", want: "internal/kit internal/kit/wait internal/kitchen tools/dev"},
		{packages: "./...", want: "internal/kit internal/kit/wait internal/kitchen tools/dev"},
		{packages: "./internal/kit/...", want: "internal/kit internal/kit/wait"},
		{packages: "internal/kit/", want: "internal/kit"},
		{packages: "./internal/kit/wait ./tools/dev", want: "internal/kit/wait tools/dev"},
		{packages: "./internal/missing", want: ""},
	} {
		o := testOptions{packages: strings.Fields(c.packages)}

		var selected []string
		for _, dir := range all {
			if !o.omits(rootModule + "/" + dir) {
				selected = append(selected, dir)
			}
		}

		if got := strings.Join(selected, " "); got != c.want {
			t.Errorf("PACKAGE=%q selects %q, want %q", c.packages, got, c.want)
		}
	}
}

func TestSlowestPackagesExist(t *testing.T) {
	for _, dir := range slowestPackages {
		if tests, err := filepath.Glob(filepath.Join("..", "..", dir, "*_test.go")); err != nil || len(tests) == 0 {
			t.Errorf("%s has no tests (%v)", dir, err)
		}
	}
}

func TestSlowestTestsArePrintedFirst(t *testing.T) {
	var out bytes.Buffer
	events := newReader(&out, false)
	for i := range slowestTests + 1 {
		events.take(event{Action: "pass", Package: "p", Test: "Test" + strings.Repeat("A", i), Elapsed: float64(i)})
	}
	(&repo{out: &out}).printSlowest([]result{{tally: events.tally}})

	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	if len(lines) != slowestTests+1 || !strings.HasSuffix(lines[1], "10s  p TestAAAAAAAAAA") {
		t.Errorf("printed:\n%s", &out)
	}
}

func TestReport(t *testing.T) {
	ran := func(name string, passed ...testID) result {
		return result{tier: name, tally: tally{passed: passed}}
	}
	cases := map[string]struct {
		results []result
		partial bool
		want    []string // in the output or the error
		bad     bool
	}{
		"all passed": {
			results: []result{ran("unit", testID{"p", "A"}, testID{"p", "B"}), ran("e2e", testID{"s", "C"})},
			want:    []string{"3 passed, 0 failed"},
		},
		"a tier without tests": {
			results: []result{ran("integration")}, want: []string{"no integration test ran"}, bad: true,
		},
		"none matches a pattern": {
			results: []result{ran("integration")}, partial: true, want: []string{"check RUN"}, bad: true,
		},
		"failure messages are repeated at the end": {
			results: []result{{
				tier: "unit",
				tally: tally{
					failed: []testID{{
						pkg:  "p",
						test: "A",
					}},
					messages: map[testID][]string{{
						pkg:  "p",
						test: "A",
					}: {"a_test.go:1: one is not two"}},
				},
			}},
			want: []string{"p A:\n  a_test.go:1: one is not two", "failed: p A"},
			bad:  true,
		},
		"a skipped test is a failure": {
			results: []result{{
				tier: "unit",
				tally: tally{
					passed: []testID{{
						pkg:  "p",
						test: "A",
					}},
					skipped: []testID{{
						pkg:  "p",
						test: "B",
					}},
				},
			}},
			want: []string{"1 passed, 1 failed", "unexpected skip: p B"},
			bad:  true,
		},
	}

	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			var out bytes.Buffer
			r := &repo{box: &toolbox.Box{Root: t.TempDir()}, out: &out}
			err := r.report(c.results, c.partial)
			if failed := err != nil; failed != c.bad {
				t.Errorf("err = %v, want an error: %t", err, c.bad)
			}

			output := out.String()
			if err != nil {
				output += err.Error()
			}
			for _, want := range c.want {
				if !strings.Contains(output, want) {
					t.Errorf("lacks %q:\n%s", want, output)
				}
			}
		})
	}
}

func write(t *testing.T, path, content string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
}
