package manager

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

func TestOnlyAnOutageDuringTheSetupStartsTheProcessAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for cause, want := range map[error]bool{
			apierrors.NewInternalError(errors.New("etcdserver: request timed out")): true,
			apierrors.NewUnauthorized("the token has expired"):                      false,
		} {
			err := setupFailure(t.Context(), fmt.Errorf("identifying the Kubernetes cluster: %w", cause))

			if errors.Is(err, errSetupInterrupted) != want || !errors.Is(err, cause) {
				t.Errorf("%v: got %v", cause, err)
			}
		}
	})
}
