package repocheck

import (
	"go/parser"
	"go/token"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

// parts lists the top directories of each system. A part may import only those that follow it.
var parts = map[string][]string{
	"internal/garage/": {"operator", "resources", "cluster", "agent", "clients"},
	"internal/nats/":   {"resources", "cluster", "health", "agent", "clients", "shared"},
}

// upwardImports has the exceptions: the packages that a directory may import from a higher part.
var upwardImports = map[string][]string{
	"internal/garage/cluster":         {"resources/exposure"},
	"internal/garage/clients/connect": {"cluster/observe", "cluster/render"},
	"internal/nats/clients/connect":   {"resources/auth/keys"},
	"internal/nats/cluster":           {"resources/auth/claims"},
}

func TestEachSystemHasExactlyItsParts(t *testing.T) {
	for base, order := range parts {
		entries, err := os.ReadDir(path.Join(root, base))
		if err != nil {
			t.Fatal(err)
		}

		var got []string
		for _, entry := range entries {
			got = append(got, entry.Name())
		}
		if want := slices.Sorted(slices.Values(order)); !slices.Equal(got, want) {
			t.Errorf("%s has %v, want %v", base, got, want)
		}
	}
}

func TestPartsImportOnlyThoseBelow(t *testing.T) {
	for base, order := range parts {
		for _, found := range importsWithin(t, base) {
			from, _, _ := strings.Cut(found.from, "/")
			to, _, _ := strings.Cut(found.to, "/")
			exceptions := slices.Concat(upwardImports[base+from], upwardImports[base+found.from])
			if slices.Index(order, to) < slices.Index(order, from) && !slices.Contains(exceptions, found.to) {
				t.Errorf("%s imports %s, but %s is above %s", found.file, found.to, to, from)
			}
		}
	}
}

// floors lists the top directories of each cluster operator. A directory may import only those that follow it.
var floors = map[string][]string{
	"internal/garage/cluster/": {
		"controller", "status", "operation", "workload", "replication", "member", "credentials",
		"health", "layout", "arbiter", "step", "observe", "backing", "render", "hostpath",
	},
	"internal/nats/cluster/": {
		"controller", "status", "operation", "workload", "member", "replication", "credentials",
		"reload", "disruption", "disk", "step", "observe", "render",
	},
}

func TestClusterOperatorsFollowTheFloorPlan(t *testing.T) {
	for base, order := range floors {
		for _, found := range importsWithin(t, base) {
			from, _, _ := strings.Cut(found.from, "/")
			to, _, _ := strings.Cut(found.to, "/")
			switch {
			case !slices.Contains(order, from):
				t.Errorf("%s is in %s, which has no floor", found.file, from)
			case !slices.Contains(order, to):
				t.Errorf("%s imports %s, which has no floor", found.file, to)
			case slices.Index(order, to) < slices.Index(order, from):
				t.Errorf("%s imports %s, but %s is above %s", found.file, found.to, to, from)
			}
		}
	}
}

func TestArchitectureListsTheFloors(t *testing.T) {
	for base, order := range floors {
		want := "| `" + strings.Join(order, "`, `") + "` |"
		if !strings.Contains(read(t, "docs/architecture.md"), want) {
			t.Errorf("docs/architecture.md lacks the floors of %s: %s", base, want)
		}
	}
}

// In a cluster operator, no package imports its parent, and no two directories import each other, directly or through
// others. A package that two directories need therefore lives beside them, and not inside one of them.
func TestClusterImportsPointOneWay(t *testing.T) {
	for base := range floors {
		edges := map[string][]string{}
		for _, found := range importsWithin(t, base) {
			from, to := siblings(base+found.from, base+found.to)
			switch {
			case from == "":
				continue // a package may import its children
			case to == "":
				t.Errorf("%s imports its parent %s", found.file, found.to)
			case !slices.Contains(edges[from], to):
				edges[from] = append(edges[from], to)
			}
		}

		expectNoCycle(t, edges)
	}
}

// A packageImport is an import in a file. from and to are package paths relative to a common base.
type packageImport struct{ file, from, to string }

// importsWithin returns the imports between the packages below base, without those of tests.
func importsWithin(t *testing.T, base string) []packageImport {
	t.Helper()
	const module = "github.com/holdfast-dev/holdfast/"

	var found []packageImport
	for _, name := range files(t) {
		relative, isBelow := strings.CutPrefix(name, base)
		if !isBelow || path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, read(t, name), parser.ImportsOnly)
		if err != nil {
			t.Fatal(err)
		}
		for _, spec := range file.Imports {
			if to, inside := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module+base); inside {
				found = append(found, packageImport{file: name, from: path.Dir(relative), to: to})
			}
		}
	}

	if len(found) == 0 {
		t.Fatalf("found no imports below %s", base)
	}
	return found
}

func expectNoCycle(t *testing.T, edges map[string][]string) {
	t.Helper()
	if len(edges) == 0 {
		t.Fatal("found no imports")
	}
	for start := range edges {
		if slices.Contains(reachable(edges, start), start) {
			t.Errorf("%s is part of an import cycle between directories; it imports %v", start, edges[start])
		}
	}
}

func reachable(edges map[string][]string, start string) []string {
	reached := slices.Clone(edges[start])
	for i := 0; i < len(reached); i++ {
		reached = append(reached, slices.DeleteFunc(slices.Clone(edges[reached[i]]),
			func(next string) bool { return slices.Contains(reached, next) })...)
	}
	return reached
}

// siblings returns the ancestors of a and b that have the same parent. One is empty if it contains the other.
func siblings(a, b string) (string, string) {
	x := strings.Split(a, "/")
	y := strings.Split(b, "/")
	i := 0
	for i < len(x) && i < len(y) && x[i] == y[i] {
		i++
	}

	upTo := func(parts []string) string {
		if i == len(parts) {
			return ""
		}
		return path.Join(parts[:i+1]...)
	}
	return upTo(x), upTo(y)
}
