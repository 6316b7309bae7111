//go:build integration

package natscluster

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"testing"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	clustercontroller "github.com/holdfast-dev/holdfast/internal/nats/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/declaredaccess"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const (
	// oldPassword has the characters that are special in nats-server's configuration.
	oldPassword = canary + "$x \"#\\u00e4ä\t//"
	newPassword = canary + "new"
	appUser     = `{name: app, passwordSecretRef: {name: logins, key: app}}`
)

func (l *lab) staticAuth(text string) *v1beta1.StaticAuth {
	l.Helper()
	auth := &v1beta1.StaticAuth{}
	l.Expect(yaml.UnmarshalStrict([]byte(text), auth)).To(gomega.Succeed())
	return auth
}

func loginSecret() *corev1.Secret {
	secret := secretNamed("logins")
	secret.Data = map[string][]byte{"app": []byte(oldPassword + "\n"), "other": []byte(newPassword)}
	return secret
}

// setLogin sets or, if value is nil, removes a key of the Secret logins.
func (l *lab) setLogin(key string, value []byte) {
	l.Helper()
	secret := env.Get(l, "logins", &corev1.Secret{})
	l.edit(secret, func(client.Object) {
		secret.Data[key] = value
		if value == nil {
			delete(secret.Data, key)
		}
	})

	l.poke("demo")
}

func (l *lab) appURL(server, password string) string {
	return "nats://" + url.UserPassword("app", password).String() + "@" + l.kubelet.Addr(server+"-0") + ":4222"
}

func (l *lab) untilRefused(server string, options ...nats.Option) {
	l.Helper()
	l.Eventually(func() error {
		conn, err := l.login(server, options...)
		if err == nil {
			conn.Close()
		}
		return err
	}).Should(gomega.MatchError(nats.ErrAuthorization))
}

// previewChange returns what the plugin's plan command predicts for an edit.
func (l *lab) previewChange(how func(*v1beta1.NatsClusterSpec)) preview.Steps {
	cluster := l.cluster("demo")
	dryRun := client.NewDryRunClient(l.Client)
	how(&cluster.Spec)
	return (&clustercontroller.Reconciler{
		Client: dryRun, Live: dryRun, Monitor: monitorapi.Client{}, Clock: clock.RealClock{},
		Namespace: controllerNamespace, Exporter: exporter,
	}).Preview(l.Context(), cluster)
}

// An open cluster with a stream gets a password, then a token, and is opened again. The stream stays throughout.
func TestStaticAuthOnAnExistingCluster(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	l.Add(loginSecret(), withJetStream("demo", 1))
	l.untilSteady("demo")

	fill(t, l.clientURL("demo-0"), 1)
	use := func(text string) func(*v1beta1.NatsClusterSpec) {
		return func(s *v1beta1.NatsClusterSpec) { s.StaticAuth = l.staticAuth(text) }
	}
	l.expectBlocked("demo", v1beta1.ReasonAccountInUse, []string{"$G/KEEP", "spec.staticAuth.users"},
		use(`accounts: [{name: A, jetstream: {}}]`))

	renamed := l.cluster("demo")
	patch := client.MergeFrom(renamed.DeepCopy())
	use(`{systemAccount: SYS, users: [` + appUser + `]}`)(&renamed.Spec)
	l.Expect(l.Client.Patch(t.Context(), renamed, patch)).To(gomega.MatchError(gomega.ContainSubstring("cannot be set")))

	l.change("demo", use(`users: [`+appUser+`]`))
	l.untilSteady("demo")
	l.untilRefused("demo-0")
	expectStoredMessages(t, l.appURL("demo-0", oldPassword))

	l.setLogin("app", nil) // a server without any client user must not admit everyone
	l.untilRefused("demo-0", nats.UserInfo("app", oldPassword))
	l.until("demo", "missing a Secret", blockedBy(v1beta1.ReasonSecretNotReady, "Key app of Secret logins"))
	l.Expect(l.login("demo-0")).Error().To(gomega.MatchError(nats.ErrAuthorization))
	l.Expect(l.login("demo-0", nats.UserInfo("$placeholder", ""))).Error().To(gomega.MatchError(nats.ErrAuthorization))

	l.change("demo", use(`tokenSecretRef: {name: logins, key: other}`))
	l.untilSteady("demo")

	l.mustLogin(nats.Token(newPassword)).Close()
	l.setLogin("other", []byte(canary))
	l.untilRefused("demo-0", nats.Token(newPassword))
	l.untilSteady("demo")
	expectStoredMessages(t, "nats://"+canary+"@"+l.kubelet.Addr("demo-0-0")+":4222")
	l.expectNoCanary()

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.StaticAuth = nil })
	l.untilSteady("demo")
	expectStoredMessages(t, l.clientURL("demo-0"))
	l.Eventually(func() map[string][]byte { return env.Get(l, "demo-accounts", &corev1.Secret{}).Data }).
		Should(gomega.BeEmpty())
}

func TestStaticUserWithDeclaredAccess(t *testing.T) {
	t.Parallel()

	l := start(t)
	cluster := withJetStream("demo", 1)
	cluster.Spec.JetStream.Domain = "hub"
	cluster.Spec.StaticAuth = l.staticAuth(`users: [{name: admin, passwordSecretRef: {name: logins, key: other}}, ` +
		`{name: app, passwordSecretRef: {name: logins, key: app}, ` + declaredaccess.Permissions("hub") + `}]`)
	l.Add(loginSecret(), cluster)
	l.untilSteady("demo")
	declaredaccess.Prepare(t, l.mustLogin(nats.UserInfo("admin", newPassword)))

	app := l.mustLogin(nats.UserInfo("app", oldPassword), nats.CustomInboxPrefix(declaredaccess.Inbox),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))

	declaredaccess.ExpectWorks(t, app, "hub")
	declaredaccess.ExpectConfined(t, app, "hub")
}

// Servers before 2.15.4 accept the wider subscription, and deliver foo.secret.data to it.
func TestSubscriptionCannotBeWiderThanItsPermission(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	l := start(t)
	cluster := withJetStream("demo", 1)
	cluster.Spec.StaticAuth = l.staticAuth(
		`users: [{name: guest, anonymous: true, permissions: {subscribe: {allow: ["foo.*"]}}}]`)
	l.Add(cluster)
	l.untilSteady("demo")

	guest := l.mustLogin(nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	received := make(chan *nats.Msg, 4)
	for _, subject := range []string{"foo.*", "foo.>"} {
		l.Expect(guest.ChanSubscribe(subject, received)).NotTo(gomega.BeNil())
	}
	l.Must(errors.Join(guest.Publish("foo.secret.data", nil), guest.Publish("foo.open", nil), guest.FlushTimeout(wait)))

	if version != realnats.PinnedVersion {
		l.Expect(received).To(gomega.Receive(gomega.HaveField("Subject", "foo.secret.data")))
		return
	}
	l.Expect(received).To(gomega.Receive(gomega.HaveField("Subject", "foo.open")))
	l.Expect(received).To(gomega.BeEmpty())
	l.Expect(guest.LastError()).To(gomega.MatchError(nats.ErrPermissionViolation))
}

// Servers before 2.15.4 answer the new account with "no responders".
func TestNewAccountImportsAServiceAfterAReload(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	const provider = `
accounts:
  - {name: orders, users: [` + appUser + `], exports: [{type: Service, subject: echo}]}`
	const importer = `
  - name: shop
    users: [{name: shop, passwordSecretRef: {name: logins, key: other}}]
    imports: [{account: orders, type: Service, subject: echo}]`

	l := start(t)
	cluster := withJetStream("demo", 1)
	cluster.Spec.StaticAuth = l.staticAuth(provider)
	l.Add(loginSecret(), cluster)
	l.untilSteady("demo")

	from := l.mark()
	app := l.mustLogin(nats.UserInfo("app", oldPassword))
	l.Expect(app.Subscribe("echo", func(m *nats.Msg) { _ = m.Respond(m.Data) })).NotTo(gomega.BeNil())
	l.Must(app.FlushTimeout(wait))
	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.StaticAuth = l.staticAuth(provider + importer) })
	l.untilSteady("demo")

	shop := l.mustLogin(nats.UserInfo("shop", newPassword))
	reply, err := shop.Request("echo", []byte("42"), wait)
	l.Expect(l.stops(from)).To(gomega.BeEmpty())
	if version != realnats.PinnedVersion {
		l.Expect(err).To(gomega.MatchError(nats.ErrNoResponders))
		return
	}
	l.Expect(reply, err).To(gomega.HaveField("Data", []byte("42")))
}

const twoAccounts = `
systemAccount: SYS
accounts:
  - name: orders
    jetstream: {maxFileStore: 1Gi, maxStreams: 9}
    users:
      - ` + appUser + `
      - {name: edge, passwordSecretRef: {name: logins, key: other}, connectionTypes: [LEAFNODE]}
    exports:
      - {type: Service, subject: echo, importers: [shop], responseType: Stream}
      - {type: Stream, subject: "events.>"}
  - name: shop
    users:
      - {name: guest, anonymous: true, permissions: {publish: {deny: [secret]}, subscribe: {allow: [">"]}}}
      - {name: robot, nkeySecretRef: {name: logins, key: robot}}
    imports:
      - {account: orders, type: Service, subject: echo}
      - {account: orders, type: Stream, subject: "events.*", localSubject: "orders.*"}
  - name: SYS
    users: [{name: admin, passwordSecretRef: {name: logins, key: other}}]
`

func TestStaticAccounts(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	cluster := withJetStream("demo", 1)
	logins := loginSecret()
	robot, _ := nkeys.CreateUser()
	logins.Data["robot"], _ = robot.Seed()
	cluster.Spec.StaticAuth = l.staticAuth(twoAccounts)
	cluster.Spec.MQTT = &v1beta1.Listener{}
	cluster.Spec.Leafnodes = &v1beta1.AdvertisedListener{}

	l.Add(logins, extraConfigSecret(cluster, "max_connections: 100"), cluster)
	l.untilSteady("demo")

	address := l.clientURL("demo-0")
	from := l.mark()
	app := endpoint{address, nats.UserInfo("app", oldPassword)}

	l.expectEcho(endpoint{address, l.withSeed(logins.Data["robot"])}, app, 10)
	l.expectEcho(endpoint{l.startLeaf("edge", newPassword), nil}, app, 10)
	l.untilRefused("demo-0", nats.UserInfo("edge", newPassword))
	l.Expect(l.mustLogin(nats.UserInfo("admin", newPassword)).Request("$SYS.REQ.SERVER.PING.CONNZ", nil, wait)).
		NotTo(gomega.BeNil())

	guest := l.mustLogin(nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	events, err := guest.SubscribeSync("orders.*")
	l.Expect(errors.Join(err, guest.Publish("secret", nil), guest.FlushTimeout(wait))).To(gomega.Succeed())
	l.Expect(guest.LastError()).To(gomega.MatchError(nats.ErrPermissionViolation))

	device := mqtt.NewClient(mqtt.NewClientOptions().AddBroker("tcp://" + l.kubelet.Addr("demo-0-0") + ":1883").
		SetClientID("device").SetUsername("app").SetPassword(oldPassword).SetAutoReconnect(false))
	l.Expect(device.Connect().WaitTimeout(wait)).To(gomega.BeTrue())

	device.Publish("events/paid", 1, false, "42")
	l.Expect(events.NextMsg(wait)).To(gomega.HaveField("Subject", "orders.paid"))

	device.Disconnect(0)
	l.expectBalancerReaches("orders")

	js, end := connect(t, l.appURL("demo-0", oldPassword))
	l.Expect(js.AccountInfo(t.Context())).To(gomega.HaveField("Limits.MaxStore", int64(1<<30)))
	l.Expect(js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "BIG", MaxBytes: 1 << 29})).NotTo(gomega.BeNil())

	end()
	l.expectBlocked("demo", v1beta1.ReasonAccountInUse, []string{"orders/BIG"},
		func(s *v1beta1.NatsClusterSpec) { s.StaticAuth.Accounts[0].JetStream = nil })

	limit := func(size string) func(*v1beta1.NatsClusterSpec) {
		return func(s *v1beta1.NatsClusterSpec) {
			s.StaticAuth.Accounts[0].JetStream.MaxFileStore = new(resource.MustParse(size))
		}
	}

	l.Expect(l.previewChange(limit("1Mi"))).To(gomega.ConsistOf(gomega.HaveField("Action", preview.Blocked)))
	l.Expect(l.previewChange(limit("2Gi"))).To(gomega.ConsistOf(gomega.HaveField("Action", preview.Reload)))

	// A password changes even while the rest of the spec is blocked.
	old := l.mustLogin(app.user)
	l.change("demo", func(s *v1beta1.NatsClusterSpec) {
		s.ExtraConfig.Inline = &runtime.RawExtension{Raw: []byte(`{"no_auth_user": "app"}`)}
	})

	l.untilProgress("no_auth_user is replaced by spec.staticAuth")
	l.setLogin("app", []byte(newPassword))
	l.untilRefused("demo-0", app.user)
	l.Eventually(old.IsClosed).Should(gomega.BeTrue())

	l.mustLogin(nats.UserInfo("app", newPassword)).Close()
	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.ExtraConfig.Inline = nil })
	l.untilSteady("demo")

	l.Expect(guest.FlushTimeout(wait)).To(gomega.Succeed())

	// A user cannot prevent a revocation by reserving what another account's limit needs.
	leaves := func() ([]monitorapi.Leaf, error) {
		reply, err := monitorapi.Client{}.Leafz(t.Context(), "http://"+l.kubelet.Addr("demo-0-0")+":8222")
		return reply.Leafs, err
	}

	l.Eventually(leaves).Should(gomega.HaveLen(1))
	l.change("demo", func(s *v1beta1.NatsClusterSpec) {
		s.StaticAuth.Accounts[1].JetStream = &v1beta1.AccountJetStream{MaxMemoryStore: new(resource.MustParse("1Mi"))}
	})
	l.untilSteady("demo")

	js, end = connect(t, l.appURL("demo-0", newPassword))
	l.Expect(js.CreateStream(t.Context(), jetstream.StreamConfig{
		Name: "GREEDY", Storage: jetstream.MemoryStorage, MaxBytes: l.memoryLimit() - 1,
	})).NotTo(gomega.BeNil())

	end()
	l.poke("demo")
	l.untilProgress("would not start")

	l.setLogin("other", []byte(canary+"third"))
	l.untilRefused("demo-0", nats.UserInfo("admin", newPassword))
	l.Eventually(leaves).Should(gomega.BeEmpty(), "a leaf node must not outlast its password")
	l.Expect(l.stops(from)).To(gomega.BeEmpty())
	l.expectNoCanary()
}

// memoryLimit returns the size of the memory store of demo-0.
func (l *lab) memoryLimit() int64 {
	l.Helper()
	request, err := http.NewRequestWithContext(l.Context(), http.MethodGet,
		"http://"+l.kubelet.Addr("demo-0-0")+":8222/jsz", nil)
	l.Expect(err).NotTo(gomega.HaveOccurred())
	response, err := http.DefaultClient.Do(request)
	l.Expect(err).NotTo(gomega.HaveOccurred())
	defer func() { _ = response.Body.Close() }()
	var jsz struct {
		Config struct {
			MaxMemory int64 `json:"max_memory"`
		} `json:"config"`
	}
	l.Expect(json.NewDecoder(response.Body).Decode(&jsz)).To(gomega.Succeed())
	return jsz.Config.MaxMemory
}

// startLeaf starts a server that connects to demo-0 as a leaf node, and returns its client URL.
func (l *lab) startLeaf(user, password string) string {
	l.Helper()
	program, err := realnats.Program()
	l.Expect(err).NotTo(gomega.HaveOccurred())
	hub := "nats://" + user + ":" + password + "@" + l.kubelet.Addr("demo-0-0") + ":7422"

	leaf, err := realnats.Make(program, l.TempDir(), 1, func(string) map[string]any {
		return map[string]any{
			"server_name": "edge", "jetstream": false,
			"leafnodes": map[string]any{"remotes": []any{map[string]string{"url": hub}}},
		}
	})
	l.Expect(err).NotTo(gomega.HaveOccurred())

	l.Expect(leaf[0].Start()).To(gomega.Succeed())
	l.Cleanup(func() { _ = leaf[0].Kill() })
	return leaf[0].Client
}

// expectBalancerReaches checks that the generated user for balancers can send leader moves to an account.
func (l *lab) expectBalancerReaches(account string) {
	l.Helper()
	conn := l.mustLogin(l.withSeed(l.seed("demo-balancer-user")),
		nats.CustomInboxPrefix("_INBOX.jetstream-controller"))
	defer conn.Close()
	ctx, cancel := context.WithTimeout(l.Context(), time.Minute)
	defer cancel()

	err := jsapi.Mover{Transport: jswire.Over(conn), Account: account, System: true}.StepDown(ctx, "ABSENT", "", "")
	l.Expect(err).To(gomega.BeAssignableToTypeOf(&jswire.Error{}), "the account's JetStream API must reply")
}

// Every server of a cluster reloads a password, and the cluster scales down under a named system account.
func TestStaticAccountsInACluster(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	cluster := withJetStream("demo", 3)
	cluster.Spec.StaticAuth = l.staticAuth(`{systemAccount: SYS, accounts: [{name: A, jetstream: {}, users: [` +
		appUser + `]}]}`)

	l.Add(loginSecret(), cluster)
	l.untilSteady("demo")
	l.untilMeshed(trio...)

	fill(t, l.appURL("demo-0", oldPassword), 2)
	l.expectBalancerReaches("A")

	from := l.mark()

	l.setLogin("app", []byte(newPassword))
	for _, server := range trio {
		l.untilRefused(server, nats.UserInfo("app", oldPassword))
	}

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.Replicas = 2 })
	l.until("demo", "two servers", func(c *v1beta1.NatsCluster) bool { return len(c.Status.Servers) == 2 })
	l.untilSteady("demo")
	l.Expect(l.stops(from)).To(gomega.Equal([]string{"demo-2"}))
	expectStoredMessages(t, l.appURL("demo-1", newPassword))
}
