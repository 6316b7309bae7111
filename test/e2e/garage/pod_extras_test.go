//go:build linux && e2e

package garage_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const sidecarImage = "holdfast.dev/testbox:dev"

// TestPodExtras runs an init container and a sidecar that share a volume. The webhook rejects invalid edits, a missing
// sidecar image stops the rollout at one node until it is reverted, a valid edit rolls out, and one node opts out.
func TestPodExtras(t *testing.T) {
	tier.FullOnly(t)
	f := garageenv.Wrap(changes.StartConcurrent(t, framework.GarageShortDelay()))
	f.Must(f.LoadImages(f.Context(), sidecarImage))
	apply := func(sidecar, text string) {
		f.Logf("%s: applying %s with %q", time.Now().Format(time.TimeOnly), sidecar, text)
		f.ApplyManifest("pod-extras.yaml", "$IMAGE", images.ShortDelayGarage(), "$SIDECAR", sidecar, "$TEXT", text)
	}
	apply(sidecarImage, "first")

	f.Until(3*time.Minute, "ready", garageenv.Ready)
	expectSidecarsPrint(f, "first")
	expectSidecarRejected(f, `"volumeMount":[]`, `unknown field "volumeMount"`)
	expectSidecarRejected(f, `"volumeMounts":[{"name":"metadata","mountPath":"/m"}]`, "private key")

	before := f.UIDs()
	watch := f.WatchPods(f.Namespace, client.MatchingLabels{v1beta2.LabelCluster: garageenv.Name}, v1beta2.LabelNode)
	apply("holdfast.dev/absent:1", "first")
	stuck := f.Until(3*time.Minute, "blocked by the sidecar", func(cluster *v1beta2.GarageCluster) (bool, string) {
		summary := garageenv.Summary(cluster)
		return strings.Contains(summary, "ErrImageNeverPull"), summary
	}).Status.StorageRollout.GarageNodeName

	apply(sidecarImage, "first")
	f.Until(3*time.Minute, "ready after the revert", garageenv.Ready)
	for name, uid := range f.UIDs() {
		if replaced := uid != before[name]; replaced != (name == stuck) {
			t.Errorf("%s replaced: %t, but the rollout stopped at %q", name, replaced, stuck)
		}
	}

	apply(sidecarImage, "second")
	f.Until(5*time.Minute, "rolled out", garageenv.Ready)
	expectSidecarsPrint(f, "second")
	if seen := watch(); seen.MostDown != 1 {
		t.Errorf("%d Pods were down at a time, want 1", seen.MostDown)
	}

	_, err := f.Kubectl(f.Context(), "patch", "garagenode", stuck, "-n", f.Namespace, "--type=merge",
		"-p", `{"spec":{"extraContainers":[]}}`)
	f.Must(err)
	f.Must(framework.Until(f.Context(), 3*time.Minute, "a Pod without the sidecar", func(context.Context) (bool, string) {
		pod := f.Pods()[stuck]
		const initContainers = 2 // the user's, and the launcher
		return framework.PodReady(&pod) && len(pod.Spec.Containers) == 1 && len(pod.Spec.InitContainers) == initContainers,
			string(pod.Status.Phase)
	}))
}

func TestPodExtrasInNodeLocalPool(t *testing.T) {
	tier.FullOnly(t)
	f := poolTest{garageenv.Wrap(faults.Start(t, framework.GarageFastClock()))}
	f.Must(f.LoadImages(f.Context(), sidecarImage))
	f.provision("node-0")
	f.ApplyManifest("pod-extras-pool.yaml", "$NAMESPACE", f.Namespace)
	f.Until(3*time.Minute, "ready", garageenv.Ready)
	expectSidecarsPrint(f.Test, "pool")
}

func expectSidecarsPrint(f *garageenv.Test, text string) {
	f.Helper()
	pods := f.Pods()
	if len(pods) == 0 {
		f.Fatal("no Garage Pod exists")
	}

	for _, pod := range pods {
		f.Must(framework.Until(f.Context(), time.Minute, "the sidecar's log", func(ctx context.Context) (bool, string) {
			log, _ := f.Kubectl(ctx, "logs", "-n", f.Namespace, pod.Name, "-c", "sidecar")
			return strings.HasPrefix(log, text+"\nstarted"), log
		}))
	}
}

// expectSidecarRejected waits, because the API server admits everything until it can reach the webhook.
func expectSidecarRejected(f *garageenv.Test, field, message string) {
	f.Helper()
	f.Must(framework.Until(f.Context(), time.Minute, "a rejection", func(ctx context.Context) (bool, string) {
		output, err := f.Kubectl(ctx, "patch", "garagecluster", garageenv.Name, "-n", f.Namespace, "--dry-run=server",
			"--type=merge", "-p", `{"spec":{"storage":{"extraContainers":[{"name":"a","image":"i",`+field+`}]}}}`)
		if err == nil {
			return false, output
		}
		return strings.Contains(err.Error(), message), err.Error()
	}))
}
