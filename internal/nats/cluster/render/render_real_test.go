//go:build integration

package render_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/test/support/ports"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
)

// variants returns specs that together use every configuration key.
func variants() map[string]render.Input {
	secret := common.SecretReference{Name: "demo-cert"}
	return map[string]render.Input{
		"quickstart": quickstart(),
		"everything": quickstartWith(func(in *render.Input, spec *v1beta1.NatsClusterSpec) {
			spec.TLS = &v1beta1.ListenerTLS{SecretRef: secret}
			in.ClientTLS = &render.Certificate{SecretName: "demo-cert", Digest: "c11e"}
			spec.ServerTags = map[string]string{"zone": "b", "Rack.7": "", "0x1": "1e3"}
		}),
		"standalone": quickstartWith(func(_ *render.Input, spec *v1beta1.NatsClusterSpec) { spec.Replicas = 1 }),
		"no jetstream, routes without TLS": quickstartWith(func(_ *render.Input, spec *v1beta1.NatsClusterSpec) {
			spec.JetStream = nil
			spec.Routes.TLS.Enabled = new(false)
		}),
		"two servers, nothing limited": quickstartWith(func(_ *render.Input, spec *v1beta1.NatsClusterSpec) {
			spec.Replicas = 2
			spec.Resources.Limits = nil
			spec.JetStream.VolumeClaimTemplate = nil
		}),
		"a trusted operator":                  trusting(""),
		"a trusted operator, accounts cached": trusting(v1beta1.ResolverCache),
	}
}

// trusting returns the quickstart with a new NATS operator and the given resolver.
func trusting(resolver v1beta1.ResolverKind) render.Input {
	return quickstartWith(func(in *render.Input, spec *v1beta1.NatsClusterSpec) {
		spec.Auth = &v1beta1.Auth{Resolver: resolver}
		in.Trust = trust(testjwt.NewOperator("main"))
	})
}

func trust(operator *testjwt.Operator) *render.Trust {
	return &render.Trust{
		OperatorJWT: operator.JWT, SystemAccount: operator.System.Key, SystemAccountJWT: operator.System.JWT,
	}
}

func TestRealServerReadsConfig(t *testing.T) {
	for version, program := range realnats.Programs(t) {
		for name, in := range variants() {
			t.Run(version+"/"+name, func(t *testing.T) {
				in.Cluster.Spec.Version = version
				box := newRootFS(t)
				for _, server := range mustRender(t, in).Servers {
					config := box.write(t, server.Name, box.relocate(server.Config, 0))
					if out, err := exec.Command(program, "-t", "-c", config).CombinedOutput(); err != nil {
						t.Errorf("nats-server refuses the configuration of %s: %v\n%s\n%s", server.Name, err, out, server.Config)
					}
				}
			})
		}
	}
}

// Declared access to a few buckets makes a JWT longer than the default limit of older servers.
func TestRealServerAcceptsALargeLogin(t *testing.T) {
	operator := testjwt.NewOperator("main")
	subjects := []string{strings.Repeat("a", 46<<10)} // about 62 KiB in a JWT
	credentials := operator.System.User("large", jwt.Permissions{Pub: jwt.Permission{Allow: subjects}})

	for version, program := range realnats.Programs(t) {
		t.Run(version, func(t *testing.T) {
			out := mustRender(t, quickstartWith(func(in *render.Input, spec *v1beta1.NatsClusterSpec) {
				spec.Version = version
				spec.Replicas = 1
				spec.Auth = &v1beta1.Auth{}
				in.Trust = trust(operator)
			}))
			box := newRootFS(t)
			base := ports.Reserve(t, 2)[0]
			start(t, program, box.write(t, "demo-0", box.relocate(out.Servers[0].Config, base)))

			gomega.NewWithT(t).Eventually(func() error {
				conn, err := nats.Connect(fmt.Sprint("127.0.0.1:", base), nats.UserCredentialBytes(credentials))
				if err == nil {
					conn.Close()
				}
				return err
			}, 20*time.Second, 50*time.Millisecond).Should(gomega.Succeed())
		})
	}
}

// A real server reports the rendered revision, tags and limits, and exits after the Pod's preStop command.
func TestRealServerReportsRevision(t *testing.T) {
	for version, program := range realnats.Programs(t) {
		t.Run(version, func(t *testing.T) {
			out := mustRender(t, quickstartWith(func(_ *render.Input, spec *v1beta1.NatsClusterSpec) {
				spec.Version = version
				spec.Replicas = 1
				spec.TLS = &v1beta1.ListenerTLS{SecretRef: common.SecretReference{Name: "demo-cert"}}
				spec.ServerTags = map[string]string{"zone": "b", "rack": "7"}
			}))

			box := newRootFS(t)
			base := ports.Reserve(t, 2)[0]
			url := fmt.Sprintf("http://127.0.0.1:%d", base+portShift)
			config := box.write(t, "demo-0", box.relocate(out.Servers[0].Config, base))
			exited := start(t, program, config)

			g := gomega.NewWithT(t)
			pod := out.Servers[0].StatefulSet.Spec.Template.Spec
			probe := func(path string) func() (int, error) {
				return func() (int, error) { return status(url + path) }
			}

			server := pod.Containers[0]
			g.Eventually(probe(server.StartupProbe.HTTPGet.Path), 20*time.Second, 50*time.Millisecond).Should(gomega.Equal(200))
			for _, path := range []string{server.ReadinessProbe.HTTPGet.Path, server.LivenessProbe.HTTPGet.Path} {
				if code, err := status(url + path); code != 200 {
					t.Errorf("%s answers %d, %v", path, code, err)
				}
			}
			expectVarz(t, url, version, out)

			stop := server.Lifecycle.PreStop.Exec.Command
			args := append([]string(nil), stop[1:]...)
			for i := range args {
				args[i] = strings.ReplaceAll(args[i], "/var/run/nats", box.path("/var/run/nats"))
			}

			if text, err := exec.Command(program, args...).CombinedOutput(); err != nil {
				t.Fatalf("preStop %v: %v\n%s", args, err, text)
			}
			g.Eventually(exited, 20*time.Second).Should(gomega.Receive(gomega.BeNil()), "a server without clients ends at once")
		})
	}
}

// expectVarz compares /varz with the rendered configuration.
func expectVarz(t *testing.T, url, version string, out render.Output) {
	t.Helper()
	var varz struct {
		ServerName string            `json:"server_name"`
		Version    string            `json:"version"`
		Tags       []string          `json:"tags"`
		Metadata   map[string]string `json:"metadata"`
		TLS        bool              `json:"tls_required"`
		JetStream  struct {
			Config struct {
				MaxMemory int64 `json:"max_memory"`
				MaxFile   int64 `json:"max_storage"`
			} `json:"config"`
		} `json:"jetstream"`
	}

	get(t, url+"/varz", &varz)
	if want := map[string]string{"config_revision": out.Revision}; !cmp.Equal(want, varz.Metadata) {
		t.Errorf("reports metadata %v, want %v", varz.Metadata, want)
	}
	if want := []string{"rack:7", "zone:b"}; !cmp.Equal(want, varz.Tags) {
		t.Errorf("reports tags %v, want %v", varz.Tags, want)
	}
	if varz.ServerName != "demo-0" {
		t.Errorf(`varz.ServerName = %q, want "demo-0"`, varz.ServerName)
	}
	if varz.Version != version {
		t.Errorf("varz.Version = %q, want %q", varz.Version, version)
	}
	if !varz.TLS {
		t.Error("varz.TLS = false, want true")
	}

	js := varz.JetStream.Config
	if js.MaxMemory != out.Limits.MaxMemoryStore.Value() || js.MaxFile != out.Limits.MaxFileStore.Value() {
		t.Errorf("reports limits %d and %d, want %v", js.MaxMemory, js.MaxFile, out.Limits)
	}
}

// portShift is the offset of the monitoring port from the client port.
const portShift = 1

// rootFS is a directory that stands in for a container's filesystem.
type rootFS struct{ root string }

func newRootFS(t *testing.T) rootFS {
	t.Helper()
	r := rootFS{root: t.TempDir()}
	for _, dir := range []string{"/var/run/nats", "/data/jetstream", "/etc/nats-client-tls", "/etc/nats-routes-tls"} {
		if err := os.MkdirAll(r.path(dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}

	certificate, key := selfSigned(t, time.Hour)
	for _, dir := range []string{"/etc/nats-client-tls", "/etc/nats-routes-tls"} {
		for name, data := range map[string][]byte{"tls.crt": certificate, "ca.crt": certificate, "tls.key": key} {
			if err := os.WriteFile(filepath.Join(r.path(dir), name), data, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	return r
}

func (r rootFS) path(inContainer string) string { return r.root + inContainer }

// relocate rewrites the configuration's paths into the directory. If base is set, it also moves listeners to loopback.
func (r rootFS) relocate(config []byte, base int) []byte {
	text := string(config)
	for _, dir := range []string{"/var/run", "/data", "/etc"} {
		text = strings.ReplaceAll(text, `"`+dir+"/", `"`+r.path(dir)+"/")
	}
	if base > 0 {
		text = strings.ReplaceAll(text, "0.0.0.0:4222", fmt.Sprintf("127.0.0.1:%d", base))
		text = strings.ReplaceAll(text, `"http": 8222`, fmt.Sprintf(`"http": %d`, base+portShift))
	}
	return []byte(text)
}

func (r rootFS) write(t *testing.T, name string, config []byte) string {
	t.Helper()
	path := r.path("/" + name + ".conf")
	if err := os.WriteFile(path, config, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// start runs nats-server until the test ends. The channel receives its exit error.
func start(t *testing.T, program, config string) <-chan error {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	command := exec.CommandContext(ctx, program, "--config", config)
	var log strings.Builder
	command.Stderr = &log
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	exited := make(chan error, 1)
	done := make(chan struct{})
	go func() {
		exited <- command.Wait()
		close(done)
	}()
	t.Cleanup(func() {
		cancel()
		<-done
		if t.Failed() {
			t.Logf("nats-server:\n%s", log.String())
		}
	})
	return exited
}

func status(url string) (int, error) {
	response, err := http.Get(url)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	return response.StatusCode, err
}

func get(t *testing.T, url string, into any) {
	t.Helper()
	response, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(into); err != nil {
		t.Fatal(errors.Join(errors.New(url), err))
	}
}

// certificateName is the DNS name in the test certificates.
const certificateName = "demo.default.svc"

func selfSigned(t *testing.T, life time.Duration) (certificate, key []byte) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(life), IsCA: true, BasicConstraintsValid: true,
		DNSNames: []string{certificateName},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		t.Fatal(err)
	}
	pkcs8, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: pkcs8})
}
