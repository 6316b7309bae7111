//go:build integration

package natsauth

import (
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/natsenv"
	"github.com/holdfast-dev/holdfast/test/support/declaredaccess"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const (
	hubDomain = "hub"
	leafPort  = "7422"
)

var appInbox = nats.CustomInboxPrefix(declaredaccess.Inbox)

// accessLab starts a server in the domain hubDomain, whose account "orders" has the streams of package declaredaccess.
func accessLab(t *testing.T, newAckFormat bool) *lab {
	t.Helper()
	l := newLab(t, 1, 1)
	config := l.servers[0].Config
	config["jetstream"].(map[string]any)["domain"] = hubDomain
	config["leafnodes"] = map[string]any{"listen": l.leafAddress()}
	config["feature_flags"] = map[string]any{"js_ack_fc_v2": newAckFormat}
	l.start()
	l.bootstrap()

	declaredaccess.Prepare(t, l.connect(0, l.credentials("orders-admin")))
	return l
}

func (l *lab) leafAddress() string {
	return must.Return(url.Parse(l.servers[0].Client))(l).Hostname() + ":" + leafPort
}

// startLeaf starts a leaf node without JetStream, and waits until the account "orders" reaches the hub through it.
func (l *lab) startLeaf() *realnats.Server {
	l.Helper()
	account := l.account("orders")
	system := l.operator().SystemAccount
	remote := map[string]any{
		"url": "nats://" + l.leafAddress(), "account": account.PublicKey,
		"credentials": l.saveCredentials(l.addUser("leaf", "orders", "preset: leafnode")),
	}
	leaf := natsenv.NewServers(l.Test, 1, func(string) map[string]any {
		return map[string]any{
			"server_name": "leaf", "jetstream": false, "leafnodes": map[string]any{"remotes": []any{remote}},
			"operator": l.operator().JWT, "system_account": system.PublicKey, "resolver": "MEMORY",
			"resolver_preload": map[string]string{system.PublicKey: system.JWT, account.PublicKey: account.JWT},
		}
	})[0]
	natsenv.Start(l.Test, leaf)

	l.awaitReply(l.connectTo(leaf, l.credentials("orders-admin")), "$JS.hub.API.INFO", `"domain":"hub"`)
	return leaf
}

func (l *lab) saveCredentials(credentials []byte) (path string) {
	l.Helper()
	path = filepath.Join(l.TempDir(), "user.creds")
	l.Must(os.WriteFile(path, credentials, 0o600))
	return path
}

func TestDeclaredAccessSufficesAndConfines(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		role, leaf, newAckFormat bool
		// declared is the domain in the spec, and selected is the domain in the client.
		declared, selected string
		exhaustive         bool
	}{
		"user":                       {},
		"role, new acknowledgements": {role: true, newAckFormat: true},
		"through a leaf node":        {leaf: true, declared: hubDomain, selected: hubDomain},
		"own domain":                 {declared: hubDomain, selected: hubDomain, exhaustive: true},
		"own domain, not declared":   {selected: hubDomain, exhaustive: true},
	} {
		t.Run(name, func(t *testing.T) {
			if tc.exhaustive {
				tier.Exhaustive(t)
			}
			t.Parallel()

			l := accessLab(t, tc.newAckFormat)
			access := declaredaccess.Permissions(tc.declared)
			if tc.role {
				l.edit(accountKind, "orders", "roles: [{name: app, "+access+"}]")
				access = "role: app"
			}
			credentials := l.addUser("app", "orders", access)
			server := l.servers[0]
			if tc.leaf {
				server = l.startLeaf()
			}
			conn := l.connectTo(server, credentials, appInbox)

			declaredaccess.ExpectWorks(t, conn, tc.selected)
			declaredaccess.ExpectConfined(t, conn, tc.selected)
		})
	}
}

// The plugin's audit and the documentation name this defect.
func TestOldServerDeletesAStreamByReply(t *testing.T) {
	_, program := realnats.Oldest(t)
	t.Parallel()

	const acknowledgements = "$JS.ACK.ORDERS.worker.*.*.*.*.*"
	f := env.NewTest(t, timeout)
	server := must.Return(realnats.Make(program, t.TempDir(), 1, func(string) map[string]any {
		return map[string]any{"authorization": map[string]any{"users": []any{
			map[string]any{"user": "admin", "password": "admin"},
			map[string]any{"user": "app", "password": "app", "permissions": map[string]any{"publish": acknowledgements}},
		}}}
	}))(t)[0]
	natsenv.Start(f, server)
	login := func(user string) (conn *nats.Conn) {
		f.Eventually(func() (err error) {
			conn, err = nats.Connect(server.Client, nats.UserInfo(user, user))
			return err
		}).Should(gomega.Succeed())
		t.Cleanup(conn.Close)
		return conn
	}
	admin := login("admin")
	declaredaccess.Prepare(t, admin)

	f.Must(declaredaccess.DeleteByReply(login("app")))

	f.Eventually(request).WithArguments(admin, "$JS.API.STREAM.INFO.SECRET").
		Should(gomega.ContainSubstring("stream not found"))
}

func TestOnlyRemovingDeclaredAccessRevokes(t *testing.T) {
	t.Parallel()
	l := runningLab(t, 1, 1)
	declare := func(streams string) string {
		return "permissions: {jetstream: {inboxPrefix: _INBOX_app, streams: [" + streams + "]}}"
	}
	first := l.addUser("app", "orders", declare("{name: A, consumers: [worker]}"))
	key := l.user("app").PublicKey

	l.edit(userKind, "app", declare("{name: A, createConsumers: true}, {name: B}"))
	l.Eventually(l.credentials).WithArguments("app").ShouldNot(gomega.Equal(first))
	l.Expect(l.user("app").PublicKey).To(gomega.Equal(key))

	second := l.credentials("app")
	conn := l.connect(0, second)
	l.edit(userKind, "app", declare("{name: A, createConsumers: true}"))
	l.awaitLockedOut(conn, second)
}

// cliScript does the work of package declaredaccess with the nats command, which reports a refused subject in its
// output even if it then succeeds.
const cliScript = `
nats() { "$CLI" --inbox-prefix _INBOX_app ${DOMAIN:+--js-domain "$DOMAIN"} "$@"; }
nats stream info ORDERS
nats publish --jetstream orders.new order
nats consumer info ORDERS worker
nats consumer next ORDERS worker | grep -x order

nats consumer add EVENTS own --pull --defaults
nats consumer next EVENTS own | grep -x event
nats consumer rm EVENTS own --force
nats stream get EVENTS 1 | grep -x event
nats subscribe --stream EVENTS --all --count 1 | grep -x event

nats kv get config first --raw | grep -x value
nats kv ls config | grep first
nats kv put state job.1 started
nats kv history state job.1 | grep started
nats kv del state job.1 --force

nats object ls assets | grep first
head -c 6M /dev/urandom > report
nats object put files report --no-progress
nats object get files report --output copy --no-progress
cmp report copy
nats object del files report --force
`

func TestStockClientsNeedOnlyDeclaredAccess(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	application := must.Return(filepath.Abs("testdata/application.py"))(t)
	for client, script := range map[string]string{
		"nats CLI": cliScript,
		"nats-py":  `"$PYTHON" "$APPLICATION" "$NATS_URL" "$NATS_CREDS" "$DOMAIN"`,
	} {
		for route, domain := range map[string]string{"directly": "", "through a leaf node": hubDomain} {
			t.Run(client+" "+route, func(t *testing.T) {
				t.Parallel()
				l := accessLab(t, false /* newAckFormat */)
				credentials := l.saveCredentials(l.addUser("app", "orders", declaredaccess.Permissions(domain)))
				server := l.servers[0]
				if domain != "" {
					server = l.startLeaf()
				}

				command := exec.CommandContext(t.Context(), "timeout", "5m", "bash", "-euxo", "pipefail", "-c", script)
				command.Dir = t.TempDir()
				command.Env = []string{
					"PATH=/usr/bin:/bin", "HOME=" + command.Dir, "APPLICATION=" + application, "DOMAIN=" + domain,
					"CLI=" + os.Getenv("HOLDFAST_NATS_CLI"), "PYTHON=" + os.Getenv("HOLDFAST_NATS_PYTHON"),
					"NATS_URL=" + server.Client, "NATS_CREDS=" + credentials, "NATS_TIMEOUT=30s",
				}
				output, err := command.CombinedOutput()

				l.Expect(err).NotTo(gomega.HaveOccurred(), "%s", output)
				l.Expect(os.ReadFile(server.Log())).NotTo(gomega.ContainSubstring("Violation"))
			})
		}
	}
}

// Both samples have a user that publishes and consumes. The second one is applied in two namespaces, as its page does.
func TestUsersOfTheSamplesConsume(t *testing.T) {
	t.Parallel()
	l := runningLab(t, 2, 3)
	team := l.tenant(1)
	natsenv.Run(&l.Fixture, natsenv.NewJetStream(&l.Fixture, "--resync-period=5s"), l.namespaces...)
	sample := must.Return(os.ReadFile("../../../config/samples/nats-application.yaml"))(t)
	localize := strings.NewReplacer("namespace: default", "namespace: "+l.Namespace,
		"namespace: billing", "namespace: "+team.Namespace, "nats://demo.default.svc:4222", l.servers[0].Client)
	for _, object := range env.Decode(t, []byte(localize.Replace(string(sample)))) {
		l.Must(l.Client.Create(t.Context(), object))
	}

	l.awaitReadyTrue("NatsStream", "orders")
	shop := l.jetStreamOf("shop", "_INBOX_shop")
	must.Return(shop.Publish(t.Context(), "orders.new", nil))(t)
	own := must.Return(shop.CreateConsumer(t.Context(), "orders", jetstream.ConsumerConfig{Durable: "shop"}))(t)
	l.Must(must.Return(own.Next())(t).DoubleAck(t.Context()))

	team.awaitReadyTrue("NatsConsumer", "mailer")
	team.awaitReadyTrue("NatsKeyValue", "settings")
	app := team.jetStreamOf("app", "_INBOX_app")
	must.Return(app.Publish(t.Context(), "invoices.new", nil))(t)
	mailer := must.Return(app.Consumer(t.Context(), "invoices", "mailer"))(t)
	l.Must(must.Return(mailer.Next())(t).DoubleAck(t.Context()))
	settings := must.Return(app.KeyValue(t.Context(), "settings"))(t)
	must.Return(settings.PutString(t.Context(), "currency", "EUR"))(t)
	l.Expect(settings.Keys(t.Context())).To(gomega.ConsistOf("currency"))
}

func (l *lab) awaitReadyTrue(kind, name string) {
	l.Helper()
	l.Eventually(l.Condition).WithArguments(kind, name, v1beta1.ConditionReady).
		Should(gomega.HaveField("Status", gomega.BeEquivalentTo("True")))
}

func (l *lab) jetStreamOf(user, inboxPrefix string) jetstream.JetStream {
	l.Helper()
	conn := l.connect(0, l.credentials(user), nats.CustomInboxPrefix(inboxPrefix))
	return must.Return(jetstream.New(conn, jetstream.WithDefaultTimeout(timeout)))(l)
}

func TestSchemaRejectsAccessThatCouldWiden(t *testing.T) {
	t.Parallel()
	l := newLab(t, 1, 0)
	holders := map[string]string{
		userKind:    l.accountRef("orders") + ", permissions: {jetstream: {%s}}",
		accountKind: l.operatorRef() + ", roles: [{name: a, permissions: {jetstream: {%s}}}]",
		"NatsCluster": "version: 2.15.4, replicas: 1, " +
			"staticAuth: {users: [{name: a, anonymous: true, permissions: {jetstream: {%s}}}]}",
	}

	for kind, spec := range holders {
		for _, access := range declaredaccess.Invalid {
			err := l.Client.Create(t.Context(), l.Build(kind, "invalid", fmt.Sprintf(spec, access)))
			l.Expect(err).To(gomega.MatchError(gomega.ContainSubstring("permissions.jetstream.")), "%s: %s", kind, access)
		}
		l.Create(kind, "valid", fmt.Sprintf(spec, declaredaccess.Unusual))
	}
}
