//go:build integration

package natscluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/onsi/gomega"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// isGone reports whether the NatsCluster demo no longer exists.
func (l *lab) isGone() bool {
	err := l.Client.Get(l.Context(), l.Key("demo"), &v1beta1.NatsCluster{})
	return err != nil && client.IgnoreNotFound(err) == nil
}

// forceDelete deletes a NatsCluster regardless of its streams.
func (l *lab) forceDelete(name string) {
	l.Helper()
	l.edit(l.cluster(name), func(o client.Object) {
		metav1.SetMetaDataAnnotation(&o.(*v1beta1.NatsCluster).ObjectMeta, v1beta1.AnnotationForceDelete, "")
	})
	l.delete(l.cluster(name))
}

// A deleted cluster keeps running while it has a stream or an unresponsive server.
func TestDeletionGuard(t *testing.T) {
	t.Parallel()
	l := start(t)
	l.Add(withJetStream("demo", 3))
	l.untilSteady("demo")
	l.untilMeshed("demo-0", "demo-1", "demo-2")

	fill(t, l.clientURL("demo-0"), 1)
	before := l.processes()
	if err := l.Client.Delete(t.Context(), l.cluster("demo")); err != nil {
		t.Fatal(err)
	}
	blocked := l.until("demo", "blocked", reason(v1beta1.ConditionDeleting, v1beta1.ReasonJetStreamDataRemains))

	want := "1 stream is on NATS cluster demo: $G/KEEP. " +
		"Delete the streams, or move them to another NATS cluster. " +
		"To keep the cluster, apply its manifest again; with a tool other than Flux or kubectl, first orphan the servers: " +
		"kubectl delete natscluster demo -n " + l.Namespace + " --cascade=orphan. Or delete the cluster anyway " +
		"(can discard the streams without a PVC of NATS cluster demo): kubectl annotate natscluster demo -n " +
		l.Namespace + " --overwrite cluster.nats.mikluko.io/force-delete=true"
	if diff := cmp.Diff(want, condition(blocked, v1beta1.ConditionDeleting).Message); diff != "" {
		t.Error(diff)
	}

	// Deleting the stream needs both its leader and the meta leader.
	js, end := connect(t, l.clientURL("demo-0", "demo-1", "demo-2"))
	stream, err := js.Stream(t.Context(), "KEEP")
	end()
	if err != nil {
		t.Fatal(err)
	}
	needed := []string{stream.CachedInfo().Cluster.Leader, blocked.Status.JetStream.MetaLeader}
	silent := slices.DeleteFunc([]string{"demo-0", "demo-1", "demo-2"}, func(s string) bool {
		return slices.Contains(needed, s)
	})[0]
	thaw := l.kubelet.Freeze(silent + "-0")

	l.until("demo", "unknown", reason(v1beta1.ConditionDeleting, v1beta1.ReasonObservationFailed))
	js, end = connect(t, l.clientURL(needed...))
	defer end()

	if err := js.DeleteStream(t.Context(), "KEEP"); err != nil {
		t.Fatal(err)
	}
	l.Consistently(l.isGone).WithTimeout(12 * time.Second).Should(gomega.BeFalse())
	if got := l.processes(); !cmp.Equal(before, got) {
		t.Errorf("servers were stopped: %v before, %v after", before, got)
	}

	thaw()
	l.Eventually(l.isGone).Should(gomega.BeTrue())
}

func TestOnlyMQTTStreamsWithMessagesBlockADeletion(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := &disks{lab: start(t)}
	cluster := withJetStream("demo", 1)
	cluster.Spec.MQTT = &v1beta1.Listener{}
	l.Add(cluster)
	l.untilSteady("demo")
	l.connectDevice("device", "demo-0")

	// The device may have left before it acknowledged its own messages.
	js, end := connect(t, l.clientURL("demo-0"))
	defer end()
	purge := func(names ...string) {
		for _, name := range names {
			stream, err := js.Stream(t.Context(), name)
			l.Must(err)
			l.Must(stream.Purge(t.Context()))
		}
	}
	purge("$MQTT_msgs", "$MQTT_out", "$MQTT_qos2in")

	l.Must(l.Client.Delete(t.Context(), l.cluster("demo")))
	l.Eventually(func() string { return condition(l.cluster("demo"), v1beta1.ConditionDeleting).Message }).
		Should(gomega.HavePrefix("2 streams are on NATS cluster demo: $G/$MQTT_rmsgs, $G/$MQTT_sess."))

	purge("$MQTT_rmsgs")
	l.Must(js.DeleteStream(t.Context(), "$MQTT_sess"))
	l.Eventually(l.isGone).Should(gomega.BeTrue())
}

func TestForceDeleteWithAnotherValueIsReportedAndIgnored(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	l.Add(withJetStream("demo", 1))
	l.untilSteady("demo")
	fill(t, l.clientURL("demo-0"), 1)

	l.annotate(v1beta1.AnnotationForceDelete, "no")
	l.Expect(l.Client.Delete(t.Context(), l.cluster("demo"))).To(gomega.Succeed())
	blocked := l.until("demo", "blocked", reason(v1beta1.ConditionDeleting, v1beta1.ReasonJetStreamDataRemains))
	l.Expect(condition(blocked, v1beta1.ConditionDeleting).Message).
		To(gomega.ContainSubstring(`the value "no" of %s has no effect`, v1beta1.AnnotationForceDelete))

	l.annotate(v1beta1.AnnotationForceDelete, "true")
	l.Eventually(l.isGone).Should(gomega.BeTrue())
}

// Deletion is immediate if the cluster has no streams, never ran, or is force-deleted.
func TestDeletionWithoutData(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	never := withJetStream("never", 3)
	never.Spec.Version = absent

	l.Add(withJetStream("empty", 1), withJetStream("full", 1), never, plain("relay", 3))
	for _, name := range []string{"empty", "full", "relay"} {
		l.untilSteady(name)
	}
	l.until("never", "stuck", func(c *v1beta1.NatsCluster) bool {
		return condition(c, v1beta1.ConditionProgressing).Reason == v1beta1.ReasonCreating
	})
	if finalizers := l.cluster("relay").Finalizers; len(finalizers) != 0 {
		t.Errorf("without JetStream it has finalizers %v", finalizers)
	}

	fill(t, l.clientURL("full-0"), 1)
	for _, name := range []string{"empty", "never", "relay"} {
		l.delete(l.cluster(name))
	}
	l.forceDelete("full")
}

// Foreground deletion would stop the servers despite the finalizer, so it is denied unless force-delete is set.
func TestDeletionInTheForeground(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	l.Add(withJetStream("demo", 1))
	l.untilSteady("demo")

	foreground := client.PropagationPolicy(metav1.DeletePropagationForeground)
	l.Eventually(func() error {
		return l.Client.Delete(t.Context(), l.cluster("demo"), foreground, client.DryRunAll)
	}).Should(gomega.Satisfy(apierrors.IsForbidden))
	if err := l.Client.Delete(t.Context(), l.cluster("demo"), foreground); err == nil ||
		!strings.Contains(err.Error(), "kubectl delete --cascade=background") {
		t.Errorf("the refusal says nothing: %v", err)
	}

	for _, orphan := range []*metav1.DeleteOptions{
		{PropagationPolicy: new(metav1.DeletePropagationOrphan)},
		{OrphanDependents: new(true)}, // deprecated, but the API server still accepts it
	} {
		l.Expect(l.Client.Delete(t.Context(), l.cluster("demo"), &client.DeleteOptions{
			Raw: orphan, PropagationPolicy: orphan.PropagationPolicy, DryRun: []string{metav1.DryRunAll},
		})).To(gomega.Succeed())
	}

	if err := l.Client.Delete(t.Context(), l.cluster("demo"), client.DryRunAll); err != nil {
		t.Errorf("in the background: %v", err)
	}

	for _, value := range []string{"False", "no", "0", "True", " "} {
		l.annotate(v1beta1.AnnotationForceDelete, value)
		l.Expect(l.Client.Delete(t.Context(), l.cluster("demo"), foreground, client.DryRunAll)).
			To(gomega.MatchError(gomega.MatchRegexp("has no effect.*--cascade=background")), "%q", value)
	}

	l.annotate(v1beta1.AnnotationForceDelete, "true")
	l.Expect(l.Client.Delete(t.Context(), l.cluster("demo"), foreground, client.DryRunAll)).To(gomega.Succeed())

	l.edit(l.cluster("demo"), func(o client.Object) {
		metav1.SetMetaDataAnnotation(&o.(*v1beta1.NatsCluster).ObjectMeta, v1beta1.AnnotationForceDelete, "")
	})
	if err := l.Client.Delete(t.Context(), l.cluster("demo"), foreground, client.DryRunAll); err != nil {
		t.Errorf("with force-delete: %v", err)
	}
}

// Spec changes still apply while deletion is blocked.
func TestSpecAppliesWhileDeletionIsBlocked(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	l.Add(withJetStream("demo", 1))
	l.untilSteady("demo")

	fill(t, l.clientURL("demo-0"), 1)
	if err := l.Client.Delete(t.Context(), l.cluster("demo")); err != nil {
		t.Fatal(err)
	}
	l.until("demo", "blocked", reason(v1beta1.ConditionDeleting, v1beta1.ReasonJetStreamDataRemains))

	l.edit(l.cluster("demo"), func(o client.Object) {
		o.(*v1beta1.NatsCluster).Spec.JetStream.SyncInterval = "10s"
	})
	l.until("demo", "restarted", func(c *v1beta1.NatsCluster) bool {
		return condition(c, v1beta1.ConditionProgressing).Reason == v1beta1.ReasonRollingRestart
	})
	l.until("demo", "changed, and still blocked", func(c *v1beta1.NatsCluster) bool {
		return c.Status.ObservedGeneration == c.Generation &&
			condition(c, v1beta1.ConditionProgressing).Reason == v1beta1.ReasonUpToDate &&
			condition(c, v1beta1.ConditionDeleting).Reason == v1beta1.ReasonJetStreamDataRemains
	})
}
