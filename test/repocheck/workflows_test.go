package repocheck

import (
	goversion "go/version"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

var (
	goDirective = regexp.MustCompile(`(?m)^go (\S+)$`)
	// newestPatch matches the range with which actions/setup-go selects a patch release or a later one.
	newestPatch = regexp.MustCompile(`^~(1\.\d+\.\d+)$`)
	goCommand   = regexp.MustCompile(`\b(go|make) |\.ci/run`)
)

// requiredGo returns the oldest Go that builds every module, such as "1.26.8". It omits the tools that name a
// toolchain, because the toolbox downloads that.
func requiredGo(t *testing.T) string {
	t.Helper()
	var versions []string
	for _, name := range files(t) {
		if path.Base(name) == "go.mod" && !strings.Contains(read(t, name), "\ntoolchain ") {
			versions = append(versions, "go"+goDirective.FindStringSubmatch(read(t, name))[1])
		}
	}
	return strings.TrimPrefix(slices.MaxFunc(versions, goversion.Compare), "go")
}

// jobsWithOldGo returns the jobs of a workflow that run Go without installing the newest patch of a sufficient version.
// actions/setup-go sets GOTOOLCHAIN=local, so the go command would not download a newer one.
func jobsWithOldGo(t *testing.T, workflow, required string) []string {
	t.Helper()
	var parsed struct {
		Jobs map[string]struct {
			Steps []struct {
				Uses string
				Run  string
				With struct {
					Version     string `json:"go-version"`
					CheckLatest bool   `json:"check-latest"`
				}
			}
		}
	}
	if err := yaml.Unmarshal([]byte(workflow), &parsed); err != nil {
		t.Fatal(err)
	}

	var found []string
	for name, job := range parsed.Jobs {
		sufficient := false
		for _, step := range job.Steps {
			if strings.HasPrefix(step.Uses, "actions/setup-go@") {
				oldest := newestPatch.FindStringSubmatch(step.With.Version)
				sufficient = oldest != nil && step.With.CheckLatest && goversion.Compare("go"+oldest[1], "go"+required) >= 0
			}
			if goCommand.MatchString(step.Run) && !sufficient {
				found = append(found, name)
				break
			}
		}
	}
	return found
}

func TestWorkflowsInstallAGoThatBuildsEveryModule(t *testing.T) {
	required := requiredGo(t)

	for _, name := range files(t) {
		if path.Dir(name) != ".github/workflows" {
			continue
		}
		for _, job := range jobsWithOldGo(t, read(t, name), required) {
			t.Errorf(`%s: job %s needs actions/setup-go with go-version "~%s" and check-latest`, name, job, required)
		}
	}
}

func TestJobsWithOldGoAreFound(t *testing.T) {
	for settings, wantFound := range map[string]bool{
		`go-version: "~1.26.8", check-latest: true`:  false,
		`go-version: "~1.26.10", check-latest: true`: false,
		`go-version: "~1.27.0", check-latest: true`:  false,
		`go-version: "~1.26.7", check-latest: true`:  true,
		`go-version: "1.26.8", check-latest: true`:   true,
		`go-version: "~1.26.8"`:                      true,
		`go-version-file: go.mod`:                    true,
	} {
		workflow := `jobs: {a: {steps: [{uses: actions/setup-go@v6, with: {` + settings + `}}, {run: make docs}]}}`

		found := jobsWithOldGo(t, workflow, "1.26.8")

		if isFound := len(found) > 0; isFound != wantFound {
			t.Errorf("%s: got found=%t, want %t", settings, isFound, wantFound)
		}
	}
}

func TestInstructionsNameTheRequiredGo(t *testing.T) {
	want := "Go " + requiredGo(t)

	for _, name := range []string{"Makefile", "README.md", "CONTRIBUTING.md", "docs/install.md"} {
		if !strings.Contains(read(t, name), want) {
			t.Errorf("%s does not ask for %s", name, want)
		}
	}
}
