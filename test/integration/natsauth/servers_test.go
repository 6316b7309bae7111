//go:build integration

package natsauth

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
)

// restart starts a server with the current content of the NatsOperatorTrust, as the cluster controller would.
func (l *lab) restart(server *realnats.Server) {
	l.Helper()
	var trust natsv1beta1.NatsOperatorTrustStatus
	l.Eventually(func() bool {
		trust = env.Get(l, "demo", &natsv1beta1.NatsOperatorTrust{}).Status
		signed := l.operator()
		return trust.OperatorJWT == signed.JWT && trust.SystemAccountJWT == signed.SystemAccount.JWT
	}).Should(gomega.BeTrue())

	system := claims.Header(trust.SystemAccountJWT).Subject
	server.Config["operator"] = trust.OperatorJWT
	server.Config["system_account"] = system
	server.Config["resolver_preload"] = map[string]string{system: trust.SystemAccountJWT}
	l.Must(errors.Join(server.Kill(), server.Write(server.Config), server.Start()))
}

func resolverDir(server *realnats.Server) string {
	return filepath.Join(filepath.Dir(server.Log()), "jwt")
}

// storedJWT returns the account JWT on a server's disk, or "". The server empties the file before it writes a new JWT.
func storedJWT(server *realnats.Server, account string) (token string) {
	_ = wait.PollUntilContextTimeout(context.Background(), time.Millisecond, timeout, true, /* immediate */
		func(context.Context) (bool, error) {
			content, err := os.ReadFile(filepath.Join(resolverDir(server), account+".jwt"))
			token = string(content)
			return token != "", err
		})
	return token
}

func dial(server *realnats.Server, credentials []byte, options ...nats.Option) (*nats.Conn, error) {
	return nats.Connect(server.Client, append(options, nats.UserCredentialBytes(credentials), nats.NoReconnect(),
		nats.Timeout(timeout), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))...)
}

// connect waits until a server accepts the credentials.
func (l *lab) connect(server int, credentials []byte, options ...nats.Option) *nats.Conn {
	l.Helper()
	return l.connectTo(l.servers[server], credentials, options...)
}

func (l *lab) connectTo(server *realnats.Server, credentials []byte, options ...nats.Option) (conn *nats.Conn) {
	l.Helper()
	l.Eventually(func() (err error) {
		conn, err = dial(server, credentials, options...)
		return err
	}).Should(gomega.Succeed())
	l.Cleanup(conn.Close)
	return conn
}

// checkRejected returns an error unless every running server rejects the credentials.
func (l *lab) checkRejected(credentials []byte) error {
	for _, server := range l.servers {
		if !server.Running() {
			continue
		}
		conn, err := dial(server, credentials)
		if err == nil {
			conn.Close()
			return fmt.Errorf("%s accepts the credentials", server.Name)
		}
		if !strings.Contains(strings.ToLower(err.Error()), "authorization violation") {
			return err
		}
	}
	return nil
}

// awaitLockedOut waits until the connection is closed and the credentials cannot open another.
func (l *lab) awaitLockedOut(conn *nats.Conn, credentials []byte) {
	l.Helper()
	l.Eventually(conn.IsClosed).Should(gomega.BeTrue(), "the client is still connected")
	l.Eventually(l.checkRejected).WithArguments(credentials).Should(gomega.Succeed())
}

// countPushes counts the account JWTs that are sent to the servers from now on.
func (l *lab) countPushes() *atomic.Int64 {
	l.Helper()
	var pushes atomic.Int64
	conn := l.connect(0, l.addUser("observer", "sys"))
	_, err := conn.Subscribe("$SYS.REQ.CLAIMS.UPDATE", func(message *nats.Msg) {
		if len(message.Data) > 0 {
			pushes.Add(1)
		}
	})
	l.Must(errors.Join(err, conn.Flush()))
	return &pushes
}

// request returns the reply, or the error as text.
func request(conn *nats.Conn, subject string) string {
	reply, err := conn.Request(subject, nil, 3*time.Second)
	if err != nil {
		return err.Error()
	}
	return string(reply.Data)
}

func (l *lab) awaitReply(conn *nats.Conn, subject, text string) {
	l.Helper()
	l.Eventually(request).WithArguments(conn, subject).Should(gomega.ContainSubstring(text))
}

func (l *lab) serve(conn *nats.Conn, subject string) {
	_, err := conn.Subscribe(subject, func(message *nats.Msg) { _ = message.Respond([]byte("served")) })
	l.Must(errors.Join(err, conn.Flush()))
}

func (l *lab) expectPublishDenied(conn *nats.Conn, subject string) {
	l.Helper()
	l.Must(conn.Publish(subject, nil))
	l.Eventually(conn.LastError).Should(gomega.MatchError(gomega.ContainSubstring("Publish to %q", subject)))
}

// pushExternally signs an account with the NATS operator's key and pushes it, as nsc would.
func (l *lab) pushExternally(admin *nats.Conn, account *jwt.AccountClaims) string {
	l.Helper()
	signer, _ := keys.Parse(env.Get(l, "demo-operator-signing-1", &corev1.Secret{}).Data["seed"], nkeys.PrefixByteOperator)
	token := l.encode(account, signer)
	l.Must(testjwt.Push(l.Context(), admin, len(l.servers), testjwt.Account{JWT: token}))
	return token
}
