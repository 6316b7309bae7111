//go:build linux && e2e

// Package mistakes_test runs the scenario of test/support/mistakes on real kubelets. It needs root and HOLDFAST_FULL=1.
package mistakes_test

import (
	"context"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/mistakes"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

var shard = &framework.Shard{Name: "e2e-mistakes"}

func TestMain(m *testing.M) { framework.Main(m) }

// Twenty deletions include both namespaces.
func TestDeletionsCanBeUndone(t *testing.T) {
	tier.FullOnly(t)
	f := shard.Start(t, framework.NATSWithAllControllers())
	f.Must(f.Use(f.Context(), framework.GarageQuick().WithDefaultImage(f.Box)))
	f.Must(f.Use(f.Context(), framework.Backup()))
	plugin := must.Return(f.BuildPlugin(f.Context(), t.TempDir()))(t)

	installation := mistakes.Install(t, mistakes.Site{
		Client:     f.Client,
		Kubectl:    f.Cluster.Kubectl(),
		Kubeconfig: f.Cluster.Kubeconfig(),
		Plugin: func(ctx context.Context, args ...string) (int, string) {
			command := plugin(ctx, args...)
			output, _ := command.Output() // the exit code is the result
			return command.ProcessState.ExitCode(), string(output)
		},
		Dial:     f.Cluster.Dial,
		Servers:  3,
		Patience: 10 * time.Minute, // a kubelet can take a minute to update a Secret, and each server one to restart
		Resync:   time.Minute,
	})

	installation.ExpectDeletionsUndone(t, mistakes.Count(t, 20))
}
