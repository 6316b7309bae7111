//go:build integration

package natscluster

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	clustercontroller "github.com/holdfast-dev/holdfast/internal/nats/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func quorumWait(c *v1beta1.NatsCluster) common.Wait {
	return lists.FirstOrZero(c.Status.Waits, func(w common.Wait) bool { return w.Gate == observe.GateQuorum.Name })
}

func waitsForQuorum(operation, count string) func(*v1beta1.NatsCluster) bool {
	return func(c *v1beta1.NatsCluster) bool {
		return quorumWait(c).Operation == operation && strings.Contains(quorumWait(c).Cause, count)
	}
}

func (l *lab) evictionLimit() int {
	return env.Get(l, "demo", &policyv1.PodDisruptionBudget{}).Spec.MaxUnavailable.IntValue()
}

// advisedRemoval returns the arguments of the plugin's command in the wait.
func advisedRemoval(w common.Wait) string {
	return regexp.MustCompile(`remove-peers [\w -]+ -n [\w-]+`).FindString(fmt.Sprint(w.Remedies))
}

// Two of five servers belong to another member, which first hangs and is then deleted.
func TestSuperclusterHasOneQuorum(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := startReachable(t)
	clusters := l.members(t, 3, "demo", "east")
	clusters["east"].Spec.Replicas = 2
	l.Add(clusters["demo"], clusters["east"])
	l.untilJoined("demo", "east")
	fill(t, l.clientURL(trio...), 3)

	// The servers do not mark a peer that hangs as offline for minutes.
	thawFirst := l.kubelet.Halt("east-0-0")
	thawSecond := l.kubelet.Halt("east-1-0")
	l.untilPolled("demo", "without a spare server", waitsForQuorum("Health", "3 of 5"))
	l.Eventually(l.evictionLimit).Should(gomega.BeZero())
	l.expectPlugin("remove-peers demo east-0 east-1 --yes --accept-loss demo", "^exit 2: .*NatsCluster east still has")

	thawFirst()
	thawSecond()
	l.untilPolled("demo", "healthy again", func(c *v1beta1.NatsCluster) bool { return len(c.Status.Waits) == 0 })
	l.Eventually(l.evictionLimit).Should(gomega.Equal(1))

	l.delete(l.cluster("east"))
	l.Eventually(l.processes).Should(gomega.HaveLen(len(trio)))
	l.untilPolled("demo", "without a spare server", waitsForQuorum("Health", "3 of 5"))
	l.Expect(condition(l.cluster("demo"), v1beta1.ConditionSettled).Message).To(gomega.ContainSubstring("3 of 5"))
	l.Eventually(l.evictionLimit).Should(gomega.BeZero())

	dryRun := client.NewDryRunClient(l.Client)
	plugin := &clustercontroller.Reconciler{
		Client: dryRun, Live: dryRun, Monitor: monitorapi.Client{}, Clock: clock.RealClock{},
		System: observe.Pooled(l.systemPool()), Namespace: controllerNamespace, Exporter: exporter,
	}
	groups, err := plugin.Replicas(t.Context(), l.cluster("demo"))
	l.Must(err)
	l.Expect(groups[0].Replicas).To(gomega.Equal(5))
	l.Expect(groups[0].Down()).To(gomega.ConsistOf("east-0", "east-1"))

	restart := func(s *v1beta1.NatsClusterSpec) { s.Gateway.Discovery = v1beta1.DiscoveryGossip }
	edited := l.cluster("demo")
	restart(&edited.Spec)
	l.Expect(fmt.Sprint(plugin.Preview(t.Context(), edited))).
		To(gomega.ContainSubstring("QuorumWithoutServer: only 3 of 5"))

	from := l.mark()
	l.change("demo", restart)
	l.until("demo", "waiting for the quorum", waitsForQuorum("RollingRestart", "3 of 5"))
	l.Expect(l.stops(from)).To(gomega.BeEmpty())

	l.edit(l.cluster("demo"), func(o client.Object) {
		o.SetAnnotations(map[string]string{v1beta1.AnnotationForceStep: "demo-2"})
	})
	l.until("demo", "waiting after the forced step", func(c *v1beta1.NatsCluster) bool {
		return quorumWait(c).Operation == "RollingRestart" && quorumWait(c).Done == 1
	})

	l.expectPlugin("remove-peers demo east-0 --yes", "^exit 0: .*Still offline: east-1")
	blocked := l.until("demo", "waiting with 3 of 4", waitsForQuorum("RollingRestart", "3 of 4"))
	l.Expect(l.stops(from)).To(gomega.ConsistOf("demo-2"))

	l.expectPlugin(advisedRemoval(quorumWait(blocked))+" --yes", "^exit 0: Remove east-1 from")
	l.untilSteady("demo")
	l.Expect(l.stops(from)).To(gomega.ConsistOf(trio))
	l.Eventually(l.evictionLimit).Should(gomega.Equal(1))
	expectStoredMessages(t, l.clientURL(trio...))
}

// The server is healthy, but its Pod is not an endpoint of the client Service, as with a failing sidecar.
func TestClusterWithoutAnEndpointIsNotReady(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	l := start(t)
	l.Add(withJetStream("demo", 1))
	l.untilSteady("demo")

	pod := env.Get(l, "demo-0-0", &corev1.Pod{})
	unready := pod.DeepCopy()
	unready.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse}}
	l.Must(l.Client.Status().Patch(t.Context(), unready, client.MergeFrom(pod)))

	cluster := l.until("demo", "not ready", reason(v1beta1.ConditionReady, v1beta1.ReasonQuorumUnavailable))
	l.Expect(condition(cluster, v1beta1.ConditionSettled).Reason).To(gomega.Equal(v1beta1.ReasonAllGroupsCurrent))
}
