//go:build integration

package natsauth

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/pendingrevocation"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/revocation"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const narrowed = "permissions: {publish: {allow: [a]}}"

func TestRevocationIgnoresBrokenSpecsAndSecrets(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := runningLab(t, 2, 1)
	team := l.tenant(1)
	l.grant("users", team, userKind, accountKind)
	editSecret := func(user string, change func(*corev1.Secret)) {
		secret := env.Get(team, user+"-creds", &corev1.Secret{})
		change(secret)
		l.Must(l.Client.Update(t.Context(), secret))
	}
	breakages := map[string]func(user string){
		"invalid-key": func(user string) { team.edit(userKind, user, "publicKey: U"+strings.Repeat("A", 55)) },
		"immutable": func(user string) {
			editSecret(user, func(s *corev1.Secret) { s.Immutable = new(true) })
			team.edit(userKind, user, narrowed)
		},
		"disowned": func(user string) {
			editSecret(user, func(s *corev1.Secret) {
				s.OwnerReferences = nil
				s.Annotations = nil
			})
			team.edit(userKind, user, narrowed)
		},
		"foreign": func(user string) {
			team.addSeed("taken", nkeys.PrefixByteUser)
			team.edit(userKind, user, "credentials: {secretKeyRef: {name: taken}}")
		},
		"corrupt": func(user string) {
			editSecret(user, func(s *corev1.Secret) { s.Data = map[string][]byte{"user.creds": {0}, "other": {1}} })
			team.resync(userKind, user)
		},
	}
	old := map[string][]byte{}
	for user := range breakages {
		team.Create(userKind, user, l.accountRef("orders"))
	}
	for user := range breakages {
		old[user] = team.credentials(user)
		l.connect(0, old[user])
	}
	team.Create(userKind, "swapped", l.accountRef("orders"), narrowed)
	decoy := team.credentials("swapped")
	team.edit(userKind, "swapped", "permissions: null")
	old["swapped"] = team.credentials("swapped")

	l.stop()
	editSecret("swapped", func(s *corev1.Secret) { s.Data["user.creds"] = decoy })
	team.edit(userKind, "swapped", narrowed)
	for user, breakage := range breakages {
		breakage(user)
	}
	l.edit(accountKind, "orders", signingKeys("missing")+", imports: [{export: e, "+l.accountRef("missing")+"}]")

	l.start()
	for user, credentials := range old {
		l.Eventually(l.checkRejected).WithArguments(credentials).Should(gomega.Succeed(), user)
	}
	team.awaitReady(userKind, "immutable", v1beta1.ReasonKeysPending)

	l.edit(accountKind, "orders", "keys: null, imports: null")
	team.awaitReady(userKind, "immutable", v1beta1.ReasonSecretConflict)

	l.connect(0, team.credentials("corrupt"))
	l.Expect(env.Get(team, "corrupt-creds", &corev1.Secret{}).Data).To(gomega.HaveKey("other"))
	l.awaitRevocations("orders", len(old))
	l.awaitDistributed("orders")
	l.Expect(l.account("orders").Revocations).To(gomega.HaveLen(len(old)), "a blocked user must not use up keys")

	t.Log("A mistake elsewhere in the spec does not keep a removed signing key valid.")
	credentials := l.credentials("shop")
	conn := l.connect(0, credentials)
	l.addSeed("next", nkeys.PrefixByteAccount)
	l.edit(accountKind, "orders", signingKeys("next")+", exports: [{name: a, type: Stream, subject: a b}]")
	l.awaitLockedOut(conn, credentials)
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(request *http.Request) (*http.Response, error) { return f(request) }

// A tenant that updates its objects in a loop wins every race with the controller's status updates.
func TestRevocationNeedsNoWriteToTheTenantsObjects(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := newLab(t, 2, 1)
	team := l.tenant(1)
	var hostile atomic.Bool

	l.start(func(next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(r *http.Request) (*http.Response, error) {
			if !hostile.Load() || r.Method != http.MethodPut || !strings.Contains(r.URL.Path, "/"+team.Namespace+"/") {
				return next.RoundTrip(r)
			}
			return &http.Response{StatusCode: http.StatusConflict, Body: io.NopCloser(strings.NewReader(""))}, nil
		})
	})

	l.bootstrap()
	l.grant("users", team, userKind, accountKind)
	l.grant("accounts", team, accountKind, operatorKind)
	l.grant("imports", team, accountKind, accountKind)
	team.Create(userKind, "deleted", l.accountRef("orders"))
	team.Create(userKind, "denied", l.accountRef("orders"))
	l.addAccount("api", "exports: [{name: api, type: Service, subject: api}]")
	team.addAccount("caller", "imports: [{export: api, "+l.accountRef("api")+"}]")
	l.serve(l.connect(0, l.addUser("api", "api")), "api")
	deleted := team.credentials("deleted")
	denied := team.credentials("denied")
	caller := team.addUser("caller", "caller")
	deletedConn := l.connect(0, deleted)
	deniedConn := l.connect(0, denied)

	callerConn := l.connect(0, caller)
	l.awaitReply(callerConn, "api", "served")

	hostile.Store(true)
	team.Create(userKind, "unrecorded", l.accountRef("orders"))
	team.Delete(userKind, "deleted")
	l.awaitLockedOut(deletedConn, deleted)
	l.Expect(team.Exists("Secret", "unrecorded-creds")).To(gomega.BeFalse(), "its key could not be revoked")

	l.Must(deniedConn.Flush())
	l.Delete(grantKind, "users")
	l.awaitLockedOut(deniedConn, denied)

	l.Delete(grantKind, "imports")
	l.awaitReply(callerConn, "api", "no responders")

	l.Delete(grantKind, "accounts")
	l.awaitLockedOut(callerConn, caller)
}

func TestRevocationWorksWhenTheJWTIsFull(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	t.Run("maxPayload", func(t *testing.T) { expectRevocationInFullJWT(t, 16<<10, 400) })
	t.Run("status", func(t *testing.T) {
		tier.FullOnly(t)
		expectRevocationInFullJWT(t, 1<<20, revocation.Limit)
	})
}

func expectRevocationInFullJWT(t *testing.T, maxPayload, revocations int) {
	t.Helper()
	l := newLab(t, 1, 1)
	l.servers[0].Config["max_payload"] = maxPayload
	l.start()
	l.bootstrap()
	credentials := l.credentials("shop")
	bystander := l.user("orders-admin").PublicKey
	conn := l.connect(0, credentials)

	var exports []string
	for i := range 800 {
		exports = append(exports, fmt.Sprintf("{name: e%d, type: Stream, subject: s%[1]d.%s}", i, strings.Repeat("x", 200)))
	}

	l.edit(accountKind, "orders", "exports: ["+strings.Join(exports[:min(len(exports), maxPayload/200)], ",")+"]")
	l.awaitReady(accountKind, "orders", v1beta1.ReasonInvalidJWT)

	l.edit(accountKind, "orders", "exports: null")
	l.awaitDistributed("orders")

	l.stop()
	status := l.account("orders")
	for range revocations {
		status.Revocations = append(status.Revocations, v1beta1.Revocation{
			RevokedKey: v1beta1.RevokedKey{PublicKey: l.newKey(nkeys.PrefixByteUser).Public, At: metav1.Now()},
			Issuers:    status.SigningKeys,
		})
	}

	patch, err := json.Marshal(map[string]any{"status": status})
	l.Must(err)
	l.Must(l.Client.Status().Patch(t.Context(), l.Object(accountKind, "orders"),
		client.RawPatch(types.MergePatchType, patch)))
	l.Delete(userKind, "shop")

	l.start()
	l.awaitLockedOut(conn, credentials)
	l.AwaitGone(userKind, "shop")
	l.awaitEvent("its revocation list is full")
	l.Eventually(func() error { return l.checkRejected(l.credentials("orders-admin")) }).ShouldNot(gomega.Succeed())

	l.connect(0, l.credentials("orders-admin"))
	l.Expect(l.user("orders-admin").PublicKey).To(gomega.Equal(bystander))
}

func (l *lab) awaitEvent(text string) {
	l.Helper()
	l.Eventually(func() ([]corev1.Event, error) {
		var list corev1.EventList
		err := l.Client.List(l.Context(), &list, client.InNamespace(l.Namespace))
		return list.Items, err
	}).Should(gomega.ContainElement(gomega.HaveField("Message", gomega.ContainSubstring(text))))
}

// terminate starts the deletion of the namespace and deletes its Secrets. The test API server has no namespace
// controller to delete the rest.
func (l *lab) terminate() {
	l.Helper()
	l.Must(l.Client.Delete(l.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: l.Namespace}}))
	l.Must(l.Client.DeleteAllOf(l.Context(), &corev1.Secret{}, client.InNamespace(l.Namespace)))
}

func (l *lab) unrevokedKeys() (ids []string) {
	l.Helper()
	var records corev1.ConfigMapList
	l.Must(l.Client.List(l.Context(), &records, client.InNamespace(l.home), client.HasLabels{pendingrevocation.Label}))
	for _, record := range records.Items {
		ids = append(ids, record.Data["id"])
	}
	return ids
}

func TestNamespaceDeletionRevokesOrReports(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := runningLab(t, 2, 1)
	team := l.tenant(1)
	l.grant("users", team, userKind, accountKind)
	l.grant("accounts", team, accountKind, operatorKind)
	team.Create(userKind, "guest", l.accountRef("orders"))
	identity := team.addSeed("identity", nkeys.PrefixByteAccount)
	user := l.newKey(nkeys.PrefixByteUser)
	team.addAccount("data", withJetStream, "keys: {identity: {secretKeyRef: {name: identity, key: seed}}}")
	team.addAccount("plain")
	member := team.addUser("member", "plain")
	guest := team.credentials("guest")
	selfIssued := l.credentialsFile(l.encode(jwt.NewUserClaims(user.Public), identity), user)
	memberConn := l.connect(0, member)
	guestConn := l.connect(0, guest)
	selfIssuedConn := l.connect(0, selfIssued)
	l.addStream(selfIssuedConn, jetstream.MemoryStorage)

	team.terminate()
	team.Delete(accountKind, "data")
	team.removeAndWait(accountKind, "plain")
	team.removeAndWait(userKind, "member")

	team.removeAndWait(userKind, "guest")
	l.awaitLockedOut(memberConn, member)
	l.awaitLockedOut(guestConn, guest)
	l.Eventually(selfIssuedConn.IsClosed).Should(gomega.BeTrue(), "a stream must not keep the account open")
	team.awaitReady(accountKind, "data", v1beta1.ReasonJetStreamDataRemains)

	force := l.mergePatch("metadata: {annotations: {" + v1beta1.AnnotationAcceptStreamAccessLoss + ": data}}")
	l.Must(l.Client.Patch(t.Context(), team.Object(accountKind, "data"), force))
	team.AwaitGone(accountKind, "data")
	l.Expect(l.unrevokedKeys()).To(gomega.BeEmpty())

	t.Log("Without the NatsOperator nothing can be signed, so the keys are reported.")
	want := []string{l.user("shop").PublicKey, l.user("cluster-controller").PublicKey, l.account("orders").PublicKey}
	l.terminate()
	l.Delete(operatorKind, "demo")

	l.Delete(systemKind, "sys")
	l.awaitReady(accountKind, "orders", v1beta1.ReasonReferenceNotFound)

	l.removeAndWait(userKind, "shop")
	l.removeAndWait(userKind, "cluster-controller")
	l.removeAndWait(accountKind, "orders")
	l.Expect(l.unrevokedKeys()).To(gomega.ConsistOf(want))
}

func TestLostGrantIsReportedIfNoServerCanBeTold(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := runningLab(t, 2, 1)
	team := l.tenant(1)
	l.grant("users", team, userKind, accountKind)
	team.Create(userKind, "guest", l.accountRef("orders"))
	credentials := team.credentials("guest")
	key := team.user("guest").PublicKey

	l.abandon(operatorKind, "demo")
	l.awaitReady(accountKind, "orders", v1beta1.ReasonReferenceNotFound)
	l.Delete(grantKind, "users")
	team.awaitReady(userKind, "guest", v1beta1.ReasonReferenceNotPermitted)
	l.Eventually(func() []v1beta1.RevokedKey { return team.user("guest").ReplacedKeys }).Should(gomega.BeEmpty())
	l.connect(0, credentials)
	l.Expect(l.unrevokedKeys()).To(gomega.ConsistOf(key))
}

func TestUnloadedAccountIsNotTreatedAsEmpty(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := runningLab(t, 2, 1)
	team := l.tenant(1)
	server := l.servers[0]
	l.grant("accounts", team, accountKind, operatorKind)
	team.addAccount("data", withJetStream)
	owner := team.addUser("owner", "data")
	key := team.account("data").PublicKey
	l.addStream(l.connect(0, owner), jetstream.FileStorage)

	l.stop()
	l.Must(errors.Join(server.Kill(), os.RemoveAll(resolverDir(server))))
	l.Delete(grantKind, "accounts")
	l.restart(server)

	l.start()
	l.Eventually(l.operator).Should(gomega.HaveField("DeletedAccounts",
		gomega.ConsistOf(v1beta1.DeletedAccount{
			PublicKey: key, Namespace: team.Namespace, State: v1beta1.DeletedAccountDisabled,
		})))

	l.grant("accounts", team, accountKind, operatorKind)
	l.awaitStream(l.connect(0, owner))
}

func TestExpiredAccountIsNotTreatedAsEmpty(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	l := runningLab(t, 1, 1)
	l.addAccount("data", withJetStream, "jwtTTL: 10s")
	owner := l.addUser("owner", "data")
	conn := l.connect(0, owner)
	l.addStream(conn, jetstream.FileStorage)

	l.stop()
	l.Eventually(conn.IsClosed).Should(gomega.BeTrue())
	l.Delete(accountKind, "data")
	l.restart(l.servers[0])
	l.start()
	l.awaitReady(accountKind, "data", v1beta1.ReasonJetStreamDataRemains)

	l.cancelDeletion("data")
	l.awaitStream(l.connect(0, owner))
}
