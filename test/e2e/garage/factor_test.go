//go:build linux && e2e

package garage_test

import (
	"reflect"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// TestFactorMigrationUnderLoad raises the replication factor from 1 to 3 while clients keep writing. No acknowledged
// write is lost, and the user's init containers are unchanged.
func TestFactorMigrationUnderLoad(t *testing.T) {
	tier.FullOnly(t)
	f := garageenv.Wrap(faults.StartConcurrent(t, framework.GarageFastClock()))
	ctx := f.Context()
	f.Must(f.LoadImages(ctx, sidecarImage))
	apply := func(factor string) *v1beta2.GarageCluster {
		f.ApplyManifest("factor.yaml", "$IMAGE", images.ShortDelayGarage(), "$FACTOR", factor)
		return f.Until(8*time.Minute, "ready with factor "+factor, garageenv.Ready)
	}

	// A migration supports only clients of the S3 Service. The final verification still reads through every member.
	load := f.StartLoad(apply("1"), "--rate=1", "--sdk-defaults")
	f.UntilWritesProgress(load)

	before := f.Pods()

	f.Must(load.Mark(ctx, "factor 1 to 3"))
	if status := apply("3").Status; status.FactorMigration.Phase != v1beta2.FactorCompleted {
		t.Errorf("the cluster is ready, but the migration is %+v", status.FactorMigration)
	}

	f.Must(load.EndAfterMinimumWrites(ctx))
	f.ExpectReadThrough(f.ExpectLoadIntact(load), 3)

	after := f.Pods()
	nodes := f.Nodes()
	for name, pod := range before {
		if got := after[name].Spec.InitContainers; len(got) != 3 || !reflect.DeepEqual(got, pod.Spec.InitContainers) {
			t.Errorf("the init containers of %s changed to %+v", name, got)
		}
		if partitions := nodes[name].Status.Partitions; partitions == nil || *partitions != 256 {
			t.Errorf("%s does not store every partition", name)
		}
	}
}
