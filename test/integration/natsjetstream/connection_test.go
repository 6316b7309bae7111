//go:build integration

package natsjetstream

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	apiresource "k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/ports"
	"github.com/holdfast-dev/holdfast/test/support/testca"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// trusting returns the settings of a server with the given accounts.
func trusting(operator *testjwt.Operator, accounts ...testjwt.Account) map[string]any {
	preload := map[string]string{operator.System.Key: operator.System.JWT}
	for _, account := range accounts {
		preload[account.Key] = account.JWT
	}
	return map[string]any{"operator": operator.JWT, "resolver": "MEMORY", "resolver_preload": preload}
}

// documentedPermissions returns the permissions that the guide gives the controller's user.
func (f *fixture) documentedPermissions() (p jwt.Permissions) {
	guide, err := os.ReadFile("../../../docs/how-to/jetstream-connections.md")
	f.Must(err)
	p.Pub.Allow = regexp.MustCompile(`\$JS\.(API|SNAPSHOT)[A-Z.*>]+`).FindAllString(string(guide), -1)
	p.Sub.Allow = regexp.MustCompile(`_INBOX[a-z.>-]+|\$JS\.EVENT[A-Z.*>]+`).FindAllString(string(guide), -1)
	f.Expect(p.Pub.Allow).NotTo(gomega.BeEmpty())
	f.Expect(p.Sub.Allow).To(gomega.ConsistOf("_INBOX.jetstream-controller.>", "$JS.EVENT.ADVISORY.>"))
	return p
}

func (f *fixture) setSecret(name string, data map[string][]byte) *corev1.Secret {
	f.Helper()
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: f.Namespace, Name: name}, Data: data}
	f.Must(client.IgnoreAlreadyExists(f.Client.Create(f.Context(), secret.DeepCopy())))
	f.Must(f.Client.Update(f.Context(), secret))
	return secret
}

// serveExternal starts a server with TLS and JWT authentication, creates the Secret of the adoption sample and returns
// the server's URL.
func (f *fixture) serveExternal() string {
	operator := testjwt.NewOperator("external")
	dir := f.TempDir()
	address := ports.Address(f.TB)
	account := operator.Account("shop", testjwt.WithJetStream())
	from := time.Now().Add(-time.Hour)
	to := time.Now().Add(time.Hour)
	ca, err := testca.New("external", from, to)
	f.Must(err)
	files, err := ca.Issue(from, to, "localhost")
	f.Must(err)
	for name, content := range files {
		f.Must(os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	settings := trusting(operator, account)
	settings["listen"] = address
	settings["tls"] = map[string]any{"cert_file": dir + "/tls.crt", "key_file": dir + "/tls.key", "timeout": 30}
	f.serve(1, settings, nats.UserCredentialBytes(account.User("app")),
		nats.Secure(&tls.Config{RootCAs: ca.Pool(), ServerName: "localhost", MinVersion: tls.VersionTLS12}))
	f.setSecret("external-nats", map[string][]byte{
		"ca.crt": files["ca.crt"], "user.creds": account.User("controller", f.documentedPermissions()),
	})
	return strings.Replace(address, "127.0.0.1", "tls://localhost", 1)
}

func TestAdoptionOnExternalCluster(t *testing.T) {
	f := newFixture(t, 1)
	url := f.serveExternal()
	f.run(f.user, f.intercept)
	oldPayments := f.foreignStream("payments")
	oldRefunds := f.foreignStream("refunds")
	oldLedger := f.foreignStream("ledger")
	objects := f.sample("jetstream-adopt.yaml", "tls://nats.example.com:4222", url)
	payments := objects[1]
	refunds := objects[2]
	ledger := objects[3]

	f.Expect(f.await(payments, synced, "Adopted=True/FoundUnowned").Ownership.Origin).
		To(gomega.Equal(v1beta1.OriginAdopted))
	f.Expect(payments.Object["spec"]).To(gomega.And(
		gomega.HaveKeyWithValue("maxBytes", "-1"), gomega.HaveKeyWithValue("maxAge", "1h0m0s"),
		gomega.HaveKeyWithValue("metadata", map[string]any{"team": "a"}), gomega.Not(gomega.HaveKey("name"))))
	f.expectUntouched(oldPayments, payments.GetUID())

	f.await(refunds, synced)
	oldRefunds.Config.MaxAge = 720 * time.Hour
	f.expectUntouched(oldRefunds, refunds.GetUID())
	f.Expect(refunds.Object["spec"]).To(gomega.And(
		gomega.HaveKeyWithValue("maxAge", "720h"), gomega.HaveKeyWithValue("maxMsgs", int64(77))))
	f.Expect(refunds.GetManagedFields()).To(gomega.ContainElement(gomega.And(
		gomega.HaveField("Manager", "jetstream-controller"),
		gomega.HaveField("FieldsV1.Raw", gomega.ContainSubstring(`"f:maxMsgs"`)))))

	f.Expect(f.await(ledger, "Terminal=True/ExistsUnowned").NextCheckTime).NotTo(gomega.BeNil())
	f.expectUntouched(oldLedger, "")
	f.Must(f.js.DeleteStream(t.Context(), "ledger"))
	f.Expect(f.await(ledger, synced).NextCheckTime).To(gomega.BeNil())

	const external = "connectionRef: {name: external}, deletionPolicy: Delete, "
	f.await(f.create("Stream", "absent", external+"adoptionPolicy: Adopt"), "Ready=False/NotFound",
		"Adopted=False/NotFound")
	f.Expect(f.stream("absent")).To(gomega.BeNil())

	// The documented permissions cover the other kinds too.
	f.remove(f.createSynced("KeyValue", "kv", external))
	f.remove(f.createSynced("ObjectStore", "objects", external))
	consumer := f.createSynced("Consumer", "c", "streamRef: {name: payments}, filterSubject: payments")
	f.edit(consumer, `pauseUntil: "2100-01-01T00:00:00Z"`, synced)
	f.remove(consumer)

	f.edit(objects[0], "tls: null", "Ready=False/ConnectionFailed")
	f.remove(objects[0])
	f.edit(payments, "deletionPolicy: Delete", "Ready=False/ConnectionNotFound")
	f.remove(payments)
	f.expectUntouched(oldPayments, payments.GetUID())
}

func TestConnectionsUseTheirOwnCurrentSecret(t *testing.T) {
	f := newFixture(t, 2)
	operator := testjwt.NewOperator("main")
	accounts := []testjwt.Account{
		operator.Account("a", testjwt.WithJetStream()), operator.Account("b", testjwt.WithJetStream()),
	}
	f.serve(1, trusting(operator, accounts...), nats.UserCredentialBytes(accounts[0].User("app")))
	f.run(f.user, f.intercept)

	setCreds := func(creds []byte) *corev1.Secret { return f.setSecret("creds", map[string][]byte{"user.creds": creds}) }
	var connection, stream object
	for i, account := range accounts {
		f.Namespace, f.js = f.watched[i], f.dial(nats.UserCredentialBytes(account.User("app")))
		connection = f.create("Connection", "demo",
			fmt.Sprintf("servers: [%q], credentials: {secretKeyRef: {name: creds}}", f.servers[0].Client))
		f.await(connection, "Ready=False/SecretNotFound")
		setCreds(account.User("controller"))
		stream = f.createSynced("Stream", "s", "")
		f.Expect(f.stream("s").Config.Metadata).To(gomega.HaveKeyWithValue(v1beta1.MetadataOwner, string(stream.GetUID())))
	}

	setCreds(operator.Account("unknown", nil).User("controller"))
	f.await(connection, "Ready=False/ConnectionFailed", "Authorization")
	setCreds([]byte("garbage"))
	f.await(connection, "Ready=False/InvalidSecret")
	f.await(stream, "Ready=False/ConnectionFailed")

	// A system user with the controller's preset connects, although it cannot manage streams.
	f.remove(stream)
	var preset jwt.Permissions
	preset.Pub.Allow.Add("$SYS.REQ.SERVER.PING.STATSZ")
	preset.Sub.Allow.Add("_INBOX.jetstream-controller.>")

	secret := setCreds(operator.System.User("controller", preset))
	f.await(connection, "Ready=True/Connected")

	f.Must(f.Client.Delete(t.Context(), secret))
	f.await(connection, "Ready=False/SecretNotFound")
}

// shareConnection starts a fixture whose NatsConnection is in another namespace. It returns the connection, a grant
// for NatsStreams, and the connectionRef.
func shareConnection(t *testing.T) (f *fixture, connection, grant object, ref string) {
	t.Helper()
	f = newFixture(t, 2)
	f.serve(1, nil)
	f.run(f.user, f.intercept)
	connection = f.connect()
	grant = f.create("ReferenceGrant", "team", "to: [{group: nats.mikluko.io, kind: NatsConnection}], "+
		"from: [{group: jetstream.nats.mikluko.io, kind: NatsStream, namespace: "+f.watched[1]+"}]")
	f.Namespace = f.watched[1]
	return f, connection, grant, "connectionRef: {name: demo, namespace: " + f.watched[0] + "}"
}

func TestWithdrawnGrantRevokesAccess(t *testing.T) {
	const denied = "ReferencesResolved=False/NoGrant"
	f, _, grant, ref := shareConnection(t)
	stream := f.createSynced("Stream", "s", ref+", deletionPolicy: Delete")
	f.await(f.create("KeyValue", "kv", ref), denied)
	f.await(f.create("Consumer", "inherits", "streamRef: {name: s}"), denied, "to NatsConnection")
	f.await(f.create("Consumer", "crosses", "streamRef: {name: s, namespace: "+f.watched[0]+"}"), denied, "to NatsStream")

	before := f.stream("s")
	f.remove(grant)
	f.await(stream, denied, "Ready=False/ReferenceNotPermitted")

	f.edit(stream, "maxMsgs: 1", denied)
	f.remove(stream)
	f.expectUntouched(before, stream.GetUID())
}

func TestOutageDoesNotBlockNamespaceDeletion(t *testing.T) {
	tier.Exhaustive(t)
	f, connection, _, ref := shareConnection(t)
	deleted := f.createSynced("Stream", "s", ref+", deletionPolicy: Delete")
	kept := f.createSynced("Stream", "kept", ref)
	f.Must(f.servers[0].Stop())
	f.await(connection, "Ready=False/Disconnected")
	f.await(kept, "Ready=False/ConnectionFailed")

	f.Must(f.Client.Delete(t.Context(), deleted))
	f.await(deleted, "Ready=False/ConnectionFailed", "deletionPolicy to Retain")

	f.Must(f.Client.Delete(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: f.Namespace}}))
	f.remove(deleted)

	f.Must(f.servers[0].Start())
	f.await(kept, synced)
	f.js = f.dial()
	f.Expect(f.stream("s")).NotTo(gomega.BeNil())
}

func TestApplyingAgainKeepsAStreamWhoseDeletionWaits(t *testing.T) {
	for name, isQuotaFull := range map[string]bool{"with a successor": false, "with a full quota": true} {
		t.Run(name, func(t *testing.T) {
			tier.Exhaustive(t)
			f, connection, _, ref := shareConnection(t)
			manifest := f.Build("NatsStream", "s", ref, "deletionPolicy: Delete")
			apply := env.DeployTools["kubectl server-side"]
			stream := f.createSynced("Stream", "s", ref+", deletionPolicy: Delete")
			f.ok(f.js.Publish(t.Context(), "s", nil))
			f.Must(f.servers[0].Stop())
			f.await(connection, "Ready=False/Disconnected")
			f.Must(f.Client.Delete(t.Context(), stream))
			f.Eventually(func() map[string]string { return env.Get(f, "s", manifest.DeepCopy()).GetAnnotations() }).
				Should(gomega.HaveKey(v1beta1.AnnotationDeletionPending))

			if isQuotaFull {
				quota := f.fillStreamQuota(manifest)
				apply(&f.Fixture, manifest)
				f.Eventually(f.isGone).WithArguments(stream).Should(gomega.BeTrue())
				f.Must(f.Client.Delete(t.Context(), quota))
				f.Eventually(func() error { return f.tryCreate(manifest) }).Should(gomega.Succeed())
			}
			apply(&f.Fixture, manifest)

			f.AwaitSuccessor("NatsStream", stream)
			f.Must(f.servers[0].Start())
			f.await(stream, synced)
			f.js = f.dial()
			f.Expect(f.stream("s").State.Msgs).To(gomega.BeEquivalentTo(1))
		})
	}
}

// fillStreamQuota creates a ResourceQuota that is used up, and returns once the API server refuses the NatsStream.
func (f *fixture) fillStreamQuota(stream *unstructured.Unstructured) *corev1.ResourceQuota {
	f.Helper()
	one := corev1.ResourceList{"count/natsstreams.jetstream.nats.mikluko.io": apiresource.MustParse("1")}
	quota := &corev1.ResourceQuota{ObjectMeta: metav1.ObjectMeta{Namespace: f.Namespace, Name: "streams"}}
	quota.Spec.Hard = one
	f.Must(f.Client.Create(f.Context(), quota))
	quota.Status = corev1.ResourceQuotaStatus{Hard: one, Used: one}
	f.Must(f.Client.Status().Update(f.Context(), quota))
	f.Eventually(func() error { return f.tryCreate(stream) }).
		Should(gomega.MatchError(gomega.ContainSubstring("exceeded quota")))
	return quota
}

func (f *fixture) tryCreate(manifest *unstructured.Unstructured) error {
	return f.Client.Create(f.Context(), manifest.DeepCopy(), client.DryRunAll)
}

// TestSilentServerDelaysNoOtherConnection blocks 18 reconciles on nine connections. Each connection admits two.
func TestSilentServerDelaysNoOtherConnection(t *testing.T) {
	tier.Exhaustive(t)
	f := start(t)
	silence, resume := context.WithCancel(t.Context())
	defer resume()
	f.inject(func(_ context.Context, subject string, send func() ([]byte, error)) ([]byte, error) {
		if strings.Contains(subject, "stuck") {
			<-silence.Done()
		}
		return send()
	})

	const connections = 9
	for i := range connections {
		f.create("Connection", fmt.Sprintf("silent%d", i), fmt.Sprintf("servers: [%q]", f.servers[0].Client))
	}
	var stuck []object
	block := func(connection int) {
		ref := fmt.Sprintf("connectionRef: {name: silent%d}", connection)
		stuck = append(stuck, f.create("Stream", fmt.Sprintf("stuck%d", len(stuck)), ref))
	}
	for i := range 2 * connections {
		block(i % connections)
	}

	f.Eventually(f.sent).WithArguments("stuck").Should(gomega.Equal(2 * connections))
	for range 4 {
		block(0) // waits for a slot
	}

	f.createSynced("Stream", "healthy", "")
	f.Expect(f.sent("stuck")).To(gomega.Equal(2 * connections))

	f.Must(f.Client.Delete(t.Context(), stuck[19])) // its slot must pass to the next resource
	resume()
	for _, o := range append(stuck[:19], stuck[20:]...) {
		f.await(o, synced)
	}
}

// The NatsConnection of a leaf remote must become Ready, or GitOps tools wait for it forever.
func TestConnectionToLeafnodePort(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t, 1)
	operator := testjwt.NewOperator("main")
	address := ports.Address(t)
	account := operator.Account("a", testjwt.WithJetStream())
	settings := trusting(operator, account)
	settings["leafnodes"] = map[string]any{"listen": address}
	f.serve(1, settings, nats.UserCredentialBytes(account.User("app")))
	f.run(f.user, f.intercept)
	f.setSecret("creds", map[string][]byte{"user.creds": account.User("edge")})

	connection := f.create("Connection", "demo",
		fmt.Sprintf(`servers: ["nats://%s"], credentials: {secretKeyRef: {name: creds}}`, address))
	f.await(connection, "Ready=True/LeafnodePort")
	f.await(f.create("Stream", "s", ""), "Ready=False/ConnectionFailed", "client port")
}
