//go:build linux && e2e

package garage_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func applyMountOnce(f *garageenv.Test, replicas, factor, setting string) {
	f.Helper()
	f.Logf("%s: applying %s nodes with %q", time.Now().Format(time.TimeOnly), replicas, setting)
	f.ApplyManifest("mount-once.yaml",
		"$IMAGE", images.ShortDelayGarage(), "$REPLICAS", replicas, "$FACTOR", factor, "# diskScan", setting)
}

// TestDrainOfVolumesThatMountOnce scales from four nodes to three, while the kubelet refuses their volumes to a second
// Pod. The status names the setting before the layout changes. With it, the drain finishes and loses no object.
func TestDrainOfVolumesThatMountOnce(t *testing.T) {
	tier.FullOnly(t)
	f := garageenv.Wrap(faults.StartConcurrent(t, framework.GarageFastClock()))
	applyMountOnce(f, "4", "3", "diskScan: Pod")
	before := f.Until(5*time.Minute, "ready", garageenv.Ready)
	load := f.StartLoad(before, "--rate=1", "--sdk-defaults")
	f.UntilWritesProgress(load)

	f.Must(load.Mark(f.Context(), "four nodes to three"))
	applyMountOnce(f, "3", "3", "diskScan: Pod")
	blocked := f.Until(3*time.Minute, "naming the setting", func(cluster *v1beta2.GarageCluster) (bool, string) {
		if cluster.Status.StorageDrain.GarageNodeName != "" || *cluster.Status.LayoutVersion != *before.Status.LayoutVersion {
			t.Fatalf("the drain has started: %+v", cluster.Status.StorageDrain)
		}
		refused, summary := garageenv.HasReason(v1beta2.ConditionStorageDrainReady, v1beta2.ReasonUnsupportedStorage)(cluster)
		return refused && strings.Contains(summary, "spec.storage.diskScan to Sidecar"), summary
	})
	f.Log(garageenv.Summary(blocked))

	seen := f.WatchDrain(load)
	applyMountOnce(f, "3", "3", "diskScan: Sidecar")
	f.Until(garageenv.TableSyncTimeout+10*time.Minute, "ready", garageenv.Ready)
	f.UntilDeleted(source)
	if last := seen().Last; last.CompletedAt == nil || last.Listing.Empty == nil || last.LastListing.Empty == nil {
		t.Errorf("the drain did not complete with two empty scans: %+v", last)
	}
	f.Must(load.EndWithEnough(f.Context()))
	f.ExpectReadThrough(f.VerifyLoad(load), 3)
}

// TestRestartOfASingleNodeWhoseVolumesMountOnce needs no setting. The operator trusts the database of a single node
// only after it has sampled the block files. Without the sidecar that check waits, until the setting adds it again.
func TestRestartOfASingleNodeWhoseVolumesMountOnce(t *testing.T) {
	tier.FullOnly(t)
	const node = garageenv.Name + "-storage-0"
	f := garageenv.Wrap(faults.StartConcurrent(t, framework.GarageFastClock()))
	applyMountOnce(f, "1", "1", "")
	load := f.StartLoad(f.Until(5*time.Minute, "ready", garageenv.Ready), "--rate=1", "--sdk-defaults")
	f.UntilWritesProgress(load)
	f.Must(load.Mark(f.Context(), "before the restart"))
	f.Must(load.EndWithEnough(f.Context()))
	f.VerifyLoad(load)

	before := f.Nodes()[node].Status.Replication.Process
	pod := f.Pods()[node]
	f.Must(f.Client.Delete(f.Context(), &pod))
	trusted := func(cluster *v1beta2.GarageCluster) (bool, string) {
		record := f.Nodes()[node].Status.Replication
		return record.Process != before && record.DatabaseTrusted(), garageenv.Summary(cluster)
	}
	f.Until(3*time.Minute, "trusting the restarted node", trusted)

	applyMountOnce(f, "1", "1", "diskScan: Pod")
	f.Must(framework.Until(f.Context(), 3*time.Minute, "a refused mount", func(ctx context.Context) (bool, string) {
		events, err := f.Kubectl(ctx, "get", "events", "-n", f.Namespace, "--field-selector=reason=FailedMount")
		record := f.Nodes()[node].Status.Replication
		before = record.Process
		return strings.Contains(events, "sample-blocks") && len(record.UncheckedOutages) == 1, fmt.Sprint(events, record, err)
	}))
	applyMountOnce(f, "1", "1", "diskScan: Sidecar")
	f.Until(5*time.Minute, "trusting the node again", trusted)
	f.Until(2*time.Minute, "fully replicated",
		garageenv.HasReason(v1beta2.ConditionFullyReplicated, v1beta2.ReasonReplicasVerified))
	f.Until(time.Minute, "ready", garageenv.Ready)
}
