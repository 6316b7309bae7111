package workload

import (
	"context"
	"errors"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
)

func TestRecordOfGrownVolumesDoesNotHoldUpARecovery(t *testing.T) {
	answers := []error{nil, apierrors.NewBadRequest("denied"), apierrors.NewInternalError(errors.New("webhook"))}
	for _, err := range answers {
		cluster := &v1beta2.GarageCluster{}
		cluster.Status.GrownVolumes = []common.GrownVolume{{Member: "obsolete"}}
		journal := step.Journal[[]common.GrownVolume]{
			Intend: func(context.Context, []common.GrownVolume) error { return err },
		}

		out := RecordGrownVolumes(t.Context(), observe.Snapshot{Cluster: cluster}, journal)
		if out.Stops() || (len(out.Warnings) > 0) != (err != nil) {
			t.Errorf("after %v: %+v", err, out)
		}
	}
}
