//go:build integration

package natscluster

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/recreate"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// A skippingClock runs at the normal speed, and ahead by what the test has skipped.
type skippingClock struct{ skipped atomic.Int64 }

func (c *skippingClock) Now() time.Time                  { return time.Now().Add(time.Duration(c.skipped.Load())) }
func (c *skippingClock) Since(t time.Time) time.Duration { return c.Now().Sub(t) }
func (c *skippingClock) skip(d time.Duration)            { c.skipped.Add(int64(d)) }

const stuckPosition = "stream $G/orders on demo-2 is at sequence 627 of 15"

// copyFromDamagedLeader gives demo-2 an empty disk while demo-0, which leads, cannot read message 628. It returns once
// the status has that position.
func (l *disks) copyFromDamagedLeader(clock *skippingClock) {
	l.stop("demo-0")
	l.ok(nil, realnats.FlipBitAfterMiddle(filepath.Join(l.stores["demo-0"], secondBlock), inPayload))
	l.kubelet.MarkSchedulable("demo-0-0")
	l.untilMeshed(trio...)
	l.untilSteady("demo")

	l.use(func(js jetstream.JetStream) error {
		_, err := realnats.Lead(l.Context(), js, "orders", "demo-0")
		return err
	})

	l.stop("demo-2")
	l.ok(nil, os.RemoveAll(l.stores["demo-2"]))
	l.kubelet.MarkSchedulable("demo-2-0")
	l.untilGate("Health", "StreamsCopied")
	l.Eventually(func() string { return l.plugin("status") }).Should(gomega.ContainSubstring("Position"))

	first := l.copyProgress().MeasuredAt
	clock.skip(time.Minute)
	l.Eventually(l.copyProgress).Should(gomega.And(
		gomega.HaveField("Position", "sequence 627 of 1500"), gomega.Not(gomega.HaveField("MeasuredAt", first))))
}

func (l *disks) copyProgress() common.Progress {
	w := lists.FirstOrZero(l.cluster("demo").Status.Waits, func(w common.Wait) bool { return w.Progress != nil })
	if w.Progress == nil {
		return common.Progress{}
	}
	return *w.Progress
}

func isStalled(c *v1beta1.NatsCluster) bool {
	return meta.IsStatusConditionTrue(c.Status.Conditions, common.ConditionStalled)
}

func TestLeaderOfACopyThatStandsStillIsMoved(t *testing.T) {
	clock := &skippingClock{}
	l := startDisksUnder(t, 1500, "", controllerOptions{clock: clock})
	l.copyFromDamagedLeader(clock)

	clock.skip(2 * time.Minute)
	l.untilSteady("demo")
	l.Expect(l.log.summary()).To(gomega.ContainElement(gomega.ContainSubstring(
		"from demo-0 to demo-1, because its copy on demo-2 stood still at sequence 627 of 1500")))
	l.use(func(js jetstream.JetStream) error {
		return realnats.ReadReplicas(l.Context(), js, "orders", 1500, "demo-1", "demo-2")
	})
}

// The operator cannot move the leaders of the global account if clients need credentials.
func TestCopyThatStandsStillNeedsTheUser(t *testing.T) {
	clock := &skippingClock{}
	options := controllerOptions{clock: clock}
	l := startDisksUnder(t, 1500, `users: [`+appUser+`]`, options)
	l.copyFromDamagedLeader(clock)
	advancedAt := l.copyProgress().AdvancedAt

	t.Log("Neither client writes nor a restart of the operator count as progress.")
	l.stopControllers()
	l.use(func(js jetstream.JetStream) error { return realnats.Publish(l.Context(), js, "orders", 1501, 1550) })
	clock.skip(5 * time.Minute)

	l.stopControllers = l.startController(options)
	l.Consistently(func() bool { return isStalled(l.cluster("demo")) }, 10*time.Second).Should(gomega.BeFalse())

	clock.skip(5 * time.Minute)
	stalled := l.until("demo", "stalled", isStalled)
	l.Expect(l.copyProgress().AdvancedAt).To(gomega.Equal(advancedAt))
	l.Expect(condition(stalled, common.ConditionStalled).Message).To(gomega.ContainSubstring(stuckPosition))

	report := l.plugin("status")
	t.Log(report)
	l.Expect(strings.Join(strings.Fields(report), " ")).To(gomega.And(
		gomega.ContainSubstring(strings.Replace(stuckPosition, "$G/", "", 1)),
		gomega.Not(gomega.ContainSubstring("No action is needed"))))

	t.Log("The first remedy ends the wait.")
	l.Expect(l.command("StreamsCopied")).To(gomega.Equal("nats stream cluster step-down --preferred demo-1 -- orders"))

	l.use(func(js jetstream.JetStream) error {
		_, err := realnats.Lead(l.Context(), js, "orders", "demo-1")
		return err
	})
	l.Expect(isStalled(l.untilSteady("demo"))).To(gomega.BeFalse())

	l.use(func(js jetstream.JetStream) error {
		return realnats.ReadReplicas(l.Context(), js, "orders", 1550, "demo-1", "demo-2")
	})
}

// Another controller keeps changing the revision label of one server's Pod, which makes each new Pod look outdated.
func TestRestartThatDoesNotHelpStopsAtTheThirdTime(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := newLab(t)
	l.startKubelet()
	stop := l.startController(controllerOptions{})
	l.Add(withJetStream("demo", 3))
	l.untilSteady("demo")

	from := l.mark()

	ctx, stopMeddling := context.WithCancel(t.Context())
	defer stopMeddling()
	go func() {
		for ctx.Err() == nil {
			// Only a running server's restart counts as a stop.
			pod := &corev1.Pod{}
			if l.Client.Get(ctx, l.Key("demo-2-0"), pod) == nil && pod.Status.Phase == corev1.PodRunning {
				pod.Labels[appsv1.ControllerRevisionHashLabelKey] = "other"
				_ = l.Client.Update(ctx, pod) // it can have changed meanwhile
			}
			<-time.After(200 * time.Millisecond)
		}
	}()

	stalled := l.until("demo", "stalled", isStalled)
	l.Expect(condition(stalled, common.ConditionStalled).Message).To(gomega.And(
		gomega.ContainSubstring("stopped recreating pod/demo-2-0"),
		gomega.ContainSubstring("kubectl rollout restart statefulset demo-2")))

	stop()
	l.startController(controllerOptions{})
	l.Consistently(func() []string { return l.stops(from) }, 10*time.Second).
		Should(gomega.Equal(slices.Repeat([]string{"demo-2"}, 2)))

	t.Log("A request by the user restarts the server again.")
	stopMeddling()
	l.requestRestart("demo-2")
	l.until("demo", "without waits", func(c *v1beta1.NatsCluster) bool { return len(c.Status.Waits) == 0 })
	l.Expect(l.untilSteady("demo").Status.Recreations).To(gomega.BeEmpty())
	l.Expect(l.stops(from)).To(gomega.HaveLen(3))
}

func TestStoppedReplacementsDoNotBlockRestarts(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := newLab(t)
	l.startKubelet()
	stop := l.startController(controllerOptions{})
	l.Add(withClass("slow"))
	l.untilSteady("demo")

	stop()

	l.change("demo", func(spec *v1beta1.NatsClusterSpec) {
		spec.JetStream.VolumeClaimTemplate.Spec.StorageClassName = new("fast")
	})
	cluster := l.cluster("demo")
	earlier := recreate.Open(cluster.Generation, nil)
	for _, uid := range []types.UID{"first", "second"} {
		l.Must(earlier.Count(recreate.Deletion{Object: "server demo-2", UID: uid}))
	}
	cluster.Status.Recreations = earlier.Records(common.Waits{{}})
	l.Must(l.Client.Status().Update(t.Context(), cluster))

	from := l.mark()
	l.startController(controllerOptions{})
	stalled := l.until("demo", "stalled", isStalled)
	l.Expect(condition(stalled, common.ConditionStalled).Message).To(gomega.ContainSubstring("recreating server demo-2"))
	l.Expect(stalled.Status.Removals).To(gomega.BeEmpty())
	l.Expect(stalled.Status.SpareServer).To(gomega.BeEmpty())

	l.requestRestart("demo-0")
	l.Eventually(func() []string { return l.stops(from) }).Should(gomega.Equal([]string{"demo-0"}))
}

func (l *lab) requestRestart(server string) {
	request := `{"spec":{"template":{"metadata":{"annotations":{"kubectl.kubernetes.io/restartedAt":"now"}}}}}`
	set := env.Get(l, server, &appsv1.StatefulSet{})
	l.Must(l.Client.Patch(l.Context(), set, client.RawPatch(types.MergePatchType, []byte(request))))
}
