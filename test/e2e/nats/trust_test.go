//go:build linux && e2e

package nats_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/testca"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
)

// trustFixture holds a NATS operator, an account for the load generator, and the CA of the client listener.
type trustFixture struct {
	*framework.Test
	Clients  *testca.Authority
	operator *testjwt.Operator
	account  testjwt.Account
}

// newTrust creates the NatsOperatorTrust "main" and the Secrets "demo-system", "demo-client" and "ledger".
func newTrust(f *framework.Test) *trustFixture {
	f.Helper()
	clients, err := testca.New("clients", time.Now().Add(-time.Hour), time.Now().Add(24*time.Hour))
	f.Must(err)
	operator := testjwt.NewOperator("main")
	t := &trustFixture{
		Test: f, Clients: clients, operator: operator, account: operator.Account("orders", testjwt.WithJetStream()),
	}
	f.Must(f.Client.Create(f.Context(), &natsv1beta1.NatsOperatorTrust{
		ObjectMeta: metav1.ObjectMeta{Namespace: f.Namespace, Name: "main"},
		Spec:       natsv1beta1.NatsOperatorTrustSpec{OperatorJWT: operator.JWT, SystemAccountJWT: operator.System.JWT},
	}))

	certificate := t.ClientCertificate(12 * time.Hour)
	for name, data := range map[string]map[string][]byte{
		"demo-system": {"user.creds": operator.System.User("cluster-controller", testjwt.ClusterController())},
		"demo-client": certificate,
		"ledger":      {"user.creds": t.account.User("ledger"), "ca.crt": certificate["ca.crt"]},
	} {
		secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: f.Namespace, Name: name}, Data: data}
		f.Must(f.Client.Create(f.Context(), secret))
	}
	return t
}

func (t *trustFixture) host() string { return fmt.Sprintf("demo.%s.svc", t.Namespace) }

// ClientCertificate issues a certificate for the client listener with the given lifetime.
func (t *trustFixture) ClientCertificate(life time.Duration) map[string][]byte {
	t.Helper()
	now := time.Now()
	data, err := t.Clients.Issue(now.Add(-time.Minute), now.Add(life), t.host(), t.host()+".cluster.local")
	t.Must(err)
	return data
}

// TLS returns a client configuration that verifies the servers' certificate.
func (t *trustFixture) TLS() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: t.Clients.Pool(), ServerName: t.host()}
}

// PushAccount pushes the load generator's account to all servers, whose number is given.
func (t *trustFixture) PushAccount(servers int) {
	t.Helper()
	untilMeshed(t.Test, servers)
	system := t.connect()
	defer system.Close()
	t.Must(testjwt.Push(t.Context(), system, servers, t.account))

	// A server loads an account when it first needs it, and can refuse a JetStream request that arrives meanwhile.
	for _, url := range t.urls() {
		t.connectTo(url, t.account.User("first")).Close()
	}
}

// untilMeshed waits for a full route mesh and returns the processes. Requests sent before that can be lost.
func untilMeshed(f *framework.Test, servers int) map[string]framework.Process {
	f.Helper()
	var processes map[string]framework.Process
	f.Must(framework.Until(f.Context(), time.Minute, "every route", func(ctx context.Context) (bool, string) {
		var err error
		if processes, err = f.Processes(ctx, f.Namespace, "demo"); err != nil || len(processes) != servers {
			return false, fmt.Sprintf("%d servers, %v", len(processes), err)
		}
		for _, process := range processes {
			if process.Routes != realnats.RoutesToEach*(servers-1) {
				return false, fmt.Sprintf("%s has %d routes", process.Name, process.Routes)
			}
		}
		return true, ""
	}))
	return processes
}

// dialer dials from the host into the cluster's network.
type dialer struct {
	context.Context
	*framework.Env
}

// Dial implements nats.CustomDialer.
func (d dialer) Dial(network, address string) (net.Conn, error) {
	return d.Cluster.Dial(d.Context, network, address)
}

// connect signs in as a user of the system account.
func (t *trustFixture) connect() *nats.Conn { return t.connectAs(t.operator.System.User("auth")) }

func (t *trustFixture) connectAs(credentials []byte) *nats.Conn {
	t.Helper()
	return t.connectTo(strings.Join(t.urls(), ","), credentials)
}

func (t *trustFixture) urls() (urls []string) {
	t.Helper()
	pods, err := t.Pods(t.Context(), t.Namespace, "demo")
	t.Must(err)
	for _, pod := range pods {
		urls = append(urls, "nats://"+net.JoinHostPort(pod.Status.PodIP, "4222"))
	}
	return urls
}

func (t *trustFixture) connectTo(url string, credentials []byte) *nats.Conn {
	t.Helper()
	connection, err := nats.Connect(url, nats.UserCredentialBytes(credentials),
		nats.Secure(t.TLS()), nats.SetCustomDialer(dialer{t.Context(), t.Env}), nats.Timeout(5*time.Second))
	t.Must(err)
	return connection
}
