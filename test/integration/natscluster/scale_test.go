//go:build integration

package natscluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	clustercontroller "github.com/holdfast-dev/holdfast/internal/nats/cluster/controller"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// Scales from three servers to five, then checks that scaling down and changing volumes are blocked without
// a system user.
func TestScaleUp(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	l.Add(withoutSystemUser(withJetStream("demo", 3)))
	l.untilSteady("demo")
	l.untilMeshed("demo-0", "demo-1", "demo-2")

	fill(t, l.clientURL("demo-0"), 3)
	l.untilSteady("demo")

	from := l.mark()
	before := l.processes()

	l.change("demo", func(spec *v1beta1.NatsClusterSpec) { spec.Replicas = 5 })
	cluster := l.untilSteady("demo")
	l.oneAtATime(from)
	l.expectNewServersFirst(from)
	if order := l.journalOrder(cluster.Generation); len(order) != 3 {
		t.Errorf("restarted: %v", order)
	} else {
		if diff := cmp.Diff(order, l.stops(from)); diff != "" {
			t.Errorf("the journal and the servers differ:\n%s", diff)
		}

		first := l.firstJournalled("demo", order[0])
		if got := condition(first, v1beta1.ConditionSettled).Status; got != metav1.ConditionTrue ||
			*first.Status.ReadyReplicas != 5 {
			t.Errorf("the first of the old servers was touched while %s", conditionsOf(first))
		}
	}
	if cluster.Status.Config.RestartReason != "cluster.routes is restart-only without a system user" {
		t.Errorf("restartReason %q", cluster.Status.Config.RestartReason)
	}
	if after := l.processes(); len(after) != 5 || slices.ContainsFunc([]string{"demo-0", "demo-1", "demo-2"},
		func(s string) bool { return after[s] == before[s] }) {
		t.Errorf("%v ran, now %v", before, after)
	}

	l.expectBlocked("demo", v1beta1.ReasonScaleDownBlocked, []string{"demo-3, demo-4", "Set spec.replicas to 5"},
		func(spec *v1beta1.NatsClusterSpec) {
			spec.Replicas = 3
		})
	l.expectBlocked("demo", v1beta1.ReasonReplacementBlocked,
		[]string{"The storage in spec.jetstream", "Revert volumeClaimTemplate"}, func(spec *v1beta1.NatsClusterSpec) {
			spec.JetStream.VolumeClaimTemplate.Spec.StorageClassName = new("other")
		})
	expectStoredMessages(t, l.clientURL("demo-4"))
}

// expectNewServersFirst checks that the new servers were ready before any existing one was stopped.
func (l *lab) expectNewServersFirst(m mark) {
	l.Helper()
	ready := 0
	for _, event := range l.since(m) {
		switch {
		case event.Kind == kubelet.Ready && ready < 2:
			if event.Server != "demo-3" && event.Server != "demo-4" {
				l.Errorf("not a new server: %v", event)
			}
			ready++
		case event.Kind == kubelet.Stopping && ready < 2:
			l.Errorf("stopped before the new servers were ready: %v", event)
			return
		}
	}
}

// expectBlocked applies a spec change that must be blocked, then reverts it. Only the status may change meanwhile.
func (l *lab) expectBlocked(name, why string, want []string, how func(*v1beta1.NatsClusterSpec)) {
	l.Helper()
	good := l.cluster(name).Spec
	before := l.processes()
	writes := l.watchWrites(written()...)
	l.change(name, how)

	cluster := l.until(name, "blocked", reason(v1beta1.ConditionProgressing, why))
	for _, text := range want {
		if message := condition(cluster, v1beta1.ConditionProgressing).Message; !strings.Contains(message, text) {
			l.Errorf("message lacks %q: %s", text, message)
		}
	}
	l.Consistently(func() string { return l.cluster(name).ResourceVersion }).WithTimeout(3*time.Second).
		Should(gomega.Equal(cluster.ResourceVersion),
			"retries must not rewrite the status")

	l.change(name, func(spec *v1beta1.NatsClusterSpec) { *spec = good })
	l.untilSteady(name)

	// A reverted step leaves a fence annotation, which does not affect the server.
	// The PodDisruptionBudget keeps following the servers' health, and the history on the PVCs their streams.
	marks := func(write string) bool {
		return strings.Contains(write, clustercontroller.Owner+"-fence") || strings.Contains(write, "PodDisruptionBudget") ||
			strings.Contains(write, "PersistentVolumeClaim") && strings.Contains(write, clustercontroller.Owner+"-owner")
	}

	if found := slices.DeleteFunc(writes(), marks); len(found) > 0 {
		l.Errorf("written while blocked: %v", found)
	}
	if diff := cmp.Diff(before, l.processes()); diff != "" {
		l.Error(diff)
	}
}

// Scaling down deletes the server's objects, and the others drop its route by reload.
func TestScaleDownWithoutJetStream(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	l.Add(plain("relay", 3))
	l.untilSteady("relay")
	from := l.mark()
	l.change("relay", func(spec *v1beta1.NatsClusterSpec) { spec.Replicas = 2 })
	cluster := l.untilSteady("relay")

	if diff := cmp.Diff([]string{"relay-2"}, l.stops(from)); diff != "" {
		t.Error(diff)
	}

	for _, object := range []client.Object{
		&appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Name: "relay-2"}},
		&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "relay-2-config"}},
	} {
		if err := l.Client.Get(t.Context(), l.Key(object.GetName()),
			object); !apierrors.IsNotFound(err) {
			t.Errorf("%T %s is there: %v", object, object.GetName(), err)
		}
	}

	if diff := cmp.Diff([]string{"relay-0", "relay-1"}, servers(cluster)); diff != "" || *cluster.Status.Replicas != 2 {
		t.Errorf("%s, %d servers", diff, *cluster.Status.Replicas)
	}
	if l.firstJournalled("relay", "relay-2") == nil {
		t.Error("the removal was not journalled")
	}
	l.Eventually(func() []string { return l.steps("relay") }).Should(gomega.ConsistOf(
		"Removing server relay-2", "Removing server relay-2"))
}
