//go:build integration

package natsauth

import (
	"errors"
	"os"
	"testing"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// A server that was away may have any earlier JWT of the account.
func TestShorterLifetimeDoesNotShortenADeletion(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 1, 1)
	l.addAccount("tenant", "jwtTTL: 0s")
	key := l.account("tenant").PublicKey
	l.edit(accountKind, "tenant", "jwtTTL: 1h")
	l.awaitDistributed("tenant")

	l.removeAndWait(accountKind, "tenant")
	l.Expect(l.operator().DeletedAccounts).To(gomega.ConsistOf(v1beta1.DeletedAccount{PublicKey: key}))

	l.addAccount("tenant", "jwtTTL: 1h")
	l.removeAndWait(accountKind, "tenant")
	l.Expect(l.operator().DeletedAccounts).To(gomega.ConsistOf(v1beta1.DeletedAccount{PublicKey: key}))
}

// With watchNamespaces, the controller's RoleBinding is deleted together with the namespace.
func TestAccountIsDisabledWhenItsNamespaceLosesTheRoleBinding(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 2, 1)
	team := l.tenant(1)
	l.grant("accounts", team, accountKind, operatorKind)
	l.grant("users", team, userKind, accountKind)
	team.Create(userKind, "guest", l.accountRef("orders"))
	team.addAccount("data", withJetStream)
	owner := team.addUser("owner", "data")
	guest := team.credentials("guest")
	conn := l.connect(0, owner)
	guestConn := l.connect(0, guest)
	l.addStream(conn, jetstream.FileStorage)

	team.terminate()
	l.Must(l.Client.DeleteAllOf(t.Context(), &rbacv1.RoleBinding{}, client.InNamespace(team.Namespace)))
	controller, err := client.New(l.config, client.Options{})
	l.Must(err)
	l.Eventually(func() error { return controller.Get(t.Context(), team.Key("data"), team.Object(accountKind, "data")) }).
		Should(gomega.MatchError(apierrors.IsForbidden, "IsForbidden"))

	team.Delete(accountKind, "data")
	team.Delete(userKind, "guest")
	l.awaitLockedOut(conn, owner)
	l.awaitLockedOut(guestConn, guest)
	l.Expect(l.operator().DeletedAccounts).To(gomega.ConsistOf(gomega.HaveField("State", v1beta1.DeletedAccountDisabled)))
}

func TestWatchedNamespaceIsDeletedAcrossARestart(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	role := &rbacv1.ClusterRole{}
	rules, err := os.ReadFile("../../../charts/holdfast-nats/files/finalizers/auth-controller.yaml")
	if err := errors.Join(err, yaml.UnmarshalStrict(rules, &role.Rules)); err != nil {
		t.Fatal(err)
	}
	role.Rules = append(role.Rules,
		rbacv1.PolicyRule{APIGroups: []string{""}, Resources: []string{"namespaces"}, Verbs: []string{"get"}})
	l := newLab(t, 2, 1, role)
	l.start()
	l.bootstrap()
	team := l.tenant(1)
	l.grant("accounts", team, accountKind, operatorKind)
	l.grant("users", team, userKind, accountKind)
	team.Create(userKind, "guest", l.accountRef("orders"))
	team.addAccount("data", withJetStream)
	team.addAccount("plain")
	owner := team.addUser("owner", "data")
	member := team.addUser("member", "plain")
	guest := team.credentials("guest")
	conn := l.connect(0, owner)
	memberConn := l.connect(0, member)
	guestConn := l.connect(0, guest)
	l.addStream(conn, jetstream.FileStorage)

	l.stop()
	team.terminate()
	l.Must(l.Client.DeleteAllOf(t.Context(), &rbacv1.RoleBinding{}, client.InNamespace(team.Namespace)))

	controller, err := client.New(l.config, client.Options{})
	l.Must(err)
	l.Eventually(func() error { return controller.Get(t.Context(), team.Key("x"), &corev1.Secret{}) }).
		Should(gomega.MatchError(apierrors.IsForbidden, "IsForbidden"))

	objects := team.backup().without("^Secret/")
	for _, object := range objects {
		team.Delete(object.GetKind(), object.GetName())
	}

	l.start()
	l.awaitLockedOut(conn, owner)
	l.awaitLockedOut(memberConn, member)
	l.awaitLockedOut(guestConn, guest)
	team.awaitReady(accountKind, "data", v1beta1.ReasonJetStreamDataRemains)

	team.annotate(accountKind, "data", v1beta1.AnnotationAcceptStreamAccessLoss, "data")
	for _, object := range objects {
		team.AwaitGone(object.GetKind(), object.GetName())
	}
	l.Expect(l.unrevokedKeys()).To(gomega.BeEmpty())
}

func TestAccountIsNotEmptyWithoutASystemConnection(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 2, 1)
	team := l.tenant(1)
	l.grant("accounts", team, accountKind, operatorKind)
	team.addAccount("data", withJetStream)
	owner := team.addUser("owner", "data")
	conn := l.connect(0, owner)
	l.addStream(conn, jetstream.MemoryStorage)

	l.Delete(grantKind, "accounts")
	l.awaitLockedOut(conn, owner)
	team.awaitReady(accountKind, "data", v1beta1.ReasonReferenceNotPermitted)

	connection := l.Build("NatsConnection", "auth-controller")
	connection.Object["spec"] = env.Get(l, "auth-controller", l.Object("NatsConnection", "auth-controller")).Object["spec"]
	l.abandon("NatsConnection", "auth-controller")
	l.Await(accountKind, "orders", v1beta1.ConditionDistributed, v1beta1.ReasonNoSystemConnection)

	team.edit(accountKind, "data", "limits: null")
	l.grant("accounts", team, accountKind, operatorKind)
	team.awaitReady(accountKind, "data", v1beta1.ReasonSigned)

	team.removeAndWait(accountKind, "data")
	l.Expect(l.operator().DeletedAccounts).To(gomega.ConsistOf(gomega.HaveField("State", v1beta1.DeletedAccountDisabled)))

	l.Must(l.Client.Create(t.Context(), connection))
	team.addAccount("data", withJetStream)
	l.awaitStream(l.connect(0, owner))
}

// A server ignores the JWT that a deleted account had.
func TestAccountReturnsAfterAnUnrecordedDeletion(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 1, 1)
	shop := l.credentials("shop")
	l.stopAndDeleteOrders()

	l.start()
	l.Expect(l.connect(0, shop).Flush()).To(gomega.Succeed())
}

// A server refuses a JWT that was issued before the last deletion, even if it has never had that JWT.
func TestAccountReturnsAfterADeletionBetweenSigningAndPushing(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()

	l := runningLab(t, 1, 1)
	shop := l.credentials("shop")
	l.stopAndDeleteOrders()
	unpushed := env.Get(l, "orders", &v1beta1.NatsAccount{})
	unpushed.Status.Distribution.Current = new(int32(0))
	l.Must(l.Client.Status().Update(t.Context(), unpushed))
	l.Must(errors.Join(l.servers[0].Stop(), l.servers[0].Start())) // the process must not know the JWT either

	l.start()
	l.Expect(l.connect(0, shop).Flush()).To(gomega.Succeed())
}

// stopAndDeleteOrders stops the controller, and deletes the account orders from the server.
func (l *lab) stopAndDeleteOrders() {
	l.Helper()
	key := l.account("orders").PublicKey
	conn := l.connect(0, l.credentials("shop"))
	admin := l.connect(0, l.addUser("admin", "sys"))
	l.stop()
	signer, _ := keys.Parse(env.Get(l, "demo-operator-signing-1", &corev1.Secret{}).Data["seed"], nkeys.PrefixByteOperator)
	deletion := jwt.NewGenericClaims(signer.Public)
	deletion.Data["accounts"] = []string{key}

	l.Must(admin.Publish("$SYS.REQ.CLAIMS.DELETE", []byte(l.encode(deletion, signer))))
	l.Eventually(conn.IsClosed).Should(gomega.BeTrue())
}

func TestUserDeletedAfterItsAccountStaysRevoked(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := runningLab(t, 1, 1)
	deleted := l.credentials("shop")
	kept := l.credentials("orders-admin")
	l.removeAndWait(accountKind, "orders")
	l.removeAndWait(userKind, "shop")
	l.addAccount("orders")

	l.connect(0, kept)
	l.Expect(l.checkRejected(deleted)).To(gomega.Succeed())
}
