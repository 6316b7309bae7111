//go:build integration

package natsauth

import (
	"errors"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const withJetStream = "limits: {jetstream: {}}"

func TestStreamsBlockAccountDeletion(t *testing.T) {
	t.Parallel()
	l := runningLab(t, 1, 1)
	l.addAccount("data", withJetStream)
	key := l.account("data").PublicKey
	guest := l.addUser("guest", "data")
	owner := l.addUser("owner", "data")
	conn := l.connect(0, owner)
	l.addStream(conn, jetstream.MemoryStorage)

	l.edit(accountKind, "data", "limits: null")
	l.awaitReady(accountKind, "data", v1beta1.ReasonJetStreamDataRemains)

	l.annotate(accountKind, "data", v1beta1.AnnotationAcceptStreamAccessLoss, "false") // only its name is consent
	l.Delete(accountKind, "data")
	l.awaitDisabled(conn, "data", owner)
	l.removeAndWait(userKind, "guest")

	l.cancelDeletion("data")
	conn = l.connect(0, owner)
	l.awaitStream(conn)
	l.Must(l.checkRejected(guest))

	l.awaitReply(conn, "$JS.API.STREAM.DELETE.S", "success")
	l.Delete(accountKind, "data")
	l.AwaitGone(accountKind, "data")
	l.Eventually(storedJWT).WithArguments(l.servers[0], key).Should(gomega.BeEmpty())
	l.restartUntilHealthy(l.servers[0])
}

func TestWithdrawnAccountKeepsItsStreams(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := newLab(t, 2, 3)
	l.options.ServerGrace = time.Second
	l.start()
	l.bootstrap()
	team := l.tenant(1)
	l.grant("accounts", team, accountKind, operatorKind)
	identity := team.addSeed("identity", nkeys.PrefixByteAccount)
	user := l.newKey(nkeys.PrefixByteUser)
	team.addAccount("data", "limits: {jetstream: {tiers: [{name: R3}]}}",
		"keys: {identity: {secretKeyRef: {name: identity, key: seed}}}")
	managed := team.addUser("owner", "data")
	selfIssued := l.credentialsFile(l.encode(jwt.NewUserClaims(user.Public), identity), user)
	conn := l.connect(0, managed)

	selfIssuedConn := l.connect(1, selfIssued)
	l.Eventually(func() bool {
		return realnats.Meshed(l.Context(), l.servers[0].URL, l.servers[1].URL, l.servers[2].URL)
	}).Should(gomega.BeTrue())

	l.addStream(conn, jetstream.FileStorage)

	l.Delete(grantKind, "accounts")
	l.awaitLockedOut(conn, managed)
	l.Eventually(selfIssuedConn.IsClosed).Should(gomega.BeTrue())
	l.restartUntilHealthy(l.servers[2])
	_, err := dial(l.servers[2], selfIssued)
	l.Expect(err).To(gomega.MatchError(gomega.ContainSubstring("maximum account active connections")))

	l.grant("accounts", team, accountKind, operatorKind)
	l.awaitStream(l.connect(2, managed))
	l.Expect(l.operator().DeletedAccounts).To(gomega.BeEmpty())

	t.Log("An absent server may have streams, even after it has left the roster.")
	l.Must(l.servers[2].Kill())
	l.Eventually(func() int32 { return *l.account("orders").Distribution.Servers }).Should(gomega.BeEquivalentTo(2))
	l.Delete(accountKind, "orders")
	l.awaitReady(accountKind, "orders", v1beta1.ReasonObservationFailed)
	l.restart(l.servers[2])
	l.AwaitGone(accountKind, "orders")
}

func TestForcedDeletionInATerminatingNamespace(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 2, 1)
	team := l.tenant(1)
	server := l.servers[0]
	l.grant("accounts", team, accountKind, operatorKind)
	team.addAccount("data", withJetStream)
	key := team.account("data").PublicKey
	l.addStream(l.connect(0, team.addUser("owner", "data")), jetstream.FileStorage)

	// The test API server has no namespace controller to delete the content.
	l.Must(l.Client.Delete(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: team.Namespace}}))
	l.Must(l.Client.DeleteAllOf(t.Context(), &corev1.Secret{}, client.InNamespace(team.Namespace)))
	team.Delete(accountKind, "data")

	team.removeAndWait(userKind, "owner")
	team.awaitReady(accountKind, "data", v1beta1.ReasonJetStreamDataRemains)

	force := l.mergePatch("metadata: {annotations: {" + v1beta1.AnnotationAcceptStreamAccessLoss + ": data}}")
	l.Must(l.Client.Patch(t.Context(), team.Object(accountKind, "data"), force))
	team.AwaitGone(accountKind, "data")

	t.Log("The disabled account survives the loss of resolver storage and a key rotation.")
	stored := func() jwt.ClaimsData { return claims.Header(storedJWT(server, key)) }
	l.Must(errors.Join(server.Kill(), os.RemoveAll(resolverDir(server))))
	l.restartUntilHealthy(server)
	next := l.addSeed("next", nkeys.PrefixByteOperator)

	l.edit(operatorKind, "demo", signingKeys("next", "demo-operator-signing-1"))
	l.Await(operatorKind, "demo", v1beta1.ConditionRetiringKeysInUse, v1beta1.ReasonInUse)

	l.restartUntilHealthy(server)
	l.Eventually(stored).Should(gomega.And(
		gomega.HaveField("Issuer", next.Public), gomega.HaveField("Expires", gomega.BeZero())))

	t.Log("The public key is enough to recover the streams.")
	l.addSeed("recovered", nkeys.PrefixByteAccount)
	l.addAccount("recovered", withJetStream, "publicKey: "+key, signingKeys("recovered"))
	l.awaitStream(l.connect(0, l.addUser("rescuer", "recovered")))
}

func TestLimitsThatRejectAStreamAreNotApplied(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 1, 1)
	l.addAccount("data", "limits: {jetstream: {tiers: [{name: R1}, {name: R3}]}}")
	owner := l.addUser("owner", "data")
	conn := l.connect(0, owner)
	l.addStream(conn, jetstream.FileStorage)
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(timeout))
	l.Must(err)
	_, err = js.CreateConsumer(t.Context(), "S", jetstream.ConsumerConfig{Durable: "C"})
	l.Must(err)

	for _, tiers := range []string{
		"[{name: R3}]", "null", "[{name: R1, maxAckPending: 1}]", "[{name: R1, maxBytesRequired: true}]",
	} {
		l.edit(accountKind, "data", "limits: {jetstream: {tiers: "+tiers+"}}")
		l.awaitReady(accountKind, "data", v1beta1.ReasonJetStreamDataRemains)
		_, err = js.Publish(t.Context(), "S", nil)
		l.Must(err)
	}

	l.restartUntilHealthy(l.servers[0])
	l.awaitReply(l.connect(0, owner), "$JS.API.CONSUMER.INFO.S.C", `"num_pending":5`)

	l.edit(accountKind, "data", "limits: {jetstream: {tiers: [{name: R1}]}}")
	l.awaitReady(accountKind, "data", v1beta1.ReasonDistributed)
}

func TestAccountDeletionWaitsForAServerThatLostTheAccount(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := runningLab(t, 1, 1)
	l.addAccount("data", withJetStream)
	owner := l.addUser("owner", "data")
	server := l.servers[0]

	l.addStream(l.connect(0, owner), jetstream.FileStorage)
	l.awaitDistributed("data")

	l.stop()
	l.Must(errors.Join(server.Kill(), os.RemoveAll(resolverDir(server))))
	l.Delete(accountKind, "data")
	l.restart(server)
	l.start()
	l.awaitReady(accountKind, "data", v1beta1.ReasonJetStreamDataRemains)

	l.cancelDeletion("data")
	l.awaitStream(l.connect(0, owner))
}

// awaitDisabled waits until an account whose deletion waits for its streams has locked a client out.
func (l *lab) awaitDisabled(conn *nats.Conn, account string, credentials []byte) {
	l.Helper()
	l.Eventually(conn.IsClosed).Should(gomega.BeTrue(), "the client is still connected")
	l.Eventually(func() string {
		return l.Await(accountKind, account, v1beta1.ConditionReady, v1beta1.ReasonJetStreamDataRemains)
	}).Should(gomega.ContainSubstring("allows no connections"))
	l.Expect(dial(l.servers[0], credentials)).Error().To(gomega.HaveOccurred())
}

// cancelDeletion rewrites the annotation that kubectl apply would, and waits for the new account.
func (l *lab) cancelDeletion(account string) {
	l.Helper()
	current := func() *v1beta1.NatsAccount {
		found := &v1beta1.NatsAccount{}
		l.Must(client.IgnoreNotFound(l.Client.Get(l.Context(), l.Key(account), found)))
		return found
	}
	l.Eventually(current).Should(gomega.HaveField("Annotations", gomega.HaveKey(v1beta1.AnnotationDeletionPending)))
	deleted := current().UID

	l.annotate(accountKind, account, corev1.LastAppliedConfigAnnotation, "{}")
	l.Eventually(current).ShouldNot(gomega.HaveField("UID", gomega.BeElementOf(deleted, types.UID(""))))
	l.Await(accountKind, account, v1beta1.ConditionDistributed, v1beta1.ReasonAllServersCurrent)
}

// addStream creates the stream S with one message and a replica on every server.
func (l *lab) addStream(conn *nats.Conn, storage jetstream.StorageType) {
	l.Helper()
	l.awaitReply(conn, "$JS.API.STREAM.NAMES", `"limit":1024`)

	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(timeout))
	l.Must(err)
	config := jetstream.StreamConfig{Name: "S", Storage: storage, Replicas: len(l.servers)}
	_, err = realnats.CreateStream(l.Context(), js, config)
	l.Must(err)
	_, err = js.Publish(l.Context(), "S", nil)
	l.Must(err)
}

func (l *lab) awaitStream(conn *nats.Conn) {
	l.Helper()
	l.awaitReply(conn, "$JS.API.STREAM.INFO.S", `"messages":1,`)
}

// restartUntilHealthy restarts a server and waits until it would pass the startup probe of its Pod.
func (l *lab) restartUntilHealthy(server *realnats.Server) {
	l.Helper()
	l.restart(server)

	probe, err := http.NewRequestWithContext(l.Context(), http.MethodGet, server.URL+"/healthz", http.NoBody)
	l.Must(err)
	l.Eventually(func(g gomega.Gomega) {
		response, err := http.DefaultClient.Do(probe)
		g.Expect(err).NotTo(gomega.HaveOccurred())
		defer func() { _ = response.Body.Close() }()
		g.Expect(response).To(gomega.HaveHTTPStatus(http.StatusOK))
	}).Should(gomega.Succeed())
}

// A standalone server stores such limits, and does not become ready after its next restart.
func TestLimitsBeyondTheServerAreRefused(t *testing.T) {
	t.Parallel()
	l := newLab(t, 1, 1)
	server := l.servers[0]
	storage, _ := server.Config["jetstream"].(map[string]any)
	storage["max_file_store"] = 16 << 30
	storage["max_memory_store"] = 1 << 30
	l.start()
	l.bootstrap()
	owner := l.credentials("orders-admin")
	l.addStream(l.connect(0, owner), jetstream.FileStorage)
	for _, limits := range []string{"diskStorage: 100Gi", "diskStorage: 10Gi, memoryStorage: 2Gi"} {
		l.edit(accountKind, "orders", "limits: {jetstream: {"+limits+"}}")
		l.awaitReady(accountKind, "orders", v1beta1.ReasonLimitsExceedServer)
	}

	l.Create(accountKind, "tiered", l.operatorRef(),
		"limits: {jetstream: {tiers: [{name: R1, diskStorage: 4Gi}, {name: R3, diskStorage: 4Gi}]}}")
	l.awaitReady(accountKind, "tiered", v1beta1.ReasonLimitsExceedServer)

	l.restartUntilHealthy(server)
	l.awaitStream(l.connect(0, owner))

	t.Log("An account is retried when another one makes room.")
	l.edit(accountKind, "orders", "limits: {jetstream: {diskStorage: 8Gi, memoryStorage: null}}")
	l.awaitDistributed("tiered")
	l.awaitDistributed("orders")

	t.Log("Limits that are already in effect are reported.")
	storage["max_file_store"] = 12 << 30
	l.restart(server)
	l.awaitReady(accountKind, "orders", v1beta1.ReasonLimitsExceedServer)
	l.edit(accountKind, "orders", "limits: {jetstream: {diskStorage: 4Gi}}")
	l.awaitDistributed("orders")
	l.restartUntilHealthy(server)
}
