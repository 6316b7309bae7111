//go:build e2e && linux

package install

import (
	"context"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

var exportCommand = regexp.MustCompile(`(?m)^\s*export (\w+)=(.*)$`)

// TestGettingStarted runs "make up" and then every command of the getting started page. Nothing remains afterwards.
func TestGettingStarted(t *testing.T) {
	tier.FullOnly(t)
	const name = "ARGS=--name=e2e-getting-started"
	blocks := framework.ReadPage(t, "getting-started.md").Blocks("console")
	t.Cleanup(func() { run(t, "make", "down", name) })

	for _, export := range exportCommand.FindAllStringSubmatch(run(t, "make", "up", name), -1) {
		t.Setenv(export[1], os.ExpandEnv(export[2]))
	}
	if !strings.Contains(os.Getenv("KUBECONFIG"), "e2e-getting-started") {
		t.Fatal("make up printed no KUBECONFIG")
	}

	for _, block := range blocks {
		for line := range strings.Lines(block) {
			// The reader stops watching when the change is complete.
			line, watches := strings.CutSuffix(strings.TrimSpace(line), " --watch")
			if watches {
				untilClustersAreCurrent(t)
			}
			run(t, "bash", "-c", line)
		}
	}

	const everything = "natsclusters,natsstreams,natsconnections,garageclusters,garagenodes,garagebuckets,garagekeys," +
		"statefulsets,pods,pvc"
	must.Succeed(t, framework.Until(t.Context(), time.Minute, "an empty namespace", func(context.Context) (bool, string) {
		left := run(t, "kubectl", "get", everything, "-o=name")
		return left == "", left
	}))
}

// untilClustersAreCurrent waits until every cluster has rolled out its current spec.
func untilClustersAreCurrent(t *testing.T) {
	t.Helper()
	for object := range strings.FieldsSeq(run(t, "kubectl", "get", "natsclusters,garageclusters", "-o=name")) {
		condition := "Ready"
		if strings.HasPrefix(object, "natscluster") {
			condition = "Progressing=False"
		}
		run(t, "kubectl", "wait", object, "--for=condition="+condition, "--timeout=10m")
	}
}
