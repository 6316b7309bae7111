//go:build linux && e2e

// Package garagepower_test cuts the power of unmodified Garage nodes, which discards what they have not flushed. The
// tests need root and HOLDFAST_FULL=1.
package garagepower_test

import (
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

var (
	shard = &framework.Shard{Name: "e2e-garage-power", Nodes: 4, VolumeDisks: true}
	// The load generator has a node of its own, because it keeps its records in memory.
	serverNodes, clientNodes = []string{"node-0", "node-1", "node-2"}, []string{"node-3"}
)

func TestMain(m *testing.M) { framework.Main(m) }

// cutUnderLoad cuts the power of all nodes of a new cluster, and waits until it accepts writes again. replace edits
// its manifest.
func cutUnderLoad(t *testing.T, replace ...string) (f *garageenv.Test, load *ledger.Client) {
	t.Helper()
	tier.FullOnly(t)
	f = garageenv.Wrap(shard.Start(t, framework.Garage()))
	var cluster *v1beta2.GarageCluster
	f.Without(clientNodes, func() {
		f.ApplyManifest("cluster.yaml", replace...)
		cluster = f.Until(3*time.Minute, "ready", garageenv.Ready)
	})
	f.Without(serverNodes, func() { load = f.StartLoad(cluster, "--bound=1m") })
	// Garage leaves its node key and its layout to the kernel, whatever the settings are.
	f.Must(f.Cluster.FlushVolumes(serverNodes...))
	f.Must(load.Mark(f.Context(), "power cut"))
	f.UntilWritesProgress(load)
	f.PowerCycle(serverNodes...)
	f.UntilWritesProgress(load)
	return f, load
}

func TestObjectsSurvivePowerCutOfAllNodes(t *testing.T) {
	f, load := cutUnderLoad(t)
	f.Until(5*time.Minute, "ready", garageenv.Ready)
	f.ExpectReadThrough(f.VerifyLoad(load), 3)
}

// TestPowerCutLosesObjectsWithoutFsync shows that the test above can fail.
func TestPowerCutLosesObjectsWithoutFsync(t *testing.T) {
	f, load := cutUnderLoad(t, "  storage:\n", "  storage:\n    metadataFsync: false\n    dataFsync: false\n")
	f.ExpectLoss(load)
}
