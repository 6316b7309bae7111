//go:build linux && e2e

package garage_test

import (
	"testing"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// TestRollingRestartLosesNoObjects changes the compression level under load. Each Pod is replaced once, one at a
// time, and every acknowledged object is readable through each node. This is the Garage test that runs in CI.
// With prebuilt tools it also covers a Garage build that reports a commit instead of a version number.
func TestRollingRestartLosesNoObjects(t *testing.T) {
	f := garageenv.Wrap(changes.StartConcurrent(t, framework.GarageQuick()))
	apply := func(level string) *v1beta2.GarageCluster {
		f.ApplyManifest("rolling-restart.yaml", "$IMAGE", images.QuickGarage(f.Box), "$LEVEL", level)
		return f.Until(3*time.Minute, "ready", garageenv.Ready)
	}
	load := f.StartLoad(apply("1"))

	// Not earlier: a new operator updates the CRD with its webhook certificate, which ends every watch.
	stopWatching := f.ExpectNeverStalled(&v1beta2.GarageClusterList{})
	before := f.Nodes()
	watch := f.WatchPods(f.Namespace, client.MatchingLabels{v1beta2.LabelCluster: garageenv.Name}, v1beta2.LabelNode)

	f.Must(load.Mark(f.Context(), "rolling restart"))
	apply("3")
	f.Must(load.EndAfterMinimumWrites(f.Context()))

	seen := watch()
	if seen.MostDown != 1 {
		t.Errorf("%d Pods were down at a time, want 1", seen.MostDown)
	}

	for name, node := range f.Nodes() {
		if seen.Times[name] != 1 {
			t.Errorf("%s was replaced %d times, want once", name, seen.Times[name])
		}
		if got, want := node.Status.NodeID, before[name].Status.NodeID; got != want {
			t.Errorf("%s has node ID %s, want %s", name, got, want)
		}
	}

	f.ExpectReadThrough(f.ExpectLoadIntact(load), 3)
	stopWatching()
	f.ExpectActionNeeded("garagecluster/"+garageenv.Name,
		`{"spec":{"storage":{"replicas":2}}}`, `{"spec":{"storage":{"replicas":3}}}`)
}

// TestIdleRolloutWaitsForNoTimeout restarts a cluster without clients, whose Pods would exit too quickly for their
// peers to notice. Each node would then take more than Garage's RPC timeout of five minutes.
func TestIdleRolloutWaitsForNoTimeout(t *testing.T) {
	tier.FullOnly(t)
	f := garageenv.Wrap(changes.StartConcurrent(t, framework.GarageQuick()))
	f.ApplyManifest("rolling-restart.yaml", "$IMAGE", images.QuickGarage(f.Box), "$LEVEL", "1")
	k := kubelets{TB: t, env: f.Garage(), ctx: f.Context(), namespace: f.Namespace}
	k.untilReady()

	k.restart() // fails if the Pods are not replaced long before that timeout
}
