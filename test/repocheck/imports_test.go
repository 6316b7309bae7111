package repocheck

import (
	"go/parser"
	"go/token"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Below internal/garage/cluster, no package imports its parent, and no two directories import each other, directly or
// through others. A package that two directories need therefore lives beside them, and not inside one of them.
func TestGarageClusterImportsPointOneWay(t *testing.T) {
	const base, module = "internal/garage/cluster/", "github.com/holdfast-dev/holdfast/"
	source, edges := regexp.MustCompile("^"+base+`.*\.go$`), map[string][]string{}
	for _, name := range files(t) {
		if !source.MatchString(name) || strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, read(t, name), parser.ImportsOnly)
		if err != nil {
			t.Fatal(err)
		}
		for _, spec := range file.Imports {
			imported, inside := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module+base)
			from, to := siblings(path.Dir(strings.TrimPrefix(name, base)), imported)
			switch {
			case !inside || from == "":
			case to == "":
				t.Errorf("%s imports its parent %s", name, imported)
			case !slices.Contains(edges[from], to):
				edges[from] = append(edges[from], to)
			}
		}
	}
	expectNoCycle(t, edges)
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
	x, y, i := strings.Split(a, "/"), strings.Split(b, "/"), 0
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
