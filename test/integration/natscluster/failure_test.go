//go:build integration

package natscluster

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func moreMemory(spec *v1beta1.NatsClusterSpec) { withMemory("8Gi")(spec) }

func withMemory(limit string) func(*v1beta1.NatsClusterSpec) {
	return func(spec *v1beta1.NatsClusterSpec) {
		spec.Resources.Limits[corev1.ResourceMemory] = resource.MustParse(limit)
	}
}

// Servers crash and freeze, in steady state and during a rollout.
func TestServersThatFail(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	l.Add(withJetStream("demo", 3))
	l.untilSteady("demo")

	from := l.mark()
	leader := l.failInSteadyState(from)
	l.failDuringRollout(from, leader)
}

// failInSteadyState kills and then freezes demo-1, checks that no server is restarted, and returns the meta leader.
func (l *lab) failInSteadyState(from mark) (leader string) {
	l.Helper()
	before := l.processes()
	l.kubelet.Kill("demo-1-0")
	l.Eventually(func() int {
		return l.processes()["demo-1"]
	}).ShouldNot(gomega.Or(gomega.Equal(before["demo-1"]), gomega.BeZero()))

	before = l.processes()
	l.untilSteady("demo")

	thaw := l.kubelet.Freeze("demo-1-0")
	l.until("demo", "one short", func(cluster *v1beta1.NatsCluster) bool {
		ready := condition(cluster, v1beta1.ConditionReady)
		settled := condition(cluster, v1beta1.ConditionSettled)
		return ready.Reason == v1beta1.ReasonQuorumAvailable && ready.Message == "2 of 3 servers ready" &&
			settled.Reason == v1beta1.ReasonServersSilent && settled.Message == "demo-1 does not answer" &&
			condition(cluster, v1beta1.ConditionProgressing).Reason == v1beta1.ReasonUpToDate
	})

	thaw()
	leader = l.untilSteady("demo").Status.JetStream.MetaLeader
	if stops := l.stops(from); len(stops) > 0 || !cmp.Equal(before, l.processes()) {
		l.Errorf("%v were stopped, %v ran, now %v", stops, before, l.processes())
	}
	return leader
}

// failDuringRollout freezes one follower while the other restarts.
func (l *lab) failDuringRollout(from mark, leader string) {
	l.Helper()
	followers := slices.DeleteFunc([]string{"demo-2", "demo-1", "demo-0"}, func(server string) bool {
		return server == leader
	})

	l.change("demo", moreMemory)
	l.Eventually(func() []string { return l.stops(from) }).Should(gomega.Equal(followers[:1]))

	thaw := l.kubelet.Freeze(followers[1] + "-0")
	l.Eventually(func() bool { return l.readySince(from, followers[0]) }).Should(gomega.BeTrue(),
		"%s is back", followers[0])

	blocked := l.until("demo", "blocked by the gate", func(cluster *v1beta1.NatsCluster) bool {
		c := condition(cluster, v1beta1.ConditionProgressing)
		return c.Reason == v1beta1.ReasonRollingRestart &&
			rolloutAwaits(cluster, followers[1]) &&
			*cluster.Status.ReadyReplicas == 2
	})

	gate := blocked.Status.Rollout.Gate
	if gate == nil {
		l.Fatalf("gate = nil, want a value; blocked.Status.Rollout = %+v", blocked.Status.Rollout)
	}
	if gate.WaitingFor != v1beta1.GateSettled {
		l.Errorf("gate.WaitingFor = %q, want %q; blocked.Status.Rollout = %+v",
			gate.WaitingFor, v1beta1.GateSettled, blocked.Status.Rollout)
	}
	if gate.Since.IsZero() {
		l.Errorf("gate.Since.IsZero() = true, want false; blocked.Status.Rollout = %+v", blocked.Status.Rollout)
	}

	if diff := cmp.Diff(followers[:1], l.stops(from)); diff != "" {
		l.Errorf("stopped while %s is frozen: %s", followers[1], diff)
	}

	thaw()
	cluster := l.untilSteady("demo")
	if diff := cmp.Diff(l.journalOrder(cluster.Generation), l.stops(from)); diff != "" || len(l.stops(from)) != 3 {
		l.Errorf("%v were stopped: %s", l.stops(from), diff)
	}
}

// readySince reports whether the server was stopped and became ready again after the mark.
func (l *lab) readySince(m mark, server string) bool {
	stopped := false
	for _, event := range l.since(m) {
		if event.Server == server {
			stopped = stopped || event.Kind == kubelet.Stopping
			if stopped && event.Kind == kubelet.Ready {
				return true
			}
		}
	}
	return false
}

// A server with an emptied volume recovers its data from its peers.
func TestLostDiskIsResynced(t *testing.T) {
	t.Parallel()
	l := start(t)
	l.Add(withJetStream("demo", 3))
	l.untilSteady("demo")
	l.untilMeshed("demo-0", "demo-1", "demo-2")

	fill(t, l.clientURL("demo-0", "demo-1", "demo-2"), 3)
	l.untilSteady("demo")

	l.kubelet.EmptyClaim("data-demo-1-0")
	l.kubelet.MarkUnschedulable("demo-1-0") // or the server can return between two reconciles
	l.Expect(l.Client.Delete(t.Context(), &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: l.Namespace, Name: "demo-1-0"},
	})).To(gomega.Succeed())
	l.Eventually(func() metav1.ConditionStatus {
		return condition(l.cluster("demo"), v1beta1.ConditionSettled).Status
	}).ShouldNot(gomega.Equal(metav1.ConditionTrue))

	l.kubelet.MarkSchedulable("demo-1-0")
	l.untilSteady("demo")
	expectStoredMessages(t, l.clientURL("demo-1"))
}

// Two controllers that both act as leader still restart one server at a time.
func TestTwoControllers(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	l.startController(controllerOptions{})
	l.Add(withJetStream("demo", 3))
	l.untilSteady("demo")

	from := l.mark()
	before := l.processes()
	l.change("demo", moreMemory)
	cluster := l.untilSteady("demo")

	l.oneAtATime(from)
	l.expectAllRestarted(before)
	if diff := cmp.Diff(l.journalOrder(cluster.Generation), l.stops(from)); diff != "" || len(l.stops(from)) != 3 {
		t.Errorf("the journal and the servers differ:\n%s", diff)
	}
	for _, version := range l.versions.of("demo") {
		if condition(version, v1beta1.ConditionProgressing).Reason == v1beta1.ReasonReconcileFailed {
			t.Errorf("a lost race was reported: %s", conditionsOf(version))
		}
	}
}

// The controller reverts manual edits and survives losing its status during a rollout.
func TestEdits(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	l.Add(withJetStream("demo", 3))
	l.untilSteady("demo")
	user := client.FieldOwner("kubectl-edit")

	service := env.Get(l, "demo", &corev1.Service{})
	original := *service.Spec.DeepCopy()
	service.Spec.Ports[0].TargetPort = intstr.FromInt32(80)
	service.Spec.Selector["app"] = "other"

	if err := l.Client.Update(t.Context(), service, user); err != nil {
		t.Fatal(err)
	}
	l.Eventually(func() corev1.ServiceSpec { return env.Get(l, "demo", &corev1.Service{}).Spec }).
		Should(gomega.Equal(original))

	from := l.mark()
	set := env.Get(l, "demo-0", &appsv1.StatefulSet{})
	before := set.DeepCopy()
	set.Spec.Template.Spec.Containers[0].Image = "nats:2.15.2"

	if err := l.Client.Patch(t.Context(), set, client.MergeFrom(before), user); err != nil {
		t.Fatal(err)
	}
	l.Eventually(func() string {
		return env.Get(l, "demo-0", &appsv1.StatefulSet{}).Spec.Template.Spec.Containers[0].Image
	}).Should(gomega.Equal("nats:" + version))
	l.untilSteady("demo")

	l.oneAtATime(from)
	for _, server := range l.stops(from) {
		if server != "demo-0" {
			t.Errorf("%s was restarted for an edit of demo-0", server)
		}
	}

	from = l.mark()
	running := l.processes()
	l.change("demo", moreMemory)
	l.Eventually(func() []string { return l.stops(from) }).ShouldNot(gomega.BeEmpty())
	l.Eventually(func() error {
		cluster := l.cluster("demo")
		cluster.Status = v1beta1.NatsClusterStatus{}
		return l.Client.Status().Update(t.Context(), cluster, user) // retried on conflict
	}).Should(gomega.Succeed())

	cluster := l.untilSteady("demo")
	l.oneAtATime(from)
	l.expectAllRestarted(running)
	if stops := l.stops(from); len(stops) != 3 {
		t.Errorf("%v were stopped", stops)
	}
	if *cluster.Status.ReadyReplicas != 3 {
		t.Errorf("cluster.Status.ReadyReplicas = %v, want 3", *cluster.Status.ReadyReplicas)
	}
	if got := condition(cluster, v1beta1.ConditionReady).Status; got != metav1.ConditionTrue {
		t.Errorf("condition(cluster, v1beta1.ConditionReady).Status = %q, want %q", got, metav1.ConditionTrue)
	}
}
