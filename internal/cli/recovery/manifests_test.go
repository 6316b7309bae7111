package recovery

import (
	"errors"
	"os"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/operate"
)

func TestManifestWithoutItsControllerIsRefused(t *testing.T) {
	account := &unstructured.Unstructured{}
	account.SetAPIVersion("auth.nats.mikluko.io/v1beta1")
	account.SetKind("NatsAccount")

	for installed, isRefused := range map[string]bool{"backup-controller": true, "nats-auth-controller": false} {
		labels := map[string]string{"app.kubernetes.io/part-of": "holdfast", "app.kubernetes.io/name": installed}
		controller := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Name: installed, Labels: labels}}
		r := Recovery{
			Session:   &kube.Session{Client: fake.NewClientBuilder().WithObjects(controller).Build()},
			Manifests: []*unstructured.Unstructured{account},
		}

		if err := r.checkControllers(t.Context()); errors.Is(err, operate.ErrRefused) != isRefused {
			t.Errorf("with %s: checkControllers() = %v, want a refusal: %t", installed, err, isRefused)
		}
	}
}

// A chart labels each Deployment with the name of its program.
func TestControllersAreNamedAfterTheirPrograms(t *testing.T) {
	for _, name := range controllers {
		if _, err := os.Stat("../../../cmd/" + name); err != nil {
			t.Error(err)
		}
	}
}
