package conformance

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/test/support/must"
)

const root = "../.."

// A section is a heading of a design, or a group of its project's end-to-end tests.
type section struct {
	name      string
	scenarios []scenario
}

type scenario struct {
	name  string
	tests []test
	// differs is text from one of differencePages, if Holdfast differs on purpose.
	differs string
}

// A test is a test function in a directory. quote is a part of the assertion that shows the scenario, in that function
// or in a helper that it calls.
type test struct{ dir, name, quote string }

// A directory has tests.
type directory string

// shows returns the test with the given name and quote.
func (d directory) shows(name, quote string) []test {
	return []test{{dir: string(d), name: name, quote: quote}}
}

var differencePages = []string{"docs/reference/design-differences.md", "docs/reference/garage-compatibility.md"}

// expectCovered checks that every test and page still has what the scenarios quote.
func expectCovered(t *testing.T, sections []section) {
	t.Helper()
	var differences strings.Builder
	for _, page := range differencePages {
		differences.WriteString(read(t, filepath.Join(root, page)))
	}

	packages := map[string]functions{}
	for _, section := range sections {
		for _, s := range section.scenarios {
			name := section.name + ": " + s.name
			if len(s.tests) == 0 {
				t.Errorf("%s: no test shows it", name)
			}
			if !strings.Contains(differences.String(), s.differs) {
				t.Errorf("%s: none of %v says %q", name, differencePages, s.differs)
			}
			if s.differs != "" {
				name += " (differs)"
			}

			for _, test := range s.tests {
				if packages[test.dir] == nil {
					packages[test.dir] = parseFunctions(t, test.dir)
				}
				if !packages[test.dir].contains(test.name, test.quote, map[string]bool{}) {
					t.Errorf("%s: %s has no %s with %q; point to the test that shows it now",
						name, test.dir, test.name, test.quote)
				}
				t.Logf("%s: %s in %s", name, test.name, test.dir)
			}
		}
	}
}

func TestStalePointersAreFound(t *testing.T) {
	own := parseFunctions(t, "test/conformance")
	for name, c := range map[string]struct {
		test, quote string
		want        bool
	}{
		"in the test":          {test: "TestRookDesign", quote: "User story", want: true},
		"in a helper":          {test: "TestRookDesign", quote: "no test shows it", want: true},
		"in an unrelated test": {test: "TestRookDesign", quote: "4 Team self-service"},
		"renamed test":         {test: "TestAbsent"},
	} {
		if got := own.contains(c.test, c.quote, map[string]bool{}); got != c.want {
			t.Errorf("%s: contains = %t, want %t", name, got, c.want)
		}
	}
}

// functions has the functions and methods of a package's test files, by name.
type functions map[string][]function

type function struct {
	source string
	// names are the identifiers in the body.
	names []string
}

func parseFunctions(t *testing.T, dir string) functions {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(root, dir, "*_test.go"))
	must.Succeed(t, err)

	found := functions{}
	for _, name := range files {
		source := read(t, name)
		file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
		must.Succeed(t, err)
		for _, declaration := range file.Decls {
			declared, isFunction := declaration.(*ast.FuncDecl)
			if !isFunction {
				continue
			}
			f := function{source: source[declared.Pos()-file.FileStart : declared.End()-file.FileStart]}
			for node := range ast.Preorder(declared.Body) {
				if identifier, is := node.(*ast.Ident); is {
					f.names = append(f.names, identifier.Name)
				}
			}
			found[declared.Name.Name] = append(found[declared.Name.Name], f)
		}
	}
	return found
}

// contains reports whether the named function, or one that it refers to, contains text.
func (all functions) contains(name, text string, visited map[string]bool) bool {
	if visited[name] {
		return false
	}
	visited[name] = true

	for _, f := range all[name] {
		if strings.Contains(f.source, text) {
			return true
		}
		for _, other := range f.names {
			if all.contains(other, text, visited) {
				return true
			}
		}
	}
	return false
}

func read(t *testing.T, file string) string {
	t.Helper()
	content, err := os.ReadFile(file)
	must.Succeed(t, err)
	return string(content)
}
