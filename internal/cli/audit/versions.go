package audit

import (
	"context"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/holdfast-dev/holdfast/internal/cli/status"
	"github.com/holdfast-dev/holdfast/internal/kit/imageref"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

func (c cluster) securityFixes(context.Context) (string, error) {
	return c.checkVersions(c.software.SecurityDefects), nil
}

func (c cluster) testedVersion(context.Context) (string, error) {
	return c.checkVersions(func(running string) []string {
		if untested := c.software.Untested(running); untested != "" {
			return []string{untested}
		}
		return nil
	}), nil
}

// checkVersions returns what find says about the members' versions. A version that is unknown is a problem too, but no
// error, so that a custom build does not fail the audit.
func (c cluster) checkVersions(find func(running string) []string) string {
	if len(c.Members) == 0 {
		return "No member reports a version."
	}

	var findings, affected []string
	for _, member := range c.Members {
		found := []string{"The version is unknown."}
		if running, known := versionOf(member); known {
			found = find(running)
		}
		if len(found) > 0 {
			findings = append(findings, found...)
			affected = append(affected, member.Name)
		}
	}
	return affecting(strings.Join(lists.Unique(findings), " ")+" This affects", affected)
}

// versionOf returns the version that a member reports or, if that has no number, the tag of its image.
func versionOf(member status.Member) (running string, known bool) {
	running = member.Version
	if !isVersion(running) && member.Pod != nil {
		running = imageref.Parse(server(member.Pod).Image).Tag
	}
	return running, isVersion(running)
}

func isVersion(text string) bool {
	_, err := version.ParseGeneric(text)
	return err == nil
}
