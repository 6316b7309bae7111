package repocheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/nats-io/jwt/v2"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/test/support/testjwt"
)

var (
	fenced = regexp.MustCompile("(?s)```.*?```")
	quoted = regexp.MustCompile("`[^`\n]+`")
)

// code is what a page shows as code.
func code(page string) string {
	blocks := fenced.FindAllString(page, -1)
	return strings.Join(append(blocks, quoted.FindAllString(fenced.ReplaceAllString(page, ""), -1)...), "\n")
}

// TestCommands wants every `make x` that a page shows to be a verb of the Makefile, and the Makefile to have
// the verbs that people and scripts count on.
func TestCommands(t *testing.T) {
	var verbs []string
	for _, found := range regexp.MustCompile(`(?m)^([a-z0-9]+):.* ## .+$`).FindAllStringSubmatch(read(t, "Makefile"), -1) {
		verbs = append(verbs, found[1])
	}
	for verb := range strings.FieldsSeq("help demo up down test verify generate lint unit envtest e2e bench mutate images chart clean") {
		if !slices.Contains(verbs, verb) {
			t.Errorf("the Makefile has no verb %s with a line of help", verb)
		}
	}
	shown := regexp.MustCompile(`\bmake ([a-z0-9]+)`)
	for _, name := range files(t) {
		if path.Ext(name) != ".md" {
			continue
		}
		for _, found := range shown.FindAllStringSubmatch(code(read(t, name)), -1) {
			if !slices.Contains(verbs, found[1]) {
				t.Errorf("%s shows %q, which the Makefile does not have", name, found[0])
			}
		}
	}
}

// TestLinks wants every relative link of a page to lead to a file or folder.
func TestLinks(t *testing.T) {
	link := regexp.MustCompile(`\]\(([^)#\s]+)(#[^)]*)?\)`)
	for _, name := range files(t) {
		if path.Ext(name) != ".md" {
			continue
		}
		for _, found := range link.FindAllStringSubmatch(read(t, name), -1) {
			if target := path.Join(path.Dir(name), found[1]); !strings.Contains(found[1], "://") && !exists(target) {
				t.Errorf("%s links to %s, which is not there", name, found[1])
			}
		}
	}
}

// TestPermissions wants the guide to give the system user what the tests give it, no more and no less.
func TestPermissions(t *testing.T) {
	var shown jwt.Permissions
	flag := regexp.MustCompile(`--allow-(pub|sub) '([^']*)'`)
	for _, found := range flag.FindAllStringSubmatch(read(t, "docs/natscluster.md"), -1) {
		allow := &shown.Pub.Allow
		if found[1] == "sub" {
			allow = &shown.Sub.Allow
		}
		allow.Add(strings.Split(found[2], ",")...)
	}
	if diff := cmp.Diff(testjwt.ClusterController(), shown); diff != "" {
		t.Errorf("permissions (-given in tests +shown):\n%s", diff)
	}
}

// pages has the page of each kind, and the packages with its constants.
var pages = map[string][]string{
	"docs/natscluster.md":   {"api/nats/cluster/v1beta1"},
	"docs/garagecluster.md": {"api/garage/v1beta2", "api/garage/v1beta1"},
}

// TestReasons wants a kind's page to name every condition, reason and gate of its API, and its part "Conditions"
// to name no other.
func TestReasons(t *testing.T) {
	word := regexp.MustCompile("`([A-Z][A-Za-z]+)`|\\*\\*([A-Z][A-Za-z]+)\\*\\*")
	words := func(text string) []string {
		var all []string
		for _, found := range word.FindAllStringSubmatch(text, -1) {
			all = append(all, found[1]+found[2])
		}
		return all
	}
	for page, pkgs := range pages {
		text := read(t, page)
		var values []string
		for _, pkg := range pkgs {
			for name, value := range constants(t, pkg) {
				values = append(values, value)
				if !slices.Contains(words(text), value) {
					t.Errorf("%s does not name `%s` (%s of %s)", page, value, name, pkg)
				}
			}
		}
		_, part, _ := strings.Cut(text, "\n## Conditions\n")
		part, _, _ = strings.Cut(part, "\n## ")
		named := words(part)
		if len(named) == 0 {
			t.Errorf("%s has no part \"Conditions\" with names in it", page)
		}
		for _, value := range named {
			if !slices.Contains(values, value) {
				t.Errorf("%s names `%s`, which %v do not have", page, value, pkgs)
			}
		}
	}
}

// TestOrderOfReasons wants each table of reasons to have them in the order of the API's constants: of those that hold, the first
// is told.
func TestOrderOfReasons(t *testing.T) {
	reason := regexp.MustCompile("(?m)^\\| [A-Z][a-z]+ \\| `([A-Za-z]+)` \\|")
	for page, pkgs := range pages {
		_, part, _ := strings.Cut(read(t, page), "\n## Conditions\n")
		part, _, _ = strings.Cut(part, "\n## ")
		for _, table := range strings.Split(part, "\n**")[1:] {
			var shown []string
			for _, row := range reason.FindAllStringSubmatch(table, -1) {
				shown = append(shown, row[1])
			}
			if len(shown) == 0 {
				t.Errorf("%s has a condition without a table: %.40s", page, table)
			}
			for _, block := range blocks(t, pkgs...) {
				both := func(other []string) func(string) bool {
					return func(s string) bool { return !slices.Contains(other, s) }
				}
				want, got := slices.DeleteFunc(slices.Clone(block), both(shown)), slices.DeleteFunc(slices.Clone(shown), both(block))
				if diff := cmp.Diff(want, got); diff != "" {
					t.Errorf("%s, %.20s: order (-constants +page):\n%s", page, table, diff)
				}
			}
		}
	}
}

// TestGates wants the page of GarageCluster to name every gate that metrics and conditions name.
func TestGates(t *testing.T) {
	page, n := read(t, "docs/garagecluster.md"), 0
	for _, pkg := range []string{"internal/garage/cluster/rollout", "internal/garage/cluster/topology/drain", "internal/garage/cluster/topology/layout"} {
		for name, value := range constants(t, pkg) {
			if !strings.HasPrefix(name, "Gate") {
				continue
			}
			n++
			if !strings.Contains(page, "`"+value+"`") {
				t.Errorf("the page does not name `%s` (%s of %s)", value, name, pkg)
			}
		}
	}
	if n == 0 {
		t.Error("there are no gates")
	}
}

// TestRefusedFields wants no field that the page of GarageCluster says is refused to be one of its kind.
func TestRefusedFields(t *testing.T) {
	_, part, _ := strings.Cut(read(t, "docs/garagecluster.md"), "\n## Fields that are refused\n")
	part, _, _ = strings.Cut(part, "\n## ")
	for kind, file := range map[string]string{"GarageCluster": "garageclusters", "GarageNode": "garagenodes"} {
		var crd apiextensionsv1.CustomResourceDefinition
		if err := yaml.Unmarshal([]byte(read(t, "config/crd/garage.rajsingh.info_"+file+".yaml")), &crd); err != nil {
			t.Fatal(err)
		}
		_, row, _ := strings.Cut(part, "\n| "+kind+" |")
		row, _, _ = strings.Cut(row, "\n")
		fields := regexp.MustCompile("`((?:spec|status)\\.[A-Za-z.]+)`").FindAllStringSubmatch(row, -1)
		if len(fields) == 0 {
			t.Errorf("the page names no field that %s does not have", kind)
		}
		for _, field := range fields {
			schema, there := *crd.Spec.Versions[0].Schema.OpenAPIV3Schema, true
			for name := range strings.SplitSeq(field[1], ".") {
				if schema, there = schema.Properties[name]; !there {
					break
				}
			}
			if there {
				t.Errorf("%s has %s, and the page says that it is refused", kind, field[1])
			}
		}
	}
}

// blocks are the values of packages' constants for reasons, block by block as they are declared.
func blocks(t *testing.T, pkgs ...string) (all [][]string) {
	t.Helper()
	for _, pkg := range pkgs {
		all = append(all, blocksOf(t, pkg)...)
	}
	return all
}

func blocksOf(t *testing.T, pkg string) (all [][]string) {
	t.Helper()
	values := constants(t, pkg)
	for _, block := range regexp.MustCompile(`(?s)const \((.*?)\n\)`).FindAllStringSubmatch(read(t, pkg+"/conditions.go"), -1) {
		var one []string
		for _, found := range regexp.MustCompile(`(?m)^\t(Reason\w+) +=`).FindAllStringSubmatch(block[1], -1) {
			one = append(one, values[found[1]])
		}
		if len(one) > 0 { // or else it is of conditions
			all = append(all, one)
		}
	}
	return all
}

// constants are the values of a package's constants for conditions, reasons and gates, by name.
func constants(t *testing.T, pkg string) map[string]string {
	t.Helper()
	values := map[string]string{}
	for _, name := range files(t) {
		if path.Dir(name) != pkg || path.Ext(name) != ".go" {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, read(t, name), parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			spec, ok := n.(*ast.ValueSpec)
			if !ok || !regexp.MustCompile(`^(Condition|Reason|Gate)[A-Z]`).MatchString(spec.Names[0].Name) || len(spec.Values) != 1 {
				return true
			}
			if literal, ok := spec.Values[0].(*ast.BasicLit); ok && literal.Kind == token.STRING {
				values[spec.Names[0].Name], err = strconv.Unquote(literal.Value)
			}
			return true
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return values
}

// TestCommandsInMessages wants each command that a message hands to people to say its namespace: without one it may do the same
// to an object of that name somewhere else.
func TestCommandsInMessages(t *testing.T) {
	command, found := regexp.MustCompile(`\bkubectl [a-z]+ [^;]*`), 0
	for _, name := range files(t) {
		if !strings.HasPrefix(name, "internal/") || path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, read(t, name), parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			literal, ok := n.(*ast.BasicLit)
			if !ok || literal.Kind != token.STRING {
				return true
			}
			for _, shown := range command.FindAllString(literal.Value, -1) {
				found++
				if !strings.Contains(shown, " -n %s") {
					t.Errorf("%s tells people to run %q, without the namespace", name, shown)
				}
			}
			return true
		})
	}
	if found == 0 {
		t.Error("no message with a command was found")
	}
}
