//go:build linux && e2e

// Package backup_test runs backups and restores on real kubelets. It needs root and HOLDFAST_FULL=1.
package backup_test

import (
	"testing"

	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/backupenv"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

var shard = &framework.Shard{Name: "e2e-backup", Nodes: 1}

func TestMain(m *testing.M) { framework.Main(m) }

func TestRestoreIntoNewClustersLosesNoWrites(t *testing.T) {
	tier.FullOnly(t)
	f := shard.Start(t, framework.Backup())
	f.Must(backupenv.Install(f.Context(), f.Env))
	scenario := backupenv.Scenario{Env: f.Env, Out: t.Output(), Logf: t.Logf}
	reports, err := scenario.Run(f.Context())
	if err != nil {
		out, _ := f.Kubectl(f.Context(), "get", "holdfast,natsstreams,garagebuckets,garagekeys,jobs,events", "-o=wide")
		t.Fatalf("%v\n%s", err, out)
	}
	for _, report := range reports {
		t.Logf("%d of %d %s were acknowledged before the backup; faults: %v",
			report.Checkpoint, report.Acknowledged, report.Unit, report.Faults)
	}
}
