//go:build integration

package natscluster

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const (
	// removeEast is the command in the supercluster guide.
	removeEast     = "remove-peers west east-0 east-1 east-2"
	evacuationKind = "NatsClusterEvacuation"
)

// addSample creates the objects of a sample, after replacing a part of its text.
func (l *lab) addSample(file, old, replacement string) {
	l.Helper()
	text := string(must.Get(os.ReadFile("../../../config/samples/" + file)))
	for _, object := range env.Decode(l.TB, []byte(strings.ReplaceAll(text, old, replacement))) {
		l.Add(object)
	}
}

// startSampleSupercluster starts the members east and west of the sample.
func startSampleSupercluster(t *testing.T) *lab {
	t.Helper()
	l := startReachable(t)
	l.Add(tlsSecret("gateway-tls", must.Get(newAuthority(t).Issue(time.Now().Add(-time.Hour), time.Now().AddDate(1, 0, 0),
		l.serviceHost("east-gateway"), l.serviceHost("west-gateway")))))
	l.addSample("supercluster.yaml", ".default.", "."+l.Namespace+".")
	l.untilJoined("east", "west")
	return l
}

// expectPlugin runs a command of the plugin once.
func (l *lab) expectPlugin(line, pattern string) {
	l.Helper()
	output := l.plugin(line)
	l.Logf("$ kubectl holdfast %s\n%s", line, output)
	l.Expect(strings.Join(strings.Fields(output), " ")).To(gomega.MatchRegexp(pattern))
}

// untilDeleted waits until the NatsCluster and its Pods are gone.
func (l *lab) untilDeleted(cluster string) {
	l.Helper()
	l.AwaitGone(v1beta1.KindNatsCluster, cluster)
	l.Eventually(func() (names []string) {
		var pods corev1.PodList
		l.Must(l.Client.List(l.Context(), &pods, client.InNamespace(l.Namespace)))
		return lists.Map(pods.Items, func(pod corev1.Pod) string { return pod.Name })
	}).ShouldNot(gomega.ContainElement(gomega.HavePrefix(cluster + "-")))
}

func (l *lab) loseMember(cluster string) {
	l.Helper()
	l.forceDelete(cluster)
	l.untilDeleted(cluster)
}

// The steps are those of the guide, except that the last stream leaves after the deletion was requested. The
// evacuation never sees the source empty, because its connection is missing in that time.
func TestRetireAMemberOfTheSample(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := startSampleSupercluster(t)
	site{lab: l}.startJetStreamController()
	west := l.kubelet.ProxyService("west", render.PortClient)
	fill(t, l.clientURL("east-0"), 3)
	l.Create("NatsConnection", "app", `servers: ["`+west+`"]`)
	l.Create("NatsStream", "pinned", "connectionRef: {name: app}", "replicas: 1, placement: {cluster: east}")
	l.untilReady("NatsStream", "pinned")

	l.expectPlugin(removeEast+" --rescue --yes --accept-loss west", "^exit 2: .*is online")
	l.expectPlugin("remove-peers west --yes "+monitorapi.PeerID("west-1"), "^exit 0: .*no server with such a name")

	l.addSample("supercluster-evacuation.yaml", "west:4222", west)
	l.Await(evacuationKind, "east", "Ready", "PinnedObjects")

	l.Patch(l.cluster("east"), `{"spec":{"replicas":2}}`)
	l.Delete(v1beta1.KindNatsCluster, "east")
	system := l.Object("NatsConnection", "west-system")
	l.Patch(system, `{"spec":{"nkey":{"secretKeyRef":{"name":"missing"}}}}`)
	l.Await(evacuationKind, "east", "Ready", "ConnectionFailed")
	l.Patch(l.Object("NatsStream", "pinned"), `{"spec":{"placement":{"cluster":"west"}}}`)
	l.untilDeleted("east")
	l.Patch(system, `{"spec":{"nkey":{"secretKeyRef":{"name":"west-balancer-user"}}}}`)

	l.expectPlugin("remove-peers west east", "^exit 2: .*instead of their cluster: east-0, east-1$")
	l.expectPlugin(removeEast, "^exit 2: .*not confirmed")
	l.expectPlugin(removeEast+" --yes", `^exit 0: .*Only there nothing.*has the servers west-0, west-1, west-2\.$`)
	l.expectPlugin(removeEast+" --rescue", "^exit 0: .*no server with such a name")
	l.Expect(l.Await(evacuationKind, "east", "Ready", "SourceRemoved")).To(gomega.ContainSubstring("remained (1)"))

	l.Delete(evacuationKind, "east")
	l.Delete("NatsConnection", "west-system")
	l.AwaitGone(evacuationKind, "east")
	l.Patch(l.cluster("west"), `{"spec":{"gateway":null}}`)
	l.untilJoined("west")
	expectStoredMessages(t, l.clientURL("west-0"))
}

// The survivors restart after the loss, and therefore know the lost servers only by their IDs.
func TestRescueTheQuorumOfTheSample(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := startSampleSupercluster(t)
	fill(t, l.clientURL("west-0"), 3)
	lost := jetstream.StreamConfig{Name: "LOST", Replicas: 3}
	inEast, disconnect := connect(t, l.clientURL("east-0"))
	must.Get(realnats.CreateStream(t.Context(), inEast, lost))
	disconnect()

	l.loseMember("east")
	for server, pid := range l.processes() {
		l.kubelet.Kill(render.PodName(server))
		l.Eventually(func() int { return l.processes()[server] }).ShouldNot(gomega.BeElementOf(0, pid))
	}
	for server := range l.processes() {
		l.Eventually(l.metaGroup).WithArguments(server).Should(gomega.HaveField("Replicas", gomega.ContainElements(
			gomega.HaveField("Name", "west-0"), gomega.HaveField("Name", "west-1"), gomega.HaveField("Name", "west-2"))))
	}
	l.untilPolled("west", "leaderless", reason(v1beta1.ConditionSettled, v1beta1.ReasonGroupsLeaderless))

	l.expectPlugin(removeEast+" --yes", "^exit 2: .*3 of 6 servers online.*--rescue")
	l.expectPlugin(removeEast+" --rescue --yes", "^exit 2: .*--accept-loss west")
	l.expectPlugin(removeEast+" --rescue --yes --accept-loss west", `^exit 0: .*has the servers west-0, west-1, west-2\.$`)
	l.untilJoined("west")
	expectStoredMessages(t, l.clientURL("west-0"))

	inWest, disconnect := connect(t, l.clientURL("west-0"))
	defer disconnect()
	l.Expect(inWest.DeleteStream(t.Context(), lost.Name)).To(gomega.Succeed())
	l.Expect(inWest.CreateStream(t.Context(), lost)).NotTo(gomega.BeNil())
}

// The lost servers announce no shutdown, so the survivors do not mark them as offline for minutes.
func TestRescueTheQuorumAfterACrash(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := startReachable(t)
	clusters := l.members(t, 3, "east", "west")
	clusters["west"].Spec.Replicas = 2
	l.Add(clusters["east"], clusters["west"])
	l.untilJoined("east", "west")
	fill(t, l.clientURL("west-0"), 2)

	pods := lists.Map(servers(l.cluster("east")), render.PodName)
	for _, pod := range pods {
		l.kubelet.Halt(pod)
	}
	l.forceDelete("east")
	l.expectPlugin(removeEast+" --rescue --yes --accept-loss west", "^exit 2: .*Pod east-.-0 still exists")
	for _, pod := range pods {
		l.kubelet.Kill(pod)
	}
	l.untilDeleted("east")

	l.expectPlugin(removeEast+" --rescue --yes --accept-loss west", `^exit 0: .*has the servers west-0, west-1\.$`)
	l.untilJoined("west")
	expectStoredMessages(t, l.clientURL("west-0"))
}

func TestRemovingThePeersOfAStreamNeedsConsent(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := startReachable(t)
	clusters := l.members(t, 3, "east", "west")
	clusters["east"].Spec.Replicas = 2
	l.Add(clusters["east"], clusters["west"])
	l.untilJoined("east", "west")
	fill(t, l.clientURL("east-0"), 2)

	l.loseMember("east")

	l.expectPlugin(removeEast+" --yes", `^exit 2: .*Lost stream \$G/KEEP .*--accept-loss west`)
	l.expectPlugin("remove-peers west east-0 --yes --accept-loss west", "^exit 0: .*Still offline: east-1")
	l.expectPlugin(removeEast+" --yes --accept-loss west", `^exit 0: .*Lost stream \$G/KEEP `)
	l.untilJoined("west")
}
