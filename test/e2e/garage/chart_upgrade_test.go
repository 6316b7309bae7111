//go:build linux && e2e

package garage_test

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/test/support/tier"
	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

// TestChartUpgradeRestartsOnlyChangedNodes upgrades, uninstalls and reinstalls the chart under load. None of these
// touches a node, and neither does a new default Garage image until spec.image names it. No object is lost.
func TestChartUpgradeRestartsOnlyChangedNodes(t *testing.T) {
	tier.FullOnly(t)
	f := garageenv.Wrap(faults.Start(t, framework.Garage()))
	ctx := f.Context()
	load := f.StartLoad(f.Apply("quickstart/cluster.yaml", 3*time.Minute), "--rate=1")
	f.UntilGossiped()

	f.Must(load.Mark(ctx, "upgrade"))
	f.ExpectServersUntouched(func() { f.Upgrade("controller.logLevel=debug") })
	f.Must(load.EndAfterMinimumWrites(ctx))

	f.Must(load.Mark(ctx, "uninstall and reinstall"))
	f.ExpectServersUntouched(func() {
		f.Must(f.Uninstall(ctx, f.System))
		f.Must(load.EndAfterMinimumWrites(ctx)) // The cluster accepts writes without an operator.
		f.Upgrade()
	})

	version := toolbox.Newest(toolbox.GarageServers)
	f.LoadRetagged(images.GarageServer(version), "v"+version+"-next")
	next := images.GarageServer(version + "-next")
	f.Must(load.Mark(ctx, "new default image"))

	f.ExpectServersUntouched(func() {
		f.Upgrade("controller.garageImage=" + next)
		f.Until(time.Minute, "a warning about the new default", func(c *v1beta2.GarageCluster) (bool, string) {
			warnings := strings.Join(c.Status.Warnings, "; ")
			return strings.Contains(warnings, next), warnings
		})
	}, "GarageCluster "+garageenv.Name)

	f.ExpectRolledOnce(garageenv.Name, next, 3, func() {
		_, err := f.Kubectl(ctx, "patch", "garagecluster", garageenv.Name, "-n", f.Namespace, "--type=merge",
			"-p", `{"spec":{"image":"`+next+`"}}`)
		f.Must(err)
	})
	f.Until(3*time.Minute, "ready", garageenv.Ready)

	f.Must(load.EndAfterMinimumWrites(ctx))

	f.ExpectReadThrough(f.ExpectLoadIntact(load), 3)
}
