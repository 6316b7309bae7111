//go:build integration

package natsauth

import (
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/test/support/hostile"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const connectionKind = natsv1beta1.KindNatsConnection

// newLabWithoutDefault is like newLab, but the sample's NatsOperator names its connection, and the controller has none.
func newLabWithoutDefault(t *testing.T, namespaces, servers int) *lab {
	t.Helper()
	l := newLab(t, namespaces, servers)
	l.options.SystemConnection = client.ObjectKey{}
	l.namesConnection = true
	return l
}

// site returns a lab with the same controller, for a NatsOperator with one server of its own in the given namespace.
func (l *lab) site(namespace int) *lab {
	l.Helper()
	d := &deployment{env: l.env, namespaces: l.namespaces[namespace:], home: l.home, namesConnection: true}
	site := d.bind(l.TB, 0)
	d.servers = site.newServers(1)
	return site
}

// addConnection creates another NatsConnection with the controller's credentials.
func (l *lab) addConnection(name string, server *realnats.Server) {
	l.Helper()
	l.Create(connectionKind, name, fmt.Sprintf("servers: [%q]", server.Client),
		"credentials: {secretKeyRef: {name: auth-controller-creds}}")
}

func (l *lab) awaitConnection(reason string) string {
	l.Helper()
	return l.Await(operatorKind, "demo", v1beta1.ConditionConnected, reason)
}

// expectStillRevoking checks that a deleted user keeps waiting for the servers.
func (l *lab) expectStillRevoking(user string) {
	l.Helper()
	l.awaitReady(userKind, user, v1beta1.ReasonDistributing)
	l.Consistently(l.Exists, 3*l.options.RetryPeriod).WithArguments(userKind, user).Should(gomega.BeTrue())
}

func TestFrozenServersDelayNoOtherNatsOperator(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	staging := newLabWithoutDefault(t, 2, 1)
	production := staging.site(1)
	staging.start()

	for _, l := range []*lab{staging, production} {
		l.bootstrap()
		l.awaitConnection(v1beta1.ReasonConnected)
	}
	for l, other := range map[*lab]*lab{staging: production, production: staging} {
		l.serve(l.connect(0, l.credentials("orders-admin")), "echo")
		l.awaitReply(l.connect(0, l.credentials("orders-admin")), "echo", "served")
		l.Must(other.checkRejected(l.credentials("shop")))
		l.Expect(storedJWT(other.servers[0], l.account("orders").PublicKey)).To(gomega.BeEmpty())
	}

	frozenLogin := staging.credentials("shop")
	frozenClient := staging.connect(0, frozenLogin)
	login := production.credentials("shop")
	conn := production.connect(0, login)

	staging.Must(staging.servers[0].Freeze())
	staging.Delete(userKind, "shop")
	production.Delete(userKind, "shop")
	production.Eventually(conn.IsClosed, 10*time.Second).Should(gomega.BeTrue())
	production.AwaitGone(userKind, "shop")
	production.Must(production.checkRejected(login))

	staging.awaitConnection(v1beta1.ReasonUnreachable)
	staging.Expect(staging.Exists(userKind, "shop")).To(gomega.BeTrue())
	production.addAccount("later")

	staging.Must(staging.servers[0].Thaw())
	staging.awaitLockedOut(frozenClient, frozenLogin)
	staging.AwaitGone(userKind, "shop")
	staging.Expect(staging.unrevokedKeys()).To(gomega.BeEmpty())
}

func TestDefaultConnectionGetsNoJWTOfAnotherNatsOperator(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := newLab(t, 2, 0)
	team := l.tenant(1)

	var signedByOwner, signedByOther atomic.Int64
	var own atomic.Pointer[string]
	liar := hostile.Resolver(func(subject string, body []byte) (string, bool) {
		if issuer := claims.Header(string(body)).Issuer; issuer == *own.Load() {
			signedByOwner.Add(1)
		} else if issuer != "" {
			signedByOther.Add(1)
		}
		return hostile.Agreeable(subject, body)
	})

	l.start()
	l.Create(operatorKind, "demo", "systemAccountRef: {name: sys}")
	l.Create(systemKind, "sys", l.operatorRef())
	l.addUser("auth-controller", "sys", "preset: auth-controller")
	own.Store(&l.operator().SigningKeys[0])
	l.Create(connectionKind, "auth-controller", fmt.Sprintf("servers: [%q]", hostile.Listen(t, liar.Serve)),
		"credentials: {secretKeyRef: {name: auth-controller-creds}}")
	l.awaitConnection(v1beta1.ReasonConnected)

	team.Create(operatorKind, "demo", "systemAccountRef: {name: sys}")
	team.Create(systemKind, "sys", "operatorRef: {name: demo}")
	team.Create(accountKind, "orders", "operatorRef: {name: demo}")
	team.Await(accountKind, "orders", v1beta1.ConditionDistributed, v1beta1.ReasonNoSystemConnection)
	team.Expect(team.awaitConnection(v1beta1.ReasonNoSystemConnection)).
		To(gomega.ContainSubstring("another NatsOperator"))
	team.AwaitGate(operatorKind, "demo", "SystemConnectionConfigured", "15m0s")

	l.Expect(signedByOwner.Load()).To(gomega.BeNumerically(">", 0))
	l.Expect(signedByOther.Load()).To(gomega.BeZero())
}

func TestSystemConnectionInAnotherNamespaceNeedsAGrant(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := newLabWithoutDefault(t, 2, 1)
	l.start()
	l.bootstrap()

	other := l.tenant(1)
	other.CreateSecret("auth-controller-creds", map[string]string{"user.creds": string(l.credentials("auth-controller"))})
	other.addConnection("shared", l.servers[0])
	awaitDenied := func() {
		l.Await(operatorKind, "demo", v1beta1.ConditionReferencesResolved, v1beta1.ReasonNoGrant)
		l.Expect(l.Await(accountKind, "orders", v1beta1.ConditionDistributed, v1beta1.ReasonNoSystemConnection)).
			To(gomega.ContainSubstring("no NatsReferenceGrant"))
	}

	l.edit(operatorKind, "demo", "systemConnectionRef: {name: shared, namespace: "+other.Namespace+"}")
	awaitDenied()
	l.Create(accountKind, "later", l.operatorRef())
	l.awaitReady(accountKind, "later", v1beta1.ReasonSigned)
	l.Expect(storedJWT(l.servers[0], l.account("later").PublicKey)).To(gomega.BeEmpty())

	other.Create(grantKind, "operator",
		fmt.Sprintf("from: [{group: %s, kind: %s, namespace: %s}]", v1beta1.GroupVersion.Group, operatorKind, l.Namespace),
		fmt.Sprintf("to: [{group: %s, kind: %s}]", natsv1beta1.GroupVersion.Group, connectionKind))
	l.awaitDistributed("later")
	l.awaitConnection(v1beta1.ReasonConnected)
	l.Expect(l.operator().SystemConnections).To(gomega.ConsistOf(gomega.HaveField("Name", "shared")))

	other.Delete(grantKind, "operator")
	awaitDenied()
}

func TestChangedConnectionCompletesNoRevocationForEarlierServers(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := newLabWithoutDefault(t, 1, 1)
	l.start()
	l.bootstrap()
	l.awaitConnection(v1beta1.ReasonConnected)

	// The second server has the same name as the first, and trusts the same NatsOperator.
	next := l.newServers(1)[0]
	l.restart(next)
	l.addConnection("next", next)
	login := l.credentials("shop")

	l.Must(l.servers[0].Freeze())
	l.Delete(userKind, "shop")
	l.awaitRevocations("orders", 1)
	l.edit(operatorKind, "demo", "systemConnectionRef: {name: next}")
	l.Await(accountKind, "orders", v1beta1.ConditionDistributed, v1beta1.ReasonSystemConnectionChanged)
	l.connectTo(next, l.credentials("orders-admin"))

	t.Log("The wait survives a restart of the controller.")
	l.stop()
	l.start()
	l.expectStillRevoking("shop")

	t.Log("After a return to the first server, the second is the one that is left behind.")
	l.Must(l.servers[0].Thaw())
	l.edit(operatorKind, "demo", "systemConnectionRef: {name: auth-controller}")
	l.Eventually(l.checkRejected).WithArguments(login).Should(gomega.Succeed())
	l.Eventually(l.awaitConnection).WithArguments(v1beta1.ReasonSystemConnectionChanged).
		Should(gomega.ContainSubstring(v1beta1.AnnotationAcceptRevocationLoss + "=" + l.Key("next").String()))
	l.Expect(l.Exists(userKind, "shop")).To(gomega.BeTrue())

	l.follow(l.operator().Conditions, v1beta1.ConditionConnected, operatorKind, "demo")
	l.AwaitGone(userKind, "shop")
	l.awaitConnection(v1beta1.ReasonConnected)
}

func TestChangedConnectionToTheSameClusterWaitsForAnAbsentServer(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := runningLab(t, 1, 2)
	login := l.credentials("shop")
	l.addConnection("next", l.servers[0])

	l.Must(l.servers[1].Kill())
	l.Delete(userKind, "shop")
	l.Await(accountKind, "orders", v1beta1.ConditionDistributed, v1beta1.ReasonServersBehind)
	l.edit(operatorKind, "demo", "systemConnectionRef: {name: next}")
	l.Eventually(l.operator).Should(gomega.HaveField("SystemConnections",
		gomega.ConsistOf(gomega.HaveField("Name", "next"))))
	l.expectStillRevoking("shop")

	l.restart(l.servers[1])
	l.AwaitGone(userKind, "shop")
	l.Must(l.checkRejected(login))
}

func (l *lab) pointConnectionAt(urls ...string) {
	l.Helper()
	l.edit(connectionKind, "auth-controller", `servers: ["`+strings.Join(urls, `", "`)+`"]`)
}

func TestEditedServersCompleteNoRevocationForEarlierServers(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := runningLab(t, 1, 1)
	l.awaitConnection(v1beta1.ReasonConnected)
	login := l.credentials("shop")

	// With different names, the roster could keep the old server beside the new one.
	next := l.newServers(1)[0]
	next.Config["server_name"] = "next"
	l.restart(next)
	l.pointConnectionAt(next.Client)
	first := l.awaitConnection(v1beta1.ReasonSystemConnectionChanged)
	l.Await(accountKind, "orders", v1beta1.ConditionDistributed, v1beta1.ReasonSystemConnectionChanged)

	l.Delete(userKind, "shop")
	l.stop()
	l.start()
	l.expectStillRevoking("shop")
	l.connect(0, login)

	t.Log("The first server is recognized after a restart, and gets the revocation.")
	l.restart(l.servers[0])
	l.pointConnectionAt(l.servers[0].Client)
	l.Eventually(l.checkRejected).WithArguments(login).Should(gomega.Succeed())
	l.Eventually(l.awaitConnection).WithArguments(v1beta1.ReasonSystemConnectionChanged).ShouldNot(gomega.Equal(first))
	l.Expect(l.Exists(userKind, "shop")).To(gomega.BeTrue())

	l.follow(l.operator().Conditions, v1beta1.ConditionConnected, operatorKind, "demo")
	l.AwaitGone(userKind, "shop")
	l.awaitConnection(v1beta1.ReasonConnected)
}

func TestOtherAddressesOfTheSameServersRaiseNoAlarm(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := runningLab(t, 1, 1)
	l.awaitConnection(v1beta1.ReasonConnected)
	server := l.servers[0]
	host, port, err := net.SplitHostPort(strings.TrimPrefix(server.Client, "nats://"))
	l.Must(err)
	renamed := "nats://" + net.JoinHostPort("::ffff:"+host, port)

	for _, change := range []func(){
		func() { l.pointConnectionAt(renamed) },
		func() { l.restart(server) },
		func() {
			l.Must(server.Kill())
			l.pointConnectionAt(renamed, server.Client)
			l.restart(server)
		},
	} {
		before := l.operator().SystemConnections[0]
		change()
		l.Eventually(l.operator).Should(gomega.HaveField("SystemConnections",
			gomega.ConsistOf(gomega.Not(gomega.Equal(before)))))
		l.awaitConnection(v1beta1.ReasonConnected)
	}
	l.removeAndWait(userKind, "shop")
}
