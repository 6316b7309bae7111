//go:build integration

package natsauth

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestOneApplyCreatesAccountsAndUsers(t *testing.T) {
	t.Parallel()
	l := runningLab(t, 1, 3)
	l.awaitReady(operatorKind, "demo", v1beta1.ReasonSigned)

	operator := l.operator()
	l.Expect(operator.SeedSecrets).To(gomega.Equal(v1beta1.SeedSecrets{
		Identity: "demo-operator-identity", Signing: []string{"demo-operator-signing-1"}, Records: "demo-operator-records",
	}))
	l.Expect(l.credentials("shop")).To(gomega.MatchRegexp(seedPattern.String()), "the leak scan must recognize seeds")
	l.Expect(os.ReadFile(l.logFile)).To(gomega.ContainSubstring("Generated a key"), "the leak scan must see the log")

	shop := l.connect(1, l.credentials("shop"), nats.CustomInboxPrefix("_INBOX_shop"))
	l.serve(l.connect(2, l.credentials("orders-admin")), "orders.new")
	l.awaitReply(shop, "orders.new", "served")
	l.expectPublishDenied(shop, "payments")

	token := l.account("orders").JWT
	reader := l.connect(0, l.addUser("reader", "orders", "preset: readonly"), nats.CustomInboxPrefix("_INBOX.readonly"))
	l.awaitReply(reader, "$JS.API.INFO", `"max_storage":10737418240`)
	l.expectPublishDenied(reader, "$JS.API.STREAM.DELETE.ORDERS")
	l.Must(l.checkRejected(l.addUser("leaf", "orders", "preset: leafnode")))
	l.Expect(l.account("orders").JWT).To(gomega.Equal(token), "creating users must not re-sign the account")

	l.edit(accountKind, "orders", "limits: {connections: 1000}")
	l.awaitDistributed("orders")

	orders := l.account("orders")
	for _, server := range l.servers {
		l.Expect(claims.DecodeAccount(storedJWT(server, orders.PublicKey), orders.PublicKey).Limits.Conn).
			To(gomega.BeEquivalentTo(1000))
	}

	l.Must(shop.Flush())
	l.Expect(l.operator().JWT).To(gomega.Equal(operator.JWT), "a new NATS operator JWT would restart the servers")

	l.addAccount("plain")
	l.awaitReply(l.connect(0, l.addUser("plain", "plain")), "$JS.API.INFO", "not enabled for account")

	credentials := l.credentials("shop")
	l.removeAndWait(userKind, "shop")
	l.Must(l.checkRejected(credentials))
	l.Eventually(shop.IsClosed).Should(gomega.BeTrue())
	l.Expect(l.Exists("Secret", "shop-creds")).To(gomega.BeFalse())
	l.Must(reader.Flush())
}

func TestExportsAndImports(t *testing.T) {
	t.Parallel()
	l := runningLab(t, 1, 1)
	l.applySample("auth-exports.yaml")
	l.awaitDistributed("monitoring")
	l.awaitDistributed("core")

	l.Expect(l.account("core").Imports).To(gomega.Equal([]v1beta1.ImportStatus{
		{Export: "monitoring/alerts", Subject: "alerts.>", LocalSubject: "alerts.>", Type: "Stream"},
		{
			Export: "monitoring/query", Subject: "query", LocalSubject: "monitoring.query", Type: "Service",
			Activation: "Signed",
		},
	}))

	l.Eventually(func() bool {
		return env.Get(l, "core", &natsv1beta1.NatsAccountTrust{}).Status.JWT == l.account("core").JWT
	}).Should(gomega.BeTrue())

	exporter := l.connect(0, l.addUser("exporter", "monitoring"))
	importer := l.connect(0, l.addUser("importer", "core"))
	l.serve(exporter, "query")
	l.awaitReply(importer, "monitoring.query", "served")

	alerts, err := importer.SubscribeSync("alerts.disk")
	l.Must(errors.Join(err, importer.Flush(), exporter.Publish("alerts.disk", nil)))
	_, err = alerts.NextMsg(timeout)
	l.Must(err)

	l.Create(accountKind, "unlisted", l.operatorRef(), "imports: [{export: query, "+l.accountRef("monitoring")+"}]")
	l.awaitReady(accountKind, "unlisted", v1beta1.ReasonImportsUnresolved)
	l.awaitReply(l.connect(0, l.addUser("unlisted", "unlisted")), "query", "no responders")

	t.Log("Rotating the exporter's key replaces the activation token.")
	l.addSeed("next", nkeys.PrefixByteAccount)
	l.edit(accountKind, "monitoring", signingKeys("next", "monitoring-account-signing-1"))
	l.Await(accountKind, "monitoring", v1beta1.ConditionRetiringKeysInUse, v1beta1.ReasonNoneInUse)

	l.edit(accountKind, "monitoring", signingKeys("next"))
	l.awaitDistributed("monitoring")

	l.serve(l.connect(0, l.credentials("exporter")), "query")
	l.awaitReply(importer, "monitoring.query", "served")

	t.Log("An importer cannot keep a withdrawn import by making its own spec invalid.")
	l.edit(accountKind, "core", signingKeys("missing"))
	l.awaitReady(accountKind, "core", v1beta1.ReasonKeysPending)
	l.Expect(l.account("core").Conditions).NotTo(
		gomega.ContainElement(gomega.HaveField("Reason", v1beta1.ReasonNoneInUse)), "the rotation has not started")
	l.edit(accountKind, "monitoring", "exports: [{name: query, type: Service, subject: query, access: Private}]")
	l.awaitReply(importer, "monitoring.query", "no responders")
}

func TestSystemPresets(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 1, 3)
	l.addAccount("tiered", "exports: [{preset: jetstream-stepdown}]", "limits: {jetstream: {tiers: [{name: R3}]}}")
	l.Eventually(func() bool {
		return realnats.Meshed(l.Context(), l.servers[0].URL, l.servers[1].URL, l.servers[2].URL)
	}).Should(gomega.BeTrue())

	conn := l.connect(0, l.addUser("owner", "tiered"))
	l.awaitReply(conn, "$JS.API.STREAM.NAMES", `"limit":1024`)

	js, err := jetstream.New(conn)
	l.Must(err)
	_, err = realnats.CreateStream(l.Context(), js, jetstream.StreamConfig{Name: "S", Replicas: 3})
	l.Must(err)

	_, err = js.CreateStream(l.Context(), jetstream.StreamConfig{Name: "R1"})
	l.Expect(err).To(gomega.MatchError(gomega.ContainSubstring("tiered limit")))

	balancer := l.addUser("balancer", "sys", "preset: jetstream-controller")
	stepdown := "acc." + l.account("tiered").PublicKey + ".$JS.API.STREAM.LEADER.STEPDOWN.S"
	inbox := nats.CustomInboxPrefix("_INBOX.jetstream-controller")
	l.awaitReply(l.connect(0, balancer, inbox), stepdown, `"success":true`)

	t.Log("A server starts although the system account imports from an account that it does not have.")
	l.Must(errors.Join(l.servers[2].Kill(), os.RemoveAll(resolverDir(l.servers[2]))))
	l.restart(l.servers[2])
	conn = l.connect(2, balancer, inbox)
	l.awaitReply(conn, stepdown, `"success":true`)

	l.expectPublishDenied(conn, "$SYS.REQ.CLAIMS.UPDATE")
	_, err = conn.SubscribeSync("_INBOX.auth-controller.>")
	l.Must(err)
	l.Eventually(conn.LastError).Should(gomega.MatchError(gomega.ContainSubstring("Subscription to")))

	t.Log("Presets restrict subjects, not servers: a cluster-controller user can remove any server.")
	conn = l.connect(0, l.credentials("cluster-controller"), nats.CustomInboxPrefix("_INBOX.cluster-controller"))
	// A meta leader that removes itself may not reply, so repeat the request until it shows the effect.
	l.Eventually(func() (*nats.Msg, error) {
		return conn.Request("$JS.API.SERVER.REMOVE", []byte(`{"peer":"demo-2"}`), 10*time.Second)
	}).Should(gomega.HaveField("Data", gomega.ContainSubstring("not a member")))
}

func TestAccountIsRenewedAndRestored(t *testing.T) {
	t.Parallel()
	l := runningLab(t, 1, 1)
	l.Expect(claims.Header(l.operator().SystemAccount.JWT).Expires).To(gomega.BeZero())
	l.Expect(l.gauge("nats_operator_account_jwt_expiry_seconds")).To(gomega.BeNumerically("~", 48*3600, 3600))

	l.addAccount("short", "jwtTTL: 5s")
	short := l.account("short")
	l.Eventually(func() int64 { return claims.Header(storedJWT(l.servers[0], short.PublicKey)).Expires }).
		Should(gomega.BeNumerically(">", claims.Header(short.JWT).Expires))
	l.edit(accountKind, "short", "jwtTTL: 0")
	l.awaitDistributed("short")
	l.Expect(claims.Header(l.account("short").JWT).Expires).To(gomega.BeZero())

	l.Must(errors.Join(l.servers[0].Kill(), os.RemoveAll(resolverDir(l.servers[0]))))
	l.Await(accountKind, "orders", v1beta1.ConditionDistributed, v1beta1.ReasonUnreachable)
	l.Must(l.servers[0].Start())
	l.connect(0, l.credentials("shop"))
}

func TestNewerJWTOnTheServersIsSuperseded(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 1, 1)
	before := l.account("orders")
	revoked := l.newKey(nkeys.PrefixByteUser).Public
	drifted := claims.DecodeAccount(before.JWT, before.PublicKey)
	drifted.Limits.Conn = 1
	drifted.Revoke(revoked)
	l.pushExternally(l.connect(0, l.addUser("admin", "sys")), drifted)
	l.resync(accountKind, "orders")

	l.Eventually(func() (*jwt.AccountClaims, error) {
		return jwt.DecodeAccountClaims(storedJWT(l.servers[0], before.PublicKey))
	}).Should(gomega.And(
		gomega.HaveField("Limits.Conn", gomega.BeEquivalentTo(500)),
		gomega.HaveField("IssuedAt", gomega.BeNumerically(">", drifted.IssuedAt)),
		gomega.HaveField("Revocations", gomega.HaveKey(revoked)),
	))
}

func TestSteadyStateWritesNothing(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := newLab(t, 1, 1)
	l.options.ResyncPeriod = time.Second
	l.start()
	l.bootstrap()
	l.applySample("auth-exports.yaml")
	l.Create(userKind, "orphan", l.accountRef("missing"))

	l.removeAndWait(userKind, "shop")
	l.awaitDistributed("core")

	pushes := l.countPushes()
	// Each attempt covers several resyncs of every object.
	l.Eventually(func(g gomega.Gomega) {
		requests := l.requests.Take()
		pushed := pushes.Swap(0)
		g.Expect(requests).NotTo(gomega.HaveKey(gomega.Satisfy(env.Request.Writes)))
		g.Expect(pushed).To(gomega.BeZero())
		g.Expect(requests[env.Request{Verb: "get", Resource: "secrets"}]).To(gomega.BeNumerically(">", 30))
	}).WithPolling(4 * time.Second).Should(gomega.Succeed())
}
