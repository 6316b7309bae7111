//go:build integration

package natsauth

import (
	"fmt"
	"testing"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/revocation"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// rebuildWithVolume starts the server again on its volume, with the JWT that the restored objects preload.
func (l *lab) rebuildWithVolume(saved backup) {
	l.Helper()
	l.Must(l.servers[0].Kill())
	l.rebuild(saved)
	l.awaitReady("NatsOperatorTrust", "demo", v1beta1.ReasonMirrored)
	l.restart(l.servers[0])
}

func TestSystemAccountRevocationsSurviveARebuild(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 1, 1)
	revoked := [][]byte{l.addUser("early", "sys"), l.credentials("auth-controller")}
	saved := l.backup().without("-records$|/early")
	revoked = append(revoked, l.addUser("admin", "sys"), l.addUser("tenant", "orders"))
	for _, user := range []string{"early", "admin", "tenant"} {
		l.removeAndWait(userKind, user)
	}
	l.Delete("Secret", "auth-controller-creds") // the backup has credentials of the controller that are revoked too

	l.resync(userKind, "auth-controller")
	l.Eventually(l.checkRejected).WithArguments(revoked[1]).Should(gomega.Succeed())

	for _, objects := range []backup{saved, saved.without("-creds$")} {
		l.rebuildWithVolume(objects)
		l.awaitReady(systemKind, "sys", v1beta1.ReasonDistributed)
		l.awaitDistributed("orders")
		for _, credentials := range revoked {
			l.Must(l.checkRejected(credentials))
		}
		l.Expect(claims.IsProvisional(l.operator().SystemAccount.JWT)).To(gomega.BeFalse())
	}
}

func TestRestoredSystemAccountReplacesUnknownKeysWithConsent(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 1, 1)
	saved := l.backup().without("-creds$")
	old := l.credentials("auth-controller")
	l.addSeed("next", nkeys.PrefixByteAccount)

	l.edit(systemKind, "sys", signingKeys("next"))
	l.Eventually(l.checkRejected).WithArguments(old).Should(gomega.Succeed())

	l.rebuildWithVolume(saved)
	l.Eventually(l.checkRejected).WithArguments(l.credentials("auth-controller")).Should(gomega.Succeed())

	system := env.Get(l, "sys", &v1beta1.NatsSystemAccount{})
	l.Expect(fmt.Sprint(system.Status.Waits)).To(gomega.ContainSubstring("then restart them"))

	l.annotate(systemKind, "sys", v1beta1.AnnotationAcceptHistoryLoss, string(system.UID))
	l.Eventually(func() bool { return claims.IsProvisional(l.operator().SystemAccount.JWT) }).Should(gomega.BeFalse())

	l.restart(l.servers[0])
	l.awaitReady(systemKind, "sys", v1beta1.ReasonDistributed)
}

func TestTenantCannotFillTheRevocationList(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := newLab(t, 3, 1)
	l.servers[0].Config["max_payload"] = 4 << 10
	l.start()
	l.bootstrap()
	eve := l.tenant(1)
	team := l.tenant(2)
	conn := l.connect(0, l.credentials("shop"))
	l.grant("eve", eve, userKind, accountKind)
	l.grant("team", team, userKind, accountKind)

	const batch = 8
	for round := range 6 { // more users than the list has room for
		for i := range batch {
			eve.Create(userKind, fmt.Sprint("u", round, "-", i), l.accountRef("orders"))
		}
		for i := range batch {
			l.Eventually(eve.Condition).WithArguments(userKind, fmt.Sprint("u", round, "-", i), v1beta1.ConditionReady).
				Should(gomega.HaveField("Reason", gomega.BeElementOf(v1beta1.ReasonSigned, v1beta1.ReasonRevocationShareUsed)))
		}

		l.Must(l.Client.DeleteAllOf(t.Context(), &v1beta1.NatsUser{}, client.InNamespace(eve.Namespace)))
		for i := range batch {
			eve.AwaitGone(userKind, fmt.Sprint("u", round, "-", i))
		}
	}

	eve.Create(userKind, "last", l.accountRef("orders"))
	eve.awaitReady(userKind, "last", v1beta1.ReasonRevocationShareUsed)

	team.Create(userKind, "guest", l.accountRef("orders"))
	l.connect(0, team.credentials("guest"))
	l.Expect(revocation.List(l.account("orders").Revocations)).NotTo(gomega.HaveKey(jwt.All))

	l.Must(conn.Flush())

	l.addSeed("next", nkeys.PrefixByteAccount)
	l.edit(accountKind, "orders", signingKeys("next"))
	eve.awaitReady(userKind, "last", v1beta1.ReasonSigned)
}

func TestGrantLimitsAccountsAndUsers(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const exceeded = v1beta1.ReasonGrantLimitExceeded
	l := runningLab(t, 2, 1)
	team := l.tenant(1)
	l.grant("users", team, userKind, accountKind)
	l.edit(grantKind, "users", "limits: {maxUsers: 1}")
	l.grant("accounts", team, accountKind, operatorKind)
	team.addAccount("first", "limits: {jetstream: {}}")
	l.edit(grantKind, "accounts", "limits: {maxAccounts: 1, accountConnections: 1, accountDiskStorage: 1Mi}")
	key := team.account("first").PublicKey
	stored := func() int64 { return claims.DecodeAccount(storedJWT(l.servers[0], key), key).Limits.DiskStorage }

	l.Eventually(stored).Should(gomega.BeEquivalentTo(1 << 20))
	team.edit(accountKind, "first", "limits: {connections: 9, jetstream: {diskStorage: 2Mi}}")
	team.awaitReady(accountKind, "first", exceeded)

	credentials := team.addUser("own", "first")
	l.awaitReply(l.connect(0, credentials), "$JS.API.INFO", `"max_storage":1048576`)
	l.Expect(dial(l.servers[0], credentials)).Error().To(gomega.HaveOccurred())

	team.Create(accountKind, "second", l.operatorRef())
	team.Create(userKind, "first", l.accountRef("orders"))
	team.Create(userKind, "second", l.accountRef("orders"))
	team.awaitReady(userKind, "first", v1beta1.ReasonSigned)
	team.awaitReady(userKind, "second", exceeded)
	team.awaitReady(accountKind, "second", exceeded)

	l.edit(grantKind, "users", "limits: null")
	l.edit(grantKind, "accounts", "limits: null")
	team.awaitReady(userKind, "second", v1beta1.ReasonSigned)
	team.awaitDistributed("second")
	l.Eventually(stored).Should(gomega.BeEquivalentTo(2 << 20))
}

func TestForgedStatusRevokesAndTakesNothing(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 2, 1)
	eve := l.tenant(1)
	conn := l.connect(0, l.credentials("shop"))
	l.awaitRecorded("orders", "shop")

	eve.Create(userKind, "forged", l.accountRef("orders"))
	eve.editStatus(userKind, "forged", fmt.Sprintf("{publicKey: %s, replacedKeys: [{publicKey: %[1]s, at: %[2]q}, "+
		"{publicKey: '*', at: %[2]q}]}", l.user("shop").PublicKey, "2100-01-01T00:00:00Z"))
	l.removeAndWait(userKind, "orders-admin")
	l.awaitRevocations("orders", 1)

	l.Must(conn.Flush())

	l.grant("accounts", eve, accountKind, operatorKind)
	eve.addAccount("thief")
	l.addAccount("victim")
	victim := l.account("victim")
	l.stop()
	l.lose(l.backup().only("NatsAccount/victim"))
	eve.editStatus(
		accountKind,
		"thief",
		fmt.Sprintf("{publicKey: %s, jwt: %s, ownership: null}", victim.PublicKey, victim.JWT),
	)

	l.start()
	l.Eventually(func() string { return eve.account("thief").PublicKey }).ShouldNot(gomega.Equal(victim.PublicKey))
	l.Expect(storedJWT(l.servers[0], victim.PublicKey)).To(gomega.Equal(victim.JWT))

	anything := []string{"*"}
	tenant, err := client.New(l.Env.UserWithRole(t, &rbacv1.Role{
		ObjectMeta: metav1.ObjectMeta{Namespace: eve.Namespace},
		Rules:      []rbacv1.PolicyRule{{APIGroups: anything, Resources: anything, Verbs: anything}},
	}), client.Options{})
	l.Must(err)

	l.Eventually(func() error {
		return tenant.Status().Patch(t.Context(), eve.Object(userKind, "forged"), l.mergePatch("status: {issuer: A}"))
	}).Should(gomega.MatchError(gomega.ContainSubstring("attest")))

	eve.addAccount("later")
}
