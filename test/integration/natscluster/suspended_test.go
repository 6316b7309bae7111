//go:build integration

package natscluster

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/autorecovery"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	kitwait "github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/steadystate"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func suspend(spec *v1beta1.NatsClusterSpec) { spec.Maintenance.Suspended = new(true) }

func resume(spec *v1beta1.NatsClusterSpec) { spec.Maintenance = common.Maintenance{} }

func (l *lab) suspendCluster() {
	l.Helper()
	l.change("demo", suspend)
	l.until("demo", "suspended", reason(v1beta1.ConditionSuspended, v1beta1.ReasonMaintenanceSuspended))
}

// powerOff suspends the cluster, and scales it to zero.
func (l *lab) powerOff() {
	l.Helper()
	l.suspendCluster()
	for _, server := range trio {
		l.ScaleStatefulSet(server, 0)
	}

	l.until("demo", "stopped", func(c *v1beta1.NatsCluster) bool {
		return !slices.ContainsFunc(c.Status.Servers, func(server v1beta1.ServerStatus) bool {
			return server.Message != "StatefulSet "+server.Name+" is scaled to zero"
		})
	})
}

// untilSteadyWithoutAlarm fails at the first status of the current spec that needs the user or reports damage.
func (l *lab) untilSteadyWithoutAlarm() {
	l.Helper()
	l.until("demo", "in steady state", func(c *v1beta1.NatsCluster) bool {
		l.Expect(kitwait.ForUser(c.Status.Waits)).To(gomega.BeEmpty())
		l.Expect(condition(c, v1beta1.ConditionReplicasAgree).Status).NotTo(gomega.Equal(metav1.ConditionFalse),
			conditionsOf(c))
		return steadystate.NATSReached(c)
	})
}

func TestSuspendedClusterIsScaledToZeroAndResumed(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l := newLab(t)
	l.startKubelet()
	clock := &skippingClock{}
	l.startController(controllerOptions{clock: clock})

	l.Add(withJetStream("demo", 3))
	l.untilSteady("demo")
	l.untilMeshed(trio...)

	// After a reload, the Pod templates have an older revision, which must not cause a restart later.
	l.change("demo", func(spec *v1beta1.NatsClusterSpec) { spec.MaxPayload = new(resource.MustParse("2Mi")) })
	l.untilSteady("demo")

	fill(t, l.clientURL(trio...), 3)
	js, end := connect(t, l.clientURL(trio...))
	for name, replicas := range map[string]int{"CACHE": 3, "SCRATCH": 1} {
		config := jetstream.StreamConfig{Name: name, Replicas: replicas, Storage: jetstream.MemoryStorage}
		_, err := realnats.CreateStream(t.Context(), js, config)
		l.Must(err)
		l.Must(realnats.Publish(t.Context(), js, name, 1, 5))
	}

	end()

	l.Expect(l.previewChange(suspend)).To(gomega.ContainElement(preview.Step{
		Action:  preview.Caution,
		Targets: []string{"memory stream $G/CACHE", "memory stream $G/SCRATCH"},
		Reason:  "lost if you stop all servers",
	}))

	t.Log("The servers stay down for a night")
	l.powerOff()
	from := l.mark()
	clock.skip(12 * time.Hour)

	l.poke("demo")
	l.Consistently(l.processes, 12*time.Second, time.Second).Should(gomega.BeEmpty())
	for _, remedy := range kitwait.Remedies(l.cluster("demo").Status.Waits) {
		l.Expect(remedy.Description).To(gomega.HavePrefix("Resume"))
	}

	t.Log("One is started by hand, and the others by the controller")
	l.ScaleStatefulSet("demo-0", 1)
	l.Eventually(l.processes).Should(gomega.HaveLen(1))
	planned := l.previewChange(resume)
	l.Expect(planned[0].Targets).To(gomega.Equal([]string{"demo-1", "demo-2"}))
	l.Expect(planned).NotTo(gomega.ContainElement(gomega.HaveField("Action", preview.Restart)))

	l.change("demo", resume)
	l.untilSteadyWithoutAlarm()
	expectStoredMessages(t, l.clientURL(trio...))

	l.Consistently(func(g gomega.Gomega) {
		l.poke("demo")
		g.Expect(l.cluster("demo").Status.Waits).To(gomega.BeEmpty())
	}, 15*time.Second, 3*time.Second).Should(gomega.Succeed())
	l.Expect(l.stops(from)).To(gomega.BeEmpty())
	l.Expect(l.log.reasons()).NotTo(gomega.ContainElement(gomega.BeElementOf("RolloutStep", "DiskLost")))
}

func TestResumedClusterStartsDespiteAnInvalidSpec(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l := start(t)
	l.Add(withJetStream("demo", 3))
	l.untilSteady("demo")
	fill(t, l.clientURL(trio...), 3)
	l.powerOff()

	l.change("demo", func(spec *v1beta1.NatsClusterSpec) {
		resume(spec)
		spec.PodTemplate.Spec = &runtime.RawExtension{Raw: []byte(`{"mistyped":true}`)}
	})
	cluster := l.until("demo", "settled", reason(v1beta1.ConditionSettled, v1beta1.ReasonAllGroupsCurrent))
	l.Expect(condition(cluster, v1beta1.ConditionProgressing).Reason).To(gomega.Equal(v1beta1.ReasonInvalidSpec))
	expectStoredMessages(t, l.clientURL(trio...))
}

func TestSuspendedClusterRevokesAndRenews(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	l.startKubelet()
	now := time.Now()
	clock := clocktesting.NewFakePassiveClock(now.AddDate(0, 0, -244))
	l.startController(controllerOptions{clock: clock})
	cluster := withJetStream("demo", 3)
	cluster.Spec.StaticAuth = l.staticAuth(`users: [` + appUser + `]`)

	l.Add(loginSecret(), cluster)
	l.untilSteady("demo")

	before := l.processes()
	expiry := l.varz("demo-0").Cluster.CertificateNotAfter

	l.change("demo", func(spec *v1beta1.NatsClusterSpec) {
		suspend(spec)
		withMemory("300Mi")(spec)
	})
	l.until("demo", "suspended", reason(v1beta1.ConditionProgressing, v1beta1.ReasonMaintenanceSuspended))
	l.setLogin("app", []byte(newPassword))
	clock.SetTime(now)

	for _, server := range trio {
		l.untilRefused(server, nats.UserInfo("app", oldPassword))
		l.Eventually(func() time.Time { return l.varz(server).Cluster.CertificateNotAfter }).
			Should(gomega.BeTemporally(">", expiry))
	}
	l.Expect(l.processes()).To(gomega.Equal(before))
}

const loginToken = `tokenSecretRef: {name: logins, key: app}`

// untilTokenRefused allows for the restart of the server.
func (l *lab) untilTokenRefused(server string) {
	l.Helper()
	l.Eventually(func() error {
		conn, err := nats.Connect(l.clientURL(server), nats.Token(oldPassword))
		if err == nil {
			conn.Close()
		}
		return err
	}).Should(gomega.MatchError(nats.ErrAuthorization))
}

func TestSuspendedClusterWithoutSystemUserRestartsForCredentials(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l := newLab(t)
	l.startKubelet()
	now := time.Now()
	clock := clocktesting.NewFakePassiveClock(now.AddDate(0, 0, -244))
	l.startController(controllerOptions{clock: clock})
	cluster := withJetStream("demo", 3)
	cluster.Spec.StaticAuth = l.staticAuth(loginToken)

	l.Add(loginSecret(), cluster)
	l.untilSteady("demo")

	expiry := l.varz("demo-0").Cluster.CertificateNotAfter

	from := l.mark()
	l.suspendCluster()
	l.Expect(l.previewChange(suspend)).NotTo(gomega.ContainElement(gomega.HaveField("Action", preview.Restart)))
	planned := l.previewChange(func(spec *v1beta1.NatsClusterSpec) { spec.StaticAuth.TokenSecretRef.Key = "other" })
	l.Expect(l.stops(from)).To(gomega.BeEmpty())

	l.setLogin("app", []byte(newPassword))
	for _, server := range trio {
		l.untilTokenRefused(server)
	}
	l.Expect(l.stops(from)).To(gomega.ConsistOf(trio))
	l.Expect(planned).To(gomega.ContainElement(gomega.And(
		gomega.HaveField("Action", preview.Restart), gomega.HaveField("Targets", gomega.ConsistOf(trio)))))

	t.Log("The route certificate is due")
	clock.SetTime(now)
	l.poke("demo")
	l.Eventually(func() []string { return l.stops(from) }).Should(gomega.HaveLen(2 * len(trio)))
	l.until("demo", "only suspended", func(c *v1beta1.NatsCluster) bool { return len(c.Status.Waits) == 1 })
	for _, server := range trio {
		l.Expect(l.varz(server).Cluster.CertificateNotAfter).To(gomega.BeTemporally(">", expiry))
	}
	l.Expect(l.stops(from)).To(gomega.HaveLen(2 * len(trio)))

	l.oneAtATime(from)
}

func TestTokenIsRevokedBesideAForeignService(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	cluster := withJetStream("demo", 3)
	cluster.Spec.StaticAuth = l.staticAuth(loginToken)

	l.Add(loginSecret(), cluster)
	l.untilSteady("demo")

	l.Patch(
		env.Get(l, "demo", &corev1.Service{}),
		`{"metadata":{"ownerReferences":null,"annotations":null,"labels":null}}`,
	)
	l.untilGate(kitwait.Reconcile, apply.GateNames.Name)

	from := l.mark()
	l.setLogin("app", []byte(newPassword))

	for _, server := range trio {
		l.untilTokenRefused(server)
	}
	l.Expect(l.stops(from)).To(gomega.ConsistOf(trio))
	l.oneAtATime(from)
}

func TestBlockedClusterReportsALoginThatOnlyALossWouldRevoke(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	cluster := withJetStream("demo", 1)
	cluster.Spec.StaticAuth = l.staticAuth(loginToken)
	l.Add(loginSecret(), cluster)
	l.untilSteady("demo")
	before := l.processes()

	conn := l.mustLogin(nats.Token(oldPassword))
	defer conn.Close()
	js, err := jetstream.New(conn)
	l.Must(err)
	_, err = js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "CACHE", Storage: jetstream.MemoryStorage})
	l.Must(err)

	l.change("demo", func(spec *v1beta1.NatsClusterSpec) {
		spec.PodTemplate.Spec = &runtime.RawExtension{Raw: []byte(`{"mistyped":true}`)}
	})
	l.until("demo", "blocked", reason(v1beta1.ConditionProgressing, v1beta1.ReasonInvalidSpec))

	l.setLogin("app", []byte(newPassword))
	l.Eventually(func() common.Waits { return l.cluster("demo").Status.Waits }).Should(gomega.ContainElement(
		gomega.HaveField("Cause", gomega.MatchRegexp(`previous logins.*CACHE`))))
	l.Expect(l.processes()).To(gomega.Equal(before))

	l.Must(js.DeleteStream(t.Context(), "CACHE"))
	l.poke("demo")
	l.untilTokenRefused("demo-0")
}

func TestSuspensionPausesAutomaticRecovery(t *testing.T) {
	l := startLocalDisks(t, withAutomaticRecovery)
	l.drain("demo-1")
	l.deleteNode("demo-1")
	l.untilGate(autorecovery.Operation, autorecovery.GateGracePeriod.Name)

	l.suspendCluster()
	l.untilGate(autorecovery.Operation, autorecovery.GateNodeExists.Name)
	l.expectNoRequest()

	resumed := time.Now().Truncate(time.Second)
	l.change("demo", resume)
	cluster := l.until("demo", "requested", func(c *v1beta1.NatsCluster) bool { return len(c.Status.Removals) > 0 })
	l.Expect(cluster.Status.Removals[0].Since.Time).To(gomega.BeTemporally(">=", resumed.Add(gracePeriod)))

	suspended := cluster.DeepCopy()
	suspend(&suspended.Spec)
	l.Expect(l.Client.Patch(t.Context(), suspended, client.MergeFrom(cluster))).
		To(gomega.MatchError(gomega.ContainSubstring("cannot be suspended")))
}

// budgetLimits describes the PodDisruptionBudget, or returns "none".
func (l *lab) budgetLimits() (string, error) {
	budget := &policyv1.PodDisruptionBudget{}
	err := l.Client.Get(l.Context(), l.Key("demo"), budget)
	if apierrors.IsNotFound(err) {
		return "none", nil
	}
	return fmt.Sprintf("min %s, max %s, exemptions %d", budget.Spec.MinAvailable, budget.Spec.MaxUnavailable,
		len(budget.Spec.Selector.MatchExpressions)), err
}

func TestClosedBudgetCanBeFixedOrDisabled(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	l.Add(withJetStream("demo", 3))
	l.untilSteady("demo")

	before := l.processes()
	setBudget := func(budget *common.PodDisruptionBudget) {
		l.change("demo", func(spec *v1beta1.NatsClusterSpec) { spec.PodDisruptionBudget = budget })
	}

	const closed = "min <nil>, max 0, exemptions 1"
	l.kubelet.MarkUnschedulable("demo-1-0")
	l.delete(env.Get(l, "demo-1-0", &corev1.Pod{}))
	l.Eventually(l.budgetLimits).Should(gomega.Equal(closed))
	l.Eventually(l.log.messages).Should(gomega.ContainElement(
		gomega.MatchRegexp(`spec.podDisruptionBudget.*spec.maintenance.suspended.*can cost the quorum`)))

	setBudget(&common.PodDisruptionBudget{MaxUnavailable: new(intstr.FromInt32(3))})
	l.Eventually(l.budgetLimits).Should(gomega.Equal("min <nil>, max 3, exemptions 0"))
	setBudget(&common.PodDisruptionBudget{Enabled: new(false)})
	l.Eventually(l.budgetLimits).Should(gomega.Equal("none"))

	t.Log("The budget follows its field during a suspension too")
	l.suspendCluster()
	setBudget(&common.PodDisruptionBudget{MinAvailable: new(intstr.FromString("30%"))})
	l.Eventually(l.budgetLimits).Should(gomega.Equal("min 30%, max <nil>, exemptions 0"))
	setBudget(nil)
	l.Eventually(l.budgetLimits).Should(gomega.Equal(closed))

	l.change("demo", resume)
	l.kubelet.MarkSchedulable("demo-1-0")
	l.untilSteady("demo")
	l.Eventually(l.budgetLimits).Should(gomega.Equal("min <nil>, max 1, exemptions 0"))
	l.Expect(l.processes()).To(gomega.HaveKeyWithValue("demo-0", before["demo-0"]))
	l.Expect(l.processes()).To(gomega.HaveKeyWithValue("demo-2", before["demo-2"]))
}
