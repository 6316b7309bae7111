package conformance

import (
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

// A test is a test function in a directory.
type test struct {
	dir  directory
	name string
}

// A directory has tests.
type directory string

func (d directory) test(name string) test { return test{dir: d, name: name} }

// source returns the text of the directory's test files.
func (d directory) source(t *testing.T) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(root, string(d), "*_test.go"))
	must.Succeed(t, err)

	var all strings.Builder
	for _, file := range files {
		all.WriteString(read(t, file))
	}
	return all.String()
}

var differencePages = []string{"docs/reference/design-differences.md", "docs/reference/garage-compatibility.md"}

// expectCovered checks that the tests of the scenarios exist, and that the manual states each difference.
func expectCovered(t *testing.T, sections []section) {
	t.Helper()
	var differences strings.Builder
	for _, page := range differencePages {
		differences.WriteString(read(t, filepath.Join(root, page)))
	}

	sources := map[directory]string{}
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
				if sources[test.dir] == "" {
					sources[test.dir] = test.dir.source(t)
				}
				if !strings.Contains(sources[test.dir], "\nfunc "+test.name+"(") {
					t.Errorf("%s: %s has no %s; name the test that shows it now", name, test.dir, test.name)
				}
				t.Logf("%s: %s in %s", name, test.name, test.dir)
			}
		}
	}
}

func read(t *testing.T, file string) string {
	t.Helper()
	content, err := os.ReadFile(file)
	must.Succeed(t, err)
	return string(content)
}
