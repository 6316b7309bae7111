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

// code returns the fenced and inline code of a page.
func code(page string) string {
	blocks := fenced.FindAllString(page, -1)
	return strings.Join(append(blocks, quoted.FindAllString(fenced.ReplaceAllString(page, ""), -1)...), "\n")
}

func TestDocumentedMakeTargetsExist(t *testing.T) {
	var targets []string
	for _, found := range regexp.MustCompile(`(?m)^([a-z0-9-]+):.* ## .+$`).
		FindAllStringSubmatch(read(t, "Makefile"), -1) {
		targets = append(targets, found[1])
	}

	const expected = "help demo up down test test-unit test-integration test-e2e test-full compat verify lint " +
		"generate tidy bench mutate deploy undeploy dist release images clean"
	for target := range strings.FieldsSeq(expected) {
		if !slices.Contains(targets, target) {
			t.Errorf("the Makefile has no target %s with help text", target)
		}
	}

	shown := regexp.MustCompile(`\bmake ([a-z0-9-]+)`)
	for _, name := range files(t) {
		if path.Ext(name) != ".md" {
			continue
		}
		for _, found := range shown.FindAllStringSubmatch(code(read(t, name)), -1) {
			if !slices.Contains(targets, found[1]) {
				t.Errorf("%s shows %q, which the Makefile does not have", name, found[0])
			}
		}
	}
}

func TestSectionsThatMessagesQuoteExist(t *testing.T) {
	var manual strings.Builder
	for _, name := range files(t) {
		if strings.HasPrefix(name, "docs/") && path.Ext(name) == ".md" {
			manual.WriteString(read(t, name))
		}
	}

	title := regexp.MustCompile(`"([A-Z][a-zA-Z ]+)" in the [\w ]*(guide|` + "`" + `)`)
	for _, name := range files(t) {
		if !strings.HasPrefix(name, "internal/") || path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
			continue
		}
		for _, found := range title.FindAllStringSubmatch(read(t, name), -1) {
			if !strings.Contains(manual.String(), "# "+found[1]+"\n") {
				t.Errorf("%s refers to the section %q, which the manual does not have", name, found[1])
			}
		}
	}
}

func TestRelativeLinksResolve(t *testing.T) {
	link := regexp.MustCompile(`\]\(([^)#\s]*)(?:#([^)]*))?\)`)
	for _, name := range files(t) {
		if path.Ext(name) != ".md" {
			continue
		}
		for _, found := range link.FindAllStringSubmatch(quoted.ReplaceAllString(read(t, name), ""), -1) {
			target := name
			if found[1] != "" {
				target = path.Join(path.Dir(name), found[1])
			}

			switch {
			case strings.Contains(found[1], "://"):
			case !exists(target):
				t.Errorf("%s links to %s, which does not exist", name, target)
			case found[2] != "" && !slices.Contains(anchors(read(t, target)), found[2]):
				t.Errorf("%s links to %s, which has no heading #%s", name, target, found[2])
			}
		}
	}
}

// anchors returns the link fragments that GitHub generates for a page's headings.
func anchors(page string) []string {
	var all []string
	punctuation := regexp.MustCompile(`[^\w -]`)
	for line := range strings.Lines(page) {
		if strings.HasPrefix(line, "#") {
			title := strings.TrimSpace(punctuation.ReplaceAllString(line, ""))
			all = append(all, strings.ReplaceAll(strings.ToLower(title), " ", "-"))
		}
	}
	return all
}

var testName = regexp.MustCompile(`\b(Test[A-Z]\w+)(?:\]\(([^)]+)\))?`)

func TestGuaranteesLinkToExistingTests(t *testing.T) {
	all := files(t)
	for _, page := range []string{"test/README.md", "test/e2e/chaos/README.md"} {
		cited := testName.FindAllStringSubmatch(read(t, page), -1)
		if len(cited) == 0 {
			t.Errorf("%s cites no tests", page)
		}

		for _, found := range cited {
			test := found[1]
			dir := path.Join(path.Dir(page), found[2])
			declares := func(name string) bool {
				return path.Dir(name) == dir && strings.Contains(read(t, name), "\nfunc "+test+"(")
			}

			if !slices.ContainsFunc(all, declares) {
				t.Errorf("%s cites %s, which is not declared in %q", page, test, dir)
			}
		}
	}
}

func TestNATSApplicationPageShowsItsSample(t *testing.T) {
	_, objects, _ := strings.Cut(read(t, "config/samples/nats-application.yaml"), "\napiVersion: ")
	if !strings.Contains(read(t, "docs/how-to/nats-clients.md"), "```yaml\napiVersion: "+objects+"```") {
		t.Error("docs/how-to/nats-clients.md differs from config/samples/nats-application.yaml")
	}
}

func TestUserGuidesCiteNoTests(t *testing.T) {
	guide := regexp.MustCompile(`^(README|SECURITY|docs/(getting-started|install|how-to|concepts|troubleshooting))`)
	for _, name := range files(t) {
		if guide.MatchString(name) && testName.MatchString(read(t, name)) {
			t.Errorf("%s cites a test: move the citation to test/README.md", name)
		}
	}
}

func TestDocumentedNATSPermissionsMatchTests(t *testing.T) {
	var shown jwt.Permissions
	flag := regexp.MustCompile(`--allow-(pub|sub) '([^']*)'`)
	for _, found := range flag.FindAllStringSubmatch(read(t, "docs/how-to/nats-keys.md"), -1) {
		allow := &shown.Pub.Allow
		if found[1] == "sub" {
			allow = &shown.Sub.Allow
		}
		allow.Add(strings.Split(found[2], ",")...)
	}

	if diff := cmp.Diff(testjwt.ClusterController(), shown); diff != "" {
		t.Errorf("permissions (-tested +documented):\n%s", diff)
	}
}

// pages maps each page that lists conditions to the API packages that it covers.
var pages = map[string][]string{
	"docs/troubleshooting/jetstream.md": {"api/nats/jetstream/v1beta1"},
	"docs/troubleshooting/nats-auth.md": {"api/nats/auth/v1beta1"},

	"docs/troubleshooting/backup.md": {"api/backup/v1alpha1"},
	"docs/troubleshooting/nats.md":   {"api/nats/cluster/v1beta1"},

	"docs/troubleshooting/garage.md": {"api/garage/v1beta2", "api/garage/v1beta1"},
}

func TestTroubleshootingListsExactlyTheAPIReasons(t *testing.T) {
	word := regexp.MustCompile("`([A-Z][A-Za-z]+)`|\\*\\*([A-Z][A-Za-z0-9]+)\\*\\*")
	words := func(text string) []string {
		var all []string
		for _, found := range word.FindAllStringSubmatch(text, -1) {
			all = append(all, found[1]+found[2])
		}
		return all
	}

	for page, pkgs := range pages {
		text := read(t, page)
		explained := words(text + read(t, "docs/reference/waits.md"))
		var values []string
		for _, pkg := range pkgs {
			for name, value := range constants(t, pkg) {
				values = append(values, value)
				if !slices.Contains(explained, value) {
					t.Errorf("%s does not name `%s` (%s of %s)", page, value, name, pkg)
				}
			}
		}

		_, part, _ := strings.Cut(text, "\n## Conditions\n")
		part, _, _ = strings.Cut(part, "\n## ")
		named := words(part)
		if len(named) == 0 {
			t.Errorf("%s has no Conditions section with reasons", page)
		}
		for _, value := range named {
			if !slices.Contains(values, value) {
				t.Errorf("%s names `%s`, which %v do not have", page, value, pkgs)
			}
		}
	}
}

// TestReasonsAreListedInPriorityOrder compares each table with the order of the API constants.
func TestReasonsAreListedInPriorityOrder(t *testing.T) {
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
				continue // its reasons are in the reference of waits
			}

			for _, block := range blocks(t, pkgs...) {
				both := func(other []string) func(string) bool {
					return func(s string) bool { return !slices.Contains(other, s) }
				}
				want := slices.DeleteFunc(slices.Clone(block), both(shown))

				got := slices.DeleteFunc(slices.Clone(shown), both(block))
				if diff := cmp.Diff(want, got); diff != "" {
					t.Errorf("%s, %.20s: order (-constants +page):\n%s", page, table, diff)
				}
			}
		}
	}
}

func TestUnsupportedFieldsAreAbsentFromCRDs(t *testing.T) {
	_, part, _ := strings.Cut(read(t, "docs/reference/garage-compatibility.md"), "\n## Unsupported fields\n")
	part, _, _ = strings.Cut(part, "\n## ")
	for kind, file := range map[string]string{"GarageCluster": "garageclusters", "GarageNode": "garagenodes"} {
		var crd apiextensionsv1.CustomResourceDefinition
		if err := yaml.Unmarshal([]byte(read(t, "config/crd/garage.rajsingh.info_"+file+".yaml")), &crd); err != nil {
			t.Fatal(err)
		}
		rows := strings.Join(regexp.MustCompile(`(?m)^\|[^|]*`+kind+`[^|]*\|[^|]*`).FindAllString(part, -1), "")
		fields := regexp.MustCompile("`((?:spec|status)\\.[A-Za-z.]+)`").FindAllStringSubmatch(rows, -1)

		if len(fields) == 0 {
			t.Errorf("the page lists no unsupported field of %s", kind)
		}

		for _, field := range fields {
			schema := *crd.Spec.Versions[0].Schema.OpenAPIV3Schema
			there := true
			for name := range strings.SplitSeq(field[1], ".") {
				if schema.Items != nil {
					schema = *schema.Items.Schema
				}
				schema, there = schema.Properties[name]
				if !there {
					break
				}
			}

			if there {
				t.Errorf("%s has %s, but the page lists it as unsupported", kind, field[1])
			}
		}
	}
}

// blocks returns the values of the packages' Reason constants, grouped by const block.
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
	for _, block := range regexp.MustCompile(`(?s)const \((.*?)\n\)`).
		FindAllStringSubmatch(read(t, pkg+"/conditions.go"), -1) {
		var one []string
		for _, found := range regexp.MustCompile(`(?m)^\t(Reason\w+) +=`).FindAllStringSubmatch(block[1], -1) {
			one = append(one, values[found[1]])
		}
		if len(one) > 0 { // skip blocks of condition types
			all = append(all, one)
		}
	}
	return all
}

// constants returns the values of a package's Condition, Reason, Recovery and Gate constants by name.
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
			if !ok || !regexp.MustCompile(`^(Condition|Reason|Recovery|Gate)[A-Z]`).MatchString(spec.Names[0].Name) ||
				len(spec.Values) != 1 {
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

// TestCommandsInMessagesIncludeNamespace guards against suggested commands that would act on an object with the
// same name in another namespace.
func TestCommandsInMessagesIncludeNamespace(t *testing.T) {
	command := regexp.MustCompile(`\bkubectl [a-z]+ [^;]*`)
	found := 0
	source := regexp.MustCompile(`^internal/.+/.+/.+\.go$`) // excludes the help texts in internal/cli
	for _, name := range files(t) {
		if !source.MatchString(name) || strings.HasSuffix(name, "_test.go") {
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
				if !strings.Contains(shown, " -n %s") && !strings.HasPrefix(shown, "kubectl annotate node ") {
					t.Errorf("%s suggests %q without a namespace", name, shown)
				}
			}
			return true
		})
	}

	if found == 0 {
		t.Error("no message with a command was found")
	}
}

// Without these flags, kubectl drain refuses a Node that has a DaemonSet's Pod or a NATS server's emptyDir.
func TestDocumentedDrainsHaveTheFlagsTheyNeed(t *testing.T) {
	drain := regexp.MustCompile(`(?m)(^|&& |"    )kubectl drain .*`)
	for _, name := range files(t) {
		if !strings.HasSuffix(name, ".md") && name != "internal/cli/inspect.go" {
			continue
		}
		for _, command := range drain.FindAllString(read(t, name), -1) {
			if !strings.Contains(command, "--ignore-daemonsets --delete-emptydir-data") {
				t.Errorf("%s: command = %q, want it to contain %q", name, command, "--ignore-daemonsets --delete-emptydir-data")
			}
		}
	}
}

// A reader's members have the same names as those in the guides, so a pasted command would hit one that should stay.
func TestDestructiveExamplesHavePlaceholders(t *testing.T) {
	guide := regexp.MustCompile(`^docs/(how-to/|troubleshooting/|runbooks|install)`)
	destructive := regexp.MustCompile(`kubectl .*(delete (-n \S+ )?(node|pvc|pv|pod|secret|nats\w+|garage\w+)[ /]|` +
		`/(force-[\w-]+|accept-wipe|replace)=|"deletionPolicy":"(Delete|Destroy)")|` +
		`ceph osd (out|purge) \S|nats (stream|consumer) (rm|purge|reset) \S`)
	placeholder := regexp.MustCompile(`\b(NAME|NAMESPACE|SITE|NODE|OLD_NODE|SERVER|POD|ID\d?|STREAM|MEMBER|PVC)\b`)
	for _, name := range files(t) {
		if !guide.MatchString(name) {
			continue
		}

		for _, command := range shellCommands(read(t, name)) {
			keepsPods := strings.Contains(command, "--cascade=orphan")
			// This guide retires a member of its own sample, whose deletion waits until it has no streams.
			isEvacuated := name == "docs/how-to/nats-supercluster.md" && strings.HasSuffix(command, "natscluster east")
			if !keepsPods && !isEvacuated && destructive.MatchString(command) && !placeholder.MatchString(command) {
				t.Errorf("%s: replace the target with a placeholder such as NAME: %s", name, command)
			}
		}
	}
}

// shellCommands returns the lines of a page's shell blocks. In a block with prompts, the other lines are output.
func shellCommands(page string) (commands []string) {
	prompted := regexp.MustCompile(`(?m)^ *\$ .*`)
	for _, block := range regexp.MustCompile("(?s)```(console|sh)\n.*?```").FindAllString(page, -1) {
		lines := prompted.FindAllString(block, -1)
		if len(lines) == 0 {
			lines = strings.Split(block, "\n")
		}
		commands = append(commands, lines...)
	}
	return commands
}
