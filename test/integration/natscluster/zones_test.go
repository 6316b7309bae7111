//go:build integration

package natscluster

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// startOnNodes returns a lab with a Node for each server of the cluster demo, whose label rack has the given value.
func startOnNodes(t *testing.T, racks ...string) *lab {
	t.Helper()
	l := newLab(t)
	for i, rack := range racks {
		l.Must(l.Client.Create(l.Context(), &corev1.Node{ObjectMeta: metav1.ObjectMeta{
			Name: fmt.Sprintf("%s-demo-%d-0", l.Namespace, i), Labels: map[string]string{"rack": rack},
		}}))
	}
	l.kubelet = kubelet.Start(t, l.Env.Config, kubelet.Options{
		Namespace: l.Namespace, Servers: kubelet.ServersFromEnv(t),
		NodeOf: func(pod string) string { return l.Namespace + "-" + pod },
	})
	l.startController(controllerOptions{resync: 3 * time.Second})
	return l
}

const (
	withSpread    = true
	withoutSpread = false
)

func zonesBy(label string, spread bool) func(*v1beta1.NatsClusterSpec) {
	return func(spec *v1beta1.NatsClusterSpec) {
		spec.Zones = v1beta1.Zones{NodeLabel: label, SpreadReplicas: &spread}
	}
}

// changeAsPlanned checks that the plan of a change has only the action, and that servers restart only if it says so.
func (l *lab) changeAsPlanned(action preview.Action, how func(*v1beta1.NatsClusterSpec)) *v1beta1.NatsCluster {
	l.Helper()
	l.Expect(l.previewChange(how)).To(gomega.HaveEach(gomega.HaveField("Action", action)))
	from := l.mark()
	l.change("demo", how)
	cluster := l.untilSteady("demo")
	l.Expect(len(l.stops(from)) > 0).To(gomega.Equal(action == preview.Restart))
	return cluster
}

func TestZonesOnAnExistingCluster(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := startOnNodes(t, "a", "a", "B", "c")
	l.Add(withJetStream("demo", 3))
	l.untilSteady("demo")

	fill(t, l.clientURL(trio...), 3)
	l.expectBlocked("demo", v1beta1.ReasonInvalidSpec, []string{"spec.zones"}, func(spec *v1beta1.NatsClusterSpec) {
		spec.ExtraConfig.Inline = &runtime.RawExtension{Raw: []byte(`{"jetstream": {"unique_tag": "zone:"}}`)}
	})
	l.expectBlocked("demo", v1beta1.ReasonZoneUnknown, []string{"lacks the label row"}, zonesBy("row", withSpread))

	tagged := l.changeAsPlanned(preview.Reload, zonesBy("rack", withoutSpread))
	l.Expect(tagged.Status.NotZoneRedundant).To(gomega.Equal([]string{"meta", "$G/KEEP"}))
	l.Expect(l.previewChange(zonesBy("rack", withSpread))).To(gomega.HaveEach(gomega.HaveField("Action", preview.Blocked)))
	l.expectBlocked("demo", v1beta1.ReasonInvalidSpec, []string{"$G/KEEP"}, zonesBy("rack", withSpread))

	l.change("demo", func(spec *v1beta1.NatsClusterSpec) {
		spec.Replicas = 4
		spec.Zones = v1beta1.Zones{}
	})
	l.untilSteady("demo")
	l.Expect(l.previewChange(zonesBy("rack", withSpread))).To(gomega.HaveEach(gomega.HaveField("Action", preview.Restart)))

	l.change("demo", func(spec *v1beta1.NatsClusterSpec) {
		spec.Zones.NodeLabel = "rack"
		spec.Rollout.Paused = new(true)
	})
	l.until("demo", "paused", reason(v1beta1.ConditionProgressing, v1beta1.ReasonRolloutPaused))
	l.Expect(l.monitor(l.kubelet.Addr("demo-2-0"), "/varz").Tags).To(gomega.ConsistOf("zone:b"), "tags come first")

	l.changeAsPlanned(preview.Restart, func(spec *v1beta1.NatsClusterSpec) { spec.Rollout.Paused = nil })
	js, end := connect(t, l.clientURL(trio...))
	for i := range 4 {
		_, err := realnats.CreateStream(l.Context(), js, jetstream.StreamConfig{Name: fmt.Sprint("S", i), Replicas: 3})
		l.Must(err)
	}
	_, err := js.Conn().Request("$JS.API.STREAM.PEER.EVACUATE.KEEP", []byte(`{"peer":"demo-1"}`), time.Minute)
	l.Must(err)

	end()
	l.Eventually(func() []string { return l.untilSteady("demo").Status.NotZoneRedundant }).Should(gomega.ConsistOf("meta"))

	l.change("demo", toThreeServers)
	blocked := l.until("demo", "blocked", reason(v1beta1.ConditionProgressing, v1beta1.ReasonScaleDownBlocked))
	l.Expect(blocked.Status.Waits).To(gomega.ContainElement(gomega.HaveField("Gate", "EnoughZones")))
	l.change("demo", func(spec *v1beta1.NatsClusterSpec) { spec.Zones = v1beta1.Zones{} })
	l.Expect(l.untilSteady("demo").Status.Servers).To(gomega.And(
		gomega.HaveLen(3), gomega.HaveEach(gomega.HaveField("Zone", ""))))
	expectStoredMessages(t, l.clientURL(trio...))
}

func TestNewClusterIsNotReadyWithoutZones(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := startOnNodes(t, "a", "b", "c")
	cluster := withJetStream("demo", 3)
	cluster.Spec.Zones.NodeLabel = "row"
	podTemplate(`{"topologySpreadConstraints":
		[{"topologyKey": "rack", "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}]}`)(&cluster.Spec)
	l.Add(cluster)
	l.until("demo", "created", reason(v1beta1.ConditionProgressing, v1beta1.ReasonZoneUnknown))
	l.until("demo", "not ready", reason(v1beta1.ConditionReady, v1beta1.ReasonZoneUnknown))

	l.changeAsPlanned(preview.Reload, zonesBy("rack", withSpread))
	fill(t, l.clientURL(trio...), 3)

	t.Log("The constraint without a labelSelector counts the servers.")
	spread := env.Get(l, "demo-0-0", &corev1.Pod{}).Spec.TopologySpreadConstraints[0]
	l.Expect(spread.TopologyKey).To(gomega.Equal("rack"))
	l.Expect(spread.LabelSelector).NotTo(gomega.BeNil())
	var counted corev1.PodList
	selected := client.MatchingLabels(spread.LabelSelector.MatchLabels)
	l.Must(l.Client.List(l.Context(), &counted, client.InNamespace(l.Namespace), selected))
	l.Expect(counted.Items).To(gomega.HaveLen(len(trio)))
}

// monitored has the tags, and the parts of /varz and /jsz that KEDA's nats-jetstream scaler reads.
type monitored struct {
	Name     string   `json:"server_name"`
	URLs     []string `json:"connect_urls"`
	Tags     []string `json:"tags"`
	Accounts []struct {
		Streams []struct {
			Consumers []jetstream.ConsumerInfo `json:"consumer_detail"`
		} `json:"stream_detail"`
	} `json:"account_details"`
}

func (l *lab) monitor(host, path string) (reply monitored) {
	l.Helper()
	url := "http://" + net.JoinHostPort(host, "8222") + path
	request, err := http.NewRequestWithContext(l.Context(), http.MethodGet, url, nil)
	l.Must(err)
	response, err := http.DefaultClient.Do(request)
	l.Must(err)
	defer func() { _ = response.Body.Close() }()
	l.Must(json.NewDecoder(response.Body).Decode(&reply))
	return reply
}

// A scaler finds a consumer's leader and its backlog through the addresses that any one server advertises.
func TestMonitoringPortServesAScaler(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	l.Add(withJetStream("demo", 3))
	before := l.untilSteady("demo").Status.Config
	fill(t, l.clientURL(trio...), 3)

	js, end := connect(t, l.clientURL(trio...))
	defer end()
	l.Expect(js.CreateConsumer(l.Context(), "KEEP", jetstream.ConsumerConfig{Durable: "C"})).NotTo(gomega.BeNil())

	peer := networkingv1.NetworkPolicyPeer{IPBlock: &networkingv1.IPBlock{CIDR: "127.0.0.0/8"}}
	admit := func(spec *v1beta1.NatsClusterSpec) { spec.Monitor.From = append(spec.Monitor.From, peer) }
	l.Expect(l.previewChange(admit)).To(gomega.BeEmpty())
	l.change("demo", admit)
	l.Expect(l.untilSteady("demo").Status.Config).To(gomega.Equal(before))
	l.Expect(env.Get(l, "demo", &networkingv1.NetworkPolicy{}).Spec.Ingress).To(
		gomega.ContainElement(gomega.HaveField("From", gomega.ContainElement(peer))))

	l.Eventually(func() (pending uint64) {
		for _, url := range l.monitor(l.kubelet.Addr("demo-0-0"), "/varz").URLs {
			host, _, _ := net.SplitHostPort(url)
			for _, consumer := range l.monitor(host, "/jsz?acc=$G&consumers=true").Accounts[0].Streams[0].Consumers {
				if consumer.Cluster.Leader == l.monitor(host, "/varz").Name {
					pending += consumer.NumPending
				}
			}
		}
		return pending
	}).Should(gomega.BeEquivalentTo(messages))
}
