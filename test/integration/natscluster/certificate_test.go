//go:build integration

package natscluster

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/nats-io/nats.go"
	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/testca"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// selfSigned returns a TLS Secret for host and a pool that trusts it.
func selfSigned(t *testing.T, name, host string) (*corev1.Secret, *x509.CertPool) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: host}, DNSNames: []string{host},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	secret := secretNamed(name)
	secret.Type = corev1.SecretTypeTLS
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	secret.Data = map[string][]byte{
		corev1.TLSCertKey:       certificate,
		corev1.TLSPrivateKeyKey: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(certificate)
	return secret, pool
}

// serves checks that each server presents a certificate that the pool trusts.
func (l *lab) serves(pool *x509.CertPool, host string, servers ...string) {
	l.Helper()
	for _, server := range servers {
		connection, err := nats.Connect(strings.Replace(l.clientURL(server), "nats://", "tls://", 1),
			nats.Secure(&tls.Config{RootCAs: pool, ServerName: host}), nats.Timeout(10*time.Second))
		if err != nil {
			l.Errorf("%s: err = %v, want nil", server, err)
			continue
		}
		connection.Close()
	}
}

// poke triggers a reconcile by annotating a Service.
func (l *lab) poke(service string) {
	l.Helper()
	body := []byte(`{"metadata":{"annotations":{"poked":"` + time.Now().Format(time.RFC3339Nano) + `"}}}`)
	object := env.Get(l, service, &corev1.Service{})
	if err := l.Client.Patch(l.Context(), object, client.RawPatch("application/merge-patch+json", body),
		client.FieldOwner("kubectl-annotate")); err != nil {
		l.Fatal(err)
	}
}

// The controller waits for a missing certificate Secret, before and after creation, and rolls out a renewed one.
func TestClientCertificate(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	host := "relay." + l.Namespace + ".svc"
	cluster := withoutSystemUser(plain("relay", 3))
	cluster.Spec.TLS = &v1beta1.ListenerTLS{SecretRef: common.SecretReference{Name: "relay-client"}}
	l.Add(cluster)
	missing := func(cluster *v1beta1.NatsCluster) bool {
		c := condition(cluster, v1beta1.ConditionProgressing)
		return c.Reason == v1beta1.ReasonCertificateNotReady && strings.Contains(c.Message, "relay-client")
	}
	waiting := l.until("relay", "waiting", missing)

	if found := append(l.labelled(&appsv1.StatefulSetList{}), l.labelled(&corev1.ConfigMapList{})...); len(found) > 0 ||
		waiting.Status.Config.Revision != "" {
		t.Errorf("without the certificate: %v, revision %q", found, waiting.Status.Config.Revision)
	}

	secret, pool := selfSigned(t, "relay-client", host)
	l.Add(secret.DeepCopy())
	running := l.untilSteady("relay")
	if running.Status.Endpoints.Client != "tls://"+host+":4222" {
		t.Errorf("running.Status.Endpoints.Client = %q, want %q", running.Status.Endpoints.Client, "tls://"+host+":4222")
	}

	l.serves(pool, host, "relay-0", "relay-1", "relay-2")
	from := l.mark()

	l.delete(env.Get(l, "relay-client", &corev1.Secret{}))
	l.poke("relay")
	waiting = l.until("relay", "waiting", missing)
	if diff := cmp.Diff(running.Status.Config, waiting.Status.Config); diff != "" || *waiting.Status.ReadyReplicas != 3 {
		t.Errorf("while it is missing: %s, %d ready", diff, *waiting.Status.ReadyReplicas)
	}

	l.Add(secret.DeepCopy())
	l.untilSteady("relay")
	if stops := l.stops(from); len(stops) > 0 {
		t.Errorf("the same certificate restarted %v", stops)
	}

	before := l.processes()
	renewed, pool := selfSigned(t, "relay-client", host)
	live := env.Get(l, "relay-client", &corev1.Secret{})
	live.Data = renewed.Data
	if err := l.Client.Update(t.Context(), live); err != nil {
		t.Fatal(err)
	}

	// Secrets are not watched, so this relies on the periodic resync.
	l.Eventually(func() []string { return l.stops(from) }).Should(gomega.HaveLen(3))

	cluster = l.untilSteady("relay")
	l.oneAtATime(from)
	l.expectAllRestarted(before)

	l.serves(pool, host, "relay-0", "relay-1", "relay-2")
	if cluster.Status.Config.RestartReason != "a certificate is restart-only without a system user" {
		t.Errorf("restartReason %q", cluster.Status.Config.RestartReason)
	}
}

// The route certificate is renewed when a third of its lifetime remains. The controller's clock starts in the past,
// because nats-server uses real time and must accept both certificates.
func TestRouteCertificate(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := newLab(t)
	l.startKubelet()
	const day = 24 * time.Hour
	now := time.Now()
	clock := clocktesting.NewFakePassiveClock(now.Add(-244 * day))
	l.startController(controllerOptions{clock: clock})

	l.Add(withoutSystemUser(withJetStream("demo", 3)))
	l.untilSteady("demo")

	leaf := env.Get(l, "demo-routes-tls", &corev1.Secret{})
	authority := env.Get(l, "demo-routes-ca", &corev1.Secret{})
	from := l.mark()
	before := l.processes()

	clock.SetTime(now.Add(-2 * day)) // day 242; renewal is due on day 243.3
	writes := l.watchWrites(written()...)
	l.poke("demo")

	// A no-op spec change proves that a reconcile ran at the new time.
	l.change("demo", func(spec *v1beta1.NatsClusterSpec) { spec.Exporter.Enabled = new(true) })
	l.untilSteady("demo")
	for _, write := range writes() {
		if !strings.Contains(write, "kubectl-annotate") {
			t.Error("before it is due:", write)
		}
	}

	clock.SetTime(now)
	l.poke("demo")
	l.Eventually(func() []string { return l.stops(from) }).Should(gomega.HaveLen(3))

	cluster := l.untilSteady("demo")
	l.oneAtATime(from)
	l.expectAllRestarted(before)

	renewed := env.Get(l, "demo-routes-tls", &corev1.Secret{})
	if string(renewed.Data[corev1.TLSCertKey]) == string(leaf.Data[corev1.TLSCertKey]) {
		t.Error("the certificate is the old one")
	}
	if now := env.Get(l, "demo-routes-ca", &corev1.Secret{}); now.ResourceVersion != authority.ResourceVersion {
		t.Error("the CA was written")
	}
	if cluster.Status.Config.RestartReason != "a certificate is restart-only without a system user" {
		t.Errorf("restartReason %q", cluster.Status.Config.RestartReason)
	}
}

// Deleting the CA's Secret is how a user replaces a leaked CA. The servers restart to trust the new one, reload its
// certificate, and restart without the old one.
func TestDeletedRouteCAIsNoLongerTrusted(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := startLinked(t)
	l.Add(withJetStream("demo", 3))
	l.untilSteady("demo")
	from := l.mark()

	l.delete(env.Get(l.lab, "demo-routes-ca", &corev1.Secret{}))
	l.poke("demo")

	const twoRestartsEach = 6
	l.Eventually(func() []string { return l.stops(from) }, 2*wait).Should(gomega.HaveLen(twoRestartsEach))
	l.untilSteady("demo")
	l.untilMeshed(trio...)
	l.oneAtATime(from)
	mounted := env.Get(l.lab, "demo-routes-tls", &corev1.Secret{})
	successor := env.Get(l.lab, "demo-routes-ca", &corev1.Secret{})
	l.Expect(mounted.Data["ca.crt"]).To(gomega.Equal(successor.Data[corev1.TLSCertKey]))
}

// newAuthority returns a CA backdated by a year, since the controller's clock may be in the past.
func newAuthority(t *testing.T) *testca.Authority {
	t.Helper()
	now := time.Now()
	ca, err := testca.New("ca"+now.String(), now.AddDate(-1, 0, 0), now.AddDate(1, 0, 0))
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

// pair issues a certificate for host as Secret data.
func pair(t *testing.T, ca *testca.Authority, host string, life time.Duration) map[string][]byte {
	t.Helper()
	now := time.Now()
	data, err := ca.Issue(now.AddDate(-1, 0, 0), now.Add(life), host)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func tlsSecret(name string, data map[string][]byte) *corev1.Secret {
	secret := secretNamed(name)
	secret.Type = corev1.SecretTypeTLS
	secret.Data = data
	return secret
}

func (l *lab) replaceSecret(name string, data map[string][]byte) {
	l.Helper()
	live := env.Get(l, name, &corev1.Secret{})
	live.Data = data
	if err := l.Client.Update(l.Context(), live); err != nil {
		l.Fatal(err)
	}
}

// With system credentials, both certificates are renewed without a restart. The client certificate is valid only for
// a public name.
func TestRenewedCertificatesAreLoaded(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	l.startKubelet()
	now := time.Now()
	clock := clocktesting.NewFakePassiveClock(now.AddDate(0, 0, -244))
	l.startController(controllerOptions{monitor: closed{}, clock: clock})
	operator := testjwt.NewOperator("main")
	ca := newAuthority(t)
	host := "nats.example.com"
	cluster := trusting(withJetStream("demo", 3))
	cluster.Spec.TLS = &v1beta1.ListenerTLS{SecretRef: common.SecretReference{Name: "demo-client"}}

	l.Add(trust(operator), credentials(operator), tlsSecret("demo-client", pair(t, ca, host, time.Hour)), cluster)
	l.untilSteady("demo")
	l.untilMeshed("demo-0", "demo-1", "demo-2")

	before := l.processes()
	routes := l.varz("demo-0").Cluster.CertificateNotAfter

	renewed := pair(t, ca, host, 2*time.Hour)
	l.replaceSecret("demo-client", renewed)
	clock.SetTime(now)
	l.poke("demo")

	shows := func(server string) bool {
		block, _ := pem.Decode(renewed[corev1.TLSCertKey])
		var shown []byte
		config := &tls.Config{
			RootCAs: ca.Pool(), ServerName: host, VerifyPeerCertificate: func(raw [][]byte, _ [][]*x509.Certificate) error {
				shown = raw[0]
				return nil
			},
		}

		// Authentication fails, but only after the TLS handshake.
		if connection, err := nats.Connect(strings.Replace(l.clientURL(server), "nats://", "tls://", 1),
			nats.Secure(config), nats.Timeout(10*time.Second)); err == nil {
			connection.Close()
		}
		return bytes.Equal(shown, block.Bytes) && l.varz(server).Cluster.CertificateNotAfter.After(routes)
	}

	for server := range before {
		l.Eventually(func() bool { return shows(server) }).Should(gomega.BeTrue(), server)
	}

	after := l.untilSteady("demo")
	if got := l.processes(); !cmp.Equal(before, got) {
		t.Errorf("%v before, %v after; want the same processes", before, got)
	}
	if after.Status.Config.AppliedBy != v1beta1.ApplyReload || after.Status.Rollout != nil {
		t.Errorf("%+v, rollout %+v", after.Status.Config, after.Status.Rollout)
	}
}

// A CA with a new key replaces the old one for routes and clients at once, with an unchanged expiry time. A server that
// loses its Pod before the rollout still finds its peers, and the controller can reach old and new servers. Each of the
// three phases restarts every server.
func TestNewCAKeepsTheClusterConnected(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := startLinked(t)
	now := time.Now()
	issue := func() map[string][]byte {
		ca, err := testca.New("ca", now.Add(-time.Hour), now.Add(time.Hour))
		l.Expect(err).NotTo(gomega.HaveOccurred())
		data, err := ca.Issue(now.Add(-time.Hour), now.Add(time.Hour), "*.demo-headless."+l.Namespace+".svc")
		l.Expect(err).NotTo(gomega.HaveOccurred())
		return data
	}

	cluster := trusting(withJetStream("demo", 3))
	cluster.Spec.Routes.TLS.SecretRef.Name = "both"
	cluster.Spec.TLS = &v1beta1.ListenerTLS{SecretRef: common.SecretReference{Name: "both"}}
	cluster.Spec.Rollout.Paused = new(true)

	l.Add(tlsSecret("both", issue()), cluster)
	l.untilSteady("demo")

	renewed := issue()
	l.replaceSecret("both", renewed)
	l.untilPolled("demo", "rotating", reason(v1beta1.ConditionCARotation, v1beta1.ReasonTrustingNewCA))

	old := l.processes()["demo-1"]
	l.delete(env.Get(l.lab, "demo-1-0", &corev1.Pod{}))
	l.Eventually(func() int { return l.processes()["demo-1"] }).ShouldNot(gomega.BeElementOf(0, old))
	l.untilMeshed(trio...)
	l.untilPolled("demo", "whole", reason(v1beta1.ConditionReady, v1beta1.ReasonAllServersReady))

	from := l.mark()
	l.change("demo", func(spec *v1beta1.NatsClusterSpec) { spec.Rollout.Paused = nil })
	l.Eventually(func() []string { return l.stops(from) }, 3*wait).Should(gomega.HaveLen(9))

	done := l.untilSteady("demo")
	l.untilMeshed(trio...)

	l.oneAtATime(from)
	l.Expect(condition(done, v1beta1.ConditionCARotation).Type).To(gomega.BeEmpty())
	l.Expect(env.Get(l.lab, "demo-routes-mounted", &corev1.Secret{}).Data).To(gomega.Equal(renewed))
	l.Expect(env.Get(l.lab, "demo-client-cas", &corev1.Secret{}).Data["ca.crt"]).To(gomega.Equal(renewed["ca.crt"]))
}

// unrelatedRoutes returns a route certificate from a new CA.
func (l *lab) unrelatedRoutes(t *testing.T) map[string][]byte {
	t.Helper()
	return pair(t, newAuthority(t), "*.demo-headless."+l.Namespace+".svc", time.Hour)
}

// forceRoutes replaces the Secret "routes" and deletes its copy, so that the controller cannot stage the change.
func (l *lab) forceRoutes(data map[string][]byte) {
	l.Helper()
	l.replaceSecret("routes", data)
	l.delete(env.Get(l, "demo-routes-mounted", &corev1.Secret{}))
	l.poke("demo")
	l.Eventually(func() (map[string][]byte, error) {
		var mounted corev1.Secret
		err := l.Client.Get(l.Context(), l.Key("demo-routes-mounted"), &mounted)
		return mounted.Data, err
	}).Should(gomega.Equal(data))
}

// Without JetStream, only the route count shows that the first restarted server is isolated. The rollout stops there.
func TestRoutesOfAnUnrelatedAuthority(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	cluster := plain("demo", 3)
	cluster.Spec.Routes.TLS.SecretRef.Name = "routes"
	good := l.unrelatedRoutes(t)
	l.Add(tlsSecret("routes", good), cluster)

	l.untilSteady("demo")
	from := l.mark()
	l.forceRoutes(l.unrelatedRoutes(t))
	l.untilProgress("has routes to")
	l.Consistently(func() []string { return l.stops(from) }).WithTimeout(10 * time.Second).
		Should(gomega.HaveEach("demo-2"))

	l.forceRoutes(good)
	l.untilSteady("demo")
}

func TestPartitionedRoutesAreNotReady(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	cluster := plain("demo", 2)
	cluster.Spec.Routes.TLS.SecretRef.Name = "routes"
	cluster.Spec.Rollout.Paused = new(true)

	l.Add(tlsSecret("routes", l.unrelatedRoutes(t)), cluster)
	l.untilSteady("demo")

	l.forceRoutes(l.unrelatedRoutes(t))
	l.delete(env.Get(l, "demo-1-0", &corev1.Pod{}))
	lost := l.until("demo", "without quorum", func(c *v1beta1.NatsCluster) bool {
		return *c.Status.ReadyReplicas == 2 && reason(v1beta1.ConditionReady, v1beta1.ReasonQuorumUnavailable)(c)
	})

	l.Expect(condition(lost, v1beta1.ConditionReady).Message).To(gomega.ContainSubstring("routes to a majority"))
	l.delete(env.Get(l, "demo-0-0", &corev1.Pod{}))
	l.until("demo", "ready", reason(v1beta1.ConditionReady, v1beta1.ReasonAllServersReady))
}
