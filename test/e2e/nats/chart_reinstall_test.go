//go:build linux && e2e

package nats_test

import (
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// TestChartReinstallLeavesServersRunning uninstalls and reinstalls the chart under load. The chart's test passes, and
// the new controller writes no object and restarts no server.
func TestChartReinstallLeavesServersRunning(t *testing.T) {
	tier.FullOnly(t)
	f := faults.Start(t, framework.NATS())
	ctx := f.Context()
	cluster := f.Create("cluster.yaml")
	processes := f.Running()
	load := f.StartLoad(cluster)

	f.Must(load.Mark(ctx, "reinstall"))
	versions := f.Versions()
	f.Must(f.Uninstall(ctx, f.System))
	f.Must(f.Install(ctx, f.System))
	_, err := f.Helm(ctx, "test", f.System.Release, "--namespace", framework.Namespace, "--timeout", "1m")
	f.Must(err)
	f.Must(framework.Until(ctx, time.Minute, "a controller to lead", f.HasLeader))
	f.ExpectSteadyState()
	for name, version := range f.Versions() {
		if versions[name] != version {
			f.Errorf("%s was written", name)
		}
	}
	f.Must(load.EndWithEnough(ctx))

	f.UpToDate(time.Minute)
	f.ExpectRestarted(processes)
	f.VerifyLoad(load)
}
