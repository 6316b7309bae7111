//go:build integration

package natsjetstream

import (
	"crypto/tls"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/streams"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/test/support/ports"
	"github.com/holdfast-dev/holdfast/test/support/testca"
)

// serveTLS starts a server that requires TLS. It returns its URL, and Secret data with the CA and a certificate for
// the name localhost, which also serves as a client certificate.
func (f *fixture) serveTLS(settings, tlsSettings map[string]any, options ...nats.Option) (string, map[string][]byte) {
	dir := f.TempDir()
	address := ports.Address(f.TB)
	from := time.Now().Add(-time.Hour)
	to := time.Now().Add(time.Hour)
	ca, err := testca.New("logins", from, to)
	f.Must(err)
	files, err := ca.Issue(from, to, "localhost")
	f.Must(err)
	for name, content := range files {
		f.Must(os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	certificate, err := tls.X509KeyPair(files[corev1.TLSCertKey], files[corev1.TLSPrivateKeyKey])
	f.Must(err)
	maps.Copy(tlsSettings, map[string]any{
		"cert_file": dir + "/tls.crt", "key_file": dir + "/tls.key", "ca_file": dir + "/ca.crt", "timeout": 30,
	})
	settings["listen"] = address
	settings["tls"] = tlsSettings
	f.serve(1, settings, append(options, nats.Secure(&tls.Config{
		RootCAs: ca.Pool(), ServerName: "localhost", MinVersion: tls.VersionTLS12,
		Certificates: []tls.Certificate{certificate},
	}))...)
	return strings.Replace(address, "127.0.0.1", "tls://localhost", 1), files
}

func TestConnectionLogsInWithEachMethod(t *testing.T) {
	seeds := map[string][]byte{}
	var public string
	for _, name := range []string{"wrong", "right"} {
		pair, _ := nkeys.CreateUser()
		seeds[name], _ = pair.Seed()
		public, _ = pair.PublicKey()
	}

	pair, _ := nkeys.FromSeed(seeds["right"])
	const ref = "secretKeyRef: {name: login}"
	for name, tc := range map[string]struct {
		authorization     map[string]any
		option            nats.Option
		spec              string
		key, wrong, right string
	}{
		"password": {
			authorization: map[string]any{"user": "app", "password": "CANARY/1@"},
			option:        nats.UserInfo("app", "CANARY/1@"),
			spec:          "password: {username: app, " + ref + "}",
			key:           "password",
			wrong:         "CANARY",
			right:         "CANARY/1@\n",
		},
		"token": {
			authorization: map[string]any{"token": "CANARY1"},
			option:        nats.Token("CANARY1"),
			spec:          "token: {" + ref + "}",
			key:           "token",
			wrong:         "CANARY",
			right:         "CANARY1",
		},
		"nkey": {
			authorization: map[string]any{"users": []any{map[string]any{"nkey": public}}},
			option:        nats.Nkey(public, pair.Sign),
			spec:          "nkey: {" + ref + "}",
			key:           "seed",
			wrong:         string(seeds["wrong"]),
			right:         string(seeds["right"]) + "\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, 1)
			f.serve(1, map[string]any{"authorization": tc.authorization}, tc.option)
			f.run(f.user, f.intercept)
			f.setSecret("login", map[string][]byte{tc.key: []byte(tc.wrong)})

			connection := f.create("Connection", "demo", fmt.Sprintf("servers: [%q], %s", f.servers[0].Client, tc.spec))
			f.await(connection, "Ready=False/ConnectionFailed", "Authorization")
			f.Expect(fmt.Sprint(connection.Object)).NotTo(gomega.ContainSubstring(tc.wrong))

			f.setSecret("login", map[string][]byte{tc.key: []byte(tc.right)})
			f.createSynced("Stream", "s", "")
			f.Expect(f.stream("s")).NotTo(gomega.BeNil())
		})
	}
}

func TestConnectionLogsInWithClientCertificate(t *testing.T) {
	f := newFixture(t, 1)
	url, files := f.serveTLS(
		map[string]any{"authorization": map[string]any{"users": []any{map[string]any{"user": "localhost"}}}},
		map[string]any{"verify_and_map": true})
	f.run(f.user, f.intercept)
	f.setSecret("login", files)

	connection := f.create("Connection", "demo",
		fmt.Sprintf("servers: [%q], tls: {ca: {secretKeyRef: {name: login}}}", url))
	f.await(connection, "Ready=False/ConnectionFailed")

	f.edit(connection, "tls: {clientCertificate: {secretRef: {name: login}}}", "Ready=True/Connected")
	f.createSynced("Stream", "s", "")

	// Each new content of the Secret is presented. The edits only state defaults, to skip the wait for the next poll.
	from := time.Now().Add(-time.Hour)
	to := time.Now().Add(time.Hour)
	stranger, err := testca.New("stranger", from, to)
	f.Must(err)
	refused, err := stranger.Issue(from, to, "localhost")
	f.Must(err)
	refused["ca.crt"] = files["ca.crt"]
	f.setSecret("login", refused)
	f.edit(connection, "tls: {clientCertificate: {certificateKey: tls.crt}}", "Ready=False/ConnectionFailed")
	f.setSecret("login", files)
	f.edit(connection, "tls: {clientCertificate: {privateKeyKey: tls.key}}", "Ready=True/Connected")

	// A backup logs in with the same settings.
	typed := &natsv1beta1.NatsConnection{}
	f.Must(f.Client.Get(t.Context(), f.Key("demo"), typed))
	settings, err := connect.Resolve(t.Context(), f.Client, typed)
	f.Must(err)
	agent, err := streams.Dial(t.Context(), task.Connection{Settings: settings})
	f.Must(err)
	agent.Close()
}

// The sample connects to a hub with a password and a TLS-first handshake, and manages a stream on a leaf node.
func TestSampleManagesStreamInAnotherDomain(t *testing.T) {
	f := newFixture(t, 1)
	leafnodes := ports.Address(t)
	domain := func(name string) map[string]any { return map[string]any{"domain": name, "store_dir": f.TempDir()} }
	url, files := f.serveTLS(map[string]any{
		"server_name": "hub", "jetstream": domain("hub"), "leafnodes": map[string]any{"listen": leafnodes},
		"authorization": map[string]any{"user": "app", "password": "secret"},
	}, map[string]any{"handshake_first": true}, nats.UserInfo("app", "secret"), nats.TLSHandshakeFirst())
	hub := f.js
	f.run(f.user, f.intercept)
	f.setSecret("shop-login", map[string][]byte{
		"ca.crt": files["ca.crt"], "username": []byte("app"), "password": []byte("secret"),
	})

	objects := f.sample("jetstream-password.yaml", "tls://nats.example.com:4222", url)
	f.await(objects[1], "Ready=False", "domain store-1 is unknown")

	f.serve(1, map[string]any{"jetstream": domain("store-1"), "leafnodes": map[string]any{
		"remotes": []any{map[string]any{"url": "nats://app:secret@" + leafnodes}},
	}})
	f.await(objects[1], synced)
	f.Expect(f.stream("sales")).NotTo(gomega.BeNil())
	f.await(f.create("Balancer", "b", "connectionRef: {name: shop}"), "ConnectionFailed", "servers of that domain")

	f.js = hub
	f.Expect(f.stream("sales")).To(gomega.BeNil())
}
