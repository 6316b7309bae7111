//go:build linux && e2e

package monitoring_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// TestAlertRules runs promtool's unit tests on the rendered rules. It starts no cluster.
func TestAlertRules(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	groups := f.ruleGroups(slices.Concat(
		f.render("holdfast-garage", "--set=controller.image.repository=x"),
		f.render("holdfast-nats", "--set=cluster.image.repository=x,jetstream.image.repository=x",
			"--set=auth.enabled=true,auth.image.repository=x"),
		f.render("holdfast-backup", "--set=controller.image.repository=x,agent.image.repository=x"),
		f.render("holdfast-rook", "--set=controller.image.repository=x"),
	))

	tests, err := os.ReadFile("testdata/alerts.yaml")
	must.Succeed(f, err)
	for _, group := range groups {
		for _, rule := range group.Rules {
			if !strings.Contains(string(tests), `{alertname="`+rule.Alert+`"`) {
				t.Errorf("testdata/alerts.yaml does not test %s", rule.Alert)
			}
		}
	}

	f.writeYAML("rules.yaml", fields{"groups": groups})
	f.runPromtool(tests)
}

// TestDashboardSummaries runs promtool's unit tests on the first row of the dashboards. It starts no cluster.
func TestDashboardSummaries(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	tests, err := os.ReadFile("testdata/summaries.yaml")
	must.Succeed(f, err)

	// Each query becomes a recording rule, such as garage:verification_age.
	var rules []fields
	for _, system := range []string{"garage", "nats"} {
		content, err := os.ReadFile(filepath.Join(f.box.Root, "charts", "holdfast-"+system, "files", "dashboard.json"))
		must.Succeed(f, err)
		for _, summary := range lists.Filter(f.parseDashboard(string(content)).Panels, panel.isSummary) {
			name := system + ":" + strings.ToLower(strings.ReplaceAll(summary.Title, " ", "_"))
			if !strings.Contains(string(tests), "'"+name+"{") {
				t.Errorf("testdata/summaries.yaml does not test %s", name)
			}
			for _, target := range summary.Targets {
				rules = append(rules, fields{"record": name, "expr": selectAll(target.Expr)})
			}
		}
	}

	f.writeYAML("rules.yaml", fields{"groups": []fields{{"name": "summaries", "rules": rules}}})
	f.runPromtool(tests)
}

// runPromtool runs unit tests on the fixture's rules.yaml.
func (f fixture) runPromtool(tests []byte) {
	f.Helper()
	debian, err := f.box.Debian(f.Context(), "bookworm", "extract", "prometheus") // conda-forge's build lacks promtool
	must.Succeed(f, err)
	f.Logf("%s", f.run(debian+"/usr/bin/promtool", "test", "rules", f.write("tests.yaml", tests)))
}
