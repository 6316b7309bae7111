//go:build integration

package render_test

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/test/support/ports"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// A keyChange is a change of one key on a running server.
type keyChange struct {
	what string
	// to is the new value; nil removes the key.
	to any
	// reload is true if the allowlist should contain the change.
	reload bool
	// seen is the /varz path that reflects the change, or nil.
	seen []string
}

// resigned stands for the current operator JWT with an additional signing key.
type resigned struct{}

// renewal stands for new content in the certificate files in dir.
type renewal struct{ dir string }

// keyChanges has a row for each key that is rendered.
func keyChanges(r rootFS) map[string][]keyChange {
	other := testjwt.NewOperator("other")
	memory := []string{"jetstream", "config", "max_memory"}
	file := []string{"jetstream", "config", "max_storage"}
	return map[string][]keyChange{
		"server_name":            {{what: "changed", to: "other", seen: []string{"server_name"}}},
		"listen":                 {{what: "changed", to: "127.0.0.1:1", seen: []string{"port"}}},
		"http":                   {{what: "changed", to: 1, seen: []string{"http_port"}}},
		"pid_file":               {{what: "changed", to: r.path("/var/run/nats/other.pid")}},
		"lame_duck_duration":     {{what: "changed", to: "3m"}},
		"lame_duck_grace_period": {{what: "changed", to: "5s"}},
		"server_tags": {
			{what: "changed", to: []string{"zone:c"}, reload: true, seen: []string{"tags"}},
			{what: "removed", to: nil, reload: true, seen: []string{"tags"}},
		},
		"server_metadata": {
			{what: "changed", to: map[string]string{"config_revision": "other"}, reload: true, seen: []string{"metadata"}},
		},
		"tls.cert_file": {{what: "changed", to: r.path("/etc/nats-client-tls/ca.crt")}},
		"tls.key_file":  {{what: "changed", to: r.path("/etc/nats-routes-tls/tls.key")}},
		reload.ClientCertificate: {
			{what: "renewed", to: renewal{"/etc/nats-client-tls"}, reload: true, seen: []string{"tls_cert_not_after"}},
		},
		reload.RouteCertificate: {
			{
				what: "renewed", to: renewal{"/etc/nats-routes-tls"}, reload: true, seen: []string{"cluster", "tls_cert_not_after"},
			},
		},
		"max_payload":      {{what: "raised", to: 4 << 20, reload: true, seen: []string{"max_payload"}}},
		"max_control_line": {{what: "raised", to: 128 << 10, reload: true, seen: []string{"max_control_line"}}},
		"jetstream.domain": {{what: "set", to: "edge", seen: []string{"jetstream", "config", "domain"}}},
		"tls.ca_file": { // /varz does not show CAs, so TestClientCertificatesAreReloaded checks the effect with clients
			{what: "set", to: r.path("/etc/nats-client-tls/ca.crt"), reload: true, seen: []string{"config_digest"}},
		},
		"tls.verify":         {{what: "set", to: true, reload: true, seen: []string{"tls_verify"}}},
		"tls.verify_and_map": {{what: "set", to: true, seen: []string{"tls_verify"}}},
		"cluster.name":       {{what: "changed", to: "other", seen: []string{"cluster", "name"}}},
		"cluster.listen":     {{what: "changed", to: "127.0.0.1:1", seen: []string{"cluster", "cluster_port"}}},
		"cluster.routes": {
			{
				what: "one more", to: []string{
					"nats-route://127.0.0.1:2", "nats-route://127.0.0.1:3", "nats-route://127.0.0.1:4",
				}, reload: true, seen: []string{"cluster", "urls"},
			},
			{what: "one less", to: []string{"nats-route://127.0.0.1:2"}, reload: true, seen: []string{"cluster", "urls"}},
		},
		"cluster.tls": {{what: "removed", to: nil, seen: []string{"cluster", "tls_required"}}},
		"jetstream.store_dir": {
			{what: "changed", to: r.path("/data/other"), seen: []string{"jetstream", "config", "store_dir"}},
		},
		"jetstream.max_memory_store": {
			{what: "raised", to: 8 << 30, reload: true, seen: memory},
			{what: "lowered", to: 1 << 20, seen: memory},
			{what: "removed", to: nil, seen: memory},
		},
		"jetstream.max_file_store": {
			{what: "raised", to: 40 << 30, reload: true, seen: file},
			{what: "lowered", to: 1 << 20, seen: file},
			{what: "removed", to: nil, seen: file},
		},
		"jetstream.unique_tag": {{what: "set", to: "zone:", seen: []string{"jetstream", "config", "unique_tag"}}},
		"jetstream.sync_interval": {
			{what: "always", to: "always", seen: []string{"jetstream", "config", "sync_always"}},
			{what: "set", to: "10s", seen: []string{"jetstream", "config", "sync_interval"}},
		},
		"operator": {
			{what: "another", to: other.JWT, seen: []string{"trusted_operators_jwt"}},
			{what: "re-signed", to: resigned{}, seen: []string{"trusted_operators_jwt"}},
		},
		"system_account":        {{what: "another", to: other.System.Key, seen: []string{"system_account"}}},
		"resolver.type":         {{what: "cache", to: "cache"}},
		"resolver.dir":          {{what: "changed", to: r.path("/data/other")}},
		"resolver.allow_delete": {{what: "removed", to: nil}},
		"resolver.interval":     {{what: "changed", to: "20s"}},
		"resolver_preload":      {{what: "changed", to: map[string]string{}}},
	}
}

// Changes every rendered key on a running server of each version and reloads it. Allowlisted changes must take effect.
// The outcome of the others is printed.
func TestRealServerReloads(t *testing.T) {
	tier.Exhaustive(t)
	rows := keyChanges(newRootFS(t))
	for _, key := range render.ConfigKeys() {
		if rows[key] == nil {
			t.Errorf("no row changes %s", key)
		}
	}

	for version, program := range realnats.Programs(t) {
		for _, key := range slices.Sorted(maps.Keys(rows)) {
			for i := range rows[key] {
				what := rows[key][i].what
				t.Run(version+"/"+key+" "+what, func(t *testing.T) {
					r := newRootFS(t)
					tryReload(t, r, version, program, key, keyChanges(r)[key][i])
				})
			}
		}
	}
}

func tryReload(t *testing.T, r rootFS, version, program, key string, change keyChange) {
	t.Helper()
	operator := testjwt.NewOperator("main")
	out := mustRender(t, quickstartWith(func(in *render.Input, spec *v1beta1.NatsClusterSpec) {
		spec.Version = version
		spec.Replicas = 2
		spec.TLS = &v1beta1.ListenerTLS{SecretRef: common.SecretReference{Name: "demo-cert"}}
		spec.ServerTags = map[string]string{"zone": "b"}
		spec.Auth = &v1beta1.Auth{}
		in.Trust = trust(operator)
	}))

	base := ports.Reserve(t, 2)[0]
	config := decode(t, r.relocate(out.Servers[0].Config, base))
	cluster := config["cluster"].(map[string]any)
	routes := ports.Reserve(t, 1)[0]
	cluster["listen"] = fmt.Sprintf("127.0.0.1:%d", routes)
	cluster["routes"] = []string{"nats-route://127.0.0.1:2", "nats-route://127.0.0.1:3"} // closed ports
	write := func() string { return r.write(t, "demo-0", encode(t, config)) }
	start(t, program, write())

	client := systemClient(t, r, operator, base)
	url := fmt.Sprintf("http://127.0.0.1:%d/varz", base+portShift)
	before := varz(t, url)
	process := mustVarz(t, client)
	if got, want := process.ConfigDigest, reload.Digest(string(encode(t, config))); got != want {
		t.Errorf("the server reports digest %s, and %s was computed", got, want)
	}

	var old any
	certificate, renews := change.to.(renewal)
	if renews {
		r.renew(t, certificate.dir)
	} else {
		old = set(config, key, change.value(operator))
		write()
	}

	err := client.Reload(t.Context(), process.ID)
	text := encode(t, config)
	listed := reload.CanReload(version, key, old, at(decode(t, text), strings.SplitN(key, ".", 2)))
	seen := change.seen != nil && fmt.Sprint(at(before, change.seen)) != fmt.Sprint(at(varz(t, url), change.seen))
	fmt.Printf("%-7s %-30s %-10s listed %-5t  %s\n", version, key, change.what, listed,
		verdict(err, change.seen != nil, seen))

	if listed != change.reload || listed && (err != nil || !seen) {
		t.Errorf("listed: %t, want %t; the reload: %s", listed, change.reload, verdict(err, change.seen != nil, seen))
	}
	if renews {
		r.expectPresented(t, certificate.dir, base, routes)
	}

	after := mustVarz(t, client)
	digest := reload.Digest(string(text))
	if err != nil {
		digest = process.ConfigDigest
	}

	if after.ID != process.ID || after.ConfigDigest != digest {
		t.Errorf("afterwards the server is %s with digest %s, want %s with %s", after.ID, after.ConfigDigest,
			process.ID, digest)
	}
}

// renew replaces the certificate and key in dir but keeps the CA.
func (r rootFS) renew(t *testing.T, dir string) {
	t.Helper()
	certificate, key := selfSigned(t, 2*time.Hour)
	for name, data := range map[string][]byte{"tls.crt": certificate, "tls.key": key} {
		if err := os.WriteFile(filepath.Join(r.path(dir), name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// expectPresented verifies with a TLS handshake that the listener presents the certificate in dir, as /varz claims.
func (r rootFS) expectPresented(t *testing.T, dir string, client, routes int) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(r.path(dir), "tls.crt"))
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(text) // self-signed
	port := routes
	if dir == "/etc/nats-client-tls" {
		port = client
	}
	connection, err := net.DialTimeout("tcp", fmt.Sprintf("127.0.0.1:%d", port), 5*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer connection.Close()

	if err := connection.SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
		t.Fatal(err)
	}
	if port == client { // the client port sends a plaintext INFO line first
		if _, err := bufio.NewReader(connection).ReadString('\n'); err != nil {
			t.Fatal(err)
		}
	}

	config := &tls.Config{MinVersion: tls.VersionTLS13, ServerName: certificateName, RootCAs: roots}
	if err := tls.Client(connection, config).HandshakeContext(t.Context()); err != nil {
		t.Errorf("port %d does not show the new certificate: %v", port, err)
	}
}

func (c keyChange) value(operator *testjwt.Operator) any {
	if _, is := c.to.(resigned); !is {
		return c.to
	}
	operator.Sign("main", testjwt.NewOperator("signer").Key)
	return operator.JWT
}

// verdict describes the result of a reload.
func verdict(err error, visible, seen bool) string {
	switch {
	case err != nil:
		return "refused: " + err.Error()[strings.LastIndex(err.Error(), ": ")+2:]
	case !visible:
		return "accepted, nothing shows whether it took effect"
	case seen:
		return "accepted, took effect"
	}
	return "accepted, took no effect"
}

func systemClient(t *testing.T, r rootFS, operator *testjwt.Operator, port int) *sysapi.Client {
	t.Helper()
	ca, err := os.ReadFile(r.path("/etc/nats-client-tls/ca.crt"))
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)

	var client *sysapi.Client
	gomega.NewWithT(t).Eventually(func() (err error) {
		client, err = sysapi.Dial(t.Context(), sysapi.Options{
			URLs:        []string{fmt.Sprintf("nats://127.0.0.1:%d", port)},
			Credentials: operator.System.User("controller", testjwt.ClusterController()),
			TLS:         &tls.Config{MinVersion: tls.VersionTLS12, ServerName: certificateName, RootCAs: roots},
		})
		return err
	}).WithTimeout(20 * time.Second).WithPolling(20 * time.Millisecond).Should(gomega.Succeed())
	t.Cleanup(client.Close)
	return client
}

func mustVarz(t *testing.T, client *sysapi.Client) monitorapi.Varz {
	t.Helper()
	process, err := client.Varz(t.Context(), "demo-0")
	if err != nil {
		t.Fatal(err)
	}
	return process
}

func varz(t *testing.T, url string) map[string]any {
	t.Helper()
	var out map[string]any
	get(t, url, &out)
	return out
}

// at returns the value at path, or nil.
func at(from map[string]any, path []string) any {
	value := from[path[0]]
	if inner, is := value.(map[string]any); is && len(path) > 1 {
		return at(inner, path[1:])
	}
	if len(path) > 1 {
		return nil
	}
	return value
}

// set changes or removes a key and returns its previous value.
func set(config map[string]any, path string, to any) any {
	key, deeper, nested := strings.Cut(path, ".")
	if nested {
		return set(config[key].(map[string]any), deeper, to)
	}
	old := config[key]
	config[key] = to
	if to == nil {
		delete(config, key)
	}
	return old
}

func decode(t *testing.T, text []byte) map[string]any {
	t.Helper()
	var out map[string]any
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&out); err != nil {
		t.Fatal(err)
	}
	return out
}

func encode(t *testing.T, config map[string]any) []byte {
	t.Helper()
	text, err := json.Marshal(config)
	if err != nil {
		t.Fatal(err)
	}
	return text
}
