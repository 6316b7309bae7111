//go:build integration

package natscluster

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/ledgerproc"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// rebound undoes the effect of kubelet.BindNATSListeners on the configuration digest that a server reports.
type rebound struct {
	*sysapi.Client
	l *lab
}

func (r rebound) Varz(ctx context.Context, server string) (monitorapi.Varz, error) {
	varz, err := r.Client.Varz(ctx, server)
	var config corev1.ConfigMap
	if r.l.Client.Get(ctx, r.l.Key(server+"-config"), &config) == nil {
		text := config.Data[render.ConfigKey]
		mounted := kubelet.BindNATSListeners([]byte(text), r.l.kubelet.Addr(server+"-0"))
		if varz.ConfigDigest == reload.Digest(string(mounted)) {
			varz.ConfigDigest = reload.Digest(text)
		}
	}
	return varz, err
}

// wrapSystem returns a controllerOptions.system that wraps each connection.
func wrapSystem(
	wrap func(*sysapi.Client) observe.System,
) func(observe.SystemAccounts) observe.SystemAccounts {
	return func(dial observe.SystemAccounts) observe.SystemAccounts {
		return func(ctx context.Context, key string, o sysapi.Options, ca []byte) (observe.System, error) {
			system, err := dial(ctx, key, o, ca)
			if err != nil {
				return nil, err
			}
			return wrap(system.(*sysapi.Client)), nil
		}
	}
}

// linked is a lab for clusters with optional listeners. Its NATS operator has the account APP.
type linked struct {
	*lab
	operator *testjwt.Operator
	app      testjwt.Account
	// other is a second namespace that the controller watches.
	other string
}

func startLinked(t *testing.T) *linked {
	t.Helper()
	l := &linked{lab: newLab(t), operator: testjwt.NewOperator("main")}
	l.app = l.operator.Account("APP", testjwt.WithJetStream())
	l.other = l.Env.Namespace(t)
	l.startForwardingKubelet()
	l.startController(controllerOptions{also: l.other})
	l.Add(trust(l.operator), credentials(l.operator), &natsv1beta1.NatsAccountTrust{
		ObjectMeta: metav1.ObjectMeta{Name: "app"},
		Spec:       natsv1beta1.NatsAccountTrustSpec{PublicKey: l.app.Key, JWT: l.app.JWT},
	})
	return l
}

// preloading adds authentication and the account APP to the cluster.
func preloading(cluster *v1beta1.NatsCluster) *v1beta1.NatsCluster {
	trusting(cluster).Spec.Auth.AccountTrustRefs = []natsv1beta1.ObjectReference{{Name: "app"}}
	return cluster
}

func (l *lab) serviceHost(service string) string { return service + "." + l.Namespace + ".svc" }

func fromSecret(name string) v1beta1.CertificateSource {
	return v1beta1.CertificateSource{SecretRef: common.SecretReference{Name: name}}
}

// untilPolled is like until, for changes that trigger no watch event.
func (l *lab) untilPolled(name, what string, holds func(*v1beta1.NatsCluster) bool) *v1beta1.NatsCluster {
	l.Helper()
	var poked time.Time
	return l.until(name, what, func(cluster *v1beta1.NatsCluster) bool {
		if time.Since(poked) > 2*time.Second {
			poked = time.Now()
			l.poke(name)
		}
		return holds(cluster)
	})
}

// endpoint is a server and the option that authenticates a client, which can be nil.
type endpoint struct {
	url  string
	user nats.Option
}

func (l *lab) as(account testjwt.Account, server string) endpoint {
	return endpoint{l.clientURL(server), nats.UserCredentialBytes(account.User("user"))}
}

// expectEcho sends a request of the given size from one endpoint to a responder at the other. It repeats that until the
// subscription has propagated.
func (l *lab) expectEcho(from, to endpoint, size int) {
	l.Helper()
	responder := l.dial(to)
	requester := l.dial(from)
	defer responder.Close()
	defer requester.Close()

	_, err := responder.Subscribe("echo", func(m *nats.Msg) { _ = m.Respond(m.Data) })
	l.Expect(err).NotTo(gomega.HaveOccurred())
	l.Eventually(func() (int, error) {
		reply, err := requester.Request("echo", make([]byte, size), 10*time.Second)
		if err != nil {
			return 0, err
		}
		return len(reply.Data), nil
	}).Should(gomega.Equal(size))
}

func (l *lab) dial(to endpoint) (connection *nats.Conn) {
	l.Helper()
	l.Eventually(func() (err error) {
		connection, err = nats.Connect(to.url, to.user, nats.Timeout(10*time.Second))
		return err
	}).Should(gomega.Succeed())
	return connection
}

// gateway returns the settings of one member of the supercluster of demo and west.
func (l *lab) gateway(name string, discovery v1beta1.GatewayDiscovery) *v1beta1.Gateway {
	gateway := &v1beta1.Gateway{Discovery: discovery}
	gateway.TLS = fromSecret(name + "-gateway")
	gateway.Service = &v1beta1.ServiceTemplate{}
	gateway.Advertise = l.serviceHost(name+"-gateway") + ":7222"
	for _, member := range []string{"demo", "west"} {
		gateway.Remotes = append(gateway.Remotes, v1beta1.GatewayRemote{
			Name: member, URL: "tls://" + l.serviceHost(member+"-gateway") + ":7222",
		})
	}
	return gateway
}

// startSupercluster starts the members demo and west, and waits until they share a meta group.
func startSupercluster(t *testing.T) *linked {
	t.Helper()
	l := startLinked(t)
	ca := newAuthority(t)
	for _, name := range []string{"demo", "west"} {
		cluster := preloading(withJetStream(name, 3))
		cluster.Spec.Gateway = l.gateway(name, v1beta1.DiscoveryExplicit)
		l.Add(tlsSecret(name+"-gateway", pair(t, ca, l.serviceHost(name+"-gateway"), time.Hour)), cluster)
	}

	for _, name := range []string{"demo", "west"} {
		l.untilSteady(name)
		cluster := l.untilPolled(name, "connected", func(c *v1beta1.NatsCluster) bool {
			members := c.Status.Gateways
			return len(members) == 1 && *members[0].Inbound == 3 && *members[0].Outbound == 3
		})

		l.Expect(condition(cluster, v1beta1.ConditionGatewaysConnected).Message).
			To(gomega.Equal("1 of 1 remote members connected"))
		l.Expect(cluster.Status.Endpoints.Gateway).To(gomega.Equal(cluster.Spec.Gateway.Advertise))
	}

	l.untilOneMetaGroup()
	return l
}

// untilOneMetaGroup waits until the six servers of demo and west follow one leader that lists them all as current.
func (l *lab) untilOneMetaGroup() {
	l.Helper()
	l.Eventually(func(g gomega.Gomega) {
		meta := func(server string) monitorapi.Meta {
			jsz, _ := monitorapi.Client{}.Jsz(l.Context(), "http://"+l.kubelet.Addr(server+"-0")+":8222", 0, 1)
			return ptr.Deref(jsz.Meta, monitorapi.Meta{})
		}
		leader := meta("demo-0").Leader
		g.Expect(leader).To(gomega.And(gomega.Not(gomega.BeEmpty()), gomega.Equal(meta("west-0").Leader)))
		g.Expect(meta(leader).Replicas).To(gomega.And(gomega.HaveLen(5), gomega.HaveEach(gomega.HaveField("Current", true))))
	}).Should(gomega.Succeed())
}

// Two clusters share a meta group. One scales down and restarts under load, while the other has the meta leader.
func TestSupercluster(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	program := ledgerproc.Build(t)
	l := startSupercluster(t)
	l.expectEcho(l.as(l.app, "demo-0"), l.as(l.app, "west-1"), 10)

	system := l.dial(l.as(l.operator.System, "west-0"))
	defer system.Close()
	l.Eventually(func() string {
		jsz, _ := monitorapi.Client{}.Jsz(t.Context(), "http://"+l.kubelet.Addr("west-0-0")+":8222", 0, 1)
		leader := ptr.Deref(jsz.Meta, monitorapi.Meta{}).Leader
		if strings.HasPrefix(leader, "demo") {
			_, _ = system.Request("$JS.API.META.LEADER.STEPDOWN", []byte(`{"placement":{"cluster":"west"}}`), 5*time.Second)
		}
		return leader
	}).Should(gomega.HavePrefix("west"))

	l.untilPolled("demo", "settled according to a remote leader", func(c *v1beta1.NatsCluster) bool {
		return strings.HasPrefix(c.Status.JetStream.MetaLeader, "west") &&
			strings.HasSuffix(condition(c, v1beta1.ConditionSettled).Message, "every member is current")
	})

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.Replicas = 4 })
	l.untilSteady("demo")

	load := (&populated{lab: l.lab, user: l.app.User("ledger")}).startLoad(program, 3)
	l.change("demo", toThreeServers)
	l.Expect(servers(l.untilSteady("demo"))).To(gomega.Equal(trio))

	from := l.mark()
	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.Gateway.Discovery = v1beta1.DiscoveryGossip })
	l.untilSteady("demo")
	load.ExpectIntact()
	l.Expect(l.stops(from)).To(gomega.ConsistOf(trio))
	l.oneAtATimeOf(from, trio...)
	l.expectEcho(l.as(l.app, "west-2"), l.as(l.app, "demo-2"), 10)
}

// A member is retired as the guide describes, and the other then runs without a gateway.
func TestRemoveSuperclusterMember(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l := startSupercluster(t)
	p := &populated{lab: l.lab, user: l.app.User("app"), streams: map[string]int{}}
	p.addStream(3)
	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.Gateway = nil })
	l.untilProgress("no other member left")

	l.Expect(l.Client.Delete(t.Context(), l.cluster("west"))).To(gomega.Succeed())
	l.until("west", "guarded", reason(v1beta1.ConditionDeleting, v1beta1.ReasonNeededForQuorum))

	l.change("west", func(s *v1beta1.NatsClusterSpec) { s.Replicas = 2 })
	l.untilDeleted("west")

	l.expectPlugin("remove-peers demo west-0 west-1 --yes", "^exit 0: .*Only there nothing")
	l.untilSteady("demo")
	l.Expect(l.config("demo-0")).NotTo(gomega.HaveKey(render.Gateway))
	l.Eventually(func(g gomega.Gomega) { p.expectPlacement(g, trio...) }).Should(gomega.Succeed())
}

// A member that is in no list joins through gossip, but only with a certificate from the common CA.
func TestGatewayGossip(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	ca := newAuthority(t)
	for _, name := range []string{"demo", "west", "south", "stranger"} {
		cluster := plain(name, 1)
		data := pair(t, ca, l.serviceHost(name+"-gateway"), time.Hour)
		cluster.Spec.Gateway = l.gateway(name, v1beta1.DiscoveryGossip)
		trusted := data[render.KeyCA]
		if name == "stranger" {
			data = pair(t, newAuthority(t), l.serviceHost(name+"-gateway"), time.Hour)
			data[render.KeyCA] = trusted
		}
		l.Add(tlsSecret(name+"-gateway", data), cluster)
	}

	l.untilSteady("stranger")
	l.untilPolled("demo", "connected to both", func(c *v1beta1.NatsCluster) bool {
		return condition(c, v1beta1.ConditionGatewaysConnected).Message == "2 of 2 remote members connected"
	})
	l.expectEcho(endpoint{url: l.clientURL("south-0")}, endpoint{url: l.clientURL("west-0")}, 10)
	l.untilPolled("stranger", "refused", reason(v1beta1.ConditionGatewaysConnected, v1beta1.ReasonMembersUnreachable))
}

func TestGatewayRefusals(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	l.startController(controllerOptions{})
	cluster := plain("demo", 1)
	cluster.Spec.Gateway = l.gateway("demo", v1beta1.DiscoveryExplicit)
	cluster.Spec.Gateway.TLS = v1beta1.CertificateSource{}
	withoutCA, _ := selfSigned(t, "public", "nats.example.com")
	l.Add(withoutCA, cluster)

	l.until("demo", "refused", reason(v1beta1.ConditionReady, v1beta1.ReasonGatewayWithoutTLS))
	l.Expect(l.labelled(&corev1.ServiceList{})).To(gomega.BeEmpty())

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.Gateway.TLS = fromSecret("public") })
	l.until("demo", "waiting", reason(v1beta1.ConditionProgressing, v1beta1.ReasonGatewayCertificateNotReady))
	l.Expect(l.labelled(&appsv1.StatefulSetList{})).To(gomega.BeEmpty())

	l.until("demo", "recorded", func(c *v1beta1.NatsCluster) bool {
		return slices.Contains(c.Status.Inventory, "Service/demo-gateway")
	})
	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.Gateway = nil })
	l.Eventually(func() bool {
		return apierrors.IsNotFound(l.Client.Get(t.Context(), l.Key("demo-gateway"), &corev1.Service{}))
	}).Should(gomega.BeTrue())
}

func TestOwnMetaGroupBlocksJoining(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l := start(t)
	l.Add(withJetStream("demo", 3))
	l.untilSteady("demo")
	l.expectBlocked("demo", v1beta1.ReasonOwnMetaGroup, []string{v1beta1.AnnotationAcceptMetaGroupChange},
		func(s *v1beta1.NatsClusterSpec) { s.Gateway = l.gateway("demo", v1beta1.DiscoveryExplicit) })

	// The documented way to connect an existing cluster keeps its streams.
	l.untilMeshed(trio...)

	fill(t, l.clientURL(trio...), 3)
	ca := newAuthority(t)
	for _, name := range []string{"demo", "west"} {
		l.Add(tlsSecret(name+"-gateway", pair(t, ca, l.serviceHost(name+"-gateway"), time.Hour)))
	}
	l.edit(l.cluster("demo"), func(o client.Object) {
		o.SetAnnotations(map[string]string{v1beta1.AnnotationAcceptMetaGroupChange: "join:west"})
	})

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.Gateway = l.gateway("demo", v1beta1.DiscoveryExplicit) })
	l.untilSteady("demo")

	west := withJetStream("west", 3)
	west.Spec.Gateway = l.gateway("west", v1beta1.DiscoveryExplicit)
	l.Add(west)
	l.untilSteady("west")
	l.untilOneMetaGroup()
	expectStoredMessages(t, l.clientURL("west-0"))
}

// hubConnection creates a NatsConnection to the hub for a user of the account.
func (l *linked) hubConnection(namespace, name string, account testjwt.Account, ca []byte) natsv1beta1.ObjectReference {
	l.Helper()
	id := metav1.ObjectMeta{Namespace: namespace, Name: name}
	connection := &natsv1beta1.NatsConnection{ObjectMeta: id}
	connection.Spec.Servers = []string{"tls://" + l.serviceHost("hub-leafnodes") + ":7422"}
	connection.Spec.TLS.CA.SecretKeyRef.Name = name
	connection.Spec.Credentials.SecretKeyRef.Name = name
	secret := &corev1.Secret{ObjectMeta: id, Data: map[string][]byte{"ca.crt": ca, "user.creds": account.User(name)}}
	l.Expect(errors.Join(l.Client.Create(l.Context(), secret), l.Client.Create(l.Context(), connection))).
		To(gomega.Succeed())
	return natsv1beta1.ObjectReference{Namespace: namespace, Name: name}
}

// grant lets the lab's NatsClusters refer to the given kind in the other namespace.
func (l *linked) grant(kind string) *natsv1beta1.NatsReferenceGrant {
	l.Helper()
	grant := &natsv1beta1.NatsReferenceGrant{
		ObjectMeta: metav1.ObjectMeta{Namespace: l.other, Name: strings.ToLower(kind)},
		Spec: natsv1beta1.NatsReferenceGrantSpec{
			From: []natsv1beta1.ReferenceGrantFrom{
				{Group: v1beta1.GroupVersion.Group, Kind: v1beta1.KindNatsCluster, Namespace: l.Namespace},
			},
			To: []natsv1beta1.ReferenceGrantTo{{Group: natsv1beta1.GroupVersion.Group, Kind: kind}},
		},
	}

	l.Expect(l.Client.Create(l.Context(), grant)).To(gomega.Succeed())
	return grant
}

// Losing the grant for a trust keeps the last configuration. Losing the grant for a NatsConnection deletes the copy of
// its credentials even then.
func TestLeafRemoteGrants(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := startLinked(t)
	edge := trusting(withJetStream("edge", 1))
	ca := pair(t, newAuthority(t), "hub", time.Hour)[render.KeyCA]
	l.Expect(l.Client.Create(t.Context(), &natsv1beta1.NatsAccountTrust{
		ObjectMeta: metav1.ObjectMeta{Namespace: l.other, Name: "app"},
		Spec:       natsv1beta1.NatsAccountTrustSpec{PublicKey: l.app.Key, JWT: l.app.JWT},
	})).To(gomega.Succeed())
	edge.Spec.JetStream.Domain = "edge"
	edge.Spec.LeafRemotes = []v1beta1.LeafRemote{{
		ConnectionRef:        l.hubConnection(l.other, "hub", l.app, ca),
		LocalAccountTrustRef: natsv1beta1.ObjectReference{Namespace: l.other, Name: "app"},
	}}
	forTrust := l.grant(
		"NatsAccountTrust",
	)
	denied := reason(
		v1beta1.ConditionLeafnodesConnected,
		v1beta1.ReasonReferenceNotPermitted,
	)
	copied := func() []byte { return env.Get(l.lab, "edge-leaf-remotes", &corev1.Secret{}).Data[l.other+"_hub.creds"] }

	l.Add(edge)
	l.Expect(l.untilSteady("edge")).To(gomega.Satisfy(denied))
	l.Expect(copied()).To(gomega.BeEmpty())

	forConnection := l.grant("NatsConnection")
	l.until("edge", "admitted", reason(v1beta1.ConditionLeafnodesConnected, v1beta1.ReasonRemotesDisconnected))
	l.untilSteady("edge")

	config := l.config("edge-0")
	before := l.processes()
	l.delete(forTrust)
	l.until("edge", "blocked", reason(v1beta1.ConditionProgressing, v1beta1.ReasonReferenceNotPermitted))
	l.Expect(copied()).To(gomega.ContainSubstring("BEGIN NATS USER JWT"))
	l.Expect(l.config("edge-0")).To(gomega.Equal(config))

	l.delete(forConnection)
	l.until("edge", "denied", denied)
	l.Expect(copied()).To(gomega.BeEmpty())
	l.Expect(l.config("edge-0")).To(gomega.HaveKeyWithValue(render.Leafnodes, gomega.HaveKeyWithValue("remotes",
		gomega.BeEmpty())))
	l.Expect(l.processes()).To(gomega.Equal(before))

	// The server can still start, and serves its preloaded account without the hub.
	l.delete(env.Get(l.lab, "edge-0-0", &corev1.Pod{}))
	l.Eventually(func() int { return l.processes()["edge-0"] }).ShouldNot(gomega.BeElementOf(0, before["edge-0"]))
	l.expectEcho(l.as(l.app, "edge-0"), l.as(l.app, "edge-0"), 10)
}

func TestLeafNodes(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := startLinked(t)
	certificate := pair(t, newAuthority(t), l.serviceHost("hub-leafnodes"), time.Hour)
	ca := certificate[render.KeyCA]
	hub := preloading(plain("hub", 2))
	open := withJetStream("open", 1)
	edge := trusting(withJetStream("edge", 3))
	hub.Spec.Leafnodes = &v1beta1.AdvertisedListener{Listener: v1beta1.Listener{TLS: fromSecret("hub-tls")}}
	open.Spec.JetStream.Domain = "open"
	edge.Spec.JetStream.Domain = "edge"
	open.Spec.LeafRemotes = []v1beta1.LeafRemote{{ConnectionRef: l.hubConnection(l.Namespace, "hub-open", l.app, ca)}}

	edge.Spec.LeafRemotes = []v1beta1.LeafRemote{
		{ConnectionRef: l.hubConnection(l.Namespace, "hub-sys", l.operator.System, ca), LocalSystemAccount: new(true)},
		{
			ConnectionRef:        l.hubConnection(l.other, "hub-app", l.app, ca),
			LocalAccountTrustRef: natsv1beta1.ObjectReference{Name: "app"},
		},
	}

	l.Add(tlsSecret("hub-tls", certificate), hub, open, edge)
	for _, name := range []string{"hub", "open", "edge"} {
		l.untilSteady(name)
	}

	before := l.processes()
	connected := reason(v1beta1.ConditionLeafnodesConnected, v1beta1.ReasonAllRemotesConnected)
	l.Expect(l.untilPolled("open", "connected", connected).Status.LeafRemotes[0].Account).To(gomega.Equal(l.app.Key))
	l.expectEcho(endpoint{url: l.clientURL("open-0")}, l.as(l.app, "hub-1"), 10)

	grant := l.grant("NatsConnection")
	l.Expect(*l.untilPolled("edge", "connected", connected).Status.LeafRemotes[1].Connected).To(gomega.BeEquivalentTo(3))
	l.expectEcho(l.as(l.app, "edge-2"), endpoint{url: l.clientURL("open-0")}, 10)

	// The leaf node receives an account that it does not preload through its system account remote.
	late := l.operator.Account("LATE", nil)
	system := l.dial(l.as(l.operator.System, "hub-0"))
	defer system.Close()

	l.Expect(testjwt.Push(t.Context(), system, 2, late)).To(gomega.Succeed())
	l.expectEcho(l.as(late, "edge-0"), l.as(late, "edge-1"), 10)

	copied := gomega.HaveKey(l.other + "_hub-app.creds")
	l.Expect(env.Get(l.lab, "edge-leaf-remotes", &corev1.Secret{}).Data).To(copied)

	l.delete(grant)
	l.until("edge", "denied", reason(v1beta1.ConditionLeafnodesConnected, v1beta1.ReasonReferenceNotPermitted))

	for _, server := range servers(l.untilSteady("edge")) {
		l.Eventually(func() ([]monitorapi.Leaf, error) {
			reply, err := monitorapi.Client{}.Leafz(t.Context(), "http://"+l.kubelet.Addr(server+"-0")+":8222")
			return reply.Leafs, err
		}).Should(gomega.ConsistOf(monitorapi.Leaf{IsSpoke: true, Account: l.operator.System.Key}))
	}

	l.Expect(env.Get(l.lab, "edge-leaf-remotes", &corev1.Secret{}).Data).NotTo(copied)
	l.Expect(l.processes()).To(gomega.Equal(before))
}
