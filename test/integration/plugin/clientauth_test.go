//go:build integration

package plugin

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/natsenv"
	"github.com/holdfast-dev/holdfast/test/support/testca"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// issue stores a certificate from a new CA in a Secret.
func (f *fixture) issue(secret string, names ...string) (*testca.Authority, tls.Certificate) {
	from := time.Now().Add(-time.Hour)
	to := time.Now().AddDate(1, 0, 0)
	ca, err := testca.New(secret, from, to)
	f.Must(err)
	data, err := ca.Issue(from, to, names...)
	f.Must(err)
	f.Add(&corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: secret}, Type: corev1.SecretTypeTLS, Data: data})
	pair, err := tls.X509KeyPair(data[corev1.TLSCertKey], data[corev1.TLSPrivateKeyKey])
	f.Must(err)
	return ca, pair
}

// relay returns a URL on localhost for the first server, because the test has no DNS for Services.
func (f *fixture) relay() string {
	listener, err := new(net.ListenConfig).Listen(f.Context(), "tcp", "127.0.0.1:0")
	f.Must(err)
	f.Cleanup(func() { _ = listener.Close() })
	pipe := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}

	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			far, err := new(net.Dialer).DialContext(f.Context(), "tcp", f.kubelet.Addr("demo-0-0")+":4222")
			if err != nil {
				_ = near.Close()
				continue
			}
			go pipe(near, far)
			go pipe(far, near)
		}
	}()
	return fmt.Sprint("tls://localhost:", listener.Addr().(*net.TCPAddr).Port)
}

func TestAuthControllerAndPluginPresentClientCertificates(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	host := "demo." + f.Namespace + ".svc"
	serverCA, _ := f.issue("server", host, "localhost")
	_, certificate := f.issue("clients", "client")
	auth := natsenv.NewAuth(&f.Fixture, natsenv.SystemConnection(&f.Fixture, "auth-controller"), "--resync-period=1h")
	natsenv.Run(&f.Fixture, auth, f.Namespace)

	const operator = "operatorRef: {name: demo}"
	f.Create("NatsOperator", "demo", "systemAccountRef: {name: sys}")
	f.Create("NatsSystemAccount", "sys", operator)
	f.Create("NatsOperatorTrust", "demo", operator)

	for _, preset := range []string{"cluster-controller", "auth-controller"} {
		f.Create("NatsUser", preset, "accountRef: {kind: NatsSystemAccount, name: sys}", "preset: "+preset)
		f.Eventually(f.Exists).WithArguments("Secret", preset+"-creds").Should(gomega.BeTrue())
	}
	f.Await("NatsOperatorTrust", "demo", "Ready", "Mirrored")

	current := f.startNATS(1, `, tls: {secretRef: {name: server}, clientAuth: {caSecretRef: {name: clients, key: ca.crt}}},
auth: {trustRef: {name: demo}, systemCredentials: {secretKeyRef: {name: cluster-controller-creds}}}`)

	connectAs := func(user, url string) {
		f.Create("NatsConnection", user, `servers: ["`+url+`"]`, "credentials: {secretKeyRef: {name: "+user+"-creds}}",
			"tls: {ca: {secretKeyRef: {name: server}}, clientCertificate: {secretRef: {name: clients}}}")
	}
	url := f.relay()
	connectAs("auth-controller", url)
	f.Create("NatsAccount", "orders", operator, "limits: {jetstream: {diskStorage: 10Mi}}")

	f.Create("NatsUser", "shop", "accountRef: {kind: NatsAccount, name: orders}")
	f.Await("NatsAccount", "orders", "Ready", "Distributed")
	f.Eventually(f.Exists).WithArguments("Secret", "shop-creds").Should(gomega.BeTrue())

	login := nats.UserCredentialBytes(env.Get(f, "shop-creds", &corev1.Secret{}).Data["user.creds"])
	dial := func(certificates ...tls.Certificate) (*nats.Conn, error) {
		config := &tls.Config{RootCAs: serverCA.Pool(), Certificates: certificates}
		return nats.Connect(url, login, nats.Secure(config), nats.NoReconnect(), nats.Timeout(time.Minute))
	}

	f.Expect(dial()).Error().To(gomega.HaveOccurred())
	conn, err := dial(certificate)
	f.Must(err)
	defer conn.Close()
	f.ok(conn.Request("$JS.API.STREAM.CREATE.ORDERS", []byte(`{"name": "ORDERS"}`), time.Minute))

	// The plugin connects as the cluster controller, and then through a NatsConnection.
	f.await("check-node "+f.node(0), cli.ExitNo, "The only replica is on this Node", "ORDERS")
	f.plan(current, "None")
	connectAs("shop", "tls://"+host+":4222")
	f.expect("export natsconnection/shop", 0, "ORDERS")

	f.Delete("NatsUser", "shop")
	f.AwaitGone("NatsUser", "shop")
	f.Eventually(conn.IsClosed).Should(gomega.BeTrue())
	f.Expect(dial(certificate)).Error().To(gomega.MatchError(gomega.ContainSubstring("Authorization Violation")))
}
