package workload

import (
	"context"
	"errors"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
)

// A patchAnswer is a client that answers every patch with its error.
type patchAnswer struct {
	client.Client
	err error
}

func (a patchAnswer) Patch(context.Context, client.Object, client.Patch, ...client.PatchOption) error {
	return a.err
}

func TestRecordOfGrownVolumesDoesNotHoldUpARecovery(t *testing.T) {
	answers := []error{nil, apierrors.NewBadRequest("denied"), apierrors.NewInternalError(errors.New("webhook"))}
	for _, err := range answers {
		cluster := &v1beta2.GarageCluster{}
		cluster.Annotations = map[string]string{v1beta2.AnnotationGrownVolumes: `{"obsolete":[]}`}
		env := step.Env{Client: patchAnswer{err: err}, Applier: &apply.Applier{}}

		out := RecordGrownVolumes(t.Context(), env, observe.Snapshot{Cluster: cluster})
		if out.Stops() || (len(out.Warnings) > 0) != (err != nil) {
			t.Errorf("after %v: %+v", err, out)
		}
	}
}
