//go:build integration

package garagecluster

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/cli-runtime/pkg/genericiooptions"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/cli"
	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/verification"
	kitwait "github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/fastclock"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/falsealarm"
	"github.com/holdfast-dev/holdfast/test/support/ledgerproc"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// Garage applies lifecycle rules once per local date. A rollout from one of these time zones to the other makes each
// node start on the next day.
const (
	today    = "UTC+12"
	tomorrow = "UTC-12"
)

// hostDelay is how long a timed wait may be overdue. On the fast clock, a busy host alone can miss a deadline.
const hostDelay = time.Minute

func inTimeZone(zone string) func(*v1beta2.GarageClusterSpec) {
	return func(spec *v1beta2.GarageClusterSpec) {
		spec.Blocks.UseLocalTZ = new(true)
		spec.Storage.Env = []corev1.EnvVar{{Name: "TZ", Value: zone}}
	}
}

// startOnNodes returns a fixture without a controller. Each storage node has its own Node, which the plugin can reach.
func startOnNodes(t *testing.T, count int32) *fixture {
	t.Helper()
	l := newFixture(t)
	nodeOf := func(pod string) string { return l.Namespace + "-" + pod }
	l.startKubelet(kubelet.Options{Servers: kubelet.DefaultGarageFromEnv(t), NodeOf: nodeOf})

	routes := http.NewServeMux()
	routes.HandleFunc(kubelet.PortForwardRoute, l.kubelet.ServePortForward)
	for i := range count {
		l.kubelet.AddNodes(routes, nodeOf(fmt.Sprintf("garage-storage-%d-0", i)))
	}
	return l
}

// startHabits returns a healthy cluster with a replica on each node, and its untidy clients.
func startHabits(t *testing.T, nodes int32) (*drainFixture, *ledgerproc.Ledger) {
	t.Helper()
	l := &drainFixture{fixture: startOnNodes(t, nodes)}
	l.startController(controllerOptions{clock: l.clock})

	l.cluster = l.fixture.cluster(l.withToken(), func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Storage.Replicas = &nodes
		cluster.Spec.Replication.Factor = nodes
		cluster.Spec.Network = &v1beta2.NetworkSpec{RPCTimeout: "10s"} // Garage checks a written block after twice this
		// A busy host slows the clients and the resync alike. With pauses, the resync alone would fall behind.
		cluster.Spec.Workers.ResyncTranquility = new(int32(0))
		cluster.Spec.Workers.ResyncWorkerCount = 4
		inTimeZone(today)(&cluster.Spec)
	})

	l.awaitReady(l.cluster)
	l.awaitReplication(v1beta2.ReasonReplicasVerified)

	bucket, err := realgarage.NewBucket(l.Context(), l.server(0), "bucket")
	l.Must(err)
	return l, l.startSDKLedger(bucket, clusterName, "--habits", "--rate=4")
}

func (l *drainFixture) newJudge() *falsealarm.Judge {
	kubeconfig := env.Kubeconfig(l.TB, l.Env.Config, l.Namespace)
	return &falsealarm.Judge{
		Client:  l.Client,
		Cluster: l.cluster.DeepCopy(),
		Logf:    l.Logf,
		Plugin: func(ctx context.Context, args ...string) []byte {
			var output strings.Builder
			streams := genericiooptions.IOStreams{In: io.MultiReader(), Out: &output, ErrOut: l.Output()}
			cli.Run(ctx, append(args, "--kubeconfig="+kubeconfig), streams)
			return []byte(output.String())
		},
	}
}

// No fault is injected, so every alarm is false.
func TestHabitsOfApplicationsRaiseNoAlarm(t *testing.T) {
	realgarage.NeedsTestBuild(t)
	t.Parallel()
	l, load := startHabits(t, 3)
	l.waitForPDB(l.cluster)

	// The rollout then interrupts the verification of the next node.
	l.requestVerification()
	l.observeUntil("the first node is verified", func() bool {
		l.expectNoAlarm()
		l.expectMaintenanceAllowed()
		return verification.Of(l.cluster.Status.Verification, firstNode).Result == common.Verified
	})

	before := l.uids()
	l.edit(l.cluster, inTimeZone(tomorrow))
	l.observeUntil("the rollout has ended", func() bool {
		l.expectNoAlarm()
		return l.isReady()
	})

	for name, uid := range l.uids() {
		l.Expect(uid).NotTo(gomega.Equal(before[name]), name)
	}

	l.waitForPDB(l.cluster)

	for _, habit := range []string{
		"objects overwritten", "objects deleted", "objects deleted in batches", "objects expired",
		"multipart uploads aborted", "multipart uploads abandoned", "uploads cut off", "replies not awaited",
	} {
		l.Eventually(load.Count).WithArguments(habit).ShouldNot(gomega.BeZero(), habit)
	}
	load.ExpectIntact()
}

func TestStatusAndNodeCheckAcceptTheHabitsOfApplications(t *testing.T) {
	tier.FullOnly(t)
	realgarage.NeedsTestBuild(t)
	t.Parallel()
	l, load := startHabits(t, 3)
	l.waitForPDB(l.cluster)
	judge := l.newJudge()

	l.requestVerification()
	l.observeUntil("there are enough checks", func() bool {
		l.expectNoAlarm() // it allows for the fast clock when it judges Stalled
		alarms, err := judge.Check(t.Context(), false /* isOperating */)
		l.Must(err)
		l.Expect(alarms).NotTo(gomega.ContainElement(gomega.HaveField("Kind", gomega.Not(gomega.Equal(falsealarm.Stalled)))))
		return judge.Samples >= falsealarm.SamplesPerObjection
	})

	l.Expect(judge.CheckRate()).To(gomega.Succeed())
	load.ExpectIntact()
}

// Without peers, the operator compares the restarted node's newest block files with its database.
func TestOnlyReplicaRestartsUnderTheHabitsOfApplications(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l, load := startHabits(t, 1)
	l.Eventually(load.Count).WithArguments("objects deleted in batches").Should(gomega.BeNumerically(">", 10))

	l.edit(l.cluster, inTimeZone(tomorrow))
	l.observeUntil("the node has caught up", func() bool {
		l.expectNoAlarm()
		return l.isReady() && l.fullyReplicated(l).Status == metav1.ConditionTrue
	})
	l.Expect(load.Count("objects expired")).NotTo(gomega.BeZero())

	l.requestVerification()
	l.awaitVerification(common.Verified)
	load.ExpectIntact()
}

// observeUntil calls observe once a second until it returns true. Its assertions fail the test at once.
func (l *drainFixture) observeUntil(what string, observe func() bool) {
	l.Helper()
	began := time.Now()
	l.Eventually(observe, drainTimeout, time.Second).Should(gomega.BeTrue(), what)
	l.Logf("%s after %s", what, time.Since(began).Round(time.Second))
}

func (l *drainFixture) isReady() bool {
	ready := meta.FindStatusCondition(l.cluster.Status.Conditions, v1beta2.ConditionReady)
	return ready.Status == metav1.ConditionTrue && ready.ObservedGeneration == l.cluster.Generation
}

// expectNoAlarm checks what holds for a healthy cluster even during an operation.
func (l *drainFixture) expectNoAlarm() {
	l.Helper()
	status := l.getCluster(l).Status
	survivesARestart := render.Factor(l.cluster) >= 3
	if survivesARestart {
		l.Expect(status.Phase).To(gomega.Equal(v1beta2.PhaseRunning))
	}

	for _, member := range status.Verification.Members {
		l.Expect(member.Result).NotTo(gomega.BeElementOf(common.Damaged, common.Unverified), member.Message)
	}

	replicated := l.fullyReplicated(l)
	l.Expect(replicated.Reason).NotTo(
		gomega.BeElementOf(v1beta2.ReasonBlockErrors, v1beta2.ReasonMetadataUnconfirmed), replicated.Message)

	for _, w := range kitwait.ForUser(status.Waits) {
		due, isTimed := kitwait.Due(w)
		l.Expect(isTimed).To(gomega.BeTrue(), "stalled: %+v", w)
		l.Expect(l.clock.Since(due)).To(gomega.BeNumerically("<", fastclock.Faster*hostDelay), "stalled: %+v", w)
	}
}

// expectMaintenanceAllowed checks that the budget is open, and that check-node counts every replica.
func (l *drainFixture) expectMaintenanceAllowed() {
	l.Helper()
	budget := env.Get(l, render.BudgetName(clusterName), &policyv1.PodDisruptionBudget{})
	l.Expect(budget.Spec.MinAvailable).To(gomega.HaveField("IntVal", int32(2)))

	inspector := garagecontroller.Reconciler{Client: l.Client, Live: l.Client}
	groups, err := inspector.Replicas(l.Context(), l.getCluster(l))
	l.Must(err)
	for _, group := range groups {
		l.Expect(group.Unknown).To(gomega.BeEmpty(), group.Name)
		l.Expect(group.Down()).To(gomega.BeEmpty(), group.Name)
	}
}
