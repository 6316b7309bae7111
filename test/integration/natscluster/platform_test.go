//go:build integration

package natscluster

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	authv1beta1 "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	jsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/natsenv"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/ledgerproc"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// A site stands for one Kubernetes cluster: a namespace with its own controllers and one member of a supercluster.
type site struct {
	*lab
	name     string
	replicas int32
}

// All three controllers run a supercluster of eleven servers. Under load, they adopt and balance streams, and retire a
// cluster.
func TestThreeSitePlatform(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	program := ledgerproc.Build(t)
	home := site{
		lab:      newLab(t),
		name:     "demo",
		replicas: 5,
	}
	west := site{
		lab:      newLab(t),
		name:     "west",
		replicas: 3,
	}
	south := site{
		lab:      newLab(t),
		name:     "south",
		replicas: 3,
	}
	startSites(t, home, west, south)

	home.expectEcho(endpoint{south.clientURL("south-1"), nats.UserCredentialBytes(home.creds("shop"))},
		endpoint{west.clientURL("west-1"), nats.UserCredentialBytes(home.creds("billing"))}, 10)

	load := (&populated{lab: home.lab, user: home.creds("orders")}).startLoad(program, 3)
	home.adoptAndBalance()

	remote := south.loadFrom(home, program)
	south.Expect(south.Client.Delete(t.Context(), south.cluster("south"))).To(gomega.Succeed())
	south.until("south", "guarded", reason(v1beta1.ConditionDeleting, v1beta1.ReasonJetStreamDataRemains))

	south.stopControllers() // otherwise the servers can stop before the evacuation sees them empty
	evacuation := west.declare("jetstream", "ClusterEvacuation", "south",
		`connectionRef: {name: jetstream-controller}, from: {cluster: south}, to: {serverTags: ["site:west"]}`)
	west.untilConditions(evacuation, "Ready=True/Evacuated", "QuorumAtRisk=False")

	south.startClusterController()
	south.untilDeleted()
	load.ExpectIntact()
	remote.ExpectIntact()
}

// startSites creates a supercluster. The first site runs the auth controller, and the others get copies of its output.
func startSites(t *testing.T, sites ...site) {
	t.Helper()
	home := sites[0]
	ca := newAuthority(t)
	home.startAuthController()
	trusted := home.declareAccounts()

	var namespaces []string
	var remotes []v1beta1.GatewayRemote
	for _, s := range sites {
		namespaces = append(namespaces, s.Namespace)
		remotes = append(remotes, v1beta1.GatewayRemote{
			Name: s.name, URL: "tls://" + s.serviceHost(s.name+"-gateway") + ":7222",
		})
	}

	for _, s := range sites[1:] {
		s.declare("", "OperatorTrust", "main",
			fmt.Sprintf("operatorJWT: %s, systemAccountJWT: %s", trusted.OperatorJWT, trusted.SystemAccountJWT))
		for _, user := range []string{"cluster-controller", "jetstream-controller", "orders"} {
			secret := secretNamed(user + "-creds")
			secret.Data = map[string][]byte{"user.creds": home.creds(user)}
			s.Add(secret)
		}
	}

	for _, s := range sites {
		s.kubelet = kubelet.Start(t, s.Env.Config, kubelet.Options{
			Namespace: s.Namespace, Servers: kubelet.ServersFromEnv(t), Resolves: namespaces,
		})
		s.startClusterController()
		s.startJetStreamController()
		s.SetDefaultEventuallyPollingInterval(500 * time.Millisecond)
		cluster := trusting(withJetStream(s.name, s.replicas))
		cluster.Spec.Auth.SystemCredentials.SecretKeyRef.Name = "cluster-controller-creds"
		cluster.Spec.ServerTags = map[string]string{"site": s.name}
		cluster.Spec.Gateway = s.gateway(s.name, v1beta1.DiscoveryExplicit)
		cluster.Spec.Gateway.Remotes = remotes
		s.Add(tlsSecret(s.name+"-gateway", pair(t, ca, s.serviceHost(s.name+"-gateway"), time.Hour)), cluster)
	}

	joinSites(sites)
}

// joinSites connects the controllers to the servers. It waits until all servers share the accounts and one meta group.
func joinSites(sites []site) {
	home := sites[0]
	total := int32(0)
	for _, s := range sites {
		total += s.replicas
		s.untilSteady(s.name)
		s.untilPolled(s.name, "connected", func(c *v1beta1.NatsCluster) bool {
			return condition(c, v1beta1.ConditionGatewaysConnected).Status == metav1.ConditionTrue
		})
		s.connectAs("jetstream-controller")
		s.connectAs("orders")
	}

	home.connectAs("auth-controller")
	for _, account := range []string{"billing", "orders", "shop"} {
		home.Eventually(func() any { return env.Get(home.lab, account, &authv1beta1.NatsAccount{}).Status.Distribution }).
			Should(gomega.HaveField("Current", gomega.HaveValue(gomega.BeEquivalentTo(total))), account)
	}

	home.Eventually(func() (followers []monitorapi.Peer) {
		for _, s := range sites {
			for _, server := range servers(s.cluster(s.name)) {
				jsz, _ := monitorapi.Client{}.Jsz(s.Context(), "http://"+s.kubelet.Addr(server+"-0")+":8222", 0, 1)
				if jsz.Meta != nil && jsz.Meta.Leader == server {
					followers = append(followers, jsz.Meta.Replicas...)
				}
			}
		}
		return followers
	}).Should(gomega.And(gomega.HaveLen(int(total)-1), gomega.HaveEach(gomega.HaveField("Current", true))))
}

// declareAccounts creates three accounts. Requests to "echo" pass from shop through orders to billing.
func (s site) declareAccounts() natsv1beta1.NatsOperatorTrustStatus {
	const (
		exports = "exports: [{name: echo, type: Service, subject: echo}, {preset: jetstream-stepdown}], "
		imports = "imports: [{accountRef: {kind: NatsAccount, name: %s}, export: echo}], "
		system  = "accountRef: {kind: NatsSystemAccount, name: sys}"
	)

	for name, spec := range map[string]string{
		"billing": exports, "orders": exports + fmt.Sprintf(imports, "billing"), "shop": fmt.Sprintf(imports, "orders"),
	} {
		s.declare("auth", "Account", name, spec+"operatorRef: {name: main}, limits: {jetstream: {diskStorage: 1Gi}}")
		s.declare("auth", "User", name, "accountRef: {kind: NatsAccount, name: "+name+"}")
	}

	for _, preset := range []string{"cluster-controller", "auth-controller", "jetstream-controller"} {
		s.declare("auth", "User", preset, system+", preset: "+preset)
	}
	s.declare("auth", "SystemAccount", "sys", "operatorRef: {name: main}")

	s.declare("auth", "Operator", "main", "systemAccountRef: {name: sys}")
	s.untilConditions(s.declare("", "OperatorTrust", "main", "operatorRef: {name: main}"), "Ready=True")
	return env.Get(s.lab, "main", &natsv1beta1.NatsOperatorTrust{}).Status
}

// adoptAndBalance adopts the ledger's five streams, skews their leaders, and runs both kinds of balancer.
func (s site) adoptAndBalance() {
	connection := s.dial(endpoint{s.clientURL("demo-0"), nats.UserCredentialBytes(s.creds("orders"))})
	defer connection.Close()
	for i := range 5 {
		name := fmt.Sprint("r3-", i)
		stream := s.declare("jetstream", "Stream", name, "connectionRef: {name: orders}, adoptionPolicy: Adopt")
		s.untilConditions(stream, "Synced=True", "Adopted=True")

		s.edit(stream, func(o client.Object) { o.SetLabels(map[string]string{"busy": strconv.FormatBool(i < 3)}) })
		// With three replicas each, the last two servers end up without a stream leader.
		s.Eventually(func(g gomega.Gomega) {
			info, err := jsapi.Client{Transport: jswire.Over(connection)}.Get(s.Context(), name)
			g.Expect(err).NotTo(gomega.HaveOccurred())
			first := info.Cluster.Replicas[0].Name
			if first < info.Cluster.Leader {
				_ = jsapi.Mover{Transport: jswire.Over(connection)}.StepDown(s.Context(), name, "", first)
			}
			g.Expect(info.Cluster.Leader != "" && info.Cluster.Leader < first).To(gomega.BeTrue())
		}).WithPolling(time.Second).Should(gomega.Succeed())
	}

	system := s.declare("jetstream", "SystemBalancer", "demo",
		"connectionRef: {name: jetstream-controller}, interval: 2s, moves: {placement: true}")
	account := s.declare("jetstream", "Balancer", "orders",
		`connectionRef: {name: orders}, interval: 2s, pools: [{name: busy, selector: {matchLabels: {busy: "true"}}}]`)
	s.untilConditions(account, "Ready=True", "Overlapping=False", "No permitted move")
	s.untilConditions(system, "Ready=True", "No permitted move")

	s.Eventually(func(g gomega.Gomega) {
		all := env.Get(s.lab, "demo", &jsv1beta1.NatsSystemBalancer{}).Status
		pooled := env.Get(s.lab, "orders", &jsv1beta1.NatsBalancer{}).Status
		g.Expect(all.Servers).To(gomega.HaveLen(5))
		g.Expect(all.Capabilities.Leader).To(gomega.Equal(jsv1beta1.LeaderFull))
		g.Expect(*all.Skew.Leaders).To(gomega.BeNumerically("<=", 1))
		g.Expect(slices.Concat(all.Pending, pooled.Pending)).To(gomega.BeEmpty())
		g.Expect(pooled.Pools).To(gomega.HaveExactElements(
			gomega.HaveField("Streams", new(int32(3))), gomega.HaveField("Streams", new(int32(2)))))
		s.Logf("last moves: %+v and %+v", all.LastMove, pooled.LastMove)
	}).Should(gomega.Succeed())
}

// loadFrom creates two streams in the site's cluster, and publishes to them through the home cluster.
func (s site) loadFrom(home site, program string) *ledgerproc.Ledger {
	for i := range 2 {
		s.untilConditions(s.declare("jetstream", "Stream", fmt.Sprintf("%s-%d", s.name, i),
			fmt.Sprintf("connectionRef: {name: orders}, replicas: 3, subjects: [ledger.%s.%d]", s.name, i)), "Synced=True")
	}
	access := s.TempDir()
	s.Expect(os.WriteFile(filepath.Join(access, "user.creds"), s.creds("orders"), 0o600)).To(gomega.Succeed())
	return home.startLedger(program, s.name, "--access", access, "--streams", "2", "--counters", "0", "--rate", "5")
}

// untilDeleted waits until the site's NatsCluster and Pods are gone.
func (s site) untilDeleted() {
	s.Helper()
	s.Eventually(func() bool {
		return apierrors.IsNotFound(s.Client.Get(s.Context(), s.Key(s.name), &v1beta1.NatsCluster{}))
	}).Should(gomega.BeTrue())
	s.Eventually(func(g gomega.Gomega) {
		var pods corev1.PodList
		g.Expect(s.Client.List(s.Context(), &pods, client.InNamespace(s.Namespace))).To(gomega.Succeed())
		g.Expect(pods.Items).To(gomega.BeEmpty())
	}).Should(gomega.Succeed())
}

// declare creates a Nats<kind> from a YAML flow mapping. group is the first label of the API group, or "".
func (s site) declare(group, kind, name, spec string) *unstructured.Unstructured {
	s.Helper()
	object := env.Decode(s.TB, fmt.Appendf(nil, "apiVersion: %s/v1beta1\nkind: Nats%s\nmetadata: {name: %s}\nspec: {%s}",
		strings.TrimPrefix(group+".nats.mikluko.io", "."), kind, name, spec))[0]
	s.Add(object)
	return object
}

// untilConditions waits until the conditions, formatted as "Type=Status/Reason message", contain every part.
func (s site) untilConditions(object *unstructured.Unstructured, parts ...string) {
	s.Helper()
	s.Eventually(func(g gomega.Gomega) {
		conditions, _, _ := unstructured.NestedSlice(env.Get(s.lab, object.GetName(), object).Object, "status", "conditions")
		var text strings.Builder
		for _, item := range conditions {
			c := item.(map[string]any)
			fmt.Fprintf(&text, "%s=%s/%s %s\n", c["type"], c["status"], c["reason"], c["message"])
		}

		for _, part := range parts {
			g.Expect(text.String()).To(gomega.ContainSubstring(part))
		}
	}).Should(gomega.Succeed())
	s.Log(time.Now().Format(time.TimeOnly), object.GetKind(), object.GetName(), parts)
}

// creds waits for the credentials of a NatsUser.
func (s site) creds(user string) []byte {
	s.Helper()
	var secret corev1.Secret
	s.Eventually(func() error { return s.Client.Get(s.Context(), s.Key(user+"-creds"), &secret) }).
		Should(gomega.Succeed())
	return secret.Data["user.creds"]
}

// connectAs creates a NatsConnection with the name of a NatsUser.
func (s site) connectAs(user string) {
	s.declare("", "Connection", user,
		fmt.Sprintf("servers: [%q], credentials: {secretKeyRef: {name: %s-creds}}", s.clientURL(s.name+"-0"), user))
}

func (s site) startClusterController() {
	wrap := wrapSystem(func(c *sysapi.Client) observe.System { return rebound{c, s.lab} })
	s.stopControllers = s.startController(controllerOptions{system: wrap})
}

func (s site) startAuthController() {
	auth := natsenv.NewAuth(&s.Fixture, natsenv.SystemConnection(&s.Fixture, "auth-controller"), "--resync-period=1h")
	natsenv.Run(&s.Fixture, auth, s.Namespace)
}

func (s site) startJetStreamController() {
	natsenv.Run(&s.Fixture, natsenv.NewJetStream(&s.Fixture, "--resync-period=10s"), s.Namespace)
}
