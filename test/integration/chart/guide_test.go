//go:build integration

package chart

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestCommandsOfTheGuides has helm render the charts as the guides install and upgrade them.
func TestCommandsOfTheGuides(t *testing.T) {
	root := filepath.Join("..", "..", "..")
	upgrade := regexp.MustCompile(`(?m)^helm upgrade (?:--install )?((?:.*\\\n)*.*)`)
	for _, guide := range []string{"natscluster.md", "garagecluster.md"} {
		text, err := os.ReadFile(filepath.Join(root, "docs", guide))
		if err != nil {
			t.Fatal(err)
		}
		commands := upgrade.FindAllStringSubmatch(string(text), -1)
		if len(commands) != 2 {
			t.Errorf("%s has %d commands with helm, not one to install and one to upgrade", guide, len(commands))
		}
		values := ""
		for _, command := range commands {
			// What an upgrade leaves out is as it was.
			args := strings.ReplaceAll(strings.ReplaceAll(command[1], "\\\n", " "), "--reset-then-reuse-values", values)
			_, values, _ = strings.Cut(args, "--create-namespace")
			cmd := exec.CommandContext(t.Context(), os.Getenv("HOLDFAST_HELM"), append([]string{"template"}, strings.Fields(args)...)...)
			cmd.Dir = root
			if said, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%s: %s: %v: %.500s", guide, command[0], err, said)
			}
		}
	}
}
