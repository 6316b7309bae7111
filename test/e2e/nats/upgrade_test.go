//go:build linux && e2e

package nats_test

import (
	"context"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// TestUpgradeCanBePausedAndForced upgrades to the next patch version under load.
//   - With rollout.paused, no server restarts.
//   - The force-step annotation restarts only the named server, and is then removed.
//   - After unpausing, the other servers follow one at a time and status.version changes.
func TestUpgradeCanBePausedAndForced(t *testing.T) {
	tier.FullOnly(t)
	f := changes.StartConcurrent(t, framework.NATS())
	f.Must(f.LoadImages(f.Context(), images.NATSServer("2.15.2")))
	ctx := f.Context()
	load := f.StartLoad(f.Create("upgrade/cluster.yaml"))
	processes := f.Running()

	f.Must(load.Mark(ctx, "version-change"))
	f.ApplyManifest("upgrade/next-paused.yaml")
	paused, err := f.UntilCluster(ctx, time.Minute, f.Namespace, "demo", "paused",
		framework.HasCondition(v1beta1.ConditionProgressing, metav1.ConditionTrue, v1beta1.ReasonRolloutPaused))
	f.Must(err)

	if paused.Status.Version != "2.15.2" || len(paused.Status.Rollout.Pending) != 3 {
		f.Errorf("version %s, rollout %+v", paused.Status.Version, paused.Status.Rollout)
	}

	forceStep(f, paused, "demo-1")
	f.ExpectRestarted(processes, "demo-1")

	tried := f.Running()

	watch := f.WatchRollout(f.Namespace, "demo")
	f.ApplyManifest("upgrade/next.yaml")
	_, err = f.UntilCluster(ctx, time.Minute, f.Namespace, "demo", "restarting",
		framework.HasCondition(v1beta1.ConditionProgressing, metav1.ConditionTrue, v1beta1.ReasonRollingRestart))
	f.Must(err)
	after := f.UpToDate(6 * time.Minute)
	seen := watch()
	f.Must(load.EndAfterMinimumWrites(ctx))

	if seen.MostDown > 1 {
		f.Errorf("%d servers were down at a time", seen.MostDown)
	}
	if got := after.Status; got.Version != "2.15.4" ||
		got.Config.RestartReason != "version 2.15.2 -> 2.15.4 is restart-only" {
		f.Errorf("version %s, reason %q", got.Version, got.Config.RestartReason)
	}
	f.ExpectRestarted(tried, "demo-0", "demo-2")
	f.ExpectLoadIntact(load)
}

// forceStep forces one restart and waits until the server is ready and the rollout is paused again.
func forceStep(f *framework.Test, cluster *v1beta1.NatsCluster, server string) {
	f.Helper()
	before := cluster.DeepCopy()
	metav1.SetMetaDataAnnotation(&cluster.ObjectMeta, v1beta1.AnnotationForceStep, server)
	f.Must(f.Client.Patch(f.Context(), cluster, client.MergeFrom(before)))

	f.Must(framework.Until(f.Context(), 4*time.Minute, server+" to run the next version while the others wait",
		func(ctx context.Context) (bool, string) {
			now, err := f.Get(ctx, f.Namespace, "demo")
			if err != nil {
				return false, err.Error()
			}
			_, requested := now.Annotations[v1beta1.AnnotationForceStep]
			versions := map[string]string{}
			ready := true
			for _, entry := range now.Status.Servers {
				versions[entry.Name] = entry.Version
				ready = ready && *entry.Ready
			}
			done := !requested && ready && versions[server] == "2.15.4" && now.Status.Rollout != nil &&
				len(now.Status.Rollout.Pending) == 2
			return done, framework.Summary(now)
		}))
}
