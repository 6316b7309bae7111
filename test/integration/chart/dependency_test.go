//go:build integration

package chart

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// The parent starts without images, and sets exactly the keys that Helm asks for.
func TestChartsWorkAsConditionalDependencies(t *testing.T) {
	tier.Exhaustive(t)
	requiredKey := regexp.MustCompile(`(\S+) is required, because none is published`)
	images := map[string]int{"holdfast-backup": 2, "holdfast-garage": 1, "holdfast-nats": 2, "holdfast-rook": 1}

	for name, count := range images {
		t.Run(name, func(t *testing.T) {
			g := gomega.NewWithT(t)
			parent := t.TempDir()
			metadata := fmt.Appendf(nil, "{apiVersion: v2, name: parent, version: 1.0.0, "+
				"dependencies: [{name: %s, version: '>=0.0.0-0', condition: %[1]s.enabled}]}", name)
			g.Expect(os.WriteFile(filepath.Join(parent, "Chart.yaml"), metadata, 0o600)).To(gomega.Succeed())
			g.Expect(os.CopyFS(filepath.Join(parent, "charts", name), os.DirFS(chart{name: name}.folder()))).
				To(gomega.Succeed())

			render := func(values string) (string, error) {
				output, err := exec.CommandContext(t.Context(), os.Getenv("HOLDFAST_HELM"), "template", release, parent,
					"--kube-version=1.33.0", "--set=global.team=storage", "--set="+values).CombinedOutput()
				return string(output), err
			}
			g.Expect(render(name + ".enabled=false")).NotTo(gomega.ContainSubstring("kind:"))

			values := name + ".enabled=true"
			for range count {
				output, err := render(values)
				g.Expect(err).To(gomega.HaveOccurred())
				g.Expect(output).To(gomega.MatchRegexp(requiredKey.String()))
				values += "," + name + "." + requiredKey.FindStringSubmatch(output)[1] + "=registry.example.com/c"
			}
			g.Expect(render(values)).To(gomega.ContainSubstring("kind: Deployment"))
		})
	}
}
