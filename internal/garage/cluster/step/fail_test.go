package step

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func TestOnlyLastingErrorsFailTheCluster(t *testing.T) {
	for err, want := range map[error]bool{
		ErrSnapshotOutdated: false,
		apierrors.NewNotFound(corev1.Resource("pods"), "a"):    false,
		apierrors.NewNotFound(corev1.Resource("secrets"), "a"): true,
		&adminapi.Error{Class: adminapi.Unavailable}:           false,
		&adminapi.Error{Class: adminapi.AccessDenied}:          true,
	} {
		result := Fail(&v1beta2.GarageCluster{}, fmt.Errorf("step: %w", err))
		if got := wait.Has(result.Waits, apply.GateRequest); got != want || !result.Stops() {
			t.Errorf("%v: got %+v, want a lasting failure: %t", err, result, want)
		}
	}
}
