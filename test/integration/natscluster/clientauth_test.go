//go:build integration

package natscluster

import (
	"crypto/tls"
	"slices"
	"strings"
	"testing"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/testca"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// secured is a lab with the Secrets server, for every listener of the cluster demo, and clients, with another CA.
type secured struct {
	*lab
	t                *testing.T
	servers, clients *testca.Authority
}

var verified = v1beta1.ClientAuth{CASecretRef: v1beta1.SecretKeyReference{Name: "clients", Key: render.KeyCA}}

func startSecured(t *testing.T, cluster *v1beta1.NatsCluster) secured {
	t.Helper()
	l := secured{lab: start(t), t: t, servers: newAuthority(t), clients: newAuthority(t)}
	cluster.Spec.TLS = &v1beta1.ListenerTLS{SecretRef: common.SecretReference{Name: "server"}}
	cluster.Spec.LameDuck.GracePeriod = "1s"
	l.Add(tlsSecret("server", l.serverPair(time.Hour)), tlsSecret("clients", pair(t, l.clients, "app.example", time.Hour)))
	return l
}

func (l secured) serverPair(life time.Duration) map[string][]byte {
	return pair(l.t, l.servers, l.serviceHost("demo-leafnodes"), life)
}

// presenting returns a configuration with a client certificate for name, or without one if ca is nil.
func (l secured) presenting(ca *testca.Authority, name string) *tls.Config {
	config := &tls.Config{RootCAs: l.servers.Pool(), ServerName: l.serviceHost("demo-leafnodes")}
	if ca != nil {
		files := pair(l.t, ca, name, time.Hour)
		certificate, err := tls.X509KeyPair(files[corev1.TLSCertKey], files[corev1.TLSPrivateKeyKey])
		l.Expect(err).NotTo(gomega.HaveOccurred())
		config.Certificates = []tls.Certificate{certificate}
	}
	return config
}

// admits reports whether demo-0 accepts a client on the port of the scheme tls, wss or mqtts.
func (l secured) admits(scheme string, config *tls.Config, options ...nats.Option) bool {
	ports := map[string]string{"tls": ":4222", "wss": ":8080", "mqtts": ":1883"}
	url := scheme + "://" + l.kubelet.Addr("demo-0-0") + ports[scheme]
	if scheme == "mqtts" {
		device := mqtt.NewClient(mqtt.NewClientOptions().AddBroker(url).SetTLSConfig(config).SetAutoReconnect(false))
		defer device.Disconnect(0)
		token := device.Connect()
		return token.WaitTimeout(wait) && token.Error() == nil
	}

	conn, err := nats.Connect(url, append(options, nats.Secure(config), nats.Timeout(time.Minute))...)
	conn.Close()
	return err == nil
}

// untilReloaded waits for the effect of a changed Secret on demo.
func (l *lab) untilReloaded(change func()) {
	l.Helper()
	before := l.cluster("demo").Status.Config.Revision
	change()
	l.untilPolled("demo", "changed", func(c *v1beta1.NatsCluster) bool { return c.Status.Config.Revision != before })
	l.untilSteady("demo")
}

func inline(text string) func(*v1beta1.NatsClusterSpec) {
	return func(s *v1beta1.NatsClusterSpec) { s.ExtraConfig.Inline = &runtime.RawExtension{Raw: []byte(text)} }
}

func TestClientCertificatesAreReloaded(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	cluster := trusting(plain("demo", 1))
	operator := testjwt.NewOperator("main")
	l := startSecured(t, cluster)
	user := nats.UserCredentialBytes(operator.System.User("user"))

	l.Add(trust(operator), credentials(operator), cluster)
	l.untilSteady("demo")

	from := l.mark()
	l.expectBlocked("demo", v1beta1.ReasonInvalidSpec, []string{"spec.tls.clientAuth"},
		inline(`{"tls": {"verify": true}}`))

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.TLS.ClientAuth = verified })
	l.untilSteady("demo")
	l.Expect(l.admits("tls", l.presenting(l.clients, "a"), user)).To(gomega.BeTrue())
	l.Expect(l.admits("tls", l.presenting(nil, ""), user)).To(gomega.BeFalse())
	l.Expect(l.admits("tls", l.presenting(l.servers, "a"), user)).To(gomega.BeFalse())

	l.expectBlocked("demo", v1beta1.ReasonInvalidSpec, []string{"bypass"}, inline(`{"allow_non_tls": true}`))

	next := newAuthority(t)
	for _, renew := range []func(){
		func() { l.delete(env.Get(l.lab, "demo-controller-tls", &corev1.Secret{})) },
		func() { l.replaceSecret("clients", pair(t, next, "a", time.Hour)) },
		func() { l.replaceSecret("server", l.serverPair(2*time.Hour)) },
	} {
		l.untilReloaded(renew)
		l.stopControllers() // the next change needs a new connection
		l.stopControllers = l.startController(controllerOptions{monitor: closed{}})
	}

	l.Expect(l.admits("tls", l.presenting(next, "a"), user)).To(gomega.BeTrue())
	l.Expect(l.admits("tls", l.presenting(l.clients, "a"), user)).To(gomega.BeFalse())

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.TLS.ClientAuth = v1beta1.ClientAuth{} })
	l.untilSteady("demo")
	l.Expect(l.admits("tls", l.presenting(nil, ""), user)).To(gomega.BeTrue())
	l.Expect(l.stops(from)).To(gomega.BeEmpty())
}

// Without JWT accounts, the controller has no open connection through which it could request the reload.
func TestNewControllerCertificateRestartsWithoutWaitingForAReload(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	cluster := plain("demo", 2)
	l := startSecured(t, cluster)
	cluster.Spec.TLS.ClientAuth = verified
	l.Add(cluster)
	l.untilSteady("demo")

	old := env.Get(l.lab, "demo-controller-tls", &corev1.Secret{})
	leaked, err := tls.X509KeyPair(old.Data[corev1.TLSCertKey], old.Data[corev1.TLSPrivateKeyKey])
	l.Must(err)
	config := l.presenting(nil, "")
	config.Certificates = []tls.Certificate{leaked}
	l.Expect(l.admits("tls", config)).To(gomega.BeTrue())

	l.stopControllers()
	l.untilReloaded(func() {
		l.delete(old)
		l.stopControllers = l.startController(controllerOptions{})
	})
	l.Expect(l.steps("demo")).To(gomega.ContainElement(gomega.ContainSubstring("remote error: tls")))
	l.Expect(l.admits("tls", config)).To(gomega.BeFalse())
	l.Expect(l.admits("tls", l.presenting(l.clients, "a"))).To(gomega.BeTrue())
}

func onEveryListener(auth v1beta1.ClientAuth) func(*v1beta1.NatsClusterSpec) {
	return func(s *v1beta1.NatsClusterSpec) {
		listener := v1beta1.Listener{TLS: fromSecret("server")}
		s.TLS.ClientAuth = auth
		listener.TLS.ClientAuth = auth
		s.MQTT = &listener
		s.WebSocket = &v1beta1.AdvertisedListener{Listener: listener}
		s.Leafnodes = s.WebSocket
	}
}

// edgeOf returns a leaf node of demo and its NatsConnection, which has no login yet.
func (l *lab) edgeOf(namespace string) (*v1beta1.NatsCluster, *natsv1beta1.NatsConnection) {
	edge := plain("edge", 1)
	hub := &natsv1beta1.NatsConnection{}
	hub.Namespace = namespace
	hub.Name = "hub"
	hub.Spec.Servers = []string{"nats://" + l.serviceHost("demo-leafnodes") + ":7422"}
	edge.Spec.LeafRemotes = []v1beta1.LeafRemote{
		{ConnectionRef: natsv1beta1.ObjectReference{Namespace: namespace, Name: hub.Name}},
	}
	return edge, hub
}

func (l *lab) leavesOfDemo() ([]monitorapi.Leaf, error) {
	reply, err := monitorapi.Client{}.Leafz(l.Context(), "http://"+l.kubelet.Addr("demo-0-0")+":8222")
	return reply.Leafs, err
}

func TestUsersAreIdentifiedByCertificate(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	cluster := withJetStream("demo", 1)
	mapped := verified
	l := startSecured(t, cluster)
	cluster.Spec.StaticAuth = l.staticAuth(`users: [{name: guest, anonymous: true}]`)
	mapped.MapUsers = new(true)
	onEveryListener(v1beta1.ClientAuth{})(&cluster.Spec)

	l.Add(cluster)
	l.untilSteady("demo")

	const (
		wantAdmitted = true
		wantRejected = false
	)
	expect := func(want bool, config *tls.Config) {
		t.Helper()
		for _, scheme := range []string{"tls", "wss", "mqtts"} {
			l.Expect(l.admits(scheme, config)).To(gomega.Equal(want), scheme)
		}
	}

	from := l.mark()
	app := l.presenting(l.clients, "app.example")
	l.Expect(l.previewChange(onEveryListener(verified))).To(gomega.ConsistOf(gomega.And(
		gomega.HaveField("Action", preview.Reload), gomega.HaveField("Reason", gomega.ContainSubstring("will be refused")))))

	l.change("demo", onEveryListener(verified))
	l.untilSteady("demo")
	expect(wantAdmitted, app)
	expect(wantRejected, l.presenting(nil, ""))
	l.expectBlocked("demo", v1beta1.ReasonAccountInUse, []string{"user guest"}, onEveryListener(mapped))

	// Until its restart, the server has the user but maps no certificate. The name alone must not log in.
	identify := func(s *v1beta1.NatsClusterSpec) {
		onEveryListener(mapped)(s)
		s.Rollout.Paused = new(true)
		s.StaticAuth.Users = append(s.StaticAuth.Users, v1beta1.StaticUser{Name: "app", Certificate: "app.example"},
			v1beta1.StaticUser{Name: "other", Certificate: "CN=other"})
	}

	l.Expect(l.previewChange(identify)).To(gomega.ContainElement(gomega.HaveField("Action", preview.Restart)))
	l.change("demo", identify)
	l.Eventually(func() any { return l.varz("demo-0").Metadata }).Should(gomega.HaveKey("mapUsers_STANDARD"))
	l.Expect(l.admits("tls", app, nats.UserInfo("CN=other", ""))).To(gomega.BeFalse())
	l.Expect(l.stops(from)).To(gomega.BeEmpty())

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.Rollout.Paused = nil })
	l.untilSteady("demo")
	expect(wantAdmitted, app)
	expect(wantAdmitted, l.presenting(l.clients, "other"))
	expect(wantRejected, l.presenting(l.clients, "stranger"))

	edge, hub := l.edgeOf(l.Namespace)
	hub.Spec.TLS.CA.SecretKeyRef.Name = "server"
	hub.Spec.TLS.ClientCertificate.SecretRef.Name = "clients"
	l.Add(hub, edge)
	l.Eventually(l.leavesOfDemo).Should(gomega.HaveLen(1))

	connected := l.mustLogin(nats.Secure(app))
	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.StaticAuth.Users = slices.Delete(s.StaticAuth.Users, 1, 2) })
	l.untilSteady("demo")
	expect(wantRejected, app)
	l.Eventually(connected.IsClosed).Should(gomega.BeTrue())
	l.Eventually(l.leavesOfDemo).Should(gomega.BeEmpty())
	l.Expect(l.stops(from)).To(gomega.HaveLen(1))

	l.change("demo", onEveryListener(v1beta1.ClientAuth{}))
	l.until("demo", "restarted, with an unused user", func(c *v1beta1.NatsCluster) bool {
		return c.Status.Rollout == nil && strings.Contains(conditionsOf(c), "Users with a certificate cannot log in")
	})
	l.Expect(l.admits("tls", app, nats.UserInfo("CN=other", ""))).To(gomega.BeFalse())
	expect(wantAdmitted, l.presenting(nil, ""))
}

// No validation knows pinned_certs, with which a server refuses the controller.
func TestLockoutStopsAtTheFirstServerAndCanBeReverted(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	for name, cluster := range map[string]*v1beta1.NatsCluster{
		"generated user": plain("demo", 2), "credentials": trusting(withJetStream("demo", 3)),
		"credentials and one server": trusting(withJetStream("demo", 1)),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := startSecured(t, cluster)
			operator := testjwt.NewOperator("main")
			cluster.Spec.TLS.ClientAuth = verified

			l.Add(trust(operator), credentials(operator), cluster)
			l.untilSteady("demo")

			from := l.mark()
			l.change("demo", inline(`{"tls": {"pinned_certs": ["`+strings.Repeat("a", 64)+`"]}}`))
			first := l.until("demo", "stopped", func(c *v1beta1.NatsCluster) bool {
				return strings.Contains(condition(c, v1beta1.ConditionProgressing).Message, "cannot log in")
			}).Status.Rollout.Current

			l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.ExtraConfig.Inline = nil })
			l.untilSteady("demo")
			l.Expect(l.stops(from)).To(gomega.Equal([]string{first, first}))
		})
	}
}

func TestSystemAccountUserLocksNoClientOut(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const admin = `accounts: [{name: $SYS, users: [` + appUser + `]}]`
	l := start(t)
	l.Add(loginSecret(), withJetStream("demo", 1))
	l.untilSteady("demo")

	fill(t, l.clientURL("demo-0"), 1)
	l.expectBlocked("demo", v1beta1.ReasonInvalidSpec, []string{"lose their system user"},
		inline(`{"authorization": {"token": "a"}}`))

	alone := func(s *v1beta1.NatsClusterSpec) { s.StaticAuth = l.staticAuth(admin) }
	l.Expect(l.previewChange(alone)).To(gomega.ConsistOf(gomega.HaveField("Action", preview.Blocked)))
	l.expectBlocked("demo", v1beta1.ReasonAccountInUse, []string{"anonymous: true"}, alone)

	l.change("demo", func(s *v1beta1.NatsClusterSpec) {
		s.StaticAuth = l.staticAuth(admin + "\nusers: [{name: anonymous, anonymous: true}]")
	})
	l.untilSteady("demo")
	expectStoredMessages(t, l.clientURL("demo-0"))

	system := l.mustLogin(nats.UserInfo("app", oldPassword))
	l.Expect(system.Request("$SYS.REQ.SERVER.PING", nil, wait)).NotTo(gomega.BeNil())

	system.Close()

	l.change("demo", alone) // now it removes a user
	l.untilSteady("demo")
	l.untilRefused("demo-0")
}

func TestLeafNodeLogsInWithPasswordOrNKey(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := startLinked(t)
	cluster := plain("demo", 1)
	logins := loginSecret()
	robot, _ := nkeys.CreateUser()
	logins.Data["robot"], _ = robot.Seed()
	cluster.Spec.Leafnodes = &v1beta1.AdvertisedListener{}
	cluster.Spec.StaticAuth = l.staticAuth(`accounts: [
  {name: A, users: [` + appUser + `]}, {name: B, users: [{name: robot, nkeySecretRef: {name: logins, key: robot}}]}]`)
	edge, hub := l.edgeOf(l.other)
	edge.Spec.StaticAuth = l.staticAuth(`users: [{name: guest, anonymous: true}]`)
	hub.Spec.Password.Username = "app"
	hub.Spec.Password.SecretKeyRef.Name = "hub"
	login := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: l.other, Name: "hub"},
		Data:       map[string][]byte{"password": []byte(oldPassword), "seed": logins.Data["robot"]},
	}
	l.Expect(l.Client.Create(t.Context(), login)).To(gomega.Succeed())
	l.Expect(l.Client.Create(t.Context(), hub)).To(gomega.Succeed())
	grant := l.grant("NatsConnection")

	l.Add(logins, cluster)
	l.untilSteady("demo")

	l.Add(edge)
	l.untilSteady("edge")

	local := endpoint{url: l.clientURL("edge-0")}
	from := l.mark()
	l.expectEcho(local, endpoint{l.clientURL("demo-0"), nats.UserInfo("app", oldPassword)}, 10)

	l.setLogin("app", []byte(newPassword))
	l.Eventually(l.leavesOfDemo).Should(gomega.BeEmpty())
	l.edit(login, func(client.Object) { login.Data["password"] = []byte(newPassword) })
	l.poke("edge")
	l.expectEcho(local, endpoint{l.clientURL("demo-0"), nats.UserInfo("app", newPassword)}, 10)
	l.expectNoCanary()

	l.edit(hub, func(client.Object) {
		hub.Spec.Password = natsv1beta1.PasswordLogin{}
		hub.Spec.NKey.SecretKeyRef.Name = "hub"
	})
	l.expectEcho(local, endpoint{l.clientURL("demo-0"), l.withSeed(logins.Data["robot"])}, 10)

	l.change("edge", inline(`{"port": 1}`))
	l.until("edge", "blocked", reason(v1beta1.ConditionProgressing, v1beta1.ReasonInvalidSpec))

	l.delete(grant)
	l.Eventually(l.leavesOfDemo).Should(gomega.BeEmpty())
	l.Expect(env.Get(l.lab, "edge-leaf-remotes", &corev1.Secret{}).Data).To(gomega.BeEmpty())

	l.change("edge", func(s *v1beta1.NatsClusterSpec) { s.ExtraConfig.Inline = nil })
	l.untilSteady("edge")
	l.Expect(l.stops(from)).To(gomega.BeEmpty())
}
