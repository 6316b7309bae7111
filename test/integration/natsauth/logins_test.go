//go:build integration

package natsauth

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/discard"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/ports"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// mqttLogin sends an MQTT 3.1.1 CONNECT, and returns the code in the CONNACK.
func mqttLogin(address, password string) (byte, error) {
	conn, err := net.DialTimeout("tcp", address, timeout)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(timeout))
	const level, userPasswordAndCleanSession = 4, 0xc2
	body := []byte{0, 4, 'M', 'Q', 'T', 'T', level, userPasswordAndCleanSession, 0, 60}
	for _, field := range []string{"client", "any", password} {
		body = append(binary.BigEndian.AppendUint16(body, uint16(len(field))), field...)
	}
	if _, err := conn.Write(append(binary.AppendUvarint([]byte{0x10}, uint64(len(body))), body...)); err != nil {
		return 0, err
	}
	var connack [4]byte
	_, err = io.ReadFull(conn, connack[:])
	return connack[3], err
}

func (l *lab) secret(user string) *corev1.Secret { return env.Get(l, user+"-creds", &corev1.Secret{}) }

// expectOnlyInSecret fails if the signature of a JWT appears in a log, event or object.
func (l *lab) expectOnlyInSecret(token string) {
	l.Helper()
	l.Expect(strings.Contains(string(l.output()), token[strings.LastIndex(token, ".")+1:])).To(gomega.BeFalse())
}

func (l *lab) gauge(name string) float64 {
	families, err := l.registry.Gather()
	l.Must(err)
	for _, family := range families {
		if family.GetName() == name {
			return family.GetMetric()[0].GetGauge().GetValue()
		}
	}
	return 0
}

func TestMQTTClientLogsInWithBearerToken(t *testing.T) {
	t.Parallel()
	const accepted, notAuthorized = byte(0), byte(5)
	l := newLab(t, 1, 1)
	address := ports.Address(t)
	l.servers[0].Config["mqtt"] = map[string]any{"listen": address}
	l.start()
	l.bootstrap()

	l.applySample("auth-roles.yaml")
	l.awaitDistributed("telemetry")

	awaitCode := func(token string, code byte) {
		l.Helper()
		l.Eventually(mqttLogin).WithArguments(address, token).Should(gomega.Equal(code))
	}
	bearer := func(user string) string { return string(l.secret(user).Data[v1beta1.BearerTokenKey]) }
	l.credentials("sensor")

	token := bearer("sensor")
	awaitCode(token, accepted)
	awaitCode(l.user("sensor").IssuedJWT, notAuthorized)
	l.expectOnlyInSecret(token)

	l.Must(l.Client.Patch(t.Context(), l.secret("sensor"), l.mergePatch("data: {bearer.jwt: null}")))
	l.resync(userKind, "sensor")
	l.Eventually(bearer).WithArguments("sensor").Should(gomega.Equal(token))

	t.Log("Turning bearer off revokes the token.")
	l.addUser("browser", "telemetry", "bearer: true")
	token = bearer("browser")
	awaitCode(token, accepted)

	l.edit(userKind, "browser", "bearer: false")
	awaitCode(token, notAuthorized)

	l.connect(0, l.credentials("browser"))
	l.Expect(l.secret("browser").Data).To(gomega.HaveLen(1))
	awaitCode(l.user("browser").IssuedJWT, notAuthorized)
}

func TestOnlyMQTTStreamsWithMessagesBlockAnAccountsDeletion(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := newLab(t, 1, 1)
	address := ports.Address(t)
	l.servers[0].Config["mqtt"] = map[string]any{"listen": address}
	l.start()
	l.bootstrap()

	for _, account := range []string{"unused", "retained"} {
		l.addAccount(account, withJetStream)
		l.addUser(account, account, "connectionTypes: [MQTT]")
		token := string(l.secret(account).Data[v1beta1.BearerTokenKey])
		l.Eventually(mqttLogin).WithArguments(address, token).Should(gomega.BeZero())
	}
	l.awaitReply(l.connect(0, l.addUser("owner", "retained")), "$MQTT.rmsgs.topic", `"seq"`)

	l.Delete(accountKind, "retained")
	l.Eventually(l.Await).WithArguments(accountKind, "retained", v1beta1.ConditionReady,
		v1beta1.ReasonJetStreamDataRemains).Should(gomega.ContainSubstring("($MQTT_rmsgs)"))

	l.removeAndWait(accountKind, "unused")
	l.Expect(l.operator().DeletedAccounts).To(gomega.ConsistOf(gomega.HaveField("State", v1beta1.DeletedAccountDisabled)))
	l.restartUntilHealthy(l.servers[0])
}

func TestRolesConfineATenant(t *testing.T) {
	t.Parallel()
	l := runningLab(t, 2, 1)
	tenant := l.tenant(1)
	roles := func(subject string) string {
		return fmt.Sprintf("roles: [{name: admin}, {name: app, permissions: {publish: {allow: [%q]}}}]", subject)
	}
	l.addAccount("shared", roles("a.{{tag(namespace)}}.{{name()}}"))
	l.grant("users", tenant, userKind, accountKind)
	add := func(name string, fields ...string) {
		tenant.Create(userKind, name, append(fields, l.accountRef("shared"))...)
	}
	add("app", "role: app")
	add("free")
	add("a.b", "role: app")
	app := tenant.credentials("app")
	free := tenant.credentials("free")
	admin := l.addUser("admin", "shared", "role: admin")
	service := l.connect(0, admin)
	conn := l.connect(0, app)
	own := "a." + tenant.Namespace + ".app"
	l.serve(service, "a.>")

	l.serve(service, "b")
	l.awaitReply(conn, own, "served")
	l.awaitReply(l.connect(0, tenant.credentials("a.b")), "a."+tenant.Namespace+".a_b", "served")
	l.expectPublishDenied(conn, "b")

	t.Log("An edit of the role applies to the same credentials.")
	l.edit(accountKind, "shared", roles("b"))
	l.Eventually(conn.IsClosed).Should(gomega.BeTrue())
	conn = l.connect(0, app)
	l.awaitReply(conn, "b", "served")
	l.expectPublishDenied(conn, own)

	t.Log("A binding revokes the namespace's other users, and admits no other role.")
	predict := func(edit string) string {
		account := env.Get(l, "shared", &v1beta1.NatsAccount{})
		l.Must(l.Client.Patch(t.Context(), account, l.mergePatch("spec: {"+edit+"}"), client.DryRunAll))
		steps, err := discard.Preview(t.Context(), l.Client, account)
		l.Must(err)
		return strings.Join(steps.Loss().Phrases(), ", ")
	}

	binding := "roleBindings: [{roles: [app], namespace: " + tenant.Namespace + "}]"
	unconfined := l.connect(0, free)
	l.Expect(predict(binding)).To(gomega.HaveSuffix(tenant.user("free").PublicKey))

	l.edit(accountKind, "shared", binding)
	l.awaitLockedOut(unconfined, free)

	add("climber", "role: admin")
	for _, name := range []string{"free", "climber"} {
		tenant.awaitReady(userKind, name, v1beta1.ReasonRoleNotPermitted)
		tenant.AwaitGone("Secret", name+"-creds")
	}

	tenant.edit(userKind, "free", "role: app")
	l.expectPublishDenied(l.connect(0, tenant.credentials("free")), own)

	l.Must(l.checkRejected(free))

	t.Log("A role survives a rotation, and its revocations survive its removal.")
	l.addSeed("next", nkeys.PrefixByteAccount)
	l.edit(accountKind, "shared", signingKeys("next", "shared-account-signing-1"))
	l.Await(accountKind, "shared", v1beta1.ConditionRetiringKeysInUse, v1beta1.ReasonNoneInUse)

	l.edit(accountKind, "shared", signingKeys("next"))
	l.awaitLockedOut(conn, app)

	app = tenant.credentials("app")
	free = tenant.credentials("free")
	conn = l.connect(0, app)
	tenant.removeAndWait(userKind, "free")

	lost := predict("roles: [{name: admin}]")
	l.Expect(lost).To(gomega.HaveSuffix("role app"))

	l.edit(accountKind, "shared", `roles: [{name: admin, permissions: {publish: {deny: ["{{typo()}}"]}}}]`)
	l.awaitReady(accountKind, "shared", v1beta1.ReasonInvalidJWT)
	l.awaitLockedOut(conn, app)
	l.awaitEvent("Discarding " + lost)
	tenant.awaitReady(userKind, "app", v1beta1.ReasonRoleNotFound)

	l.edit(accountKind, "shared", roles("b"))
	l.connect(0, app)
	l.Must(l.checkRejected(free))
}

func TestExpiredRevocationsAreRemoved(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := runningLab(t, 1, 1)
	forever := l.addUser("app", "orders")
	conn := l.connect(0, forever)
	first := l.user("app").PublicKey

	l.edit(userKind, "app", "jwtTTL: 1h")
	l.awaitLockedOut(conn, forever)

	limited := l.credentials("app")
	conn = l.connect(0, limited)
	second := l.user("app").PublicKey
	l.Expect(l.user("app").ExpiresAt.Time).To(gomega.BeTemporally("~", time.Now().Add(time.Hour), timeout))
	l.Expect(l.gauge("nats_operator_user_jwt_expiry_seconds")).To(gomega.BeNumerically("~", 3600, timeout.Seconds()))
	l.Expect(l.gauge("nats_operator_user_jwt_lifetime_seconds")).To(gomega.BeEquivalentTo(3600))

	// This entry stands for a key that was replaced two hours ago.
	old := l.newKey(nkeys.PrefixByteUser).Public
	past := time.Now().Add(-2 * time.Hour).UTC()
	l.Eventually(l.user).WithArguments("app").Should(gomega.HaveField("ReplacedKeys", gomega.BeEmpty()))

	l.editStatus(userKind, "app", fmt.Sprintf("{replacedKeys: [{publicKey: %s, at: %q, expiredBy: %q}]}",
		old, past.Format(time.RFC3339), past.Add(time.Hour).Format(time.RFC3339)))
	l.resync(userKind, "app")
	l.Eventually(l.user).WithArguments("app").Should(gomega.HaveField("ReplacedKeys", gomega.BeEmpty()))

	l.removeAndWait(userKind, "app")
	l.awaitLockedOut(conn, limited)

	key := l.account("orders").PublicKey
	l.Eventually(func() jwt.RevocationList { return claims.DecodeAccount(storedJWT(l.servers[0], key), key).Revocations }).
		Should(gomega.And(gomega.HaveLen(2), gomega.HaveKey(first), gomega.HaveKey(second)))
	l.Eventually(func() []v1beta1.Revocation { return l.account("orders").Revocations }).Should(gomega.ConsistOf(
		gomega.And(gomega.HaveField("PublicKey", first), gomega.HaveField("ExpiredBy", gomega.BeNil())),
		gomega.And(gomega.HaveField("PublicKey", second),
			gomega.HaveField("ExpiredBy.Time", gomega.BeTemporally("~", time.Now().Add(time.Hour), timeout)))))
}

func TestExpiringUserKeepsWorkingAcrossRenewals(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 2, 1)
	tenant := l.tenant(1)
	l.grant("users", tenant, userKind, accountKind)
	l.serve(l.connect(0, l.addUser("service", "orders")), "ping")
	tenant.Create(userKind, "app", l.accountRef("orders"), "jwtTTL: 2m")
	first := tenant.credentials("app")
	key := tenant.user("app").PublicKey
	copied := l.connect(0, first)

	// Like a client with a mounted file, this one reads the current credentials for each connection.
	var file atomic.Pointer[[]byte]
	file.Store(&first)
	seed, err := jwt.ParseDecoratedUserNKey(first)
	l.Must(err)
	conn, err := nats.Connect(l.servers[0].Client, nats.ReconnectWait(100*time.Millisecond),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}),
		nats.UserJWT(func() (string, error) { return jwt.ParseDecoratedJWT(*file.Load()) }, seed.Sign))
	l.Must(err)
	defer conn.Close()

	tokens := map[string]bool{}
	served := map[string]bool{}
	l.Eventually(func() int {
		current := tenant.secret("app").Data["user.creds"]
		file.Store(&current)
		token, err := jwt.ParseDecoratedJWT(current)
		l.Must(err)

		tokens[token] = true
		l.Expect(time.Until(time.Unix(claims.Header(token).Expires, 0))).To(gomega.BeNumerically(">", 45*time.Second))
		l.Expect(tenant.user("app").Conditions).To(gomega.HaveEach(gomega.HaveField("Status", gomega.BeEquivalentTo("True"))))

		if request(conn, "ping") == "served" {
			served[token] = true
		}
		return len(served) - 1
	}, 4*time.Minute, time.Second).Should(gomega.Equal(3))

	l.Expect(served).To(gomega.Equal(tokens))
	l.Expect(conn.Stats().Reconnects).To(gomega.BeNumerically(">", 0))
	l.Expect(copied.IsClosed()).To(gomega.BeTrue())

	l.Must(l.checkRejected(first))
	l.connect(0, *file.Load())
	l.Expect(tenant.user("app").PublicKey).To(gomega.Equal(key))
	l.Expect(l.account("orders").Revocations).To(gomega.BeEmpty())
	for token := range tokens {
		l.expectOnlyInSecret(token)
	}
}

func TestImportByPublicKey(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := runningLab(t, 1, 1)
	identity := l.newKey(nkeys.PrefixByteAccount)
	user := l.newKey(nkeys.PrefixByteUser)
	foreign := jwt.NewAccountClaims(identity.Public)
	foreign.Exports.Add(&jwt.Export{Subject: "public", Type: jwt.Service},
		&jwt.Export{Subject: "private", Type: jwt.Service, TokenReq: true})
	l.pushExternally(l.connect(0, l.addUser("admin", "sys")), foreign)
	exporter := l.connect(0, l.credentialsFile(l.encode(jwt.NewUserClaims(user.Public), identity), user))
	l.serve(exporter, "*")

	l.addAccount("importer")
	activation := jwt.NewActivationClaims(l.account("importer").PublicKey)
	activation.ImportSubject = "private"
	activation.ImportType = jwt.Service

	byKey := func(key, fields string) string { return "{type: Service, publicKey: " + key + ", " + fields + "}" }
	l.edit(accountKind, "importer", "imports: ["+strings.Join([]string{
		byKey(identity.Public, "subject: public, localSubject: local"),
		byKey(identity.Public, "subject: private, activationToken: "+l.encode(activation, identity)),
		// These would bypass the grants of managed accounts.
		byKey(l.account("orders").PublicKey, "subject: a"), byKey(l.operator().SystemAccount.PublicKey, "subject: b"),
	}, ", ")+"]")

	l.awaitReady(accountKind, "importer", v1beta1.ReasonImportsUnresolved)
	conn := l.connect(0, l.addUser("app", "importer"))
	l.awaitReply(conn, "local", "served")
	l.awaitReply(conn, "private", "served")
	l.Expect(l.account("importer").Imports).To(gomega.ConsistOf(
		gomega.HaveField("Export", identity.Public+"/public"), gomega.HaveField("Export", identity.Public+"/private")))
}
