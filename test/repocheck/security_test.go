package repocheck

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/test/support/must"
)

// The packages that render the servers' Pods and the backup Jobs' logins test their own lists in SECURITY.md.

func TestSecurityPolicyListsThePermissionsOfEveryRole(t *testing.T) {
	table := "| Role | Reads | Also writes |\n|---|---|---|\n"
	for _, name := range files(t) {
		chart, file, isRules := strings.Cut(strings.TrimPrefix(name, "charts/holdfast-"), "/files/rules/")
		if !isRules {
			continue
		}

		var rules []rbacv1.PolicyRule
		must.Succeed(t, yaml.UnmarshalStrict([]byte(read(t, name)), &rules))
		reads, writes := summarize(rules)
		role := strings.TrimSuffix(file, path.Ext(file))
		table += fmt.Sprintf("| [%s: %s](%s) | %s | %s |\n", chart, role, name, reads, writes)
	}

	if !strings.Contains(read(t, "SECURITY.md"), "\n\n"+table+"\n") {
		t.Errorf("SECURITY.md must have this table, and the text below it may need a change too:\n%s", table)
	}
}

// summarize lists the resources that the rules only read, and those that they write. It omits Holdfast's own kinds.
func summarize(rules []rbacv1.PolicyRule) (reads, writes string) {
	ownGroup := regexp.MustCompile(`(garage\.rajsingh\.info|nats\.mikluko\.io|holdfast\.dev)$`)
	isWrite := func(verb string) bool { return !slices.Contains([]string{"get", "list", "watch"}, verb) }

	verbs := map[string][]string{}
	for _, rule := range rules {
		if ownGroup.MatchString(rule.APIGroups[0]) {
			continue
		}
		for _, resource := range rule.Resources {
			verbs[resource] = append(verbs[resource], rule.Verbs...)
		}
	}

	var read, written []string
	for _, resource := range slices.Sorted(maps.Keys(verbs)) {
		granted := slices.Compact(slices.Sorted(slices.Values(verbs[resource])))
		entry := resource
		if resource == "secrets" || resource == "nodes" { // for these, every verb matters
			entry += " (" + strings.Join(granted, ", ") + ")"
		}

		if slices.ContainsFunc(granted, isWrite) {
			written = append(written, entry)
		} else {
			read = append(read, entry)
		}
	}
	return strings.Join(read, ", "), strings.Join(written, ", ")
}

func TestSecurityPolicyListsThePortsOfTheControllers(t *testing.T) {
	port := regexp.MustCompile(`port: (\d+)`)
	sources := read(t, "charts/shared/_services.tpl") + read(t, "charts/holdfast-garage/values.yaml")

	ports := port.FindAllStringSubmatch(sources, -1)

	if len(ports) == 0 {
		t.Fatal("found no ports")
	}
	for _, found := range ports {
		if !strings.Contains(read(t, "SECURITY.md"), "\n| Controller | "+found[1]+" |") {
			t.Errorf("SECURITY.md has no row for port %s", found[1])
		}
	}
}
