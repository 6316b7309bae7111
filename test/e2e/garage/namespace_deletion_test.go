//go:build linux && e2e

package garage_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// TestNamespaceDeletionCompletes deletes a namespace that contains a GarageCluster. No finalizer blocks it, its volumes
// are deleted, and a cluster in another namespace is unaffected.
func TestNamespaceDeletionCompletes(t *testing.T) {
	tier.FullOnly(t)
	f := garageenv.Wrap(changes.StartConcurrent(t, framework.GarageShortDelay()))
	ctx := f.Context()
	other := &garageenv.Test{Test: f.In(createSecondNamespace(f))}
	other.Apply("namespace-deletion/cluster.yaml", 3*time.Minute)

	load := f.StartLoad(f.Apply("namespace-deletion/cluster.yaml", 3*time.Minute))
	f.UntilWritesProgress(load)

	before := other.UIDs()
	volumes := len(f.Volumes("garage-storage-0"))
	if volumes != 2 {
		f.Fatalf("garage-storage-0 has %d volumes", volumes)
	}

	unconfirmed := f.Client.Delete(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: f.Namespace}})
	if !apierrors.IsForbidden(unconfirmed) {
		f.Fatalf("deletion without a consent: error = %v, want a refusal", unconfirmed)
	}

	started := time.Now()
	f.Must(f.DeleteNamespace(ctx, f.Namespace))

	f.Must(framework.Until(ctx, 5*time.Minute, "the namespace to be gone with its volumes",
		func(ctx context.Context) (bool, string) {
			namespace := &corev1.Namespace{}
			if err := f.Client.Get(ctx, client.ObjectKey{Name: f.Namespace}, namespace); !apierrors.IsNotFound(err) {
				return false, fmt.Sprint(err, namespace.Status.Conditions)
			}
			left := countBoundVolumes(f, f.Namespace)
			return left == 0, fmt.Sprintf("%d volumes are left", left)
		}))
	f.Logf("gone %.0f s after it was deleted", time.Since(started).Seconds())

	other.Until(time.Minute, "ready", garageenv.Ready)
	if after := other.UIDs(); fmt.Sprint(before) != fmt.Sprint(after) || countBoundVolumes(f, other.Namespace) != 6 {
		f.Errorf("Pods in the other namespace: %v before, %v after; %d volumes", before, after,
			countBoundVolumes(f, other.Namespace))
	}
}

func createSecondNamespace(f *garageenv.Test) string {
	f.Helper()
	created := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{GenerateName: "garage-neighbour-"}}
	f.Must(f.CreateNamespace(f.Context(), created))
	f.Cleanup(func() {
		ctx, stop := context.WithTimeout(context.Background(), time.Minute)
		defer stop()
		if err := f.DeleteNamespace(ctx, created.Name); err != nil {
			f.Error(err)
		}
	})
	return created.Name
}

func countBoundVolumes(f *garageenv.Test, namespace string) (count int) {
	f.Helper()
	var volumes corev1.PersistentVolumeList
	f.Must(f.Client.List(f.Context(), &volumes))
	for _, volume := range volumes.Items {
		if volume.Spec.ClaimRef != nil && volume.Spec.ClaimRef.Namespace == namespace {
			count++
		}
	}
	return count
}
