//go:build integration

package natscluster

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	kitwait "github.com/holdfast-dev/holdfast/internal/kit/wait"
	clustercontroller "github.com/holdfast-dev/holdfast/internal/nats/cluster/controller"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const (
	gateKeepsData = "RestartKeepsData"
	// lastingCount is the number of messages that publishLasting sends.
	lastingCount = 10
)

// publishLasting creates a stream with a short age limit, and with messages that never expire.
func (l *disks) publishLasting(name string) jetstream.StreamConfig {
	l.Helper()
	config := jetstream.StreamConfig{Name: name, Replicas: 3, MaxAge: 2 * time.Second, AllowMsgTTL: true}
	l.use(func(js jetstream.JetStream) error {
		l.ok(realnats.CreateStream(l.Context(), js, config))
		for range lastingCount {
			l.ok(js.PublishMsg(l.Context(), &nats.Msg{Subject: name, Header: nats.Header{jetstream.MsgTTLHeader: {"never"}}}))
		}
		return nil
	})
	return config
}

func (l *disks) updateStream(config jetstream.StreamConfig) {
	l.Helper()
	l.use(func(js jetstream.JetStream) error {
		_, err := js.UpdateStream(l.Context(), config)
		return err
	})
}

// messagesOf returns the number of messages in each server's replica.
func (l *disks) messagesOf(stream string) []uint64 {
	return lists.Map(trio, func(server string) uint64 { return l.stateOf(server, stream).Messages })
}

func (l *lab) waitMessage() string { return kitwait.Message(l.cluster("demo").Status.Waits) }

// planOf returns the plugin's command that previews an edit. It adds the Deployment in which that finds the flags.
func (l *lab) planOf(edit func(*v1beta1.NatsClusterSpec)) string {
	l.Helper()
	labels := map[string]string{"app.kubernetes.io/name": clustercontroller.Owner}
	maps.Copy(labels, kube.OperatorLabels)
	operator := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Name: "operator", Labels: labels}}
	operator.Spec.Selector = &metav1.LabelSelector{MatchLabels: labels}
	operator.Spec.Template.Labels = labels
	operator.Spec.Template.Spec.Containers = []corev1.Container{{
		Name: "controller", Image: "controller:1",
		// Other tests share the API server, and their plugin would report that this operator is not running.
		Args: []string{"--watch-namespaces=" + l.Namespace},
	}}
	l.Add(operator)

	cluster := withJetStream("demo", 3)
	cluster.SetGroupVersionKind(v1beta1.GroupVersion.WithKind(v1beta1.KindNatsCluster))
	edit(&cluster.Spec)
	cluster.Spec.Exporter.Enabled = new(false) // that Deployment names no image for it
	text, err := json.Marshal(cluster)
	l.Must(err)

	path := filepath.Join(l.TempDir(), "demo.json")
	l.Must(os.WriteFile(path, text, 0o600))
	return "plan -f " + path + " --operator-namespace " + l.Namespace
}

func startForRestartLoss(t *testing.T) *disks {
	t.Helper()
	t.Parallel()
	controller := controllerOptions{resync: 2 * time.Second}
	l := &disks{lab: startOnThreeNodes(t, controller, withJetStream("demo", 3)), stores: map[string]string{}}
	l.createOrders(1)
	return l
}

func TestRolloutAndEvictionsWaitForMessagesThatNeverExpire(t *testing.T) {
	tier.Exhaustive(t)
	l := startForRestartLoss(t)
	origin := l.publishLasting("origin")
	mirror := jetstream.StreamConfig{
		Name: "mirror", Replicas: 3, MaxAge: origin.MaxAge, Mirror: &jetstream.StreamSource{Name: origin.Name},
	}
	l.use(func(js jetstream.JetStream) error {
		l.ok(realnats.CreateStream(t.Context(), js, mirror))
		expired := jetstream.StreamConfig{Name: "expired", Replicas: 3, MaxAge: time.Second}
		l.ok(realnats.CreateStream(t.Context(), js, expired))
		return realnats.Publish(t.Context(), js, "expired", 1, 1)
	})

	l.Eventually(l.waitMessage).Should(gomega.And(
		gomega.ContainSubstring("For stream $G/origin, set subjectDeleteMarkerTTL"),
		gomega.ContainSubstring("For stream $G/mirror, remove maxAge")))
	l.Expect(l.waitMessage()).NotTo(gomega.ContainSubstring("$G/expired"))
	l.Expect(l.evictionLimit()).To(gomega.BeZero())
	l.expectPlugin(l.checkNodeOf("demo-0"), `^exit 2: .* Loses data, because a restart of demo-0 would delete`)

	l.expectPlugin(l.planOf(moreMemory), `Blocked .*Nats-TTL: never`)

	from := l.mark()
	l.change("demo", moreMemory)
	l.untilGate("RollingRestart", gateKeepsData)
	l.Expect(l.stops(from)).To(gomega.BeEmpty())

	t.Log("With the remedies, the rollout keeps every message.")
	origin.SubjectDeleteMarkerTTL = time.Second
	l.updateStream(origin)
	mirror.MaxAge = 0
	l.updateStream(mirror)
	l.until("demo", "rolled out", func(c *v1beta1.NatsCluster) bool {
		return len(l.stops(from)) >= len(trio) && c.Status.Rollout == nil
	})
	l.Expect(l.messagesOf(origin.Name)).To(gomega.HaveEach(uint64(lastingCount)))
	l.Expect(l.messagesOf(mirror.Name)).To(gomega.HaveEach(uint64(lastingCount)))
	l.Eventually(l.evictionLimit).Should(gomega.Equal(1))
}

func TestConsentLetsARolloutDeleteMessagesThatNeverExpire(t *testing.T) {
	tier.FullOnly(t)
	l := startForRestartLoss(t)
	l.publishLasting("origin")
	l.untilGate("Eviction", gateKeepsData)
	remedies := kitwait.Remedies(l.cluster("demo").Status.Waits)
	command := remedies[len(remedies)-1].Command
	key, value, _ := strings.Cut(command[len(command)-1], "=")

	l.annotate(key, value)

	l.Eventually(l.evictionLimit).Should(gomega.Equal(1))
	l.expectPlugin(l.checkNodeOf("demo-0"), `^exit 0`)
	l.roll()
	l.Expect(l.log.summary()).To(gomega.ContainElement(
		gomega.HavePrefix("Discarding the never-expiring messages of stream $G/origin")))
}

func TestRolloutWaitsForASealedStreamThatWouldNotLoad(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	l.Add(withJetStream("demo", 1))
	l.untilSteady("demo")
	js, end := connect(t, l.clientURL("demo-0"))
	defer end()
	config := jetstream.StreamConfig{Name: "sealed", AllowMsgSchedules: true}
	l.Expect(js.CreateStream(t.Context(), config)).NotTo(gomega.BeNil())
	config.Sealed = true
	l.Expect(js.UpdateStream(t.Context(), config)).NotTo(gomega.BeNil())

	from := l.mark()
	l.change("demo", moreMemory)
	l.untilGate("RollingRestart", gateKeepsData)
	l.Expect(l.waitMessage()).To(gomega.ContainSubstring("not load stream $G/sealed"))
	l.Expect(l.stops(from)).To(gomega.BeEmpty())
	l.Eventually(l.evictionLimit).Should(gomega.BeZero())
	l.Expect(env.Get(l, "demo", &policyv1.PodDisruptionBudget{}).Spec.Selector.MatchExpressions).To(gomega.BeEmpty())

	l.Must(js.DeleteStream(t.Context(), config.Name))
	l.untilPolled("demo", "rolled out", func(c *v1beta1.NatsCluster) bool {
		return len(l.stops(from)) > 0 && c.Status.Rollout == nil
	})
}

func TestMessagesThatAnUngatedRestartDeletesAreReportedAndRepaired(t *testing.T) {
	l := startDisksUnder(t, 1, "", scrubbing)
	config := l.publishLasting("origin")
	l.untilPolled("demo", "aware of the messages", func(c *v1beta1.NatsCluster) bool { return len(c.Status.Waits) > 0 })

	from := l.mark()
	l.stop("demo-2")
	l.kubelet.MarkSchedulable("demo-2-0")
	l.Eventually(func() bool { return l.readySince(from, "demo-2") }).Should(gomega.BeTrue())
	l.untilMeshed(trio...)
	l.Expect(l.messagesOf(config.Name)).To(gomega.Equal([]uint64{lastingCount, lastingCount, 0}))
	l.untilSuspected("demo-2")
	l.Expect(l.untilVerified("1").Verification.Result).To(gomega.Equal(common.Differs))

	config.SubjectDeleteMarkerTTL = time.Second
	l.updateStream(config)
	l.Expect(l.plugin("repair demo/demo-2 --yes --timeout=6m")).To(gomega.HavePrefix("exit 0"))
	l.untilMeshed(trio...)
	l.Expect(l.messagesOf(config.Name)).To(gomega.HaveEach(uint64(lastingCount)))
}
