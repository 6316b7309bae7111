//go:build integration

package garagecluster

import (
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/autorecovery"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	kitwait "github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const (
	nodeSuspended = true
	nodeResumed   = false
)

func (l *fixture) suspend(name string, suspended bool) {
	l.Helper()
	node := l.nodes()[name]
	edited := node.DeepCopy()
	edited.Spec.Maintenance.Suspended = &suspended
	l.Expect(l.Client.Patch(l.Context(), edited, client.MergeFrom(&node))).To(gomega.Succeed())
}

// A suspended node keeps its Pod while the others upgrade. A suspended cluster keeps all its Pods and still reports
// their health. Pending changes roll out on resume.
func TestSuspended(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	cluster := l.cluster(l.withToken(), func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Image = "dxflrs/garage:v2.4.1"
	})
	l.awaitReady(cluster)

	const one = "garage-storage-1"
	before := l.uids()
	l.suspend(one, nodeSuspended)
	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Image = image })
	l.Eventually(func() string { return l.rolloutCondition(cluster) }).Should(gomega.HavePrefix(
		"False Waiting: Waiting to replace 1 of 3 nodes, " + one +
			" first: spec.maintenance.suspended of GarageNode " + one + " is true. Resume GarageNode"))
	for name, uid := range l.uids() {
		if (uid == before[name]) != (name == one) {
			t.Errorf("%s has Pod %s, and had %s", name, uid, before[name])
		}
	}
	if !meta.IsStatusConditionTrue(l.nodes()[one].Status.Conditions, v1beta1.ConditionSuspended) {
		t.Errorf("%s has no Suspended condition", one)
	}

	l.suspend(one, nodeResumed)
	l.Eventually(func() types.UID { return l.uids()[one] }).ShouldNot(gomega.Equal(before[one]))
	l.awaitReady(cluster)

	before = l.uids()
	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) {
		spec.Maintenance.Suspended = new(true)
		spec.Logging.Level = "debug"
	})

	reports := func(kind string) string {
		l.Expect(l.Client.Get(t.Context(), client.ObjectKeyFromObject(cluster), cluster)).To(gomega.Succeed())
		found := meta.FindStatusCondition(cluster.Status.Conditions, kind)
		if found == nil {
			return "none"
		}
		return fmt.Sprintf("%s %s", found.Status, found.Reason)
	}

	l.Eventually(func() string {
		return reports(v1beta2.ConditionSuspended)
	}).Should(gomega.Equal("True " + v1beta2.ReasonMaintenanceSuspended))

	observer := l.observe(queryMember, threePods...)
	l.Consistently(func(g gomega.Gomega) {
		g.Expect(maps.Equal(l.uids(), before)).To(gomega.BeTrue())
		g.Expect(reports(v1beta2.ConditionReady)).To(gomega.Equal("True " + v1beta2.ReasonClusterReady))
	}, 15*time.Second, time.Second).Should(gomega.Succeed())

	observer.end()
	// A dead connection to the last restarted node would show by now, even without traffic. Skip the last snapshot,
	// which was interrupted.
	looks := observer.seen[:len(observer.seen)-1]
	if at := slices.IndexFunc(looks, func(now snapshot) bool { return !now.healthy() }); at >= 0 {
		t.Errorf("cluster became unhealthy after the rollout, at %s: %q", looks[at].at.Format(time.StampMilli),
			looks[at].problems)
	}

	// A lost Pod is still reported during suspension.
	l.Expect(l.Client.Delete(t.Context(), &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: l.Namespace, Name: render.PodName(one)},
	})).To(gomega.Succeed())
	l.Eventually(func() string {
		return reports(v1beta2.ConditionReady)
	}).Should(gomega.Equal("False " + v1beta2.ReasonNotAllReplicasReady))

	l.Eventually(func(g gomega.Gomega) { // and its replacement rejoins the S3 Service
		var pods corev1.PodList
		g.Expect(l.Client.List(t.Context(), &pods, client.InNamespace(l.Namespace),
			client.MatchingLabels{v1beta2.LabelS3Member: "true"})).To(gomega.Succeed())
		g.Expect(pods.Items).To(gomega.HaveLen(3))
		g.Expect(reports(v1beta2.ConditionReady)).To(gomega.Equal("True " + v1beta2.ReasonClusterReady))
	}).Should(gomega.Succeed())

	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) { spec.Maintenance = common.Maintenance{} })
	l.Eventually(func(g gomega.Gomega) {
		for name, uid := range l.uids() {
			g.Expect(uid).NotTo(gomega.Equal(before[name]))
		}
		g.Expect(reports(v1beta2.ConditionSuspended)).To(gomega.Equal("none"))
	}).Should(gomega.Succeed())

	l.awaitReady(cluster)
	l.expectOneDownAtATime()
}

func suspendCluster(spec *v1beta2.GarageClusterSpec) { spec.Maintenance.Suspended = new(true) }

func resumeCluster(spec *v1beta2.GarageClusterSpec) { spec.Maintenance = common.Maintenance{} }

// powerOff suspends the cluster, and scales it to zero.
func (l *fixture) powerOff(cluster *v1beta2.GarageCluster) {
	l.Helper()
	l.edit(cluster, suspendCluster)
	l.waitForReason(cluster, v1beta2.ConditionSuspended, v1beta2.ReasonMaintenanceSuspended)
	for name := range l.nodes() {
		l.ScaleStatefulSet(name, 0)
	}
	l.Eventually(l.serverPods).Should(gomega.BeEmpty())
}

func (l *fixture) serverPods() []corev1.Pod {
	l.Helper()
	var all corev1.PodList
	l.Must(l.Client.List(l.Context(), &all, client.InNamespace(l.Namespace)))
	return lists.Filter(all.Items, func(pod corev1.Pod) bool {
		return pod.Spec.RestartPolicy == corev1.RestartPolicyAlways
	})
}

// A shiftedClock runs like the real clock, at an offset that the test sets.
type shiftedClock struct{ offset atomic.Int64 }

func (c *shiftedClock) Now() time.Time { return time.Now().Add(time.Duration(c.offset.Load())) }

func (c *shiftedClock) Since(t time.Time) time.Duration { return c.Now().Sub(t) }

func TestSuspendedClusterIsScaledToZeroAndResumed(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l := &drainFixture{fixture: startServers(t, kubelet.DefaultGarageFromEnv(t))}
	clock := &shiftedClock{}
	l.startController(controllerOptions{clock: clock})
	l.cluster, l.objects, l.bucket = l.clusterWithObjects(func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Storage.Replicas = new(int32(3))
	})
	pvcs := l.pvcs()
	identities := l.identities()

	t.Log("The nodes are stopped the evening before")
	clock.offset.Store(int64(-12 * time.Hour))
	l.powerOff(l.cluster)
	l.Eventually(func(g gomega.Gomega) common.Waits {
		return kitwait.Of(l.getCluster(g).Status.Waits, kitwait.Health)
	}).ShouldNot(gomega.BeEmpty())
	clock.offset.Store(0)

	l.edit(l.cluster, func(spec *v1beta2.GarageClusterSpec) {
		spec.Storage.PodDisruptionBudget = &common.PodDisruptionBudget{Enabled: new(false)}
	})
	l.Eventually(func() error {
		return l.Client.Get(t.Context(), l.Key(render.BudgetName(clusterName)), &policyv1.PodDisruptionBudget{})
	}).Should(gomega.Satisfy(apierrors.IsNotFound))
	l.Consistently(l.serverPods, 12*time.Second, time.Second).Should(gomega.BeEmpty())

	t.Log("One is started by hand, and the others by the operator")
	stops := len(l.stoppedPods())
	l.ScaleStatefulSet(firstNode, 1)
	l.Eventually(l.serverPods).Should(gomega.HaveLen(1))

	l.edit(l.cluster, resumeCluster)
	l.Eventually(func(g gomega.Gomega) {
		cluster := l.getCluster(g)
		g.Expect(cluster.Status.ObservedGeneration).To(gomega.Equal(cluster.Generation))
		l.Expect(kitwait.ForUser(cluster.Status.Waits)).To(gomega.BeEmpty()) // fails the test at once
		l.recovered(g)
	}).Should(gomega.Succeed())

	l.expectReadable(0, 1, 2)
	l.expectSamePVCs(pvcs)
	l.Expect(l.identities()).To(gomega.Equal(identities))
	l.Expect(l.stoppedPods()).To(gomega.HaveLen(stops))
}

func TestResumedClusterStartsDespiteAMistypedImage(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l := start(t)
	cluster := l.cluster()
	l.awaitReady(cluster)
	l.powerOff(cluster)

	l.edit(cluster, func(spec *v1beta2.GarageClusterSpec) {
		resumeCluster(spec)
		spec.Image = "dxflrs/garage:v2.5.99"
	})
	l.Eventually(func() int {
		return lists.Count(l.serverPods(), func(pod corev1.Pod) bool { return pods.Ready(&pod) })
	}).Should(gomega.BeNumerically(">=", 2))
}

func TestSuspensionPausesAutomaticRecovery(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const lost = "garage-storage-2"
	l, _, _ := startAutomatic(t)
	l.pin(lost, bothVolumes...)
	l.setGracePeriod("24h")

	l.destroyHost(lost)
	l.Eventually(l.waitsAt(autorecovery.GateGracePeriod.Name, l.host(lost).Name)).Should(gomega.Succeed())

	l.edit(l.cluster, suspendCluster)
	l.setGracePeriod("30s")
	l.Eventually(l.waitsAt(autorecovery.GateNodeExists.Name, l.host(lost).Name)).Should(gomega.Succeed())
	l.Consistently(func(g gomega.Gomega) common.AutomaticRecoveryStatus {
		return l.getCluster(g).Status.AutomaticRecovery
	}, 12*time.Second).Should(gomega.BeZero())

	resumed := l.clock.Now().Truncate(time.Second)
	l.edit(l.cluster, resumeCluster)

	l.Eventually(func(g gomega.Gomega) {
		status := l.getCluster(g).Status
		g.Expect(status.LostNodes).NotTo(gomega.BeEmpty())
		g.Expect(status.AutomaticRecovery.Actions).To(gomega.ConsistOf(
			gomega.HaveField("Since.Time", gomega.BeTemporally(">=", resumed))))
	}).Should(gomega.Succeed())

	l.Expect(l.mergePatch(l.cluster, "spec: {maintenance: {suspended: true}}")).
		To(gomega.MatchError(gomega.ContainSubstring("cannot be suspended")))
}
