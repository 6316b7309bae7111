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

func TestInstallGuideHelmCommandsRender(t *testing.T) {
	root := filepath.Join("..", "..", "..")
	guide, err := os.ReadFile(filepath.Join(root, "docs", "install.md"))
	if err != nil {
		t.Fatal(err)
	}
	text := strings.ReplaceAll(string(guide), "\\\n", " ")

	// A release sets the images in its charts. The rehearsal runs the commands against those.
	for release, images := range map[string]string{
		"holdfast-garage": "controller.image.repository=x",
		"holdfast-nats":   "cluster.image.repository=x,jetstream.image.repository=x,auth.image.repository=x",
	} {
		published := regexp.MustCompile(`(?m)^helm (?:install|upgrade) ` + release + ` oci://\S+/charts/` + release + ` (.*)`)
		commands := published.FindAllStringSubmatch(text, -1)
		if len(commands) != 2 {
			t.Errorf("%s has %d helm commands, want one install and one upgrade", release, len(commands))
		}

		values := ""
		for _, command := range commands {
			// The upgrade reuses the values of the installation.
			flags := strings.ReplaceAll(command[1], "--reset-then-reuse-values", values)
			_, values, _ = strings.Cut(flags, "--create-namespace")

			args := []string{"template", release, filepath.Join("charts", release), "--set", images}
			cmd := exec.CommandContext(t.Context(), os.Getenv("HOLDFAST_HELM"), append(args, strings.Fields(flags)...)...)
			cmd.Dir = root
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%s: %v: %.500s", command[0], err, out)
			}
		}
	}
}
